package cdc

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
)

// Loader reads chunks of the tables of a [Changelog].
type Loader interface {
	// Snapshot begins to read up to limit rows of a table that follow its cursor, and sets the mark behind all transactions that
	// they reflect. It reads all those rows if limit is 0, or if the table has no suitable key. A pending table is first
	// validated, and is followed from then on. The error is an [Unready] if the chunk cannot be read at present. Any other that
	// cannot be retried is passed to [Table.Fail].
	Snapshot(ctx context.Context, table, limit int) (Chunk, error)
	// Follow has the server compare keys that the log has passed to [Table.Restrict] with a cursor, and reports which are greater.
	Follow(ctx context.Context, table int, keys, cursor [][]byte) ([]bool, error)
}

// Chunk is a part of a table.
type Chunk interface {
	// Next adds one row to the changelog, or rejects it. It reports false after the last.
	Next(ctx context.Context, at flow.Time) (bool, error)
	Watch(ctx context.Context) (stop func())
	// Cursor returns the key of the row that Next has just read, or nil if the chunk ignores the limit.
	Cursor(ctx context.Context) ([][]byte, error)
}

// A page has up to PageRows rows of PageBytes, unless a single row is larger.
const (
	PageRows  = 2048
	PageBytes = 4 << 20
)

// Changelog is the adapter for typed rows.
type Changelog struct {
	Tables []*Table
	// To receives the rows. The log adds the size of what it reads to Bytes.
	To    dbrow.To
	Bytes int

	options Options
	log     *slog.Logger
	loader  Loader
	stream  Stream
	rows    func() int // of the page
	doubts  doubts
	// current is the table whose chunk or window is being read.
	current *Table
	stored  storedLoads
	encoded string
	// modified indicates that encoded is out of date, and unsettled that the current transaction would not be decoded alike again.
	modified, unsettled bool
	deferred            int // pages; see defers
}

// storedLoads is the part of a position that belongs to a [Changelog]; see docs/format/sources.md.
type storedLoads struct {
	Tables map[string]Load `json:"tables,omitempty"`
	// Step distinguishes the positions of pages that have records although the log has not advanced.
	Step int64 `json:"step,omitempty"`
	// Inside indicates a position from which the source cannot continue. No checkpoint has one.
	Inside bool `json:"inside,omitempty"`
}

func (c *Changelog) step() {
	c.stored.Step++
	c.modified = true
}

// Fill implements [Adapter].
func (c *Changelog) Fill() Fill {
	if c.rows() >= PageRows || c.Bytes >= PageBytes {
		return Overfull
	}
	return Partial
}

// Empty implements [Adapter].
func (c *Changelog) Empty() bool { return c.rows() == 0 }

// Plan implements [Adapter]. The table with the fewest loaded rows is next, so that a large table does not delay the others.
func (c *Changelog) Plan(context.Context) (Plan, error) {
	p := Plan{Wait: IdleWait}
	var next *Table
	for i, t := range c.Tables {
		if t.Generation != t.generation() {
			t.Reload()
		}
		if !t.loading() {
			continue
		}
		wait := time.Until(t.pace.Retry)
		p.Wait = min(p.Wait, max(wait, BusyWait))
		if wait <= 0 && (next == nil || t.Rows < next.Rows) {
			next = t
			p.Begin = func(ctx context.Context) (ReadChunk, error) { return c.begin(ctx, i) }
		}
	}
	return p, nil
}

func (c *Changelog) begin(ctx context.Context, table int) (ReadChunk, error) {
	t := c.Tables[table]
	limit := 0
	if t.chunked() {
		limit = t.pace.Limit(c.options.ChunkRows)
	}
	chunk, err := c.loader.Snapshot(ctx, table, limit)
	if _, postponed := t.pace.Postpone(err, t.Name, c.log); postponed {
		return nil, nil
	}
	if err != nil {
		return nil, t.failIfPermanent(err)
	}
	if t.Pending {
		t.Load = Load{Generation: t.Generation}
		t.announce(dbrow.LoadBegun, nil)
	}
	c.current = t
	t.before = t.Cursor
	t.Cursor = nil
	return c.reader(t, chunk, limit), nil
}

func (c *Changelog) reader(t *Table, chunk Chunk, limit int) ReadChunk {
	at := flow.TimeOf(c.stream.markedAt) // This is the previous mark, so the changes that follow are not late.
	var rows, bytes int
	return func(ctx context.Context) (_ bool, err error) {
		defer chunk.Watch(ctx)()
		for c.Fill() != Overfull {
			if more, err := chunk.Next(ctx, at); !more || err != nil {
				return true, err
			}
			if limit > 0 && rows == limit && t.Cursor == nil {
				c.log.Warn("table " + t.Name + " is read in one piece, during which the job takes no checkpoint, because it has no key of a " +
					"supported type whose columns the job reads; in SQL, declare the PRIMARY KEY so that the job reads them")
			}
			t.Rows++
			rows++
			if rows == limit {
				if t.Cursor, err = chunk.Cursor(ctx); err != nil {
					return true, err
				}
				t.pace.Measure(rows, bytes+c.Bytes)
			}
		}
		bytes += c.Bytes
		return false, nil
	}
}

// advance reads a page, and updates the stored state.
func (c *Changelog) advance(ctx context.Context) error {
	c.Bytes = 0
	if err := c.stream.Advance(ctx); err != nil {
		return err
	}
	if err := c.resolveDoubts(ctx); err != nil {
		return err
	}
	if t := c.current; t != nil && !c.stream.window {
		c.current = nil
		if !t.loading() {
			t.Rows = 0
			t.pace.Pause = 0
			t.announce(dbrow.LoadEnded, nil)
		}
	}
	c.unsettled = c.unsettled && c.stream.Log.InTransaction()
	inside := c.stream.window || c.unsettled || c.holds() || c.defers()
	if inside || c.stored.Inside {
		c.stored.Inside = inside
		c.step()
	}
	return c.encode()
}

// holds reports whether checkpoints wait for a table, because the consumer takes each of them for a complete result.
func (c *Changelog) holds() bool {
	return !c.options.Incremental && slices.ContainsFunc(c.Tables, func(t *Table) bool { return t.Pending && t.awaited() })
}

// defers reports whether a page goes without a position, because more of many tables are about to be loaded. Encoding all
// definitions after each of them would take quadratic time.
func (c *Changelog) defers() bool {
	c.deferred++
	if c.deferred >= len(c.Tables)/8 || !slices.ContainsFunc(c.Tables, func(t *Table) bool { return t.Pending && t.pace.Retry.IsZero() }) {
		c.deferred = 0
	}
	return c.deferred > 0
}

func (c *Changelog) encode() error {
	if !c.modified {
		return nil
	}
	c.modified = false
	c.stored.Tables = map[string]Load{}
	report := obs.Capture{Tables: int64(len(c.Tables))}
	for _, t := range c.Tables {
		if !c.stored.Inside && (t.loading() || t.Generation != 0) {
			c.stored.Tables[t.Name] = t.Load
		}
		if t.Cause != "" {
			report.BlockedTables++
		} else if t.loading() {
			report.SnapshotTables++
			report.SnapshotRows += t.Rows
			report.SnapshotRowsEstimate += max(t.Estimate, t.Rows)
		}
	}
	c.stream.Progress.Report(report)
	c.encoded = ""
	if len(c.stored.Tables) == 0 && c.stored.Step == 0 {
		return nil
	}
	text, err := json.Marshal(&c.stored)
	c.encoded = string(text)
	return err
}
