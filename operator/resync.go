package operator

import (
	"context"

	"github.com/weirflow/weir/flow"
)

// Savepoint identifies the savepoint that a job starts from.
type Savepoint struct {
	// Job is the name of the job that took the savepoint.
	Job     flow.JobID
	Epoch   flow.Epoch
	Created flow.Time
}

// Resyncer is implemented by the committers of keyed sinks that can delete stale rows: rows of the target that the job
// wrote before it started from empty state or from an older savepoint, and that are no longer in its result.
type Resyncer interface {
	// NeedsResync is called after Recover if the job starts from a savepoint, or if the sink was added to it. If it returns
	// true and [CommitterContext.CanResync] is set, the writers receive the whole result; see [WriterContext.Complete].
	NeedsResync() bool
}

// Committable is what the writers of a sink prepared for one checkpoint.
type Committable struct {
	Epoch    flow.Epoch
	Prepared [][]byte
}

// AtomicCommitter is implemented by committers that can publish several checkpoints in one transaction. What writers
// prepared for an aborted checkpoint is committed with the next completed one. It is not consistent by itself, because
// some subtasks may have missed the aborted barrier.
type AtomicCommitter interface {
	// CommitAll is called instead of Commit, with the checkpoints in ascending order.
	CommitAll(ctx context.Context, all []Committable) error
}
