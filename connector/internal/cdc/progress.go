package cdc

import (
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
)

// caughtUpAfter is how long a source must have waited for a transaction to count as caught up. Neither replication
// protocol tells a client where the log ends.
const caughtUpAfter = time.Second

// Progress is what one subtask of a CDC source knows of its snapshot and its lag. It is updated once per page, and is
// safe for concurrent use.
type Progress struct {
	mu struct {
		sync.Mutex
		snapshot       bool
		rows, estimate int64
		tables         *obs.Capture // see Report

		commit  flow.Time     // of the latest transaction
		lag     time.Duration // when the last page was read
		idle    time.Duration // spent on the pages after the latest transaction
		reading bool          // a page of the log is being read
		since   time.Time     // when reading last changed; zero if the subtask does not read the log
	}
}

// ReadSnapshot counts a page of the snapshot. estimate is the number of rows of the whole snapshot, or 0.
func (p *Progress) ReadSnapshot(rows, estimate int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.snapshot = true
	p.mu.rows += rows
	p.mu.estimate = estimate
}

// Report sets the figures of the tables, once the subtask reads the log.
func (p *Progress) Report(tables obs.Capture) {
	p.mu.Lock()
	defer p.mu.Unlock()
	tables.RetainedBytes = -1
	p.mu.tables = &tables
}

// Reported returns the progress, or nil before the first call of Report.
func (p *Progress) Reported() *obs.Capture {
	if c := p.capture(-1); c.Tables >= 0 {
		return c
	}
	return nil
}

func (p *Progress) endSnapshot() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.snapshot = false
}

// BeginPage is called before the subtask reads, or waits for, a page of the log.
func (p *Progress) BeginPage() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.reading = true
	p.mu.since = time.Now()
}

// EndPage is called after each page of the log. commit is the commit time of the latest transaction, or 0 if the
// connection has not delivered one. changes is the number of changes in the page.
func (p *Progress) EndPage(commit flow.Time, changes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, now := &p.mu, time.Now()
	if commit != 0 && (commit != m.commit || changes > 0) {
		m.commit, m.lag, m.idle = commit, max(now.Sub(commit.Std()), 0), 0 // The server's clock may be ahead.
	} else {
		m.idle += now.Sub(m.since)
		if m.idle >= caughtUpAfter {
			m.lag = 0
		}
	}
	m.reading = false
	m.since = now
}

// capture returns the subtask's report on a source with the given number of tables.
func (p *Progress) capture(tables int64) *obs.Capture {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := &p.mu
	c := &obs.Capture{RetainedBytes: -1, Tables: tables}
	if m.tables != nil {
		*c = *m.tables
	} else if m.snapshot {
		c.SnapshotTables = tables
		c.SnapshotRows = m.rows
		c.SnapshotRowsEstimate = m.estimate
	}
	switch elapsed := time.Since(m.since); {
	case m.since.IsZero():
	case !m.reading: // The job is backpressured or disconnected, and would otherwise keep its last lag.
		c.Lag = m.lag + elapsed
	case m.idle+elapsed < caughtUpAfter:
		c.Lag = m.lag
	}
	return c
}
