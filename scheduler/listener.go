package scheduler

import (
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// Listener receives a job's events. Nil functions are not called.
type Listener struct {
	State func(s job.State, cause *flow.Failure)
	// Injected reports that a barrier is being sent to the sources. Acknowledged reports that all tasks have
	// acknowledged it, so that the checkpoint can be committed.
	Injected     func(b flow.Barrier)
	Acknowledged func(b flow.Barrier, tasks []checkpoint.TaskSnapshot)
	Committed    func(b flow.Barrier)
	Aborted      func(b flow.Barrier, reason string)
	// TaskAcknowledged reports one task's acknowledgement. snapshot is nil if the job stores no checkpoints.
	TaskAcknowledged func(e flow.Epoch, task flow.TaskID, snapshot *checkpoint.TaskSnapshot)
	// Restored reports the checkpoint that an attempt starts from.
	Restored func(Restored)
	// Read reports where an attempt's state was read from, once all its tasks run. It is not called if no state was
	// read.
	Read func(Read)
	// Told passes on a notice to show the user when the job ends: a sink's remark on its results, or a warning about a
	// source. For sinks it is called on the committers' goroutine.
	Told func(op flow.OperatorID, text string)
	// Restarting reports that attempt next will start after delay.
	Restarting func(next flow.Attempt, delay time.Duration, cause *flow.Failure)
	// Splits reports the number of a source's unfinished splits, after each discovery and each finished split. It is not
	// called before the initial discovery is complete, or while the source reads a backfill that other splits will follow.
	Splits func(op flow.OperatorID, unfinished int)
}

// reportSplits calls [Listener.Splits].
func (src *source) reportSplits() {
	if report := src.s.opt.Listener.Splits; report != nil && src.discoveredOnce && !src.sequel {
		found, finished := src.assigner.Progress()
		report(src.op.ID, found-finished)
	}
}

// And returns a listener that calls l and then next.
func (l Listener) And(next Listener) Listener {
	return Listener{
		State:            both2(l.State, next.State),
		Injected:         both1(l.Injected, next.Injected),
		Acknowledged:     both2(l.Acknowledged, next.Acknowledged),
		Committed:        both1(l.Committed, next.Committed),
		Aborted:          both2(l.Aborted, next.Aborted),
		TaskAcknowledged: both3(l.TaskAcknowledged, next.TaskAcknowledged),
		Restored:         both1(l.Restored, next.Restored),
		Read:             both1(l.Read, next.Read),
		Told:             both2(l.Told, next.Told),
		Restarting:       both3(l.Restarting, next.Restarting),
		Splits:           both2(l.Splits, next.Splits),
	}
}

func both1[A any](f, g func(A)) func(A) {
	if f == nil || g == nil {
		return either(f == nil, g, f)
	}
	return func(a A) { f(a); g(a) }
}

func both2[A, B any](f, g func(A, B)) func(A, B) {
	if f == nil || g == nil {
		return either(f == nil, g, f)
	}
	return func(a A, b B) { f(a, b); g(a, b) }
}

func both3[A, B, C any](f, g func(A, B, C)) func(A, B, C) {
	if f == nil || g == nil {
		return either(f == nil, g, f)
	}
	return func(a A, b B, c C) { f(a, b, c); g(a, b, c) }
}

func either[F any](first bool, f, g F) F {
	if first {
		return f
	}
	return g
}

// nopListener has a no-op for every function.
var nopListener = Listener{
	State:            func(job.State, *flow.Failure) {},
	Injected:         func(flow.Barrier) {},
	Acknowledged:     func(flow.Barrier, []checkpoint.TaskSnapshot) {},
	Committed:        func(flow.Barrier) {},
	Aborted:          func(flow.Barrier, string) {},
	TaskAcknowledged: func(flow.Epoch, flow.TaskID, *checkpoint.TaskSnapshot) {},
	Restored:         func(Restored) {},
	Read:             func(Read) {},
	Told:             func(flow.OperatorID, string) {},
	Restarting:       func(flow.Attempt, time.Duration, *flow.Failure) {},
}
