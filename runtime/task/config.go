package task

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// Config configures a task.
type Config struct {
	Job     flow.JobID
	Attempt flow.Attempt
	// Run is the job-wide attempt under which the task's metrics are reported. Default: Attempt.
	Run            flow.Attempt
	ID             flow.TaskID
	Chain          *graph.Chain
	MaxParallelism int
	BatchSize      int
	// Credit is the buffer size of each input partition in bytes, for metrics. Default: shuffle.CreditOf the number of
	// partitions of the gate.
	Credit  int
	Inputs  []Input
	Outputs []Output
	// State opens and restores the task's keyed state. Run calls it on the task's goroutine, so that a job's tasks restore
	// in parallel. Run also closes the store.
	State    func(context.Context) (state.Store, error)
	Registry *obs.Registry
	Log      *slog.Logger
	// Now is the machine's clock.
	Now func() flow.Time
	// Clock is the time at which the job's clock is frozen, or 0 if it follows Now.
	Clock flow.Time
	// Listener receives the task's events. Its functions are called on the task's goroutine, and must not block.
	Listener Listener
	// Restored is the checkpoint that the job was restored from, or 0. Restore is the task's part of it, or nil; State
	// restores the keyed state.
	Restored flow.Epoch
	Restore  *checkpoint.TaskRestore
	// Resync is passed to [operator.Barriers].
	Resync []flow.OperatorID
	// Snapshots stores the task's snapshots. If it is nil, nothing is saved, and checkpoints only commit sinks.
	Snapshots Snapshots
	// Staging stores the uncommitted files of sinks.
	Staging operator.Staging
	// Files reads the files of earlier snapshots.
	Files func([]checkpoint.File) state.SavedFiles
	// AlignTimeout is how long barrier alignment may take before the checkpoint becomes unaligned. If it is 0, or
	// Snapshots is nil, checkpoints stay aligned.
	AlignTimeout time.Duration
	// Transactional is true if the job has a transactional source. AlignTimeout then has no effect.
	Transactional bool
	// Stuck, if set, is called on a separate goroutine if an operator has not returned CancelTimeout after the task was
	// cancelled. The default is DefaultCancelTimeout.
	Stuck         func(error)
	CancelTimeout time.Duration
	// Hashes adds checksums to the record counts.
	Hashes bool
	// Rand, if set, randomises the order in which gates are read.
	Rand *rand.Rand
	// Batch holds the resources of operators in batch mode.
	Batch operator.Batch
}

// Snapshots stores a task's snapshots.
type Snapshots interface {
	// Begin starts the snapshot of one checkpoint. ctx cancels its writes.
	Begin(ctx context.Context, e flow.Epoch) SnapshotFiles
	// Reuse records that a checkpoint has the files of the task's last snapshot.
	Reuse(e flow.Epoch, files []checkpoint.File)
	// Forget makes the next snapshot store all its files again. It follows a checkpoint in portable form, which makes the files of
	// earlier ones garbage although the state backend may still link them.
	Forget()
}

// SnapshotFiles receives the files of one snapshot. Its methods are called by one goroutine.
type SnapshotFiles interface {
	state.Files
	// Done waits until all files are durable. It returns them in the order in which they were created or linked, and the
	// number of bytes that they added to storage.
	Done() ([]checkpoint.File, int64, error)
	// Abort discards a snapshot that will not be acknowledged.
	Abort()
}

// Input is one edge that ends at the chain's head.
type Input struct {
	Port flow.Port
	Edge flow.EdgeID
	// Forward means that the gate's only channel comes from the producer with this task's subtask index. Otherwise channel
	// n comes from subtask n.
	Forward bool
	// Exchange is the edge's kind, for snapshots.
	Exchange graph.ExchangeKind
	// InLine means that barriers never overtake this edge's records. On a broadcast edge, all consumers must have
	// processed the same records, because a rescaling copies the broadcast state of one of them. On a forward edge, a
	// restart may assign a split to another subtask than the one that has its in-flight records, which later records would
	// then overtake.
	InLine bool
	Gate   shuffle.Gate
	// Group identifies the inputs whose producers depend on the same sources, or is 0. After lists the groups after which
	// this group becomes active, including itself if all its members become active together. See flow.Frontier.
	Group int
	After []int
}

// Output is one edge that starts in the chain.
type Output struct {
	From   flow.OperatorID
	Outlet flow.Outlet
	Edge   flow.EdgeID
	// Forward means that the only partition goes to the consumer with this task's subtask index. Otherwise partition n
	// goes to subtask n.
	Forward bool
	// Open creates the writer. ctx is the task's context, and cancels the writer's blocking calls.
	Open func(ctx context.Context) (shuffle.Writer, error)
}

// Listener receives a task's events on behalf of its worker.
type Listener struct {
	// Running reports that the operators are open.
	Running func()
	// Drained reports that all input has ended and has been processed.
	Drained func()
	// Ack reports that the task's snapshot of a checkpoint is durable. prepared holds the sinks' committables that are not
	// yet known to be committed. If the snapshot was written asynchronously, the writing goroutine calls Ack.
	Ack func(e flow.Epoch, prepared []checkpoint.Committable, s *checkpoint.TaskSnapshot)
	// Decline reports that this task cannot complete the checkpoint.
	Decline func(e flow.Epoch, reason error)
	// Defer reports that a source is still reading the transaction that the checkpoint's barrier waits for. It is
	// repeated for as long as the source makes progress.
	Defer func(e flow.Epoch)
	// Sources call RequestSplit, FinishedSplit and SourceWatermark.
	RequestSplit    func(op flow.OperatorID)
	FinishedSplit   func(op flow.OperatorID, split string)
	SourceWatermark func(op flow.OperatorID, group string, t flow.Time)
	// Settle reports that the source has paused until a checkpoint is committed that follows its records, and during which
	// the job's clock was frozen at clock throughout.
	Settle func(clock flow.Time)
}
