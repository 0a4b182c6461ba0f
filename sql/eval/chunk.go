package eval

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// ChunkFunc is a compiled filter or projection. Its result may share columns with its input. Each task needs its own.
type ChunkFunc func(c *table.Chunk) (table.Chunk, error)

// Filter returns the function that selects the rows for which a predicate is true.
func Filter(p Predicate) ChunkFunc {
	return func(c *table.Chunk) (table.Chunk, error) {
		rows, err := p(c, Selection(c))
		out := *c
		if len(rows) < c.Len() {
			out.Chosen = append([]int32{}, rows...)
		}
		return out, err
	}
}

// CompileProjection returns the function that evaluates some expressions for the selected rows.
func CompileProjection(items []logical.Item) (_ ChunkFunc, err error) {
	programs := make([]Program, len(items))
	for i, item := range items {
		if programs[i], err = Compile(item.Expr, true); err != nil {
			return nil, err
		}
	}
	return func(c *table.Chunk) (table.Chunk, error) {
		out := table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Gone: c.Gone, Lent: c.Lent, Columns: make([]table.Vector, len(programs))}
		for i, p := range programs {
			v, err := p(c, c.Chosen)
			if err != nil {
				return out, err
			}
			out.Columns[i] = *v
		}
		return out, nil
	}, nil
}

// LendingFilter is like [Filter], but its result is lent until the next call.
func LendingFilter(p Predicate) ChunkFunc {
	return func(c *table.Chunk) (table.Chunk, error) {
		rows, err := p(c, Selection(c))
		out := *c
		if len(rows) < c.Len() {
			out.Chosen = Sized(rows, len(rows)) // nil would select all rows.
			out.Lent = true
		}
		return out, err
	}
}

// CompileLendingProjection is like [CompileProjection], but its result keeps encodings, and is lent until the next call.
func CompileLendingProjection(items []logical.Item) (_ ChunkFunc, err error) {
	programs := make([]Program, len(items))
	for i, item := range items {
		if programs[i], err = CompileEncoded(item.Expr); err != nil {
			return nil, err
		}
	}
	columns := make([]table.Vector, len(programs))
	return func(c *table.Chunk) (table.Chunk, error) {
		out := table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Gone: c.Gone, Lent: true, Columns: columns}
		for i, p := range programs {
			v, err := p(c, c.Chosen)
			if err != nil {
				return out, err
			}
			columns[i] = *v
		}
		return out, nil
	}, nil
}

// NullVector returns a vector of NULLs.
func NullVector(t table.Type, rows int) table.Vector {
	v := table.NewVector(t.Kind.Store(), rows)
	v.Nulls = make([]bool, rows)
	for i := range v.Nulls {
		v.Nulls[i] = true
	}
	return v
}

// RoundDown rounds the times of some rows down to a multiple of length. It avoids the division if the result is the
// same as for the previous row, as it usually is.
func RoundDown(times []int64, rows []int32, length int64, to []int64) {
	start := int64(0)
	for _, row := range rows {
		if at := times[row]; at < start || uint64(at-start) >= uint64(length) {
			start = function.FloorDiv(at, length) * length
		}
		to[row] = start
	}
}
