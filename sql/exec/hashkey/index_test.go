package hashkey

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// TestIndex compares groups with those that the texts of keys make, and wants keys to be read as they were.
func TestIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 6))
	for range 300 {
		var types []table.Type
		for range r.IntN(4) {
			types = append(types, optest.Kinds[r.IntN(len(optest.Kinds))].Of())
		}
		x, ids := NewIndex(types), map[string]int32{}
		for range 3 {
			n := 1 + r.IntN(500)
			columns, keys := make([]table.Vector, len(types)), make([]*table.Vector, len(types))
			for i, typ := range types {
				columns[i] = optest.RandomVector(r, typ, n)
				keys[i] = &columns[i]
			}
			for i, id := range x.Find(keys, eval.AllRows(n), nil) {
				text := ""
				for j, v := range keys {
					switch {
					case v.Null(i):
						text += "null"
					case types[j].Kind == table.Decimal:
						text += v.Numbers[i].Plain().String()
					case types[j].Kind == table.Interval:
						text += fmt.Sprint(v.Intervals[i].Order())
					case types[j].Kind == table.Float64 && v.Floats[i] == 0:
						text += "0"
					default:
						text += v.Text(types[j], i)
					}
					text += "|"
				}
				if want, known := ids[text]; known && want != id || !known && int(id) != len(ids) {
					t.Fatalf("%s is group %d of %d, want %d", text, id, len(ids), want)
				}
				ids[text] = id
				packed := string(rowenc.AppendRow(nil, types, keys, i))
				b := rowenc.NewBuilder(types)
				b.Read(packed, 0, len(types))
				b.Rows++
				c := b.Take()
				for j, v := range keys {
					if got := &c.Columns[j]; got.Null(0) != v.Null(i) || !v.Null(i) && got.Text(types[j], 0) != v.Text(types[j], i) {
						t.Fatalf("%s is read as %s", v.Text(types[j], i), got.Text(types[j], 0))
					}
				}
			}
		}
	}
}
