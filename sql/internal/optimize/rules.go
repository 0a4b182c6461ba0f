package optimize

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Optimize applies the rules: conditions go down to where their columns come from, and columns that nobody wants are not read. n is the plan of a whole
// query, and stays as it is.
func Optimize(n logical.Node) logical.Node { return pruned(push(n, nil)) }

// Streaming makes a query over a stream without end one that can be answered: its first rows in an order are those so far, and are taken back when
// others come before them. Joins of streams forget what event time allows: see [Near] and [Leaders]. Without another time that is the clock on the wall, where the query asks for it. Other plans stay as they are.
func Streaming(n logical.Node) logical.Node {
	n = intervalJoins(clocked(n))
	addExtremumFilters(n, nil)
	s, ok := n.(*logical.Sort)
	if !ok || len(s.Keys) == 0 || s.Limit < 0 || !logical.HasUnboundedInput(s.Input) {
		return n
	}
	r := &logical.Rank{Place: s.Place, Input: s.Input, Name: "row_number", Keys: s.Keys, Limit: s.Limit + s.Offset, Unnumbered: s.Offset == 0}
	number := len(r.Columns()) - 1
	var out logical.Node = r
	if s.Offset > 0 {
		at := &logical.Column{Index: number, Name: r.Name, DataType: table.Int64.Of()}
		out = &logical.Filter{Input: r, Predicate: &logical.Call{Name: ">", Args: []logical.Expr{at, &logical.Const{Value: table.Vector{Integers: []int64{s.Offset}}, DataType: table.Int64.Of()}}, DataType: table.Bool.Of()}}
	}
	return &logical.Project{Input: out, Items: logical.Identity(r.Columns())[:s.Visible]}
}

// clockDelay is how far the clock on the wall may go back, or be behind that of another host.
const clockDelay = 1_000_000

// clocked has event time go by PROCTIME() where that is computed of a stream without another one: windows of it end when they are over.
func clocked(n logical.Node) logical.Node {
	if _, ok := n.(*logical.Watermark); ok || !logical.HasUnboundedInput(n) {
		return n
	}
	timed := false
	logical.Walk(n, func(n logical.Node) {
		_, ok := n.(*logical.Watermark)
		timed = timed || ok
	})
	if p, ok := n.(*logical.Project); ok && !timed {
		for i, item := range p.Items {
			w := &logical.Watermark{Place: logical.PlaceOf(item.Expr), Input: p, Column: i, Delay: clockDelay}
			if logical.IsClock(item.Expr) {
				if scan, _ := w.Source(); scan != nil {
					return w
				}
			}
		}
	}
	for _, in := range n.Children() {
		*in = clocked(*in)
	}
	return n
}
