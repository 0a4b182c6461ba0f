package join

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// A runtime filter gives a scan the keys of a small build side, and the bounds of a large one.
func TestConditions(t *testing.T) {
	columns := []table.Column{{Name: "n", Type: table.Int64.Of()}, {Name: "s", Type: table.Text.Of()}}
	items := logical.Identity(columns)
	filter := &logical.Call{Name: logical.RuntimeFilter, Build: 1, Args: []logical.Expr{items[0].Expr, items[1].Expr}, DataType: table.Bool.Of()}
	predicate := logical.ScanPredicate{Expr: filter, Columns: columns}
	for rows, want := range map[int64]string{0: `[n in ()] [s in ()]`, 2: `[n in (5, 4)] [s in ("0", "1")]`, 100: `[n >= -94 n <= 5] []`} {
		h := newHashTable(block.Layout{Types: logical.ColumnTypes(columns), Key: []int{0, 1}})
		for i := range rows {
			h.Append([]table.Vector{{Integers: []int64{5 - i}}, {Texts: []string{fmt.Sprint(i)}}}, []int32{0})
		}
		stages := Stages{1: &buildStage{}}
		stages[1].enter(nil)
		stages[1].publish(&buildResult{filter: newKeyFilter(h)})
		h.release()
		if got := fmt.Sprint(stages.Conditions(predicate, 0), stages.Conditions(predicate, 1)); got != want {
			t.Errorf("%d rows give the conditions %s, want %s", rows, got, want)
		}
	}
}
