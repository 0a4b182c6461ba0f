package join

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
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
		h, want := newHashTable(block.Layout{Types: []table.Type{table.Int64.Of()}, Key: []int{0}}), map[int64][]int32{}
		chunks, unique := []*table.Chunk{some(3000), some(1), some(2500)}, true
		for _, c := range chunks {
			for i, k := range c.Columns[0].Integers {
				if !c.Columns[0].Null(i) {
					want[k] = append(want[k], int32(h.Len()))
					h.Append(c.Columns, []int32{int32(i)})
					unique = unique && len(want[k]) == 1
				}
			}
		}
		h.index(stagePositions)
		if h.unique() != unique {
			t.Errorf("%s: unique is %v", name, h.unique())
		}
		var f tableCursor
		f.attach(h)
		filter := newKeyFilter(h).selector()
		for _, c := range append(chunks, some(4000)) {
			key := []*table.Vector{new(vectortest.Encode(rng, &c.Columns[0], c.Rows))}
			rows, first := f.find(key, eval.Selection(c), true)
			passed := filter(key, eval.Selection(c), c.Rows)
			missed := slices.ContainsFunc(rows, func(row int32) bool { return !slices.Contains(passed, row) })
			if missed || len(passed) > len(rows)+c.Rows/20+1 {
				t.Errorf("%s: the filter passes %d rows for %d matches, and misses one: %v", name, len(passed), len(rows), missed)
			}
			got := make([][]int32, c.Rows)
			for n, row := range rows {
				got[row] = append([]int32{first[n] - 1}, h.duplicates(first[n])...)
			}
			for i, k := range c.Columns[0].Integers {
				if null := c.Columns[0].Null(i); null && got[i] != nil || !null && !slices.Equal(got[i], want[k]) {
					t.Fatalf("%s: %d has the rows %v, and not %v", name, k, got[i], want[k])
				}
			}
		}
	}
}
