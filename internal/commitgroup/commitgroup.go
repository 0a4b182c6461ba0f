// Package commitgroup lets several sinks of a job publish a checkpoint in one transaction.
package commitgroup

import (
	"context"

	"github.com/weirflow/weir/operator"
)

// Committer is implemented by the committers of such sinks.
type Committer interface {
	// CommitGroup describes the target. The committers of a job that return the same text form a group.
	CommitGroup() string
	// CommitTogether is called on one committer of a group, instead of Commit on each. Like Commit, it must be idempotent.
	CommitTogether(ctx context.Context, members []Member) error
}

// Member is one sink of a group.
type Member struct {
	Committer Committer
	// Committables are in ascending order of their checkpoints. A sink without output has none.
	Committables []operator.Committable
}
