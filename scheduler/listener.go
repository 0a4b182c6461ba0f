package scheduler

import (
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// Listener is told what happens to a job. A function that is nil is not called.
type Listener struct {
	State func(s job.State, cause *flow.Failure)
	// Injected tells that an epoch's barrier goes to the sources, Acknowledged that all
	// tasks have handed over what they held at it: it can be committed.
	Injected     func(b flow.Barrier)
	Acknowledged func(b flow.Barrier, tasks []checkpoint.TaskSnapshot)
	Committed    func(b flow.Barrier)
	Aborted      func(b flow.Barrier, reason string)
	// TaskAcknowledged reports one task's acknowledgement. snapshot is nil if the job stores no checkpoints.
	TaskAcknowledged func(e flow.Epoch, task flow.TaskID, snapshot *checkpoint.TaskSnapshot)
	// Restored tells what an attempt starts from.
	Restored func(Restored)
	// Read tells, when all tasks of an attempt run, from where its state was read; it does
	// not where nothing was.
	Read func(Read)
	// Told tells what a sink says about its results, and what is odd about a source, for people to know
	// at the job's end. Of sinks it is called on the goroutine of their committers.
	Told func(op flow.OperatorID, text string)
	// Restarting tells that attempt next begins after delay.
	Restarting func(next flow.Attempt, delay time.Duration, cause *flow.Failure)
}

// And is a listener that tells l, and then next.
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

// silent has all functions, and does nothing.
var silent = Listener{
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
