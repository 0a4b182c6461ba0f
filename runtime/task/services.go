package task

import (
	"context"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// The exported methods in this file implement operator.Task, the task's interface for its operators.

// Context ends when the task is cancelled.
func (t *Task) Context() context.Context { return t.ctx }

// Now is the processing time.
func (t *Task) Now() flow.Time { return t.clock.now() }

// Mail runs f on the task's goroutine, soon.
func (t *Task) Mail(f func() error) bool {
	if !t.mail.put(f) {
		return false
	}
	t.signal()
	return true
}

// Wake makes the loop poll its inputs again. Gates, writers and source readers call it.
func (t *Task) Wake() {
	t.pull.woken.Store(true)
	t.signal()
}

// signal unparks the task. The caller must first change the state that the loop checks before it parks.
func (t *Task) signal() {
	if t.parked.CompareAndSwap(true, false) {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

// WakeAt asks for a call of ProcessingTime.
func (t *Task) WakeAt(op operator.Operator, at flow.Time) {
	n := t.node(op)
	if at < n.wakeAt {
		n.wakeAt = at
		t.nextWake = min(t.nextWake, at)
	}
}

// Advance sends a watermark that op held back.
func (t *Task) Advance(op operator.Operator, at flow.Time) error {
	defer t.times.Current().Enter()
	return t.advance(t.node(op), at)
}

// Yield runs mail until done returns true.
func (t *Task) Yield(done func() bool) error {
	// Mail and flushes call other operators, but the wait is charged to the caller.
	caller := t.times.Current()
	defer caller.Enter()
	for !done() {
		if t.stopped.Load() {
			return context.Cause(t.ctx)
		}
		if t.mail.pending() {
			if err := t.run(&t.mail); err != nil {
				return err
			}
			continue
		}
		// Flush first, so that earlier output is not delayed by this wait.
		if err := t.flush(); err != nil {
			return err
		}
		t.parked.Store(true)
		// During the flush, another operator may have yielded and run the mail that this call waits for.
		if done() || t.mail.pending() || t.stopped.Load() {
			t.parked.Store(false)
			continue
		}
		caller.Enter()
		<-t.wake
	}
	return nil
}

// RequestSplit asks for one more split.
func (t *Task) RequestSplit(op flow.OperatorID) { t.cfg.Listener.RequestSplit(op) }

// FinishedSplit reports that a split was read to its end.
func (t *Task) FinishedSplit(op flow.OperatorID, split string) {
	t.cfg.Listener.FinishedSplit(op, split)
}

// ReportWatermark reports the watermark of a source in an alignment group.
func (t *Task) ReportWatermark(op flow.OperatorID, group string, at flow.Time) {
	t.cfg.Listener.SourceWatermark(op, group, at)
}

func (t *Task) node(op operator.Operator) *node {
	for _, n := range t.nodes {
		if n.op == op {
			return n
		}
	}
	panic("task: an operator of another chain")
}

// command is Mail for the worker. Commands have their own queue, because an operator that yields while it handles a
// barrier must not receive the next barrier.
func (t *Task) command(f func() error) {
	if t.commands.put(f) {
		t.signal()
	}
}

// run drains a mailbox. It dequeues one function at a time, because a function that yields may wait for later mail.
func (t *Task) run(m *mailbox) error {
	for f := m.take(); f != nil; f = m.take() {
		t.enter(nil)
		if err := f(); err != nil {
			return t.failed(err)
		}
	}
	return nil
}

// fireTimers calls the operators whose processing-time timers are due. No timer fires after the output has ended.
func (t *Task) fireTimers() error {
	if t.ended {
		t.nextWake = flow.MaxTime
		return nil
	}
	now := t.clock.now()
	if now < t.nextWake {
		return nil
	}
	for _, n := range t.nodes {
		if n.wakeAt <= now {
			n.wakeAt = flow.MaxTime
			t.enter(n)
			if err := n.op.ProcessingTime(now); err != nil {
				return t.failure(n, err)
			}
			// The timer's output reactivates downstream inputs, although this task is still idle.
			t.idlePending = t.idlePending || t.idle
		}
	}
	t.nextWake = flow.MaxTime
	for _, n := range t.nodes {
		t.nextWake = min(t.nextWake, n.wakeAt)
	}
	return t.stateErr()
}

// park blocks until there is work. No wake-up is lost between the check and the sleep: signal finds parked set, and
// leaves a token in wake. stepped reports whether this iteration of the loop has polled the inputs.
func (t *Task) park(stepped bool) {
	t.parked.Store(true)
	if t.hasWork(stepped) {
		t.parked.Store(false)
		return
	}
	until := t.nextWake
	if t.source != nil && t.ending == 0 && t.holdEpoch == 0 && t.pull.waiting && t.pull.until != 0 && t.writable() {
		until = min(until, t.pull.until)
	}
	until = t.clock.machineTimeOf(until)
	_, at := t.barriersPending()
	if until = min(until, at); until == flow.MaxTime {
		t.beginSleep()
		t.lend()
		<-t.wake
		t.recall()
		t.endSleep()
		return
	}
	now := t.cfg.Now()
	left := until - now
	if until <= now {
		t.parked.Store(false)
		return
	}
	t.beginSleep()
	defer t.endSleep()
	// A distant time would overflow a Duration, and waking early is harmless.
	if sleep := time.Duration(min(left, flow.Span(longestSleep))) * time.Microsecond; t.alarm == nil {
		t.alarm = time.NewTimer(sleep)
	} else {
		t.alarm.Reset(sleep)
	}
	t.lend()
	defer t.recall()
	select {
	case <-t.wake:
		t.alarm.Stop()
	case <-t.alarm.C:
		t.parked.Store(false)
	}
}

// beginSleep and endSleep bracket each sleep of the loop, and are the only places that measure its time. A wait in
// Yield, or for credit in the middle of a batch, counts as busy time.
func (t *Task) beginSleep() { t.times.Wait(time.Now(), !t.writable()) }
func (t *Task) endSleep()   { t.times.Work(time.Now()) }

// longestSleep bounds one timed sleep.
const longestSleep = 24 * time.Hour

func (t *Task) hasWork(stepped bool) bool {
	if t.stopped.Load() || t.mail.pending() || t.commands.pending() || t.queries.pending() || t.finished || t.storePending.Load() {
		return true
	}
	if now, _ := t.barriersPending(); now {
		return true
	}
	if !t.writable() {
		return false
	}
	if !stepped {
		// Credit has returned in the meantime. A gate may look empty only because it still holds the credit of its last
		// batch: the producer is blocked until the gate is polled again.
		return true
	}
	if t.source != nil {
		return t.ending == 0 && t.holdEpoch == 0 && !t.pull.on && (!t.pull.waiting || t.pull.woken.Load())
	}
	for i := range t.gates {
		if t.gates[i].Gate.Ready() && !t.mustWait(&t.gates[i]) {
			return true
		}
	}
	return false
}
