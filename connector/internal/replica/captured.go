package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/cdc"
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
	// Stale indicates that a topic may have keys that the table lacks. Sweep has the end offsets of its partitions before the
	// latest reload, until those keys have been deleted.
	Stale bool    `json:"stale,omitempty"`
	Sweep []int64 `json:"sweep,omitempty"`
	// Rekeyed indicates that those keys may have another encoding.
	Rekeyed bool `json:"rekeyed,omitempty"`
	// NeedsKey says why a topic cannot follow the table unless it has a key.
	NeedsKey string `json:"needs_key,omitempty"`
	// Former is the definition before the table was blocked or replaced, until it has another.
	Former *Table `json:"former,omitempty"`
	// Renames has the calls of [Tracker.ColumnRenamed] since the last definition was emitted.
	Renames [][2]string `json:"renames,omitempty"`

	tracker *Tracker
	// rejected indicates that the committer has blocked the table, and has not published a reload since.
	rejected bool
	// definition is nil while it has a problem.
	definition *Definition
	screen     *screen
	// obstacle holds the pending reload back. cause is that of the last one, until a reload has ended.
	obstacle *obstacle
	cause    string
	// urgent indicates that the target would show part of a transaction until the pending reload has ended.
	urgent bool
	warned bool // about a table without a key
	pace   cdc.Pace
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
	c.noteRenames(next)
	c.Renames = nil
	c.Former = nil
	c.Table = next
	c.tracker.encoded = ""
	c.bind()
	c.emitDefinition(define)
}

func (c *Captured) bind() {
	last := c.screen
	c.screen = c.tracker.newScreen(c.Table, c.definition)
	if last != nil && last.table == c.Table {
		c.screen.messages = last.messages // It has what the target has answered.
	}
}

// evolve follows a new definition of a table that the target has.
func (c *Captured) evolve(next *Table, backfill bool) error {
	t, sameKey := c.tracker, c.Table.sameKey(next)
	if sameKey && c.Table.sameColumns(next) {
		c.bind()
		return nil
	}
	c.obstacle = nil
	change := describeChange(c.Table, next)
	if t.SchemaChanges == Exception && change != "" && (!c.Muted || c.cause != "") {
		return t.stopped(c.Name, change)
	}
	if t.Target.topics != nil { // A message identifies its columns by name, and the encoding of its key depends on their types.
		a := alteration(c.Table, next)
		backfill = backfill || a.Drop != nil || slices.ContainsFunc(a.Modify, Modification.Renames)
		sameKey = sameKey && c.Table.sameMessageKey(next)
	}
	if !sameKey || c.Table.softDeletes() && !next.softDeletes() || t.mayRepartition(c.Table, next) {
		c.Stale = t.Target.topics != nil
		c.mute()
		c.Resync(Reload, change)
		return nil
	}
	if c.Muted {
		return nil
	}
	if change != "" {
		t.log.Warn(fmt.Sprintf("altering %s, because table %s has changed: %s", next.Target, c.Name, change))
	}
	c.adopt(next)
	if backfill {
		c.Resync(Backfill, "the target cannot apply that change to its rows")
	}
	return nil
}

func (c *Captured) mute() {
	t := c.tracker
	c.Muted = true
	c.Stale = c.Stale || t.sweeps()
	t.silenced = true
	t.encoded = ""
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
	c.obstacle = nil
	if c.Table == nil || c.isSignal() || c.Pending >= kind {
		return
	}
	keyless := len(c.Table.Key) == 0
	switch {
	case keyless && t.Target.topics != nil && !c.Muted:
		t.log.Warn(fmt.Sprintf("the messages in %s may differ from the rows of table %s, which has no key: %s", c.Table.Target, c.Name, why))
		return
	case kind == Reload || keyless:
		kind = Reload
		if t.sweeps() {
			c.mute()
		}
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
	c.obstacle = nil
	switch {
	case c.Muted || c.isSignal():
	case t.Source.SkipTruncate:
		t.log.Warn(fmt.Sprintf("table %s was truncated; the target keeps its rows, as configured", c.Name))
	case t.SchemaChanges == Exception:
		return t.stopped(c.Name, "it was truncated")
	case t.Target.topics != nil && len(c.Table.Key) == 0:
		return c.demandKey("it was truncated")
	case t.Target.topics != nil || c.Table.softDeletes():
		c.Resync(Reload, "it was truncated")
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
	c.reconsider(old, row)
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
	t := c.tracker
	if moved && c.admits(row) {
		c.emitKey(old)
	}
	incomplete := op == Update && (moved || !t.Target.Partial)
	if incomplete {
		op = Upsert
	}
	c.emitRow(op, row)
	if incomplete && !c.Muted {
		t.incomplete = append(t.incomplete, incompleteRow{len(t.records) - 1, c, c.definition, c.screen})
	}
	return nil
}

// Delete handles a deletion.
func (c *Captured) Delete(old []Value) error {
	c.reconsider(old, nil)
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
	case t.Target.topics != nil:
		return true, c.demandKey("a row was updated or deleted")
	case !c.warned:
		c.warned = true
		t.log.Warn(fmt.Sprintf("table %s has no primary key, or a deferrable one, so it is loaded again after each update or deletion", c.Name))
	}
	c.mute()
	c.schedule(Reload)
	c.setUrgent(true)
	return true, nil
}

// demandKey blocks a table without a key, whose topic cannot follow an operation.
func (c *Captured) demandKey(operation string) error {
	c.NeedsKey = operation
	_, err := c.tracker.Define(c.definition)
	return err
}

// admits converts a row, and blocks the table if the target would reject it.
func (c *Captured) admits(row []Value) bool {
	if c.Muted {
		return false
	}
	o := c.screen.admit(c.tracker, row)
	if o != nil {
		c.block(o, c.Table, c.screen.row)
	}
	return o == nil
}

func (c *Captured) emitRow(op Op, row []Value) {
	if c.admits(row) {
		op = c.Table.soften(op, c.screen.row)
		c.emitEncoded(op, appendRow(c.tracker.scratch[:0], c.screen.row))
	}
	clear(c.screen.row) // It shares the memory of the log.
}

func (c *Captured) emitKey(row []Value) {
	t := c.tracker
	t.key = append(t.key[:0], make([]Value, len(row))...)
	for _, i := range c.definition.Key {
		t.key[i] = row[i]
	}
	if c.screen.convert(t, t.key) == nil { // Otherwise the target cannot have the row.
		c.emitRow(Delete, t.key)
	}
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
