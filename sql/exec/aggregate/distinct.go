package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// DISTINCT aggregates with the same argument share one set of its values, with a bit for each aggregate that has
// counted a value. In an exchange, a value travels in the partial of the first such aggregate, after its bits.

// distinctSets returns, for the first aggregate of each such set, the positions of all its members, and nil for the other
// aggregates.
func distinctSets(all []*logical.AggregateCall) [][]int {
	of := make([][]int, len(all))
	for j, a := range all {
		if !a.Distinct {
			continue
		}
		first := slices.IndexFunc(of[:j], func(some []int) bool {
			return some != nil && len(some) < 64 && all[some[0]].Arg.String() == a.Arg.String()
		})
		if first < 0 {
			first = j
		}
		of[first] = append(of[first], j)
	}
	return of
}

// distinctValues has the values of one argument that a combiner has seen, with their groups.
type distinctValues struct {
	members []int
	argType table.Type
	index   *hashkey.Index
	bits    []uint64 // for each entry of the index
	indexed int      // the number of rows since the index was emptied
	bypass  int      // the number of rows whose values are still to be passed on without deduplication
	encoded []byte   // Bytes that have been written are never modified.

	// For the current chunk.
	rowBits   []uint64
	groups    table.Vector
	rows, ids []int32
}

func newDistinctValues(fellows []int, of table.Type) *distinctValues {
	return &distinctValues{members: fellows, argType: of, index: hashkey.NewIndex([]table.Type{table.Int32.Of(), of})}
}

// add adds the values of some rows, which belong to the groups ids. It returns how many values are new.
func (d *distinctValues) add(c *combiner, chunk *table.Chunk, rows, ids []int32) (int, error) {
	d.rowBits = eval.Sized(d.rowBits, chunk.Rows)
	clear(d.rowBits)
	for at, j := range d.members {
		some, _, err := c.filtered(j, chunk, rows, ids)
		if err != nil {
			return 0, err
		}
		for _, row := range some {
			d.rowBits[row] |= 1 << at
		}
	}
	d.rows, d.groups.Integers = d.rows[:0], eval.Sized(d.groups.Integers, chunk.Rows)
	for i, row := range rows {
		if d.rowBits[row] != 0 {
			d.rows = append(d.rows, row)
			d.groups.Integers[row] = int64(ids[i])
		}
	}
	if len(d.rows) == 0 {
		return 0, nil
	}
	v, err := c.args[d.members[0]](chunk, d.rows)
	if err != nil {
		return 0, err
	}
	d.rows = eval.NonNull(v, d.rows, d.rows)
	if d.bypass > 0 {
		for _, row := range d.rows {
			d.appendValue(&c.groups[d.groups.Integers[row]], d.rowBits[row], v, int(row))
		}
		d.bypass -= len(d.rows)
		return len(d.rows), nil
	}
	d.ids = d.index.Find([]*table.Vector{&d.groups, v}, d.rows, d.ids)
	d.indexed += len(d.rows)
	more := len(d.index.Keys()) - len(d.bits)
	d.bits = append(d.bits, make([]uint64, more)...)
	for i, id := range d.ids {
		d.bits[id] |= d.rowBits[d.rows[i]]
	}
	return more, nil
}

// appendValue adds row i of a vector to the partial of a group.
func (d *distinctValues) appendValue(g *partialGroup, bits uint64, v *table.Vector, i int) {
	need := 64 // for the bits, and a value of a fixed size
	if d.argType.Kind.Store() == table.InTexts {
		need += len(v.Texts[i])
	}
	if cap(d.encoded)-len(d.encoded) < need {
		d.encoded = make([]byte, 0, max(need, 4<<10))
	}
	from := len(d.encoded)
	d.encoded = rowenc.AppendValue(binary.AppendUvarint(d.encoded, bits), d.argType, v, i)
	p := &g.Parts[d.members[0]]
	p.Values = append(p.Values, rowenc.Lent(d.encoded[from:]))
}

// moveTo moves the values into the partials of their groups. If a large index has found few duplicates, the following
// rows bypass it.
func (d *distinctValues) moveTo(groups []partialGroup) {
	if len(d.bits) == 0 {
		return
	}
	values := d.index.Values()
	for id, bits := range d.bits {
		d.appendValue(&groups[values[0].Integers[id]], bits, values[1], id)
	}
	if len(d.bits) >= maxGroups/4 && len(d.bits) > d.indexed/3*2 {
		d.bypass = bypassRows
	}
	d.index.Reset()
	d.bits = d.bits[:0]
	d.indexed = 0
}

// distinctDecoder adds shared DISTINCT values to the aggregates of a group.
type distinctDecoder struct {
	sets  [][]int
	value table.Vector
	name  []byte
}

// read decodes a value of aggregate j. It returns the value's key within its group, which is valid until the next call,
// and its bits.
func (d *distinctDecoder) read(a *eval.AggregateFunction, j int, packed string) (name string, bits uint64) {
	bits = d.decode(a, packed)
	d.name = rowenc.AppendKey(append(d.name[:0], byte(j), byte(j>>8)), a.ArgType, &d.value, 0) // 1.0 equals 1.00
	return rowenc.Lent(d.name), bits
}

// decode stores a value in d.value, and returns its bits.
func (d *distinctDecoder) decode(a *eval.AggregateFunction, packed string) (bits uint64) {
	bits = rowenc.Uvarint(&packed)
	rowenc.Empty(&d.value)
	rowenc.ReadValue(packed, a.Store, &d.value, d.value.Grow(a.Store))
	return bits
}

// count adds the value that read has decoded to the aggregates whose bits are set.
func (d *distinctDecoder) count(aggregates []*eval.AggregateFunction, j int, bits uint64, part func(j int) *eval.Partial) error {
	for at, j := range d.sets[j] {
		if bits&(1<<at) == 0 {
			continue
		}
		if err := aggregates[j].Add(part(j), &d.value, 0); err != nil {
			return err
		}
	}
	return nil
}
