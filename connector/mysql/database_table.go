package mysql

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
)

// replicatedTable is a table of a replication. Its exported fields are stored with the position. It performs no I/O.
//
// The statements in the binlog say when a column is added, dropped or renamed. The types come from the server's catalog, which
// may be ahead of the position. Where that leaves a doubt, the table gets a backfill.
type replicatedTable struct {
	Name replica.Name `json:"name"`
	// Tracked is the definition at the position.
	Tracked *ddl.Table         `json:"tracked"`
	Columns []replicatedColumn `json:"columns"`
	Key     []int              `json:"key,omitempty"` // the IDs of its columns
	LastID  int                `json:"last_id"`

	definition *replica.Definition
	captured   *replica.Captured
	parts      int // see [foundTable.partCount]
	// unfilled has the columns that the last statement has added with NULL in all rows.
	unfilled []string
	// backfill is the reason for one, until the next definition has been passed on.
	backfill string
	// locked indicates that a chunk has waited for the XA transactions that were prepared before the table was captured.
	locked bool
	// copied is the position of the snapshot of a table without a key, until the binlog has reached it.
	copied *place
}

type replicatedColumn struct {
	replica.Column
	DataType string `json:"data_type"`
	// Stored is the definition to which Type and Native correspond.
	Stored ddl.Column `json:"stored"`
}

func (c *replicatedColumn) lower() string { return strings.ToLower(c.Name) }

func newReplicatedTable(f *foundTable) *replicatedTable {
	t := &replicatedTable{Name: f.name}
	if f.problem == nil {
		t.adopt(f)
	}
	return t
}

// restore completes a table that was decoded from a position.
func (t *replicatedTable) restore() {
	t.Tracked.Name = nameOf(t.Name).qualified()
	t.Tracked.AllColumns = true
	t.Tracked.Captured = ddl.Captured{}
	for name := range t.Tracked.Definition.Columns {
		t.Tracked.Captured[name] = ddl.Use{}
	}
}

func (t *replicatedTable) index(lower string) int {
	return slices.IndexFunc(t.Columns, func(c replicatedColumn) bool { return c.lower() == lower })
}

// apply applies a change that a statement has made.
func (t *replicatedTable) apply(c ddl.ColumnChange) {
	switch at := t.index(c.From); {
	case c.From == "":
		if !c.Filled {
			t.unfilled = append(t.unfilled, c.To)
		}
	case at < 0:
	case c.To == "":
		t.Columns = slices.Delete(t.Columns, at, at+1)
	default:
		t.Columns[at].Name = c.To
	}
}

// adopt makes the catalog's definition that of the position, once the binlog has reached the catalog.
func (t *replicatedTable) adopt(f *foundTable) {
	tracked, definition := *f.tracked, *f.tracked.Definition
	definition.Columns, definition.Unique = maps.Clone(definition.Columns), maps.Clone(definition.Unique)
	tracked.Captured = maps.Clone(tracked.Captured)
	tracked.Definition = &definition
	if t.Tracked != nil {
		tracked.Shadows = t.Tracked.Shadows // Only the binlog shows what has happened to them.
	}
	t.Tracked = &tracked
	t.Columns = slices.DeleteFunc(t.Columns, func(c replicatedColumn) bool { return f.column(c.lower()) == nil })
}

// define returns the definition for the tracker. It has the columns of the position, with the types of the catalog. f is nil if
// the catalog lacks the table.
func (t *replicatedTable) define(f *foundTable, now *databaseCatalog) *replica.Definition {
	d := &replica.Definition{Name: t.Name, Dialect: now.dialect, Server: now.server}
	if f != nil {
		d.Problem = f.problem
		d.Rows = f.rows
		if d.Problem != nil {
			return d
		}
		t.takeTypes(f)
		t.parts = f.partCount()
		for _, c := range f.all {
			if c.virtual {
				d.Warnings = append(d.Warnings, fmt.Sprintf("the virtual column %q of table %s is not replicated, because the binlog omits it", c.Name, t.Name))
			}
		}
	}
	for _, c := range t.Columns {
		d.Columns = append(d.Columns, c.Column)
	}
	for _, id := range t.Key {
		d.Key = append(d.Key, slices.IndexFunc(d.Columns, func(c replica.Column) bool { return c.ID == id }))
	}
	if slices.Contains(d.Key, -1) {
		d.Key, t.Key = nil, nil
	}
	t.definition = d
	t.unfilled = nil
	return d
}

func (t *replicatedTable) takeTypes(f *foundTable) {
	for _, found := range f.columns {
		lower := strings.ToLower(found.Name)
		if _, exists := t.Tracked.Captured[lower]; !exists {
			continue
		}
		c := replicatedColumn{found.Column, found.dataType, f.tracked.Definition.Columns[lower]}
		at := t.index(lower)
		if at >= 0 && (t.Columns[at].Native == c.Native || ddl.Widens(t.Columns[at].Stored, c.Stored)) {
			c.ID = t.Columns[at].ID
			t.Columns[at] = c
			continue
		}
		t.LastID++
		c.ID = t.LastID
		switch {
		case at >= 0:
			t.Columns[at], t.backfill = c, fmt.Sprintf("column %q was converted", c.Name)
		case slices.Contains(t.unfilled, lower):
			t.Columns = append(t.Columns, c)
		default:
			t.Columns = append(t.Columns, c)
			t.backfill = fmt.Sprintf("column %q was added, and may have a default", c.Name)
		}
	}
	var key []int
	for _, name := range f.key {
		at := t.index(name)
		if at < 0 { // A later statement adds or renames it.
			return
		}
		key = append(key, t.Columns[at].ID)
	}
	t.Key = key
}

// match returns the index in the definition of each column of a table map, or -1 for one to ignore. sure is false if values
// are missing.
func (t *replicatedTable) match(logged []column) (to []int, sure bool) {
	matched := 0
	for _, l := range logged {
		lower := strings.ToLower(l.name)
		at := t.index(lower)
		if was, known := t.Tracked.Definition.Columns[lower]; at >= 0 && (!known || !ddl.Widens(was, t.Columns[at].Stored)) {
			at = -1
		}
		to = append(to, at)
		if at >= 0 {
			matched++
		}
	}
	return to, matched == len(t.Columns)
}
