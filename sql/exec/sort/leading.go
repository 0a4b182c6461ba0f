package sort

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// leadingRows is one step of a merge. Unlike a buffer, it shares the bytes of its strings with the frames.
type leadingRows struct {
	types []table.Type
	keys  []Key
	parts []table.Chunk
	order ordering

	columns, sorted []table.Vector
	joined, buffers []vector.Buffer
	picked, decoded vector.Buffer
}

// allocate creates the buffers, which a single run does not need.
func (l *leadingRows) allocate() {
	n := len(l.types)
	l.columns = make([]table.Vector, n)
	l.sorted = make([]table.Vector, n)
	l.joined = make([]vector.Buffer, n)
	l.buffers = make([]vector.Buffer, n)
}

// take removes the rows up to the earliest end of a current frame from some runs. Earlier runs win ties.
func (l *leadingRows) take(heads []*head, compare rowComparator) {
	first := slices.MinFunc(heads, func(a, b *head) int {
		return compare(a.chunk.Columns, a.chunk.Rows-1, b.chunk.Columns, b.chunk.Rows-1)
	})
	l.parts = l.parts[:0]
	tied := -1
	for _, h := range heads {
		n, _ := slices.BinarySearchFunc(h.rows, &first.chunk, func(row int32, end *table.Chunk) int {
			return cmp.Or(compare(h.chunk.Columns, int(row), end.Columns, end.Rows-1), tied)
		})
		if n > 0 {
			l.parts = append(l.parts, table.Chunk{Rows: h.chunk.Rows, Columns: h.chunk.Columns, Chosen: h.rows[:n]})
			h.rows = h.rows[n:]
		}
		if h == first {
			tied = 1
		}
	}
}

// emit emits the rows in order.
func (l *leadingRows) emit(emit Emit) error {
	if only := &l.parts[0]; len(l.parts) == 1 {
		return emit.Rows(only.Columns, only.Rows, only.Chosen)
	}
	if l.columns == nil {
		l.allocate()
	}
	n := 0
	for i := range l.parts {
		n += l.parts[i].Len()
	}
	for column := range l.columns {
		l.columns[column] = *l.join(column, n)
	}
	l.order.sort(l.keys, n, l.gather)
	for from := 0; from < n; from += eval.RowsPerChunk {
		rows := l.order.sorted(from, min(from+eval.RowsPerChunk, n))
		for column := range l.sorted {
			l.sorted[column] = *l.gather(column, rows)
		}
		if err := emit.Rows(l.sorted, len(rows), eval.FirstRows[:len(rows)]); err != nil {
			return err
		}
	}
	return nil
}

func (l *leadingRows) gather(column int, rows []int32) *table.Vector {
	return l.buffers[column].Gather(&l.columns[column], rows)
}

// join concatenates one column of the parts, which have n rows. Decimals stay narrow if they have one scale.
func (l *leadingRows) join(column, n int) *table.Vector {
	form := vector.Form{Narrow: true, Scale: l.parts[0].Columns[column].Form.Scale}
	store := table.InIntegers
	for i := range l.parts {
		if own := &l.parts[i].Columns[column].Form; !own.Narrow || own.Scale != form.Scale {
			form = vector.Form{}
			store = l.types[column].Kind.Store()
			break
		}
	}
	to := l.joined[column].Reset(store, n)
	to.Form = form
	at := 0
	for i := range l.parts {
		rows := l.parts[i].Chosen
		v := l.picked.Gather(&l.parts[i].Columns[column], rows)
		if !form.Narrow {
			v = l.decoded.Flat(v, nil, len(rows))
		}
		if v.Nulls != nil && to.Nulls == nil {
			to.Nulls = l.joined[column].Nulls(n)
		}
		copyAt(to.Nulls, at, v.Nulls)
		copyAt(to.Bools, at, v.Bools)
		copyAt(to.Integers, at, v.Integers)
		copyAt(to.Floats, at, v.Floats)
		copyAt(to.Texts, at, v.Texts)
		copyAt(to.Numbers, at, v.Numbers)
		copyAt(to.Intervals, at, v.Intervals)
		at += len(rows)
	}
	return to
}

func copyAt[T any](to []T, at int, from []T) {
	if from != nil {
		copy(to[at:], from)
	}
}
