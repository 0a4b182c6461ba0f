package streamlog

import "context"

type (
	cutOrder struct{}
	cutShell struct{}
)

func (l *Log) startCuts() {}

func (l *Log) obeyCutLocked(context.Context, *cutOrder, []partitionID) error { return nil }
