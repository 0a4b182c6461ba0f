package window

import (
	"sort"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
)

// span is the rows of a partition at the positions [from, to).
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// reach finds the rows of a stored partition that a result depends on, and the results that depend on a row.
//
// The reach of a row is the least span that has the row and its frames. Of the frame of a carried function, only the
// last row counts. A result can change only if a row in its reach, or the carry of one, changes.
type reach struct {
	*storedPartition
	functions []*streamFunction // without the totals
	// These fields indicate that the starts and the ends of the reaches never decrease, so that they can be searched.
	startsAscend, endsAscend bool
	// size is the number of rows in the partition.
	size int
}

func newReach(p *storedPartition, functions []*streamFunction, input *physical.Operator) reach {
	r := reach{storedPartition: p, startsAscend: true, endsAscend: true}
	for _, f := range functions {
		if f.isTotal() {
			continue
		}
		r.functions = append(r.functions, f)
		r.startsAscend = r.startsAscend && isMonotonic(f.Frame.From, input)
		r.endsAscend = r.endsAscend && isMonotonic(f.Frame.To, input)
	}
	return r
}

// start returns the start of the reach of row i.
func (r *reach) start(i int) int {
	start := i
	for _, f := range r.functions {
		if f.carried {
			start = min(start, r.edge(f, f.Frame.To, i, 1)-1)
		} else {
			start = min(start, r.edge(f, f.Frame.From, i, 0))
		}
	}
	return max(start, 0)
}

// end returns the end of the reach of row i.
func (r *reach) end(i int) int {
	end := i + 1
	for _, f := range r.functions {
		end = max(end, r.edge(f, f.Frame.To, i, 1))
	}
	return end
}

// of returns the least span that has the reaches of some rows.
func (r *reach) of(rows span) span {
	all := rows
	for i := rows.from; i < rows.to && all.from > 0 && (i == rows.from || !r.startsAscend); i++ {
		all.from = min(all.from, r.start(i))
	}
	for i := rows.to - 1; i >= rows.from && all.to < r.size && (i == rows.to-1 || !r.endsAscend); i-- {
		all.to = max(all.to, r.end(i))
	}
	return all
}

// affectedFrom returns the position of the first row that may reach the rows from a position on.
func (r *reach) affectedFrom(from int) int {
	if !r.endsAscend {
		return 0
	}
	return from - countLeading(from, func(i int) bool { return r.end(from-1-i) > from })
}

// affectedTo returns the position after the last row that may reach the rows before a position.
func (r *reach) affectedTo(to int) int {
	if !r.startsAscend || to >= r.size {
		return r.size
	}
	return to + countLeading(r.size-to, func(i int) bool { return r.start(to+i) < to })
}

// countLeading returns for how many of the numbers in [0, n) a condition holds, which must be the lowest ones. Its time
// is logarithmic in the result.
func countLeading(n int, holds func(int) bool) int {
	known := 0
	probe := 0
	for probe < n && holds(probe) {
		known = probe + 1
		probe = 2*probe + 1
	}
	return known + sort.Search(min(probe, n)-known, func(i int) bool { return !holds(known + i) })
}

// edge is [windowPartition.edge] for the stored rows.
func (r *reach) edge(f *streamFunction, b logical.FrameBound, i, last int) int {
	offset := int(min(max(b.Offset, -int64(r.size)), int64(r.size)))
	switch {
	case b.Unbounded:
		return last * r.size
	case f.Frame.Kind == "rows":
		return min(max(i+offset+last, 0), r.size)
	case f.Frame.Kind == nonNullRows:
		return r.skipValues(f.Args[0], i, offset) + last
	case b.Column < 0:
		return r.groupEdge(i, offset, last)
	}
	row, ok := r.at(i)
	if !ok {
		return i // an I/O error, which fails the task
	}
	c := r.decode(row.row)
	order := &r.order[0]
	if c.Columns[order.Index].Null(0) || c.Columns[b.Column].Null(0) {
		return r.peerEdge(row.sortKey(), last)
	}
	r.key = order.Append(r.key[:0], &c.Columns[b.Column], 0)
	return r.peerEdge(rowenc.Lent(r.key), last)
}

// groupEdge returns an edge of the peer group at an offset from that of row i.
func (r *reach) groupEdge(i, offset, last int) int {
	for {
		row, ok := r.at(i)
		switch {
		case !ok:
			return max(i, 0)
		case offset < 0:
			i = r.peerEdge(row.sortKey(), 0) - 1
			offset++
		case offset > 0:
			i = r.peerEdge(row.sortKey(), 1)
			offset--
		default:
			return r.peerEdge(row.sortKey(), last)
		}
	}
}

// skipValues returns the row at an offset from row i, in rows with a value in a column, or else the first or last row.
func (r *reach) skipValues(column, i, offset int) int {
	for step := min(max(offset, -1), 1); offset != 0; i += step {
		row, ok := r.at(i + step)
		if !ok {
			break
		}
		if !r.decode(row.row).Columns[column].Null(0) {
			offset -= step
		}
	}
	return i
}
