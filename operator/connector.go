package operator

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
)

// Source is the interface that a connector implements to read records of type T into a job. It has two parts: the
// enumerator discovers splits and runs once per job, next to the scheduler; the readers read the splits and run in
// tasks.
type Source[T any] interface {
	Info() SourceInfo
	// Enumerator creates the split enumerator. It is called once per attempt.
	Enumerator() (Enumerator, error)
	// Reader creates the reader of one subtask.
	Reader(ctx *ReaderContext) (Reader[T], error)
}

// SourceInfo describes a source to the planner and to users.
type SourceInfo struct {
	Kind  string       // "file", "kafka", ...
	Attrs []graph.Attr // shown by explain
	// Unbounded is true if the enumerator discovers splits indefinitely, or if a split is unbounded.
	Unbounded bool
	Assign    Assign
	// Changes is the changelog mode of a source of [flow.Change]: the kinds of change that it can emit. 0 means
	// unspecified.
	Changes flow.Changes
	// Transactional is true if the readers report transactions; see [Status.InTransaction]. All checkpoints of the job
	// are then aligned, because an unaligned checkpoint would cut a transaction that is in flight.
	Transactional bool
	// Snapshot is true if an unbounded source begins with all current rows of its table, and the job's first checkpoint
	// covers them. A keyed sink may then delete the rows that an earlier run wrote and that the snapshot lacks.
	Snapshot bool
	// Sequential is true if the order of the records across splits matters, as in a changelog that is stored in files. One
	// subtask then receives all splits, in the order of their discovery. It requires [AssignOnDemand].
	Sequential bool
}

// Assign determines how splits are assigned to subtasks.
type Assign uint8

const (
	// AssignOnDemand assigns one split at a time to a subtask that has none. Use it for bounded splits, such as file
	// ranges. With unbounded splits, only one split per subtask is ever read, and the engine warns about the others
	// after a minute.
	AssignOnDemand Assign = iota
	// AssignSpread distributes all splits evenly as soon as they are discovered. Use it for splits that are read
	// concurrently, such as partitions.
	AssignSpread
)

// Split is a unit of work of a source, with a read position that can be checkpointed.
type Split struct {
	// ID is unique within the source and stable across restarts.
	ID string
	// Data holds everything that the connector's reader needs, including the position to resume from, in a format that
	// the connector chooses (usually msgpack).
	Data []byte
	// Size is the remaining work, in units that the source chooses, for progress reporting. It is 0 if unknown or
	// unbounded.
	Size int64
	// Reached is the last watermark that the split emitted, or 0 if it has emitted none. The engine sets it and
	// checkpoints it with the split; connectors must not modify it.
	Reached flow.Time
}

// Discovery is the result of one round of split discovery.
type Discovery struct {
	Splits []Split
	// Done is true if there will be no more splits, that is, the source is bounded.
	Done bool
	// After is the delay before the next discovery if Done is false. 0 means that no discovery is needed until splits
	// finish.
	After time.Duration
	// Partial indicates that the initial discovery is incomplete. The source holds back the watermark until a discovery
	// without this flag, even if there is nothing to read yet.
	Partial bool
	// Whole indicates that the splits discovered so far must be read in their entirety or not at all, like a database
	// snapshot that cannot be taken again. No checkpoint starts until a later discovery without this flag, so a job
	// that fails before then restarts from a point where it had read none of them.
	Whole bool
	// Sequel indicates that more splits follow once these have been read, as a topic follows its backfill. The source
	// holds back the watermark in between; otherwise it would be considered idle, and its next records would be late.
	Sequel bool
	// Backfill indicates that the splits before the sequel are a backfill; see [WatermarkStrategy.HoldBackfill].
	Backfill bool
}

// Enumerator is the split enumerator of a source, which runs once per job. Its methods are called from one goroutine,
// one at a time. Discover may block on I/O and must honour ctx.
type Enumerator interface {
	// Discover returns the splits that it has not returned before.
	Discover(ctx context.Context) (Discovery, error)
	// Finished notifies the enumerator that splits have been read completely.
	Finished(ids []string)
	// Snapshot and Restore preserve the discovery state across restarts.
	Snapshot() ([]byte, error)
	Restore(data []byte) error
	Close() error
}

// ReaderContext is the context that is passed to a reader.
type ReaderContext struct {
	Context     context.Context // cancelled when the task ends
	Job         flow.JobID
	Operator    flow.OperatorID
	Name        string
	Subtask     int
	Parallelism int
	Log         *slog.Logger
	Metrics     *obs.Operator
	// Wake makes the task call Read again after a Wait status. It may be called from any goroutine. A waiting reader
	// that never calls it is polled every 10 s, and the engine logs a warning if a poll finds records.
	Wake func()
	// Now returns the current processing time.
	Now func() flow.Time
	// Bad reports a record that could not be read, and applies the source's bad-record policy. An error must be
	// returned from Read and fails the job; nil means that the record was skipped or sent to the dead-letter output.
	Bad func(BadRecord) error
	// BarrierPending reports whether a checkpoint or a stop is waiting for the end of a transaction; see
	// [Status.InTransaction]. While it is true, Read should return at the next transaction boundary even if the batch
	// is not full. It may be called only during Read, and is nil outside a job.
	BarrierPending func() bool
}

