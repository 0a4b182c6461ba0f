package task

import (
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// clock is a task's processing time. It follows the machine's clock unless a source drives it. It is then frozen and
// advances only at barriers, so all tasks on all hosts agree on which records precede a given time.
//
// Only the task's goroutine sets it; any goroutine may read it.
type clock struct {
	machine  func() flow.Time
	frozenAt atomic.Int64 // 0 while the clock runs
	ahead    atomic.Int64 // the offset from the machine's clock after a freeze
}

func (c *clock) now() flow.Time {
	if at := c.frozenAt.Load(); at != 0 {
		return flow.Time(at)
	}
	return c.machine() + flow.Time(c.ahead.Load())
}

// set freezes the clock at a time. With 0, it lets the clock run again without going back.
func (c *clock) set(at flow.Time) {
	if was := c.frozenAt.Load(); at == 0 && was != 0 {
		c.ahead.Store(max(0, was-int64(c.machine())))
	}
	c.frozenAt.Store(int64(at))
}

// machineTimeOf returns the machine time at which the clock reaches at. For a frozen clock, it returns MinTime if that
// has happened, and otherwise MaxTime.
func (c *clock) machineTimeOf(at flow.Time) flow.Time {
	switch frozenAt := flow.Time(c.frozenAt.Load()); {
	case at == flow.MaxTime:
	case frozenAt == 0:
		return at.Plus(-flow.Time(c.ahead.Load()))
	case at <= frozenAt:
		return flow.MinTime
	}
	return flow.MaxTime
}

// settling is the state of a source that pauses until the whole job has processed its records.
type settling struct {
	on    bool
	clock flow.Time
	// epoch is the first checkpoint after those records during which the job's clock was frozen at clock throughout. It is
	// 0 until that barrier arrives.
	epoch flow.Epoch
}

// settle pauses the source.
func (t *Task) settle(clock flow.Time) {
	t.pull.settling = settling{on: true, clock: clock}
	t.cfg.Listener.Settle(clock)
}

// moveClock advances the clock after a barrier has passed through the task.
func (t *Task) moveClock(b flow.Barrier) {
	if s := &t.pull.settling; s.on && s.epoch == 0 && b.Clock == s.clock {
		if flow.Time(t.clock.frozenAt.Load()) == s.clock {
			s.epoch = b.Epoch
		} else {
			// Timers that are due at the new time fire after this barrier, so another checkpoint is needed.
			t.cfg.Listener.Settle(s.clock)
		}
	}
	t.clock.set(b.Clock)
}

// resumeSource resumes a settling source once its checkpoint is committed.
func (t *Task) resumeSource(e flow.Epoch) {
	if s := &t.pull.settling; s.on && s.epoch != 0 && s.epoch <= e {
		*s = settling{}
		t.pull.waiting = false
	}
}

// finishPending runs an operator's pending output and due timers before a barrier, while the clock is frozen. The
// source that drives the clock relies on the checkpoint to include that work.
func (t *Task) finishPending(n *node) error {
	if t.ended || t.clock.frozenAt.Load() == 0 {
		return nil
	}
	for {
		t.enter(n)
		if idler, ok := n.op.(operator.Idler); ok {
			if err := idler.Idle(); err != nil {
				return t.failure(n, err)
			}
		}
		if h, ok := n.op.(operator.Holder); ok && h.Holding() {
			if err := t.Yield(func() bool { return !h.Holding() }); err != nil {
				return t.failure(n, err)
			}
		}
		now := t.clock.now()
		if now < n.wakeAt {
			return nil
		}
		n.wakeAt = flow.MaxTime
		if err := n.op.ProcessingTime(now); err != nil {
			return t.failure(n, err)
		}
	}
}
