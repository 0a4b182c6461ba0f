package replica

import (
	"slices"

	"github.com/weirflow/weir/table"
)

// Name is the name of a table. Schema is the database in MySQL. In a target it may be empty.
type Name struct {
	Schema string `json:"schema,omitempty"`
	Table  string `json:"table"`
}

func (n Name) String() string {
	if n.Schema == "" {
		return n.Table
	}
	return n.Schema + "." + n.Table
}

// Column is a column of a source or a target.
type Column struct {
	// ID stays the same when the column is renamed or widened. Any other change of its type gives it a new one.
	ID   int        `json:"id"`
	Name string     `json:"name"`
	Type table.Type `json:"type"`
	// Native is the type in the dialect of the source, or "" if another server of that dialect may lack it.
	Native string `json:"native,omitempty"`
	// From is the ID of the source's column. It is set in a target's column.
	From int `json:"from,omitempty"`
	// Identity, if the source has one, identifies the column even after its table was blocked, which ID does not.
	Identity string `json:"identity,omitempty"`
	// As is asText or asHash if the user has chosen that form for a target's column.
	As string `json:"as,omitempty"`
}

// Definition is a table as the source has it.
type Definition struct {
	Name Name
	// Dialect is "postgres", "mysql" or "mariadb". Server identifies the server and, in PostgreSQL, the database.
	Dialect, Server string
	Columns         []Column
	// Key has the indexes of the columns that identify a row. It may be empty.
	Key []int
	// Rows is the server's estimate.
	Rows int64
	// Problem says why the table cannot be captured. Only Name is needed with it.
	Problem error
	// RawText indicates that the server does not check the encoding of its text.
	RawText bool
	// Warnings are logged when they appear.
	Warnings []string
}

// Table is a table as the target is to have it. It is immutable.
type Table struct {
	Source  Name     `json:"source"`
	Target  Name     `json:"target"`
	Dialect string   `json:"dialect"`
	Server  string   `json:"server,omitempty"`
	Columns []Column `json:"columns"`
	Key     []int    `json:"key,omitempty"`
	// Retired has the names of the columns that the source has dropped and the target keeps.
	Retired []string `json:"retired,omitempty"`
	// Renamed has the earlier and the present names of the columns that were last renamed, for a target that has missed that.
	Renamed [][2]string `json:"renamed,omitempty"`
	// Excluded has the IDs of the source's columns that the user has excluded.
	Excluded []int `json:"excluded,omitempty"`
	// LastID is the highest ID that a column has had.
	LastID int `json:"last_id"`
	// Load counts the reloads, including the first snapshot. Loading indicates that the latest has not ended.
	Load    int  `json:"load"`
	Loading bool `json:"loading,omitempty"`
	// Rebuild indicates that the latest reload has changed the key, so the rows in the target cannot be updated meanwhile.
	Rebuild bool `json:"rebuild,omitempty"`
	// Writer is the value of the [WriterHeader] in a topic.
	Writer string `json:"writer,omitempty"`
}

// Names returns the names of the columns with some indexes.
func (t *Table) Names(columns []int) []string {
	names := make([]string, len(columns))
	for i, at := range columns {
		names[i] = t.Columns[at].Name
	}
	return names
}

// All returns the indexes of all columns.
func (t *Table) All() []int {
	all := make([]int, len(t.Columns))
	for i := range all {
		all[i] = i
	}
	return all
}

// Schema returns the columns and the key. Only the columns of the key are NOT NULL.
func (t *Table) Schema() table.Schema {
	var s table.Schema
	for i, c := range t.Columns {
		s.Columns = append(s.Columns, table.Column{Name: c.Name, Type: c.Type, Optional: !slices.Contains(t.Key, i)})
	}
	if len(t.Key) > 0 {
		s.Key = t.Names(t.Key)
	}
	return s
}

// index returns the index of the column with an ID, or -1.
func (t *Table) index(id int) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.ID == id })
}

func (t *Table) sameKey(other *Table) bool {
	return slices.EqualFunc(t.Key, other.Key, func(a, b int) bool { return t.Columns[a].ID == other.Columns[b].ID })
}

func (t *Table) sameMessageKey(other *Table) bool {
	return slices.EqualFunc(t.Key, other.Key, func(a, b int) bool {
		return t.Columns[a].Name == other.Columns[b].Name && t.Columns[a].Type.Equal(other.Columns[b].Type)
	})
}

func sameColumn(a, b Column) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Type.Equal(b.Type) && a.Native == b.Native && a.From == b.From
}

func (t *Table) sameColumns(other *Table) bool {
	return slices.EqualFunc(t.Columns, other.Columns, sameColumn) && slices.Equal(t.Excluded, other.Excluded)
}

// integerDigits has the decimal digits of the integer kinds.
var integerDigits = map[table.Kind]int{table.Int16: 5, table.Int32: 10, table.Int64: 19}

// Widens reports whether a type holds all values of another, and parses their text as the same values.
func Widens(from, to table.Type) bool {
	switch digits := integerDigits[from.Kind]; {
	case from.Equal(to), from.Kind == table.Float32 && to.Kind == table.Float64:
		return true
	case digits > 0 && to.Kind == table.Decimal:
		return to.Digits == 0 || to.Digits-to.Scale >= digits
	case digits > 0:
		return integerDigits[to.Kind] > digits
	case from.Kind == table.Decimal && to.Kind == table.Decimal:
		return to.Digits == 0 || from.Digits > 0 && to.Scale >= from.Scale && to.Digits-to.Scale >= from.Digits-from.Scale
	}
	return false
}

// keepsText reports whether a widening leaves the text of each value as it is, as that of a key must.
func keepsText(from, to table.Type) bool {
	return integerDigits[to.Kind] > 0 || from.Kind == to.Kind && from.Scale == to.Scale && to.Digits > 0
}