// Records is the result of one call of Read: records from a single split.
type Records[T any] struct {
	// Times is either empty or has one element for each of Values.
	flow.Batch[T]
	// Split is the id of the split that the records come from.
	Split string
	// Done is true if these are the last records of the split.
	Done bool
	// Bytes is the number of bytes read from the external system for these records.
	Bytes int64
	// Progress is the part of Split.Size that this read completed.
	Progress int64
}

// Status specifies when Read should be called again.
type Status struct {
	// Wait is false if more records may be available immediately. If it is true, Read is not called again until Wake is
	// called or, if Until is set, until that time.
	Wait  bool
	Until flow.Time // 0 means wait for Wake only
	// Settle and Clock are set by Settled.
	Settle bool
	Clock  flow.Time
	// InTransaction is true if the reader has returned some, but not all, records of a source transaction. The task
	// defers checkpoint barriers and stop requests, and keeps reading, until a Read returns false. The source must set
	// [SourceInfo.Transactional].
	InTransaction bool
}

// More requests the next Read immediately.
var More = Status{}

// WaitForWake requests the next Read after Wake, or when a split is added.
var WaitForWake = Status{Wait: true}

// WaitUntil requests the next Read at t, or after Wake.
func WaitUntil(t flow.Time) Status { return Status{Wait: true, Until: t} }

// Settled requests the next Read when everything read so far has been processed by the whole job: sinks have committed
// it, and no timer is due. By then, the job's processing time is set to clock, and it stays frozen until another
// Settled call advances it, or unfreezes it with 0. Processing time never moves backwards.
//
// Settled is for scripted test sources: each step costs one checkpoint, or two if it moves the clock. Other bounded
// sources are read completely before the first step. A reader that is restored from a snapshot must first report the
// current clock.
func Settled(clock flow.Time) Status { return Status{Wait: true, Settle: true, Clock: clock} }

// Reader is the part of a source that runs in a task. All methods are called on the task's goroutine. Read must not
// block for long: it may read local files and buffers, but must return WaitForWake instead of waiting for the network.
type Reader[T any] interface {
	// Add assigns one more split to the reader.
	Add(s Split) error
	// Read fills into, which is empty, with at most max records of one split. It sets Times if the external system
	// provides timestamps. Like any Go value, the records may refer to memory that is never reused, such as strings.
	Read(into *Records[T], max int) (Status, error)
	// Where describes the position of the last record read, for messages: file
	// and line, topic and offset.
	Where() string
	// Snapshot returns the reader's splits, each with the position after the last record that Read returned.
	Snapshot() ([]Split, error)
	// Pause pauses or resumes one split, for watermark alignment. Read does not return records of a paused split.
	Pause(split string, paused bool)
	Close() error
}

// SourceImpl is the part of a source operator that runs once per job. See [Impl].
type SourceImpl struct {
	Assign     Assign
	Enumerator func() (Enumerator, error)
	// AlignGroup and AlignDrift configure watermark alignment. AlignGroup is "" if there is none.
	AlignGroup string
	AlignDrift time.Duration
	// HoldBackfill is that of the [WatermarkStrategy]. No subtask becomes idle until the backfill is complete.
	HoldBackfill bool
	// Transactional, Snapshot and Sequential are those of the [SourceInfo].
	Transactional, Snapshot, Sequential bool
}

// EpochReader is implemented by readers that report the job's progress to the external system once it is durable, such
// as consumer group offsets. Committed is called with the latest committed checkpoint; the positions are those that
// Snapshot returned for that checkpoint.
type EpochReader interface {
	Committed(e flow.Epoch, splits []Split) error
}

// QueueReader is implemented by readers that queue some of their assigned splits. A queued split is never considered
// idle, however long the splits before it take.
type QueueReader interface {
	Queued(split string) bool
}

// FetchReader is implemented by readers that prefetch records, and can therefore detect an idle split more accurately
// than the results of Read can. Other readers are assumed to read their splits round-robin: a split is considered empty
// when Read returns a Wait status, or returns another split twice in a row.
type FetchReader interface {
	// Empty reports whether the split had no unread records when the reader last checked, and how long ago that was;
	// unseen is 0 if the split is known to be empty now. ok is false if there are, or may be, unread records. unseen is
	// negative if the reader knows no more than the results of Read show.
	Empty(split string) (unseen time.Duration, ok bool)
}

// SplitWaiter is implemented by source operators that wait for splits while other splits are being read.
type SplitWaiter interface {
	// Expect notifies a source that received NoSplitYet that new splits were discovered. The source holds back the
	// watermark again and requests a split.
	Expect() error
	// Reached tells a source without splits the watermark that the source had reached before the job restarted.
	Reached(t flow.Time) error
}

// PlaceReader is implemented by readers that know the position of each record: that of record i of the last Read, or of
// the whole batch if i is -1. It is called when a user function has failed on a record.
type PlaceReader interface {
	Place(i int) string
}

