package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// Impl is the runtime implementation of an operator in a job graph. It is stored in graph.Operator.Impl.
type Impl struct {
	// New creates one instance, which is not yet open. It is called once for each subtask.
	New func() Operator
	// Source is set for sources.
	Source *SourceImpl
	// Sink is set for sinks that commit.
	Sink *SinkImpl
	// Batch is the batch-mode implementation, or nil if it is the same as in streaming mode.
	Batch *BatchImpl
	steps bool // see BatchImpl
	// Stops indicates that the instances implement Stopper. The job then treats their tasks as sources.
	Stops bool
}

// Operator is one instance of an operator in one task. Embed [Base] to get default implementations of the methods that
// an operator does not need.
type Operator interface {
	// Open is called once, before anything else. Outputs are attached already.
	Open(ctx *Context) error
	// Inlet returns the Receiver of an input port, or nil if there is no such port.
	Inlet(p flow.Port) any
	// Outlet returns the Output of an output port, or nil if there is no such port.
	Outlet(o flow.Outlet) Attacher
	// Watermark advances the operator's event time to t. The operator fires the timers that are due and returns the
	// watermark for downstream operators, which is at most t.
	Watermark(t flow.Time) (flow.Time, error)
	// Barrier handles a checkpoint barrier: the operator either emits its buffered records or includes them in its
	// snapshot. A sink returns its committable; other operators return nil.
	Barrier(b flow.Barrier) ([]byte, error)
	// ProcessingTime is called at or after the time scheduled with Task.WakeAt, and once after a restore.
	ProcessingTime(now flow.Time) error
	// EndInput signals that a port will receive no more records. For the last port, it is called after the watermark
	// flow.MaxTime, even if the job was stopped.
	EndInput(p flow.Port) error
	// Committed notifies the operator that a checkpoint is committed.
	Committed(e flow.Epoch) error
	// Close releases the resources acquired by Open. It is called once, even after a failure.
	Close() error
}

// Context is passed to an operator when it is opened.
type Context struct {
	Job            flow.JobID
	Attempt        flow.Attempt
	Operator       flow.OperatorID
	Name           string
	TaskID         flow.TaskID
	Subtask        int
	Parallelism    int
	MaxParallelism int
	// First indicates that the operator is the head of its task's chain. The record-count audit compares its
	// Metrics.RecordsIn with the number of records that the exchanges delivered.
	First bool
	// KeyGroups is the range of key groups that this subtask owns.
	KeyGroups flow.KeyGroupRange
	// BatchSize is the number of records after which a batch is sent.
	BatchSize int
	// State holds the task's keyed state and timers.
	State state.Store
	// Metrics are this instance's counters.
	Metrics *obs.Operator
	Log     *slog.Logger
	Task    Task
	// Restored is the checkpoint that the job was restored from, or 0 on a fresh start.
	Restored flow.Epoch
	// Staging stores the files of sinks with the checkpoints.
	Staging Staging
	// Batch describes the resources for operators in batch mode.
	Batch Batch
	// Transactional is true if the job has a transactional source (see [SourceInfo]). An operator should then emit its
	// pending records at a barrier instead of storing them, so that sinks commit whole transactions.
	Transactional bool
	// Barriers describes the task's next barrier. It may be nil.
	Barriers *Barriers
}

// Barriers describes what a task's next barrier requires. It is separate from [Context], which must stay comparable.
type Barriers struct {
	// Pending reports whether a barrier is waiting for the end of a source transaction; see [ReaderContext].
	Pending func() bool
	// Resync lists the sinks that must receive the whole result before the first barrier; see [Resyncer].
	Resync []flow.OperatorID
}

// BarrierPending reports whether a barrier is waiting for the end of a source transaction.
func (c *Context) BarrierPending() bool {
	return c.Barriers != nil && c.Barriers.Pending != nil && c.Barriers.Pending()
}

// Resyncs reports whether a sink must receive the whole result before the first barrier.
func (c *Context) Resyncs(sink flow.OperatorID) bool {
	return c.Barriers != nil && slices.Contains(c.Barriers.Resync, sink)
}

// Task is the interface through which an operator uses its running task.
type Task interface {
	// Context returns a context that is cancelled with the task. Blocking calls must honour it.
	Context() context.Context
	// Now returns the current processing time.
	Now() flow.Time
	// WakeAt schedules a call of ProcessingTime at t. Only the earliest pending request of each operator is retained.
	WakeAt(op Operator, t flow.Time)
	// Mail queues f to run on the task's goroutine, in the order of the calls. It may be called from any goroutine. It
	// returns false if the task has ended, in which case f never runs.
	Mail(f func() error) bool
	// Wake notifies the task that a source has records to read. It may be called from any goroutine.
	Wake()
	// Yield runs queued mail until done returns true, and blocks while there is none. It returns early with an error if
	// the task is cancelled or mail fails.
	Yield(done func() bool) error
	// Advance sends the watermark t to the operators downstream of op. It is for operators that hold back watermarks
	// and release them later, between calls.
	Advance(op Operator, t flow.Time) error
	// RequestSplit requests one more split for a source from the scheduler.
	RequestSplit(op flow.OperatorID)
	// FinishedSplit notifies the scheduler that a split has been read completely.
	FinishedSplit(op flow.OperatorID, split string)
	// ReportWatermark reports a source's watermark to the scheduler, for watermark alignment within its group.
	ReportWatermark(op flow.OperatorID, group string, t flow.Time)
}

// Idler is implemented by operators that flush their buffers when the task has no other work, such as low-latency
// sinks.
type Idler interface{ Idle() error }

