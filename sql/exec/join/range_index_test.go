package join

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TestRangeIndex checks that the index finds exactly the rows that satisfy two inequalities, and so visits no others.
func TestRangeIndex(t *testing.T) {
	r, integer := rand.New(rand.NewPCG(3, 4)), table.Int64.Of()
	input := &logical.Values{Schema: []table.Column{{Name: "k", Type: integer}, {Name: "a", Type: integer}, {Name: "b", Type: integer}}}
	random := func(rows int, keys int64) *table.Chunk {
		c := &table.Chunk{Rows: rows}
		for j, most := range []int64{keys, 30, 30} {
			v := table.NewVector(table.InIntegers, rows)
			for i := range rows {
				v.Integers[i] = r.Int64N(most) << 40
				if r.IntN(10) == 0 && j > 0 { // The keys are too sparse for a dense table.
					v.SetNull(i, rows)
				}
			}
			c.Columns = append(c.Columns, v)
		}
		return c
	}
	for range 300 {
		keys := 1 + r.Int64N(40)
		left, right := random(30, keys), random(1+r.IntN(300), keys)
		n := &logical.Join{Left: input, Right: input}
		var conditions []logical.Expr
		var tests []func(row, match int) bool
		for range 2 {
			l, m, op := 1+r.IntN(2), 1+r.IntN(2), []string{"<", "<=", ">", ">="}[r.IntN(4)]
			columns := logical.Identity(n.Columns())
			conditions = append(conditions, logical.BoolCall(parse.Place{}, op, columns[l].Expr, columns[3+m].Expr))
			tests = append(tests, func(row, match int) bool {
				a, b := &left.Columns[l], &right.Columns[m]
				return !a.Null(row) && !b.Null(match) && function.Meets[op](function.ComparatorOf(integer)(a, row, b, match))
			})
		}
		n.Residual = logical.And(conditions)
		x := eval.Must(newRangeIndex(n))
		tests = tests[:len(x.bounds)] // A second bound in the same direction on the same column is left to the predicate.

		h := newHashTable(block.Layout{Types: logical.ColumnTypes(input.Schema), Key: []int{0}})
		h.Append(right.Columns, eval.Selection(right))
		h.index(0)
		x.build(h)
		var cursor tableCursor
		cursor.attach(h)
		rows, heads := cursor.find([]*table.Vector{&left.Columns[0]}, eval.AllRows(left.Rows), true)
		if len(rows) > 0 && !x.prepare(left, rows) {
			t.Fatal("the index is not used")
		}
		for i, row := range rows {
			var got []int32
			x.each(int(row), heads[i]-1, func(match int32) bool { got = append(got, match); return true })
			want := slices.DeleteFunc(eval.AllRows(right.Rows), func(match int32) bool {
				return right.Columns[0].Integers[match] != left.Columns[0].Integers[row] ||
					slices.ContainsFunc(tests, func(holds func(int, int) bool) bool { return !holds(int(row), int(match)) })
			})
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s: row %d matches %v, want %v", n.Residual, row, got, want)
			}
		}
	}
}
