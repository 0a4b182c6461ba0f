package table

import (
	"slices"
	"time"
)

// ScanRequest describes what a scan reads from a table.
//
// Pushdown never changes the result of a query. A source applies each predicate as its table has promised (see
// [Support]), and ignores the predicates that it does not support.
type ScanRequest struct {
	// Columns are the columns of the chunks, in order and spelled as in the schema. Without columns, the chunks only
	// count rows.
	Columns []string
	// Predicates are combined with AND, and evaluated in order. They may read columns that are not in Columns.
	Predicates []Predicate
	// Limit is the number of rows that the caller needs, or 0 for all. It is a hint: the source may return more. The
	// source must ignore it unless it applies all predicates exactly.
	Limit int64
}

// ColumnsRead returns Columns, followed by the other columns that the predicates read.
func (r *ScanRequest) ColumnsRead() []string {
	all := slices.Clone(r.Columns)
	for _, p := range r.Predicates {
		for _, name := range p.Columns {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// Support is a table's answer to a predicate. It must depend only on the predicate and on the table's definition.
type Support uint8

const (
	// Unsupported means that the source ignores the predicate.
	Unsupported Support = iota
	// Inexact means that the source returns all rows that satisfy the predicate, and possibly others. The caller
	// evaluates the predicate again.
	Inexact
	// Exact means that the source returns the rows that satisfy the predicate, and no others.
	Exact
)

// String returns "unsupported", "inexact" or "exact".
func (s Support) String() string {
	switch s {
	case Inexact:
		return "inexact"
	case Exact:
		return "exact"
	}
	return "unsupported"
}

// Properties describe how a table delivers its rows.
type Properties struct {
	// Unbounded is true if more rows may always arrive.
	Unbounded bool
	// Retracting is true if the table retracts rows, as a CDC source does. Such a table is also unbounded.
	Retracting bool
	// IdleTimeout is how long a split without rows holds back the watermark; 0 means indefinitely.
	IdleTimeout time.Duration
}

// Statistics are estimates for the query planner. The result of a query must not depend on them, because the table may
// change before it is read.
type Statistics struct {
	// Rows is the number of rows, and Bytes their stored size. Each is 0 if it is unknown.
	Rows, Bytes int64
	// Columns has one element for each column that was requested, or is nil if nothing is known about any of them.
	Columns []ColumnStatistics
}

// ColumnStatistics summarise the values of a column in a table, a file or a row group. The zero value means that
// nothing is known.
type ColumnStatistics struct {
	// Min and Max bound the values other than NULL and NaN, and need not occur among them. They have the types that
	// [Vector.Value] returns, and are nil if they are unknown.
	Min, Max any
	// Nulls is the number of NULL values, if NullsKnown is true.
	Nulls      int64
	NullsKnown bool
	// Distinct is an estimate of the number of distinct values, or 0 if it is unknown.
	Distinct int64
}

// Merge returns the statistics of the union of two sets of rows. The distinct count is a lower bound.
func (s ColumnStatistics) Merge(other ColumnStatistics) ColumnStatistics {
	var all ColumnStatistics
	if s.NullsKnown && other.NullsKnown {
		all.Nulls = s.Nulls + other.Nulls
		all.NullsKnown = true
	}
	if s.Distinct > 0 && other.Distinct > 0 {
		all.Distinct = max(s.Distinct, other.Distinct)
	}
	low, high := compareValues(s.Min, other.Min), compareValues(s.Max, other.Max)
	if low == Apart || high == Apart {
		return all
	}
	all.Min, all.Max = s.Min, s.Max
	if low == Behind {
		all.Min = other.Min
	}
	if high == Before {
		all.Max = other.Max
	}
	return all
}

// The names of the virtual columns, which a table over files may have after its other columns. SQL reads them only on
// demand. Sorting by SplitColumn and RowColumn restores the order of the files.
const (
	FileColumn  = "$filename"
	SplitColumn = "$split"
	RowColumn   = "$row"
)