// Holder is implemented by operators that have pending output, which they emit later on their own and not on a
// watermark, such as async I/O operators. While Holding returns true, the task is not idle, whatever its inputs are: a
// record emitted after the idle marker could be late, because downstream event time would have advanced without it. Nor
// does the task finish: an operator that is still holding records after EndInput continues to receive mail, timer calls
// and barriers until it holds none.
type Holder interface{ Holding() bool }

// Planner is implemented by operators that have scheduled output: records that they will emit at a time requested with
// Task.WakeAt. While Plans returns true, the task is neither idle nor finished, as with a Holder, but nothing is
// emitted before that time.
type Planner interface{ Plans() bool }

// Stopper is implemented by two kinds of operator. Operators that can run indefinitely after their input has ended,
// which [Impl] must also declare, finish their pending work on Stop and then hold nothing. Operators that need to
// distinguish a stop from the end of their input receive Stop once, before EndInput, if the job is stopped before the
// input ends.
type Stopper interface{ Stop() error }

// Stager is implemented by sink operators. Staged is called after a Barrier call that returned a committable, and
// returns the staged files and the number of records that belong to it.
type Stager interface {
	Staged() (files []checkpoint.File, records int64)
}

// Positioner is implemented by sources: Where describes the position of the last
// record read, for messages.
type Positioner interface{ Where() string }

// RecordPositioner is implemented by sources that can report the position of an individual record: the n-th record
// emitted since the source was opened, starting at 1. For a record outside the last batch, WhereRecord returns the
// position of that batch. It returns "" if the position is unknown.
type RecordPositioner interface{ WhereRecord(n int64) string }

// ErrUser is wrapped by errors that user code returned.
var ErrUser = errors.New("user code")

// Receiver receives batches of T. The input ports of operators and the writers of exchanges are receivers.
type Receiver[T any] = shuffle.Receiver[T]

// Attacher is the untyped interface of an [Output]. The task attaches receivers to it when it builds the chain.
type Attacher interface {
	// Attach adds a receiver, which must be a Receiver of the output's type.
	Attach(receiver any) error
}

// Output is an output port of an operator, for records of one type.
type Output[T any] struct {
	to      []target[T]
	Metrics *obs.Operator // counts records, if set
}

// target is a receiver of an Output.
type target[T any] struct {
	receiver Receiver[T]
	clock    *obs.OperatorClock // of a chained operator; nil for an exchange, whose time counts as the sender's
}

// Attach adds a receiver. It rejects a receiver of another type.
func (o *Output[T]) Attach(receiver any) error { return o.AttachChained(receiver, nil) }

// AttachChained adds the input of a chained operator, whose processing time is measured by clock. The runtime calls it.
func (o *Output[T]) AttachChained(receiver any, clock *obs.OperatorClock) error {
	r, ok := receiver.(Receiver[T])
	if !ok {
		to, err := takerOf(receiver, reflect.TypeFor[T]())
		if err != nil {
			return err
		}
		r = shuffle.ReceiverOf[T](to)
	}
	o.to = append(o.to, target[T]{r, clock})
	return nil
}

// Tap adds a taker that sees each batch before the other receivers do, however slow they are. The runtime calls it.
func (o *Output[T]) Tap(to shuffle.Taker) error {
	if _, err := takerOf(to, reflect.TypeFor[T]()); err != nil {
		return err
	}
	o.to = append([]target[T]{{receiver: shuffle.ReceiverOf[T](to)}}, o.to...)
	return nil
}

// Detach removes a taker. It does nothing if the taker is not attached.
func (o *Output[T]) Detach(to shuffle.Taker) {
	for i, r := range o.to {
		if r.receiver == shuffle.ReceiverOf[T](to) {
			o.to = append(o.to[:i:i], o.to[i+1:]...)
			return
		}
	}
}

// takerOf is a receiver that takes records of t without being one of their type: a writer of an
// exchange.
func takerOf(receiver any, t reflect.Type) (shuffle.Taker, error) {
	if to, ok := receiver.(shuffle.Taker); ok && to.Takes(t) {
		return to, nil
	}
	return nil, fmt.Errorf("operator: output of %s cannot be attached to %T", t, receiver)
}

// Attached reports whether the output has any receivers.
func (o *Output[T]) Attached() bool { return len(o.to) > 0 }

// Send passes the batch to each receiver in turn. The batch is valid only during each call.
func (o *Output[T]) Send(b *flow.Batch[T]) error {
	if o.Metrics != nil {
		o.Metrics.RecordsOut.Add(int64(len(b.Values)))
	}
	for _, r := range o.to {
		var sender *obs.OperatorClock
		if r.clock != nil {
			sender = r.clock.Enter()
		}
		if err := r.receiver.Receive(b); err != nil {
			return err
		}
		if sender != nil {
			sender.Enter()
		}
	}
	return nil
}

// Base provides default implementations of the Operator methods. Its Open stores the context.
type Base struct {
	*Context
}

// Open stores the context.
func (b *Base) Open(ctx *Context) error { b.Context = ctx; return nil }

// Inlet returns nil.
func (*Base) Inlet(flow.Port) any { return nil }

// Outlet returns nil.
func (*Base) Outlet(flow.Outlet) Attacher { return nil }

// Watermark returns t unchanged.
func (*Base) Watermark(t flow.Time) (flow.Time, error) { return t, nil }

// Barrier does nothing.
func (*Base) Barrier(flow.Barrier) ([]byte, error) { return nil, nil }

// ProcessingTime does nothing.
func (*Base) ProcessingTime(flow.Time) error { return nil }

// EndInput does nothing.
func (*Base) EndInput(flow.Port) error { return nil }

// Committed does nothing.
func (*Base) Committed(flow.Epoch) error { return nil }

// Close does nothing.
func (*Base) Close() error { return nil }
