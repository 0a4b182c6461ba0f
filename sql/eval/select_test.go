package eval

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSelectNth(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		values, distinct := make([]int, 1+r.IntN(300)), 1+r.IntN(400)
		for i := range values {
			values[i] = r.IntN(distinct)
		}
		rows, n, sorted := AllRows(len(values)), r.IntN(len(values)), slices.Sorted(slices.Values(values))
		selectNth(rows, n, func(a, b int32) int { return cmp.Compare(values[a], values[b]) })
		for i, row := range rows {
			if v := values[row]; i <= n && v > sorted[n] || i >= n && v < sorted[n] {
				t.Fatalf("position %d has %d, but position %d of %v has %d", i, v, n, values, sorted[n])
			}
		}
		slices.Sort(rows)
		if !slices.Equal(rows, AllRows(len(values))) {
			t.Fatalf("the rows are %v", rows)
		}
	}
}
