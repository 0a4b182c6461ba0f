package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/obs"
)

func (c *Captured) awaitsSnapshot() bool {
	return c.definition != nil && c.obstacle == nil && (c.Pending != 0 || c.Running)
}

// rank orders the tables that await a snapshot. The one with the fewest remaining rows is first, so that a large table does not
// delay the others.
func (c *Captured) rank() int64 {
	switch {
	case c.urgent:
		return -2
	case c.isSignal():
		return -1
	}
	return max(c.definition.Rows-c.Rows, 0)
}

// nextSnapshot returns the table whose chunk is to be read next, or nil. waiting indicates that any table awaits one soon.
func (t *Tracker) nextSnapshot(now time.Time) (next *Captured, waiting bool) {
	for _, c := range t.tables {
		if !c.awaitsSnapshot() {
			continue
		}
		waiting = waiting || c.pace.Retry.Sub(now) < idleWait
		if !now.Before(c.pace.Retry) && (next == nil || cmp.Or(cmp.Compare(c.rank(), next.rank()), cmp.Compare(c.ID, next.ID)) < 0) {
			next = c
		}
	}
	return next, waiting
}

// relax gives up holding checkpoints back for the urgent tables.
func (t *Tracker) relax() {
	for _, c := range t.tables {
		c.setUrgent(false)
	}
}

// chunkCopy is a chunk that is being emitted.
type chunkCopy struct {
	*Captured
	limit       int // 0 if the chunk has all remaining rows
	rows, bytes int
}

// beginChunk begins the pending snapshot, unless one is running.
func (c *Captured) beginChunk(limit int) *chunkCopy {
	t := c.tracker
	switch c.Pending {
	case Reload:
		next, _ := t.derive(c.Table, c.definition)
		next.Rebuild = c.Table != nil && (!c.Table.sameKey(next) || c.Table.Loading && c.Table.Rebuild)
		c.Rekeyed = c.Sweep != nil && (c.Rekeyed || !cmp.Or(c.Table, c.Former, &Table{}).sameMessageKey(next))
		next.Load++
		next.Writer = t.state.Writer
		next.Loading = true
		c.adopt(next)
		c.Muted, c.Untouched = false, true
		c.setUrgent(false)
	case Backfill:
		c.emitDefinition(define) // It ends the writer's run, in which a snapshot must not repeat a key.
	}
	c.Pending = 0
	c.Running = true
	t.encoded = ""
	return &chunkCopy{Captured: c, limit: limit}
}

func (c *chunkCopy) add(row []Value) {
	c.rows++
	switch {
	case c.isSignal():
		c.signal(row)
	case c.Untouched:
		c.emitRow(CopyNew, row)
	default:
		c.emitRow(Copy, row)
	}
	c.bytes += len(c.tracker.scratch)
	if c.rows == c.limit && !c.Muted {
		c.Cursor = nil
		for _, i := range c.definition.Key {
			c.Cursor = append(c.Cursor, bytes.Clone(row[i].Text))
		}
	}
}

// end ends the chunk, and the snapshot unless the chunk was full.
func (c *chunkCopy) end() {
	if c.Muted { // A row has blocked the table.
		return
	}
	c.tracker.encoded = ""
	c.Rows += int64(c.rows)
	if c.limit > 0 && c.rows == c.limit {
		c.pace.Measure(c.rows, c.bytes)
		return
	}
	c.Running = false
	c.Cursor = nil
	c.Rows = 0
	c.Untouched = false
	if c.cause != "" && !c.rejected {
		c.tracker.log.Warn(fmt.Sprintf("table %s is replicated again", c.Name))
		c.cause = ""
	}
	c.pace.Pause = 0
	if c.Table.Loading {
		next := *c.Table
		next.Loading = false
		c.adopt(&next)
	}
}

// progress returns the figures of the tables.
func (t *Tracker) progress() (p obs.Capture) {
	p.BlockedTables = int64(len(t.blocked))
	for _, c := range t.tables {
		if c.isSignal() || t.blocked[c.Name] != "" {
			continue
		}
		if c.cause != "" {
			p.BlockedTables++
		}
		p.Tables++
		if c.awaitsSnapshot() {
			p.SnapshotTables++
			p.SnapshotRows += c.Rows
			p.SnapshotRowsEstimate += max(c.definition.Rows, c.Rows)
		}
	}
	return p
}

// incompleteRow is a record with [Unchanged] values that the target needs.
type incompleteRow struct {
	record     int
	table      *Captured
	definition *Definition
	screen     *screen
}

// reselect is the part of [Log.Reselect] that complete needs. ok is false if the table cannot be queried.
type reselect func(d *Definition, keys [][]Value, found func(i int, row []Value)) (ok bool, err error)

// complete replaces the [Unchanged] values of the incomplete rows by the present ones. A row that no longer exists gets NULL: a
// later change in the log deletes it, or moves it to another key and is completed in turn.
func (t *Tracker) complete(query reselect) error {
	rejected := false
	for len(t.incomplete) > 0 {
		first := t.incomplete[0]
		var records []int
		var rows, keys [][]Value
		for _, r := range t.incomplete {
			if r.screen != first.screen {
				continue
			}
			row, key := make([]Value, len(r.screen.from)), make([]Value, len(r.definition.Key))
			if _, err := decodeRow(row, t.records[r.record].Data); err != nil {
				return err
			}
			for i, at := range r.definition.Key {
				key[i] = row[slices.Index(r.screen.from, at)]
			}
			records = append(records, r.record)
			rows = append(rows, row)
			keys = append(keys, key)
		}
		t.incomplete = slices.DeleteFunc(t.incomplete, func(r incompleteRow) bool { return r.screen == first.screen })
		ok, err := query(first.definition, keys, func(i int, present []Value) {
			o := first.screen.convert(t, present)
			for j, v := range rows[i] {
				if v.State == Unchanged {
					v = first.screen.row[j]
					rows[i][j] = Value{v.State, bytes.Clone(v.Text)}
				}
			}
			if o == nil && first.screen.messages != nil {
				o = first.screen.messages.admit(rows[i])
			}
			if o != nil {
				first.table.block(o, first.screen.table, rows[i])
				first.table.obstacle = nil // A change that has been read since may have corrected it. The reload finds out.
				t.records[records[i]].Op = 0
				rejected = true
			}
		})
		if err != nil {
			return err
		}
		if !ok {
			first.table.Resync(Backfill, "the log omits a large value, and the table could not be queried for it")
		}
		for i, row := range rows {
			for j := range row {
				if row[j].State == Unchanged {
					row[j] = Value{}
				}
			}
			data := appendRow(nil, row)
			t.records[records[i]].Data = data
			t.bytes += len(data)
		}
	}
	if rejected {
		t.records = slices.DeleteFunc(t.records, func(r Record) bool { return r.Op == 0 })
	}
	return nil
}
