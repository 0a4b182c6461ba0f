package streamlog

import "context"

type (
	moveOrder      struct{}
	moveShell      struct{}
	moveChange     struct{}
	moveState      struct{}
	moveSnapshot   struct{}
	partitionMoves struct{}
)

func (l *Log) startMoves() {}

func (l *Log) obeyMoveLocked(context.Context, *moveOrder, []partitionID) error { return nil }

func (s *state) changeMoves(*moveChange, func(*partition)) {}

func (s *state) snapshotMoves() *moveSnapshot { return nil }

func (s *state) restoreMoves(*moveSnapshot) {}

func (s *state) closedPartition(partitionID) *partition { return nil }

func (s *state) closedPartitions(func(*partition) bool) bool { return true }

func (s *state) dropClosed(*stream) {}
