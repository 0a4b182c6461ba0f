package task

import (
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// clock is the job's processing time as a task has it: that of the machine, unless a source
// drives it. Then it stands, and moves where a barrier says so: what comes before the barrier
// comes before that time in all tasks alike, wherever they run.
//
// Only the task's goroutine moves it; any may read it.
type clock struct {
	machine func() flow.Time
	stands  atomic.Int64 // 0 while time passes
	ahead   atomic.Int64 // of the machine, where time passes that has stood
}

func (c *clock) now() flow.Time {
	if at := c.stands.Load(); at != 0 {
		return flow.Time(at)
	}
	return c.machine() + flow.Time(c.ahead.Load())
}

// set makes the clock stand at a time, or pass again from where it stands: it does not go back.
func (c *clock) set(at flow.Time) {
	if was := c.stands.Load(); at == 0 && was != 0 {
		c.ahead.Store(max(0, was-int64(c.machine())))
	}
	c.stands.Store(int64(at))
}

// wake is when it will be a time, by the machine: MinTime if it is, MaxTime if nobody knows.
func (c *clock) wake(at flow.Time) flow.Time {
	switch stands := flow.Time(c.stands.Load()); {
	case at == flow.MaxTime:
	case stands == 0:
		return at.Plus(-flow.Time(c.ahead.Load()))
	case at <= stands:
		return flow.MinTime
	}
	return flow.MaxTime
}

// settling is a source that waits until all that it has read has gone through the job.
type settling struct {
	on    bool
	clock flow.Time
	// epoch is the first behind what was read in which the clock has stood there all the
	// time, 0 until its barrier has come.
	epoch flow.Epoch
}

// settle has the source wait.
func (t *Task) settle(clock flow.Time) {
	t.pull.settling = settling{on: true, clock: clock}
	t.cfg.Listener.Settle(clock)
}

// moveClock moves the clock at a barrier that has gone through the task.
func (t *Task) moveClock(b flow.Barrier) {
	if s := &t.pull.settling; s.on && s.epoch == 0 && b.Clock == s.clock {
		if flow.Time(t.clock.stands.Load()) == s.clock {
			s.epoch = b.Epoch
		} else {
			// What is due by the new time comes behind this barrier, and before the next.
			t.cfg.Listener.Settle(s.clock)
		}
	}
	t.clock.set(b.Clock)
}

// resumeSource lets the source read again, if that was the epoch it waits for.
func (t *Task) resumeSource(e flow.Epoch) {
	if s := &t.pull.settling; s.on && s.epoch != 0 && s.epoch <= e {
		*s = settling{}
		t.pull.waiting = false
	}
}

// finishPending has an operator do all that it would do if the barrier that has come had not, and the
// time stayed what it is: who stands behind the clock wants to know that it is done.
func (t *Task) finishPending(n *node) error {
	if t.ended || t.clock.stands.Load() == 0 {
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
