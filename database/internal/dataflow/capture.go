package dataflow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/sql/session"
)

// Capture carries the events of a CDC table from the job's source to the table's sink. It implements [sharedsource.Supervisor].
//
// SQL operators forward only rows, so the events bypass them. The barrier that follows an event at the source assigns it to a
// checkpoint. On a direct path, the number of rows before it also gives its place within that checkpoint. Any other path may
// reorder rows and keep them in state, as that of upserts does. It can take a snapshot only while it is empty, so the table's
// next snapshot needs a restart of the job.
type Capture struct {
	session.Capture
	// Source is the catalog's entry at the start of the job.
	Source *metadata.Object
	// Incremental indicates that the job's first snapshot has events too, as it does if all tables are supervised.
	Incremental bool
	// Upserts indicates that columns are computed before the old rows are known, so a failing row is never retracted.
	Upserts bool
	// Describe converts the cause of an event.
	Describe func(error) *metadata.Failure
	// Altered is called if the columns of the table may have changed, with any that the source could read too. It must not block.
	Altered func(unread []string)

	ingest *Ingest
	rows   atomic.Int64
	mu     struct {
		sync.Mutex
		// queue has at most one entry for each snapshot, subtask and checkpoint that the sink has not reached, and one for
		// each report of failing rows.
		queue []queuedEvents
		// failing is at most the number of rows for which a computed column fails. A restart can cause one needless load.
		failing int64
	}
}

type queuedEvents struct {
	Events
	subtask int
	rows    int64
	epoch   flow.Epoch // 0 before the barrier
}

// Awaited implements [sharedsource.Supervisor].
func (c *Capture) Awaited() bool {
	return c.Source.Ready && c.Source.Load.Cause == nil && c.Source.Load.Phase != metadata.Loading
}

// Unread implements [sharedsource.Supervisor].
func (c *Capture) Unread(columns []string) { c.Altered(columns) }

// Rows implements [sharedsource.Supervisor].
func (c *Capture) Rows(n int) { c.rows.Add(int64(n)) }

// Event implements [sharedsource.Supervisor].
func (c *Capture) Event(subtask int, kind sharedsource.EventKind, cause error) {
	next := queuedEvents{subtask: subtask, rows: c.rows.Load()}
	replaceable := c.Direct || c.Loads && next.rows == 0
	if l := c.Source.Load; c.Source.AppendOnly { // It takes only the snapshot for which a statement has asked.
		replaceable = next.rows == 0 && (c.Loads || l.Phase == metadata.Waiting && (l.Awaited || l.Cause == nil))
	}
	switch kind {
	case sharedsource.LoadBegun, sharedsource.Truncated:
		next.Events = Events{Begun: replaceable, Ended: kind == sharedsource.Truncated, Void: !replaceable, Reload: !replaceable}
	case sharedsource.LoadEnded:
		next.Ended = true
	case sharedsource.Blocked, sharedsource.BadValue:
		next.Events = Events{Void: true, Cause: c.Describe(cause), Reload: kind == sharedsource.Blocked && !replaceable}
	case sharedsource.Corrected:
		next.Corrected = true
	}
	if kind == sharedsource.Blocked {
		c.Altered(nil)
	}
	defer c.ingest.requestCheckpoint()
	c.mu.Lock()
	defer c.mu.Unlock()
	next.Corrected = next.Corrected && c.mu.failing == 0
	for i := len(c.mu.queue) - 1; i >= 0 && !next.Begun; i-- {
		if last := &c.mu.queue[i]; last.subtask == subtask && last.epoch == 0 {
			last.add(next.Events)
			return
		}
	}
	c.mu.queue = append(c.mu.queue, next)
}

// Barrier implements [sharedsource.Supervisor].
func (c *Capture) Barrier(subtask int, epoch flow.Epoch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.mu.queue {
		if e := &c.mu.queue[i]; e.subtask == subtask && e.epoch == 0 {
			e.epoch = epoch
		}
	}
}

// Touch implements exec.FailingRows.
func (c *Capture) Touch() { c.ingest.requestCheckpoint() }

// Report implements exec.FailingRows. A row for which a computed column fails blocks the source, as a bad value does.
func (c *Capture) Report(b flow.Barrier, cause error, row string, count int64) {
	next := queuedEvents{Events: Events{Void: count > 0}, epoch: b.Epoch}
	if next.Void {
		next.Cause = c.Describe(cmp.Or(cause, errors.New("a computed column fails for many rows")))
		next.Cause.Hint = strings.TrimSpace(fmt.Sprintf("correct or delete the upstream row %.500s", row))
		next.Cause.Recoverable = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cause == nil && c.mu.failing > 0 { // The cause of another row says more.
		next.Cause = nil
	}
	if c.Upserts && c.mu.failing == 0 {
		time.AfterFunc(reloadBackoff.Delay(c.Source.Load.Requested+1), func() { c.requestReload(b.Epoch) })
	}
	c.mu.failing = max(c.mu.failing+count, 0)
	next.Corrected = c.mu.failing == 0
	c.mu.queue = append(c.mu.queue, next)
}

// reloadBackoff paces the loads that find out whether a failing row of upserts has been corrected.
var reloadBackoff = retry.Backoff{Min: 2 * time.Second, Max: 5 * time.Minute}

func (c *Capture) requestReload(since flow.Epoch) {
	defer c.ingest.requestCheckpoint()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.queue = append(c.mu.queue, queuedEvents{Events: Events{Reload: true}, epoch: since})
}

// take removes the events that are due.
func (c *Capture) take(due func(queuedEvents) bool) (all Events) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.queue = slices.DeleteFunc(c.mu.queue, func(e queuedEvents) bool {
		if !due(e) {
			return false
		}
		all.add(e.Events)
		return true
	})
	return all
}

// initial returns the events that the start of the job implies. c is nil for a source without CDC.
func (c *Capture) initial(fresh bool) Events {
	switch {
	case c == nil:
		return Events{Begun: fresh, Ended: fresh}
	case !c.Loads:
		return Events{}
	}
	unsupervised := func(s *ingestSink) bool { return s.capture.Supervisor == nil }
	whole := c.Supervisor == nil || fresh && !c.Incremental && slices.ContainsFunc(c.ingest.sinks, unsupervised)
	return Events{Served: &c.Source.Load.Requested, Begun: whole, Ended: whole, Void: !whole}
}
