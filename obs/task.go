package obs

import (
	"sync"
	"time"
)

// Task measures the busy, idle and backpressured time of one task; the operators of its chain share it. The task
// reports only when it waits, and the time between waits counts as busy, so measuring adds no cost to processing. Its
// methods may be called from any goroutine.
type Task struct {
	Attempt uint64

	mu struct {
		sync.Mutex
		running bool
		// since is when what goes on just now began.
		since time.Time
		doing doing
		spent [kinds]time.Duration // before since
		// clock is the one of clocks that busy time is charged to.
		clock  *OperatorClock
		clocks []*OperatorClock
		steps  int64
		// inputs and sampler are told until the task ends.
		inputs  []Input
		sampler Sampler
	}
}

// Input is one input exchange of a task.
type Input struct {
	// Edge identifies the exchange; Operator and Name identify the consumer.
	Edge, Operator, Name string
	// Credit is the maximum number of bytes that can be queued in the exchange, over all producers.
	Credit int64
	// Queued returns the number of bytes that are queued, and Received the number received so far. Both may be called
	// from any goroutine.
	Queued   func() int
	Received func() int64
}

// doing is what a task does with its time.
type doing uint8

const (
	working doing = iota
	idling
	stemmed // backpressured
	kinds
)

// Times is the breakdown of a task's time since it started.
type Times struct {
	// Busy is the time spent processing, including time for which an operator blocks.
	Busy time.Duration
	// Idle is the time spent waiting for work.
	Idle time.Duration
	// Backpressured is the time spent waiting for downstream consumers: there may be input, but no buffer space for the
	// output.
	Backpressured time.Duration
}

// All returns the total time.
func (t Times) All() time.Duration { return t.Busy + t.Idle + t.Backpressured }

// Sub returns the time added since u.
func (t Times) Sub(u Times) Times {
	return Times{t.Busy - u.Busy, t.Idle - u.Idle, t.Backpressured - u.Backpressured}
}

// Begin starts the measurement, with the task busy.
func (t *Task) Begin(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.running = true
	t.mu.since = now
	t.mu.doing = working
}

// Wait records that the task starts waiting: for consumers if backpressured is true, and otherwise for work.
func (t *Task) Wait(now time.Time, backpressured bool) {
	d := idling
	if backpressured {
		d = stemmed
	}
	t.turn(now, d)
}

// Work records that the task is busy again.
func (t *Task) Work(now time.Time) { t.turn(now, working) }

// End stops the measurement.
func (t *Task) End(now time.Time) {
	t.turn(now, working)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.running = false
	t.mu.inputs = nil
	t.mu.sampler = nil
}

// Takes sets the task's input exchanges. It must be called before Begin.
func (t *Task) Takes(inputs []Input) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.inputs = inputs
}

// Inputs returns the task's input exchanges, or none after the task has ended.
func (t *Task) Inputs() []Input {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.inputs
}

func (t *Task) turn(now time.Time, d doing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.running {
		t.chargeLocked(now.Sub(t.mu.since))
		t.mu.since = now
		t.mu.doing = d
	}
}

// Times returns the times so far, including the current period.
func (t *Task) Times(now time.Time) Times {
	t.mu.Lock()
	defer t.mu.Unlock()
	spent := t.mu.spent
	if t.mu.running {
		// Who asks may have looked at the clock before the task did.
		spent[t.mu.doing] += max(0, now.Sub(t.mu.since))
	}
	return Times{Busy: spent[working], Idle: spent[idling], Backpressured: spent[stemmed]}
}