// SplitReceiver is implemented by source operators. The task uses it to deliver the scheduler's split assignments.
type SplitReceiver interface {
	Operator
	// AddSplit assigns one more split.
	AddSplit(s Split) error
	// NoMoreSplits signals that no more splits will be assigned.
	NoMoreSplits() error
	// NoSplitYet signals that no split is currently available for the source's request.
	NoSplitYet() error
	// Align delivers the minimum watermark of an alignment group. A source that is not in that group ignores it.
	Align(group string, t flow.Time) error
	// Stop ends the source before the end of its input: nothing more is read.
	Stop() error
	// Splits returns the assigned splits with their positions, ordered by id.
	Splits() ([]Split, error)
	// Pull reads one batch and sends it downstream. It reports when to call it again, and whether the source has ended.
	Pull() (Pulled, error)
}

// Pulled is the outcome of one Pull.
type Pulled struct {
	Status
	// Worked is true when records were sent.
	Worked bool
	// Ended is true if no more records will follow, because the input was read completely or the source was stopped.
	// All windows then close, regardless of Watermark.
	Ended bool
	// Watermark is the source's current watermark. Idle is true while the source is idle and must not hold back the
	// watermark of other inputs.
	Watermark flow.Time
	Idle      bool
}

// Sink is the interface that a connector implements to write records out of a job.
type Sink[T any] interface {
	Info() SinkInfo
	// Writer creates the writer of one subtask.
	Writer(ctx *WriterContext) (Writer[T], error)
	// Committer creates the committer, which runs once per job, or returns nil if there is nothing to commit. The
	// committer may also implement [Recoverer], [Totaler], [Ender], [Clearer], [Auditor], [AtomicCommitter] and
	// [Resyncer].
	Committer(ctx *CommitterContext) (Committer, error)
}

// SinkInfo describes a sink to the planner and to users.
type SinkInfo struct {
	Kind  string
	Attrs []graph.Attr
	// Guarantee is the delivery guarantee for readers of the sink's target: [graph.ExactlyOnce], or [graph.AtLeastOnce]
	// if the target cannot support more.
	Guarantee string
	// Takes is the accepted changelog mode of a sink of [flow.Change]: the kinds of change that it can write. A
	// pipeline that would send it other kinds is rejected before it starts. It is 0 if the sink accepts all kinds, or
	// if its records are not changes.
	Takes flow.Changes
}

// WriterContext is the context that is passed to a writer.
type WriterContext struct {
	Context     context.Context
	Job         flow.JobID
	Attempt     flow.Attempt
	Operator    flow.OperatorID
	Name        string
	Subtask     int
	Parallelism int
	Log         *slog.Logger
	Metrics     *obs.Operator
	Now         func() flow.Time
	// WakeAt schedules a call of Tick at t.
	WakeAt func(t flow.Time)
	// Staging stores files for the committer.
	Staging Staging
	// Bad reports a record that the target rejects, and applies the user's bad-record policy. An error must be returned
	// by the writer and fails the job; nil means that the record was skipped or sent to the dead-letter output. Like
	// everything in this context, Bad may be used only during calls to the writer.
	Bad func(BadRecord) error
	// Restored is the checkpoint that the job was restored from, or 0 on a fresh start. Checkpoints passed to Prepare
	// have higher numbers.
	Restored flow.Epoch
	// Complete indicates that the records before the first Prepare describe the job's whole result at that checkpoint,
	// not only its changes. That is so on a fresh start, and after a [Resyncer] has asked for it.
	Complete bool
}

// Writer is the part of a sink that runs in a task. Its methods are called on the task's goroutine.
type Writer[T any] interface {
	// Write writes a batch, which is valid only during the call. It may block until the context is cancelled; that
	// blocks the task and backpressures its inputs.
	Write(b *flow.Batch[T]) error
	// Idle is called when the task has no other work. A writer with low-latency consumers flushes its buffer here.
	Idle() error
	// Prepare is the first phase of the two-phase commit of a checkpoint: it makes everything written so far durable,
	// so that Commit cannot fail because of missing data. It returns the committable for the committer, or nil if there
	// is nothing to commit.
	Prepare(b flow.Barrier) ([]byte, error)
	// Tick is called at a time scheduled with WakeAt, and once after a restore.
	Tick(now flow.Time) error
	Close() error
}

// Committer is the part of a sink that runs once per job. Commit publishes what the writers prepared for a checkpoint.
// It must be idempotent, because it is repeated after a failure. It is called from one goroutine.
//
// The usual technique is a commit marker: the number of the latest committed checkpoint, stored in the target and
// updated in the same transaction as the checkpoint's records. Commit skips checkpoints up to the marker. Such a
// committer must be a [Recoverer] that resets the marker to the restored checkpoint, even if that number is lower. When
// a job's state is restored from a backup, checkpoint numbers continue from the backup, and a stale marker would make
// Commit silently skip new records. sinktest.Backup tests this.
type Committer interface {
	Commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error
	Close() error
}

// SinkImpl is the part of a sink operator that runs once per job. See [Impl].
type SinkImpl struct {
	Committer func(*CommitterContext) (Committer, error)
}
