package cdc

import (
	"errors"
	"time"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// Load is the stored state of a table. The zero value is that of a table which has been loaded.
type Load struct {
	Generation int64 `json:"generation,omitempty"`
	// Pending indicates that the log is ignored until the table's first chunk. Cause is set if the table is blocked.
	Pending bool   `json:"pending,omitempty"`
	Cause   string `json:"cause,omitempty"`
	// Cursor is the key of the last row that has been loaded, as text, while more chunks follow.
	Cursor [][]byte `json:"cursor,omitempty"`
	Rows   int64    `json:"rows,omitempty"`
}

// Table is a table of a [Changelog]. The log must ignore it while it is pending.
type Table struct {
	dbrow.Table
	Load
	Name string
	// Estimate is the server's estimate of its rows, which the log sets with each chunk.
	Estimate int64

	of *Changelog
	// before is the cursor at which the last chunk began.
	before [][]byte
	pace   Pace
}

func (t *Table) generation() int64 {
	if t.Wanted == nil {
		return 0
	}
	return t.Wanted()
}

// Restore gives the table the state that is stored under a name. A log needs it only if it knows the table by a former name.
func (t *Table) Restore(name string) {
	t.Load = t.of.stored.Tables[name]
	t.of.modified = true
	if t.Generation != t.generation() {
		t.Cause = "" // The consumer waits for the outcome.
		t.Reload()
	}
}

// Reload schedules the load of the table. The log calls it for a table that its position lacks.
func (t *Table) Reload() {
	t.Load = Load{Generation: t.generation(), Pending: true, Cause: t.Cause}
	t.pace.Retry = time.Time{}
	t.of.modified = true
	t.of.unsettled = true
}

// Fail handles a permanent error that concerns only this table. It blocks a supervised table, and otherwise returns the error.
func (t *Table) Fail(err error) error {
	if !t.Supervised {
		return err
	}
	t.Reload()
	t.pace.Block(IdleWait)
	if cause := flow.Explain(err).String(); cause != t.Cause {
		t.Cause = cause
		t.announce(dbrow.Blocked, err)
	}
	return nil
}

func (t *Table) failIfPermanent(err error) error {
	if f, ok := errors.AsType[*flow.Failure](err); ok && !f.Retryable {
		return t.Fail(err)
	}
	return err
}

// awaited reports whether the consumer relies on each checkpoint having all rows of the table.
func (t *Table) awaited() bool { return !t.Supervised || t.Awaited && t.Cause == "" }

// chunked reports whether the next chunk has a limit.
func (t *Table) chunked() bool {
	o := &t.of.options
	return o.Incremental || t.Supervised && !o.Whole && (t.Cursor != nil || !t.awaited())
}

// Truncate handles the TRUNCATE of a supervised table.
func (t *Table) Truncate() {
	if t.loading() {
		t.Reload()
	} else {
		t.announce(dbrow.Truncated, nil)
	}
}

func (t *Table) loading() bool { return t.Pending || t.Cursor != nil || t.of.current == t }

func (t *Table) announce(kind dbrow.EventKind, err error) {
	c := t.of
	if t.Supervised {
		t.Announce(c.To.Next(), &dbrow.Event{Kind: kind, Generation: t.Generation, Err: err})
		c.To.Add(flow.Inserted, flow.TimeOf(time.Now()))
		c.step()
		c.unsettled = true
	}
}
