package host

import "github.com/weirflow/weir/table"

// Output receives the result of a statement: its columns, then its rows in chunks without a selection vector. Calls are
// never concurrent.
type Output interface {
	Begin(columns []table.Column) error
	Rows(c *table.Chunk) error
	End() error
}

// LiveOutput is an Output that is told when a result is unbounded, so that it does not buffer rows.
type LiveOutput interface {
	Output
	// Live is called before Begin.
	Live()
}

// UpdatingOutput is an Output that applies retractions. Any other Output receives them as rows, with an additional
// first column that holds + or -.
type UpdatingOutput interface {
	Output
	// Changing is called before Begin if the result has retractions. order is the query's ORDER BY. The session calls
	// end after the last row.
	Changing(order []SortKey) (end func())
}

// SortKey is one item of an ORDER BY clause.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}
