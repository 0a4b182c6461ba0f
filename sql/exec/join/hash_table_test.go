package join

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// A hash table finds all rows of each key and no others, whether the keys are dense, sparse, or at the ends of their range.
func TestHashTable(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, key := range map[string]func() int64{
		"near":     func() int64 { return rng.Int64N(9000) - 4000 },
		"far":      func() int64 { return rng.Int64N(9000) << 40 },
		"ends":     func() int64 { return math.MaxInt64 + rng.Int64N(200) - 100 },
		"each one": rng.Int64,
	} {
		some := func(n int) *table.Chunk {
			v := table.NewVector(table.InIntegers, n)
			for i := range n {
				v.Integers[i] = key()
				if rng.IntN(20) == 0 {
					v.SetNull(i, n)
				}
			}
			return &table.Chunk{Rows: n, Columns: []table.Vector{v}}
		}
		h, want := &hashTable{types: []table.Type{table.Int64.Of()}}, map[int64][]int32{}
		chunks, unique := []*table.Chunk{some(3000), some(1), some(2500)}, true
		for _, c := range chunks {
			for i, k := range c.Columns[0].Integers {
				if !c.Columns[0].Null(i) {
					want[k] = append(want[k], int32(h.rows+i))
					unique = unique && len(want[k]) == 1
				}
			}
			h.add(c)
		}
		h.index([]int{0})
		if h.unique != unique {
			t.Errorf("%s: unique is %v", name, h.unique)
		}
		var f tableCursor
		f.attach(h)
		for _, c := range append(chunks, some(4000)) {
			key := []*table.Vector{&c.Columns[0]}
			rows, first := f.find(key, eval.Selection(c), true)
			got := make([][]int32, c.Rows)
			for n, row := range rows {
				for at := first[n]; at != 0; at = h.match(key, row, h.after(at)) {
					got[row] = append(got[row], at-1)
				}
			}
			for i, k := range c.Columns[0].Integers {
				if null := c.Columns[0].Null(i); null && got[i] != nil || !null && !slices.Equal(got[i], want[k]) {
					t.Fatalf("%s: %d has the rows %v, and not %v", name, k, got[i], want[k])
				}
			}
		}
	}
}
