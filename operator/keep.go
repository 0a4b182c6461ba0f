package operator

import (
	"context"
	"io"
	"log/slog"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// Keeper is implemented by operators that have operator state, that is, state that is not keyed. It is included in
// every checkpoint.
type Keeper interface {
	// Keep returns the operator state, after the call of Barrier. Names are unique within the operator; the task fills
	// in the Operator field.
	Keep() ([]checkpoint.OperatorState, error)
	// Restore receives the operator state, as redistributed among the subtasks, after Open and before the first record.
	// It is not called if there is no state.
	Restore([]checkpoint.OperatorState) error
}

// Staging stores files with a job's checkpoints. A file that a sink subtask writes there is as durable as the
// checkpoint, and the sink's committer can read it. The engine removes files that do not become part of a committed
// checkpoint.
type Staging interface {
	// Create creates a file. name is only descriptive.
	Create(ctx context.Context, name string) (StagedWriter, error)
	// Open opens a staged file for reading. The contents are verified: a checksum mismatch is returned as an error, at
	// the latest instead of io.EOF.
	Open(ctx context.Context, f checkpoint.File) (io.ReadCloser, error)
}

// StagedWriter writes one staged file.
type StagedWriter interface {
	io.Writer
	// Commit makes the file durable and returns the handle that Open needs. The file becomes part of the next
	// checkpoint that its writer prepares.
	Commit() (checkpoint.File, error)
	// Abort drops the file. After Commit it does nothing.
	Abort()
}

// CommitterContext is the context that is passed to a sink's committer.
type CommitterContext struct {
	Job      flow.JobID
	Attempt  flow.Attempt
	Operator flow.OperatorID
	Name     string
	Staging  Staging
	Log      *slog.Logger
	// Anew indicates a fresh start: the job was restored neither from its own checkpoint nor from a savepoint. Any data
	// in the sink's target is from earlier runs.
	Anew bool
	// Added indicates that the job was restored from a checkpoint or savepoint of a program that lacked this sink.
	Added bool
	// Savepoint is set if the job starts from a savepoint instead of its own checkpoint.
	Savepoint *Savepoint
	// Snapshot indicates that the sink has an unbounded source upstream, and that all such sources begin with a
	// snapshot; see [SourceInfo].
	Snapshot bool
	// CanResync indicates that the operator before the sink can emit its whole result again; see [Resyncer].
	CanResync bool
	// Forgets indicates that the job does not persist checkpoints, so data that it has prepared is never committed
	// after its process has ended.
	Forgets bool
	// Bounded indicates that the job's input is bounded.
	Bounded bool
	// Replace indicates that the results of the job's earlier runs are to be removed once there are new results
	// (--replace-results).
	Replace bool
	// Tell reports a note about the results, which is shown to the user when the job has ended. It may be nil.
	Tell func(text string)
	// Bad is the user's policy for records that the target rejects; see [CommitterContext.Refuse]. Its limits apply to
	// the whole sink, and MaxShare is ignored.
	Bad BadPolicy

	refused int64
}

// Ender is implemented by committers that have a finalization step, which runs when no more checkpoints follow. End is
// called after the Commit of a run's last checkpoint, and again if that Commit is repeated. finished is true if the job
// has finished, and false if it will be resumed later.
type Ender interface {
	End(ctx context.Context, finished bool) error
}

// Recoverer is implemented by committers whose target may contain leftovers from earlier attempts. Recover is called
// once per attempt, after the commit of the restored checkpoint has been repeated and before the attempt's first writer
// is created. It must remove data that earlier attempts wrote and that will never be committed, and reset any commit
// marker to restored (see [Committer]); the next checkpoint is the one after that. restored is 0 if the job has never
// had a checkpoint.
type Recoverer interface {
	Recover(ctx context.Context, restored flow.Epoch) error
}

// Totaler is implemented by committers with checkpointed state: a running total of what they have committed that is not
// stored anywhere else. The total is saved with the job's checkpoints, so it remains correct after the process has
// died.
type Totaler interface {
	// Total returns the total over all committed checkpoints, or nil if there is none.
	Total() ([]byte, error)
	// Resume restores the total. It is called once per attempt before the first Commit, which may repeat a commit that
	// the total does not include yet. total is nil if there is none, as on a fresh start or a start from a savepoint.
	Resume(total []byte) error
}

// Clearer is implemented by committers that clean up uncommitted output, which their writers may leave outside any
// checkpoint. Clear is called when a job finishes or is deliberately ended, after its writers are closed and all
// committed data is published. It must remove what this and earlier attempts have not committed, because another job
// that resumes elsewhere from this job's state would not know about that data. again is true if the latest checkpoint
// will be committed again when the job is restarted, as after a cancellation.
type Clearer interface {
	Clear(ctx context.Context, again bool) error
}

// Auditor is implemented by committers that can count the records in the prepared data from that data itself. The
// engine compares the count with the number of records that were sent to the writers.
type Auditor interface {
	Records(prepared [][]byte) (int64, error)
}
