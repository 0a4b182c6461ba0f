package streamlog

import "context"

type (
	txnOrder         struct{}
	stagingShell     struct{}
	stagingChange    struct{}
	stagingState     struct{}
	stagingSnapshot  struct{}
	partitionStaging struct{}
)

func (l *Log) startStaging() {}

func (l *Log) obeyTxnLocked(context.Context, *txnOrder, []partitionID) error { return nil }

func (s *state) changeStaging(*stagingChange, func(*partition)) {}

func (s *state) snapshotStaging() *stagingSnapshot { return nil }

func (s *state) restoreStaging(*stagingSnapshot) {}

func (s *state) stagedPartition(partitionID) *partition { return nil }

func (s *state) stagedPartitions(func(*partition) bool) bool { return true }

func (s *state) dropStaging(*stream) {}

type txnHandover struct{}

func (s *state) txnHandover(*partition) txnHandover { return txnHandover{} }

func (s *state) adoptTxns(*partition, txnHandover) {}

func (l *Log) abortJobCommitsLocked([]partitionID) {}

func (l *Log) hasJobCommitLocked(partitionID) bool { return false }
