package obs

import "time"

// OperatorClock measures the part of a task's busy time that one operator of its chain uses, excluding the operators
// that it calls. Exactly one clock of a task runs at a time. The task switches clocks once per batch, never per record.
type OperatorClock struct {
	task     *Task
	operator *Operator     // nil for the task's own work
	spent    time.Duration // guarded by task.mu
}

// Clock returns the clock of an operator of the task. A nil operator stands for work that belongs to no operator.
func (t *Task) Clock(o *Operator) *OperatorClock {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.mu.clocks {
		if c.operator == o {
			return c
		}
	}
	c := &OperatorClock{task: t, operator: o}
	t.mu.clocks = append(t.mu.clocks, c)
	if t.mu.clock == nil {
		t.mu.clock = c
	}
	return c
}

// Enter charges the task's busy time to c from now on, and returns the clock that ran before. Only the task's goroutine
// may call it.
func (c *OperatorClock) Enter() (previous *OperatorClock) {
	t := c.task
	// The only goroutine that writes the field may read it without the lock.
	if previous = t.mu.clock; previous != c {
		t.mu.Lock()
		t.tickLocked()
		t.mu.clock = c
		t.mu.Unlock()
	}
	return previous
}

// Current returns the clock that runs. Only the task's goroutine may call it.
func (t *Task) Current() *OperatorClock { return t.mu.clock }

// Step records that the task has finished processing a batch.
func (t *Task) Step() {
	t.mu.Lock()
	t.tickLocked()
	t.mu.steps++
	t.mu.Unlock()
}

// tickLocked accounts for the time up to now. It reads only the monotonic clock, which halves the cost of time.Now.
func (t *Task) tickLocked() {
	if t.mu.running {
		d := time.Since(t.mu.since)
		t.chargeLocked(d)
		t.mu.since = t.mu.since.Add(d)
	}
}

func (t *Task) chargeLocked(d time.Duration) {
	t.mu.spent[t.mu.doing] += d
	if t.mu.doing == working && t.mu.clock != nil {
		t.mu.clock.spent += d
	}
}

// Steps returns the number of batches that the task has processed.
func (t *Task) Steps() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.steps
}

// SelfTime returns the busy time of one operator of the task, including a call that is in progress.
func (t *Task) SelfTime(o *Operator, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	var spent time.Duration
	for _, c := range t.mu.clocks {
		if c.operator == o {
			spent = c.spent
		}
	}
	if in, d := t.callLocked(now); in == o {
		spent += d
	}
	return spent
}

// Call returns the operator that the task is executing, and for how long that operator has neither returned nor passed
// a batch to a chained operator. It returns nil and 0 if the task is not executing an operator.
func (t *Task) Call(now time.Time) (*Operator, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.callLocked(now)
}

func (t *Task) callLocked(now time.Time) (*Operator, time.Duration) {
	if !t.mu.running || t.mu.doing != working || t.mu.clock == nil || t.mu.clock.operator == nil {
		return nil, 0
	}
	return t.mu.clock.operator, max(0, now.Sub(t.mu.since))
}
