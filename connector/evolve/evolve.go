// Package evolve describes schema changes, and the tables that accept them.
//
// A sink writes the columns that it was opened with. To change them, stop the sink at a checkpoint, alter the table, and
// open a sink with the new columns.
package evolve

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/table"
)

// Kind is the kind of a [Change].
type Kind uint8

// The kinds of changes.
const (
	// AddColumn adds Column as the last column. It is nullable, and NULL in the existing rows.
	AddColumn Kind = iota + 1
	// DropColumn drops the column with the name of Column.
	DropColumn
	// RenameColumn gives the column From the name of Column.
	RenameColumn
	// AlterType gives the column with the name of Column the type of Column.
	AlterType
	// Truncate removes all rows.
	Truncate
)

// Change is one change of a table.
type Change struct {
	Kind   Kind
	Column table.Column
	// From is the old name of a column that is renamed.
	From string
}

// String returns the change in the syntax of SQL, for messages.
func (c Change) String() string {
	switch c.Kind {
	case AddColumn:
		return fmt.Sprintf("ADD COLUMN %q %s", c.Column.Name, c.Column.Type.Declaration())
	case DropColumn:
		return fmt.Sprintf("DROP COLUMN %q", c.Column.Name)
	case RenameColumn:
		return fmt.Sprintf("RENAME COLUMN %q TO %q", c.From, c.Column.Name)
	case AlterType:
		return fmt.Sprintf("ALTER COLUMN %q TYPE %s", c.Column.Name, c.Column.Type.Declaration())
	case Truncate:
		return "TRUNCATE"
	}
	return fmt.Sprintf("a change of the unknown kind %d", c.Kind)
}

// Table is a table whose schema can be changed. The values that the drivers of Delta Lake and Iceberg open implement it.
type Table interface {
	// Alter applies the changes in order, in one commit. If the table cannot take one of them, the error names it, and
	// the table is unchanged.
	//
	// Alter is idempotent: a call that repeats the previous one does not change the schema, so it may be retried after
	// a failure. Truncate removes the rows that the table has at the time of each call.
	Alter(ctx context.Context, changes []Change) error
}
