package block

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

func TestScatterKeepsOrderAndBoundWithWideChunks(t *testing.T) {
	const width, lanes = 1000, 16
	types := slices.Repeat([]table.Type{table.Float64.Of()}, width)
	decoder := NewDecoder(types)
	var got, want [lanes][]float64
	var peak int64
	var s *Scatter
	s = NewScatter(types, lanes, func(lane int, frame string) error {
		peak = max(peak, s.collected.Bytes())
		c, _ := decoder.Decode(frame)
		got[lane] = append(got[lane], vector.Own(&c).Columns[0].Floats...)
		return nil
	})
	next := 0
	for _, n := range []int{20, 1000, 20} {
		values := make([]float64, n)
		targets := make([]int32, n)
		for i := range n {
			values[i] = float64(next)
			targets[i] = int32(next % lanes)
			want[next%lanes] = append(want[next%lanes], values[i])
			next++
		}
		c := table.Chunk{Rows: n, Columns: slices.Repeat([]table.Vector{{Floats: values}}, width)}
		if err := s.Add(c.Columns, eval.Selection(&c), targets); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	if !slices.EqualFunc(got[:], want[:], slices.Equal) {
		t.Errorf("the lanes have the rows %v, want %v", got, want)
	}
	if peak > scatterBytes {
		t.Errorf("the scatter collected %d bytes, want at most %d", peak, scatterBytes)
	}
}
