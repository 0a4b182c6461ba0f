package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Snapshot is a kind of snapshot; see the package comment.
type Snapshot uint8

// The kinds of snapshots. Their values are stored in checkpoints.
const (
	Backfill Snapshot = iota + 1
	Reload
)

// Captured is a table of a [Tracker]. Its exported fields are stored in checkpoints. The rows that it receives have the
// columns of its latest [Definition].
type Captured struct {
	ID   int32 `json:"id"`
	Name Name  `json:"name"`
	// Table is the definition that was emitted last, or nil.
	Table *Table `json:"table,omitempty"`
	// Pending is the snapshot that has not begun. Running indicates one that has, which continues after Cursor.
	Pending Snapshot `json:"pending,omitempty"`
	Running bool     `json:"running,omitempty"`
	Cursor  [][]byte `json:"cursor,omitempty"`
	Rows    int64    `json:"rows,omitempty"`
	// Muted indicates that the log is ignored until the pending reload begins.
	Muted bool `json:"muted,omitempty"`
	// Untouched indicates that the running reload has emitted only rows of its snapshot.
	Untouched bool `json:"untouched,omitempty"`

	tracker    *Tracker
	definition *Definition
	// from has the index in the definition of each column of Table.
	from []int
	// urgent indicates that the target would show part of a transaction until the pending reload has ended.
	urgent    bool
	warned    bool // about a table without a key
	chunkRows int
	// unready is the time from which the table could not be queried, and retry that of the next attempt.
	unready, retry time.Time
}

func (c *Captured) isSignal() bool { return c.Name.Table == SignalTable && c.tracker.isSignal(c.Name) }

func (c *Captured) targetName() Name {
	if c.Table != nil {
		return c.Table.Target
	}
	return c.tracker.targetName(c.Name)
}

func (c *Captured) emitDefinition(op Op) {
	if c.isSignal() {
		return
	}
	data, err := json.Marshal(c.Table)
	if err != nil {
		panic(fmt.Sprintf("replica: encoding a definition: %v", err)) // It has only plain fields.
	}
	c.tracker.emit(c.ID, op, data)
}

// adopt makes a table the target's definition.
func (c *Captured) adopt(next *Table) {
	c.Table = next
	c.tracker.encoded = ""
	c.bind()
	c.emitDefinition(define)
}

func (c *Captured) bind() {
	c.from = make([]int, len(c.Table.Columns))
	for i, column := range c.Table.Columns {
		c.from[i] = slices.IndexFunc(c.definition.Columns, func(s Column) bool { return s.ID == column.From })
	}
}

// evolve follows a new definition of a table that the target has.
func (c *Captured) evolve(next *Table, backfill bool) error {
	t, sameKey := c.tracker, c.Table.sameKey(next)
	if sameKey && c.Table.sameColumns(next) {
		c.bind()
		return nil
	}
	change := describeChange(c.Table, next)
	if t.SchemaChanges == Exception && !c.Muted {
		return t.stopped(c.Name, change)
	}
	if !sameKey {
		c.mute()
		c.Resync(Reload, change)
		return nil
	}
	if c.Muted {
		return nil
	}
	t.log.Warn(fmt.Sprintf("altering %s, because table %s has changed: %s", next.Target, c.Name, change))
	c.adopt(next)
	if backfill {
		c.Resync(Backfill, "the target cannot widen a column in place")
	}
	return nil
}

func (c *Captured) mute() {
	c.Muted = true
	c.tracker.encoded = ""
}

func (c *Captured) setUrgent(urgent bool) {
	if c.urgent && !urgent {
		c.tracker.urgent--
	} else if urgent && !c.urgent {
		c.tracker.urgent++
	}
	c.urgent = urgent
}

// Resync schedules a snapshot, because the target may differ from the source. why is a clause.
func (c *Captured) Resync(kind Snapshot, why string) {
	t := c.tracker
	if c.Table == nil || c.isSignal() || c.Pending >= kind {
		return
	}
	keyless := len(c.Table.Key) == 0
	switch {
	case keyless && t.Target.Topic && !c.Muted:
		t.log.Warn(fmt.Sprintf("the messages in %s may differ from the rows of table %s, which has no key: %s", c.Table.Target, c.Name, why))
		return
	case kind == Reload && t.Target.Topic:
		t.log.Warn(fmt.Sprintf("writing all rows of table %s to %s again, which keeps the keys that the table no longer has: %s",
			c.Name, c.Table.Target, why))
	case kind == Reload || keyless:
		kind = Reload
		t.log.Warn(fmt.Sprintf("loading table %s again: %s", c.Name, why))
	default:
		t.log.Warn(fmt.Sprintf("reading all rows of table %s again: %s", c.Name, why))
	}
	c.schedule(kind)
}

func (c *Captured) schedule(kind Snapshot) {
	c.Pending = kind
	c.Running = false
	c.Cursor = nil
	c.Rows = 0
	c.Untouched = false
	c.tracker.encoded = ""
}

// RowsRemoved handles an operation that may have removed rows, which the log does not identify.
func (c *Captured) RowsRemoved(why string) {
	if t := c.tracker; t.Source.SkipTruncate && !c.Muted {
		t.log.Warn(fmt.Sprintf("the target keeps the rows that table %s may have lost, as configured: %s", c.Name, why))
		return
	}
	c.Resync(Reload, why)
}

