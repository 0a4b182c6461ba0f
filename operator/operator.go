package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// Impl is what makes a graph's operator run; it sits in graph.Operator.Impl.
type Impl struct {
	// New makes one instance, not yet open. It is called once for each subtask.
	New func() Operator
	// Source is set for sources.
	Source *SourceImpl
	// Sink is set for sinks that commit.
	Sink *SinkImpl
	// Batch is what differs in batch mode, nil where nothing does.
	Batch *BatchImpl
	steps bool // see BatchImpl
	// Stops says that the instances are Stoppers: the job counts their tasks among its
	// sources.
	Stops bool
}

// Operator is one instance of an operator in one task. Embed [Base] to get the
// methods that an operator has no use for.
type Operator interface {
	// Open is called once, before anything else. Outputs are attached already.
	Open(ctx *Context) error
	// Inlet returns the Receiver of an input port, or nil where there is none.
	Inlet(p flow.Port) any
	// Outlet returns the Output of an outlet, or nil where there is none.
	Outlet(o flow.Outlet) Attacher
	// Watermark tells the operator that event time is now t; it fires what is due
	// and returns the watermark for the operators behind it, at most t.
	Watermark(t flow.Time) (flow.Time, error)
	// Barrier ends an epoch: what the operator holds back is sent or made part of
	// its snapshot. It returns what the sink has prepared, nil for others.
	Barrier(b flow.Barrier) ([]byte, error)
	// ProcessingTime is called at or after the time asked for by Task.WakeAt, and once
	// after a restore.
	ProcessingTime(now flow.Time) error
	// EndInput tells that a port will bring no more records. For the last port it comes
	// after the watermark flow.MaxTime, also when the job was stopped.
	EndInput(p flow.Port) error
	// Committed tells that an epoch is committed.
	Committed(e flow.Epoch) error
	// Close frees what Open took. It is called once, also after a failure.
	Close() error
}

// Context is what an operator is given when it is opened.
type Context struct {
	Job            flow.JobID
	Attempt        flow.Attempt
	Operator       flow.OperatorID
	Name           string
	TaskID         flow.TaskID
	Subtask        int
	Parallelism    int
	MaxParallelism int
	// First says that the operator begins its task's chain. The books compare Metrics.RecordsIn of such a one with what exchanges have brought it.
	First bool
	// KeyGroups is what this subtask owns of the key groups.
	KeyGroups flow.KeyGroupRange
	// BatchSize is the number of records after which a batch is sent.
	BatchSize int
	// State keeps the task's keyed state and timers.
	State state.Store
	// Metrics are this instance's counters.
	Metrics *obs.Operator
	Log     *slog.Logger
	Task    Task
	// Restored is the epoch that the job was restored from, 0 where it starts anew.
	Restored flow.Epoch
	// Staging keeps files of sinks with the epochs.
	Staging Staging
	// Batch is what operators of batch mode work with.
	Batch Batch
}

// Task is what a running task offers to its operators.
type Task interface {
	// Context ends when the task is cancelled. Blocking calls must heed it.
	Context() context.Context
	// Now is the processing time.
	Now() flow.Time
	// WakeAt asks for a call of ProcessingTime at t. One request is kept for each
	// operator: the earliest that has not been answered.
	WakeAt(op Operator, t flow.Time)
	// Mail runs f on the task's goroutine, soon, in the order of the calls. Any
	// goroutine may call it. It reports false when the task has ended; f is then
	// never run.
	Mail(f func() error) bool
	// Wake tells the task that a source has something to read. Any goroutine may
	// call it.
	Wake()
	// Yield runs mail until done returns true, waiting where there is none. It
	// ends early with an error when the task is cancelled or mail fails.
	Yield(done func() bool) error
	// Advance sends the watermark t to the operators behind op. It is for operators
	// that hold watermarks back and let them go later, between calls.
	Advance(op Operator, t flow.Time) error
	// RequestSplit asks the job's side of a source for one more split.
	RequestSplit(op flow.OperatorID)
	// FinishedSplit tells the job's side that a split has been read to its end.
	FinishedSplit(op flow.OperatorID, split string)
	// ReportWatermark tells the job's side how far a source has come, for the
	// alignment group it is in.
	ReportWatermark(op flow.OperatorID, group string, t flow.Time)
}

// Idler is implemented by operators that send what they have buffered when the
// task has nothing else to do: sinks that serve people live.
type Idler interface{ Idle() error }

// Holder is implemented by operators that keep records back and send them later by
// themselves, not at a watermark: those that wait for answers. While one holds, its
// task is not idle, whatever its inputs are: a record that leaves behind the idleness
// would find that event time has gone on without it. Nor is the task at its end: an operator
// that still holds after EndInput has its mail and times, and its barriers, until it
// holds no more.
type Holder interface{ Holding() bool }

// Planner is implemented by operators that will send records when a time has come for which they
// have asked by Task.WakeAt. While one has Plans, its task is neither idle nor at its end, as with
// a Holder; but nothing comes before that time.
type Planner interface{ Plans() bool }

// Stopper is implemented by operators that may go on for ever by themselves after their input has ended, which [Impl] has to say too: at
// Stop they finish what they have, and then hold nothing any more. And by those that tell the end of their input from a stop: where the job
// is stopped before that end, Stop comes before EndInput, once.
type Stopper interface{ Stop() error }

// Stager is implemented by sink operators: Staged is called after a Barrier that
// returned something, and tells which staged files and how many records are part of
// it.
type Stager interface {
	Staged() (files []checkpoint.File, records int64)
}

// Positioner is implemented by sources: Where describes the position of the last
// record read, for messages.
type Positioner interface{ Where() string }

// RecordPositioner is implemented by sources that can tell where single records were read: the n-th that was sent since the
// source was opened, from 1. For others than those of the last batch it tells where that batch was read. It returns ""
// where it knows nothing.
type RecordPositioner interface{ WhereRecord(n int64) string }

// ErrUser is wrapped by errors that user code returned.
var ErrUser = errors.New("user code")

// Receiver takes batches of T. Inlets of operators and writers of exchanges are
// receivers.
type Receiver[T any] = shuffle.Receiver[T]

// Attacher is the untyped face of an [Output]: the task attaches receivers to it
// when it builds the chain.
type Attacher interface {
	// Attach adds a receiver, which must be a Receiver of the output's type.
	Attach(receiver any) error
}

// Output is where an operator's records of one type leave it.
type Output[T any] struct {
	to      []target[T]
	Metrics *obs.Operator // counts records, where set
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

// Attached reports whether anybody listens.
func (o *Output[T]) Attached() bool { return len(o.to) > 0 }

// Send lends the batch to each receiver in turn.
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

// Base answers the calls that an operator has no use for. Its Open keeps the
// context.
type Base struct {
	*Context
}

// Open keeps the context.
func (b *Base) Open(ctx *Context) error { b.Context = ctx; return nil }

// Inlet returns nil.
func (*Base) Inlet(flow.Port) any { return nil }

// Outlet returns nil.
func (*Base) Outlet(flow.Outlet) Attacher { return nil }

// Watermark passes t on.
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
