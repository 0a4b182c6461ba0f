package obs

import (
	"context"
	"sync"
	"time"
)

// Backlog is the input that exists in an external system and that a source has not processed yet, such as Kafka's
// consumer lag. The zero value means that the backlog is unknown.
type Backlog struct {
	Amount int64
	Unit   BacklogUnit
	// Capture is set by the subtasks of a CDC source, which may do so without an Amount. Each reports what it knows: SnapshotRows
	// is summed over the subtasks, and the other fields take the maximum. It must not be modified afterwards.
	Capture *Capture
}

// Capture is the progress of a source of change data capture (CDC).
type Capture struct {
	// Lag is the time from the commit of the latest transaction that the source has read until it read it. It is 0 if the
	// source has reached the end of the log. It grows with the clock while the source does not read, as under backpressure.
	Lag time.Duration
	// RetainedBytes is the size of the WAL that the source's replication slot retains, or -1 if there is no slot.
	RetainedBytes int64
	// Tables is the number of captured tables. SnapshotTables of them await the end of a snapshot. BlockedTables are
	// selected too, but cannot be captured until they are altered.
	Tables, SnapshotTables, BlockedTables int64
	// SnapshotRows is the number of rows that have been read for the unfinished snapshots, and SnapshotRowsEstimate the
	// database's estimate of all their rows.
	SnapshotRows, SnapshotRowsEstimate int64
}

// BacklogUnit is the unit in which a source measures its backlog.
type BacklogUnit uint8

// The units of a backlog.
const (
	BacklogUnknown BacklogUnit = iota
	BacklogRecords
	BacklogBytes
)

const (
	// backlogInterval is the minimum time between two measurements of one subtask, however often metrics are read.
	backlogInterval = time.Second
	// backlogTimeout limits one measurement.
	backlogTimeout = 10 * time.Second
	// backlogWait is how long a reader of metrics waits for measurements. A slower one is reported by the next read.
	backlogWait = 250 * time.Millisecond
	// backlogExpiry is the age at which a measurement is no longer reported. It exceeds the usual scrape intervals.
	backlogExpiry = 150 * time.Second
)

// backlogGauge measures a subtask's backlog on demand. The task's goroutine takes no part in it, because the backlog
// matters most when that goroutine is blocked. There is no timer: a job whose metrics nobody reads sends no requests.
type backlogGauge struct {
	mu struct {
		sync.Mutex
		// start starts a measurement; it is nil while no reader is registered. A pointer keeps Operator comparable.
		start    *func(done chan struct{})
		running  chan struct{} // closed when the latest measurement has ended; nil before the first
		started  time.Time
		value    Backlog
		measured time.Time
	}
}

// WatchBacklog registers the function that measures the subtask's backlog. The function runs on its own goroutine, one
// call at a time. After an error the previous value is reported until it expires. The returned function cancels a
// measurement in progress and waits for it.
func (o *Operator) WatchBacklog(ctx context.Context, measure func(context.Context) (Backlog, error)) (stop func()) {
	g := &o.backlog
	ctx, cancel := context.WithCancel(ctx)
	run := func(done chan struct{}) {
		defer close(done)
		limited, cancel := context.WithTimeout(ctx, backlogTimeout)
		defer cancel()
		b, err := measure(limited)
		g.mu.Lock()
		defer g.mu.Unlock()
		if err == nil && g.mu.start != nil {
			g.mu.value = Backlog{max(b.Amount, 0), b.Unit, b.Capture}
			g.mu.measured = time.Now()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	start := func(done chan struct{}) { go run(done) }
	g.mu.start = &start
	return func() {
		cancel()
		g.mu.Lock()
		running := g.mu.running
		g.mu.start = nil
		g.mu.value = Backlog{}
		g.mu.Unlock()
		if running == nil {
			return
		}
		select {
		case <-running:
		case <-time.After(backlogTimeout): // The function ignores its context, and must not keep the task from ending.
		}
	}
}

// refresh starts a measurement if one is due. It returns a channel that is closed when the latest measurement has
// ended, or nil if there is nothing to wait for.
func (g *backlogGauge) refresh() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.start == nil {
		return nil
	}
	age := time.Since(g.mu.started)
	if g.mu.running != nil {
		select {
		case <-g.mu.running:
		default:
			if age > backlogWait {
				return nil // The external system is slow, and another read has already waited for it.
			}
			return g.mu.running
		}
	}
	if age >= backlogInterval {
		g.mu.running = make(chan struct{})
		g.mu.started = time.Now()
		(*g.mu.start)(g.mu.running)
	}
	return g.mu.running
}

// Backlog returns the latest measurement of the subtask's backlog; see [Registry.MeasureBacklogs].
func (o *Operator) Backlog() Backlog {
	g := &o.backlog
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.value.Unit == BacklogUnknown && g.mu.value.Capture == nil || time.Since(g.mu.measured) > backlogExpiry {
		return Backlog{}
	}
	return g.mu.value
}

// MeasureBacklogs updates the backlog of all running sources, in parallel. It waits at most a quarter of a second.
func (r *Registry) MeasureBacklogs() {
	var pending []<-chan struct{}
	for _, o := range r.Operators() {
		if done := o.backlog.refresh(); done != nil {
			pending = append(pending, done)
		}
	}
	if len(pending) == 0 {
		return
	}
	limit := time.NewTimer(backlogWait)
	defer limit.Stop()
	for _, done := range pending {
		select {
		case <-done:
		case <-limit.C:
			return
		}
	}
}
