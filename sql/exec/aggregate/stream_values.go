package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// forwardedValues has the values of an argument that a [streamPreaggregate] passes on, because the second phase stores them.
//
// Each value follows a uvarint. If the input retracts, that is 1 for a retraction. Otherwise the values are those of a set
// of DISTINCT aggregates, and it has a bit for each aggregate whose filter the value has passed.
type forwardedValues struct {
	argType    table.Type
	argument   eval.Program
	filters    []eval.Predicate // by aggregate; nil where all rows count
	retracting bool

	// The encoded values of each group are a linked list.
	lists   []valueList
	entries []valueEntry
	encoded []byte

	// unique deduplicates the pairs of a group and a value, and bits has the bits of each pair.
	unique   *grouptable.Table
	bits     []uint64
	searched int // the number of rows that have been looked up in unique
	bypass   int // the number of rows that are still to be passed on without deduplication

	// Scratch memory.
	rowBits   []uint64
	groups    table.Vector
	pair      [2]*table.Vector
	rows, ids []int32
	partial   eval.Partial
}

type valueList struct{ last, length int32 }

type valueEntry struct {
	start, end int
	previous   int32
}

// minDeduplicated is the number of values up to which duplicates cost less than a search for them.
const minDeduplicated = 8

func newForwardedValues(calls []*logical.AggregateCall, members []int, retracting bool) (f *forwardedValues, err error) {
	arg := calls[members[0]].Arg
	f = &forwardedValues{argType: arg.Type(), filters: make([]eval.Predicate, len(members)), retracting: retracting,
		unique: grouptable.New([]table.Type{table.Int32.Of(), arg.Type()})}
	for at, j := range members {
		if calls[j].Filter == nil {
			continue
		}
		if f.filters[at], err = eval.CompilePredicate(calls[j].Filter); err != nil {
			return nil, err
		}
	}
	f.argument, err = eval.Compile(arg, false)
	return f, err
}

func (f *forwardedValues) len() int     { return len(f.entries) + len(f.bits) }
func (f *forwardedValues) bytes() int64 { return int64(len(f.encoded)) + f.unique.Size() }

// add adds the values of some rows, which belong to the groups ids.
func (f *forwardedValues) add(c *table.Chunk, rows, ids []int32) error {
	if err := f.filter(c, rows, ids); err != nil || len(f.rows) == 0 {
		return err
	}
	v, err := f.argument(c, f.rows)
	if err != nil {
		return err
	}
	rows = eval.NonNull(v, f.rows, f.rows)
	switch {
	case f.retracting:
		for _, row := range rows {
			f.append(f.groups.Integers[row], uint64(function.Bit(c.Back(int(row)))), v, int(row))
		}
	case f.bypass > 0 || len(f.bits) == 0 && len(f.entries)+len(rows) < minDeduplicated:
		for _, row := range rows {
			f.append(f.groups.Integers[row], f.rowBits[row], v, int(row))
		}
		f.bypass = max(0, f.bypass-len(rows))
	default:
		f.pair = [2]*table.Vector{&f.groups, v}
		f.ids = f.unique.Find(f.pair[:], rows, f.ids)
		f.searched += len(rows)
		f.bits = append(f.bits, make([]uint64, f.unique.Len()-len(f.bits))...)
		for i, id := range f.ids {
			f.bits[id] |= f.rowBits[rows[i]]
		}
	}
	return nil
}

// filter sets f.rows to the rows that pass a filter, and notes their bits and groups.
func (f *forwardedValues) filter(c *table.Chunk, rows, ids []int32) (err error) {
	f.rowBits = eval.Sized(f.rowBits, c.Rows)
	clear(f.rowBits)
	for at, filter := range f.filters {
		passing := rows
		if filter != nil {
			if passing, err = filter(c, rows); err != nil {
				return err
			}
		}
		for _, row := range passing {
			f.rowBits[row] |= 1 << at
		}
	}
	f.rows = eval.Sized(f.rows, len(rows))
	f.groups.Integers = eval.Sized(f.groups.Integers, c.Rows)
	n := 0
	for i, row := range rows {
		f.rows[n] = row
		f.groups.Integers[row] = int64(ids[i])
		n += function.Bit(f.rowBits[row] != 0)
	}
	f.rows = f.rows[:n]
	return nil
}

// append adds row i of a vector to the list of a group.
func (f *forwardedValues) append(group int64, prefix uint64, v *table.Vector, i int) {
	for len(f.lists) <= int(group) {
		f.lists = append(f.lists, valueList{})
	}
	start := len(f.encoded)
	f.encoded = rowenc.AppendValue(binary.AppendUvarint(f.encoded, prefix), f.argType, v, i)
	list := &f.lists[group]
	f.entries = append(f.entries, valueEntry{start, len(f.encoded), list.last})
	*list = valueList{int32(len(f.entries) - 1), list.length + 1}
}

// complete moves the deduplicated values to the lists. If many of them had few duplicates, the following rows bypass the search.
func (f *forwardedValues) complete() {
	for from := 0; from < len(f.bits); from += eval.RowsPerChunk {
		to := min(from+eval.RowsPerChunk, len(f.bits))
		pairs := f.unique.FlatKeys(from, to)
		for i, bits := range f.bits[from:to] {
			f.append(pairs[0].Integers[i], bits, pairs[1], i)
		}
	}
	if len(f.bits) >= maxGroups/4 && len(f.bits) > f.searched/3*2 {
		f.bypass = bypassRows
	}
}

// appendPartial appends a partial with the values of a group.
func (f *forwardedValues) appendPartial(b []byte, group int) []byte {
	var list valueList
	if group < len(f.lists) {
		list = f.lists[group]
	}
	values := slices.Grow(f.partial.Values[:0], int(list.length))[:list.length]
	for i := len(values) - 1; i >= 0; i-- {
		entry := f.entries[list.last]
		values[i] = rowenc.Lent(f.encoded[entry.start:entry.end])
		list.last = entry.previous
	}
	f.partial.Values = values
	return f.partial.Append(b)
}

func (f *forwardedValues) reset() {
	f.unique.Reset()
	f.lists = f.lists[:0]
	f.entries = f.entries[:0]
	f.encoded = f.encoded[:0]
	f.bits = f.bits[:0]
	f.searched = 0
}
