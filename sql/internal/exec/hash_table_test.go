package exec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/function"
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
				if v.Integers[i] = key(); rng.IntN(20) == 0 {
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
		if h.index([]int{0}); h.unique != unique {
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

// TestQuickNumbers compares the loops over decimals with what package table computes, at the bounds of both.
func TestQuickNumbers(t *testing.T) {
	var all []table.Number
	for _, units := range []int64{0, 1, -1, 150, math.MaxInt32, math.MinInt32, 1 << 31, 3 << 30, 1<<61 - 1, -1 << 61, 1 << 61, 1 << 62, math.MaxInt64, math.MinInt64} {
		for _, scale := range []int32{0, 2, 9, 10} {
			all = append(all, table.Number{High: units >> 63, Low: uint64(units), Scale: scale}, table.Number{High: 1, Low: uint64(units), Scale: scale})
		}
	}
	for _, a := range all {
		for _, b := range all {
			for _, op := range []string{"+", "-", "*"} {
				var got [1]table.Number
				if want, err := function.NumberOf(op, a, b); function.NumberLoop(op, []table.Number{a}, []table.Number{b}, got[:]) && (err != nil || got[0] != want) {
					t.Errorf("%v %s %v is %v, and not %v (%v)", a, op, b, got[0], want, err)
				}
			}
			var wants [3]int
			wants[a.Compare(b)+1] = 1
			if len(eval.CompareNumbers([]table.Number{a}, []table.Number{b}, wants, []int32{0}, []int32{0})) != 1 {
				t.Errorf("%v and %v are compared wrongly", a, b)
			}
			p := eval.Partial{Number: a}
			if want, err := a.Add(b); (p.AddNumber(&b) != nil) != (err != nil) || err == nil && p.Number != want {
				t.Errorf("the sum of %v and %v is %v, and not %v", a, b, p.Number, want)
			}
		}
	}
}