// Truncate handles TRUNCATE.
func (c *Captured) Truncate() error {
	t := c.tracker
	skip := "'skip-truncate' = 'true' among the options of the source"
	if !t.SQL {
		skip = "the source option SkipTruncate"
	}
	switch {
	case c.Muted || c.isSignal():
	case t.Source.SkipTruncate:
		t.log.Warn(fmt.Sprintf("table %s was truncated; the target keeps its rows, as configured", c.Name))
	case t.Target.Topic:
		return failure("table %s was truncated, but the log does not have the keys to delete from %s: to continue with the messages "+
			"that it has, restart the job with %s; or %s", c.Name, c.Table.Target, skip, t.Exclusion(c.Name))
	case t.SchemaChanges == Exception:
		return t.stopped(c.Name, "it was truncated")
	default:
		t.emit(c.ID, truncate, nil)
	}
	return nil
}

// Insert handles a new row.
func (c *Captured) Insert(row []Value) {
	switch {
	case c.Muted:
	case c.isSignal():
		c.signal(row)
	case c.lacksKey(row):
		c.Resync(Reload, unidentified)
	default:
		c.emitRow(Insert, row)
	}
}

// Update handles an update. old has at least the key, or is nil if that has not changed. Update may modify row.
func (c *Captured) Update(old, row []Value) error {
	if skip, err := c.skipsChange(); skip {
		return err
	}
	op := Upsert
	for i := range row {
		if row[i].State == Unchanged && old != nil && old[i].State == Present {
			row[i] = old[i]
		} else if row[i].State == Unchanged {
			op = Update
		}
	}
	if c.lacksKey(row) || old != nil && c.lacksKey(old) {
		c.Resync(Reload, unidentified)
		return nil
	}
	moved := old != nil && slices.ContainsFunc(c.definition.Key, func(i int) bool { return !bytes.Equal(old[i].Text, row[i].Text) })
	if moved {
		c.emitKey(old)
	}
	t := c.tracker
	if op == Update && (moved || !t.Target.Partial) {
		op = Upsert
		t.incomplete = append(t.incomplete, incompleteRow{len(t.records), c, c.definition, c.from})
	}
	c.emitRow(op, row)
	return nil
}

// Delete handles a deletion.
func (c *Captured) Delete(old []Value) error {
	if skip, err := c.skipsChange(); skip {
		return err
	}
	if c.lacksKey(old) {
		c.Resync(Reload, unidentified)
		return nil
	}
	c.emitKey(old)
	return nil
}

const unidentified = "a change in the log lacks the present key of its row"

func (c *Captured) lacksKey(row []Value) bool {
	return slices.ContainsFunc(c.definition.Key, func(i int) bool { return row[i].State != Present })
}

// skipsChange reports whether an update or a deletion is not emitted. Without a key it causes a reload.
func (c *Captured) skipsChange() (bool, error) {
	t := c.tracker
	switch {
	case c.Muted || c.isSignal():
		return true, nil
	case len(c.Table.Key) > 0:
		return false, nil
	case t.Target.Topic:
		return true, failure("a row of table %s was updated or deleted, but the table has no key by which %s could identify it: %s, "+
			"add a primary key, and then include the table again", c.Name, c.Table.Target, t.Exclusion(c.Name))
	case !c.warned:
		c.warned = true
		t.log.Warn(fmt.Sprintf("table %s has no primary key, or a deferrable one, so it is loaded again after each update or deletion", c.Name))
	}
	c.mute()
	c.schedule(Reload)
	c.setUrgent(true)
	return true, nil
}

func (c *Captured) emitRow(op Op, row []Value) {
	t := c.tracker
	b := t.scratch[:0]
	for _, i := range c.from {
		b = appendValue(b, row[i])
	}
	c.emitEncoded(op, b)
}

func (c *Captured) emitKey(row []Value) {
	b := c.tracker.scratch[:0]
	for _, i := range c.from {
		if slices.Contains(c.definition.Key, i) {
			b = appendValue(b, row[i])
		} else {
			b = appendValue(b, Value{})
		}
	}
	c.emitEncoded(Delete, b)
}

func (c *Captured) emitEncoded(op Op, b []byte) {
	t := c.tracker
	if c.Untouched && op != CopyNew {
		c.Untouched = false
		t.encoded = ""
	}
	t.scratch = b
	t.emit(c.ID, op, b)
}

// signalColumn is the column of the [SignalTable] that has the patterns of the tables to reload.
const signalColumn = "resync"

func (c *Captured) signal(row []Value) {
	t := c.tracker
	list := string(row[slices.IndexFunc(c.definition.Columns, func(c Column) bool { return c.Name == signalColumn })].Text)
	wanted, err := parsePatterns(SplitPatterns(list), t.Source.DefaultSchema)
	if err != nil {
		t.log.Warn("ignoring a row of "+SignalTable, "err", err)
		return
	}
	names := slices.DeleteFunc(t.names(), func(n Name) bool { return !wanted.match(n) })
	if len(names) == 0 {
		t.log.Warn(fmt.Sprintf("ignoring a row of %s, because no replicated table matches %.200q", SignalTable, list))
	}
	for _, n := range names {
		t.tables[n].Resync(Reload, SignalTable+" asks for it")
	}
}
