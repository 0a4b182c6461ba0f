package aggregate

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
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
