package orc

import (
	"math"
	"testing"

	"github.com/weirflow/weir/table"
)

func TestLeavesAreFormattedAsByPackageTable(t *testing.T) {
	texts := []string{"", "null", "NuLL", "nulls", "São Paulo"}
	for c := range 256 {
		texts = append(texts, "a"+string([]byte{byte(c)}))
	}
	floats := []float64{0, 1e-4, 9.9e-5, -0.125, 1e15, 1e15 - 1, 1e6, math.NaN(), math.Inf(-1)}
	for kind, v := range map[table.Kind]table.Vector{table.Text: {Texts: texts}, table.Bytes: {Texts: texts}, table.Float64: {Floats: floats},
		table.Float32: {Floats: floats}, table.Int64: {Integers: []int64{0, math.MinInt64}}, table.Timestamp: {Integers: []int64{1}},
		table.Bool: {Bools: []bool{true, false}}} {
		n := &node{r: &Reader{}, fileType: &fileType{sql: kind.Of()}, vector: v}
		for i := range len(v.Texts) + len(v.Floats) + len(v.Integers) + len(v.Bools) {
			want, _ := v.AppendJSON(nil, n.sql, i)
			if got, err := n.appendLeaf(nil, i); string(got) != string(want) || err != nil {
				t.Errorf("%s in JSON: got %s, %v, want %s", n.sql, got, err, want)
			}
			array := table.ArrayText([]table.Element{{Text: v.ElementText(n.sql, i)}})
			if got, err := n.appendElement(nil, i); "{"+string(got)+"}" != array || err != nil {
				t.Errorf("%s in an array: got %s, %v, want %s", n.sql, got, err, array)
			}
		}
	}
}
