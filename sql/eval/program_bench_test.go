package eval

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// BenchmarkFlatChunks measures expressions as a streaming job runs them: over flat chunks, with retained results.
func BenchmarkFlatChunks(b *testing.B) {
	of := func(result table.Kind, name string, args ...logical.Expr) logical.Expr {
		return &logical.Call{Name: name, DataType: result.Of(), Args: args}
	}
	integer := &logical.Column{DataType: table.Int64.Of()}
	decimal := &logical.Column{Index: 1, DataType: table.Decimal.Of()}
	text := &logical.Column{Index: 2, DataType: table.Text.Of()}
	seven := &logical.Const{DataType: integer.DataType, Value: table.Vector{Integers: []int64{7}}}
	rate := &logical.Const{DataType: decimal.DataType, Value: table.Vector{Numbers: []table.Number{{Low: 908, Scale: 3}}}}
	for i, e := range []logical.Expr{
		of(table.Int64, "+", integer, seven),
		of(table.Bool, "=", of(table.Int64, "%", integer, seven), seven),
		of(table.Decimal, "*", of(table.Decimal, "cast", integer), rate),
		of(table.Decimal, "*", decimal, rate),
		of(table.Text, "lower", text),
		&logical.Case{When: []logical.When{{If: of(table.Bool, "<", integer, seven), Then: text}}, DataType: text.DataType},
	} {
		for _, n := range []int{1, 1024} {
			c := &table.Chunk{Rows: n, Columns: []table.Vector{table.NewVector(table.InIntegers, n), table.NewVector(table.InNumbers, n),
				{Texts: slices.Repeat([]string{"Google", "channel-12"}, n)}}}
			p := Must(Compile(e, true))
			b.Run(fmt.Sprintf("expression=%d/rows=%d", i, n), func(b *testing.B) {
				for b.Loop() {
					Must(p(c, nil))
				}
			})
		}
	}
}
