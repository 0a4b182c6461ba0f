package physical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// numbering is a value numbering of logical plans, as compilers use it to find common subexpressions.
//
// Two nodes have the same class if they produce the same rows apart from their columns: projections, the columns of
// scans and the calls of aggregations are disregarded. Two columns of such nodes have the same value number if they are
// equal in every row. Names play no part.
type numbering struct {
	numbers map[any]int
}

// number returns the number of a comparable key. Numbers are assigned in ascending order, from 1.
func (v *numbering) number(key any) int {
	if v.numbers[key] == 0 {
		v.numbers[key] = len(v.numbers) + 1
	}
	return v.numbers[key]
}

// fresh returns a number that nothing else has.
func (v *numbering) fresh() int { return v.number(len(v.numbers)) }

// structure returns the number of a message, whose columns refer to the given inputs. Using the stored format ensures
// that no field is overlooked.
func (v *numbering) structure(prefix string, inputs [][]int, fields func(*message)) int {
	c := &coder{numbering: v}
	for _, values := range inputs {
		c.inputs = append(c.inputs, scope{values: values})
	}
	if len(inputs) > 0 {
		c.scope = c.inputs[0]
	}
	if encoded := c.message(nil, fields); c.err == nil {
		return v.number(string(appendJSON([]byte(prefix), encoded)))
	}
	return v.fresh()
}

// expr returns the value number of an expression over columns with the given value numbers.
func (v *numbering) expr(e logical.Expr, values []int) int {
	return v.memoized(e, values, map[logical.Expr]int{})
}

// memoized is expr with the known numbers of subexpressions, to which it adds.
func (v *numbering) memoized(e logical.Expr, values []int, known map[logical.Expr]int) int {
	if c, ok := e.(*logical.Column); ok {
		return values[c.Index]
	}
	if value := known[e]; value != 0 {
		return value
	}
	var operands []int
	for _, o := range operandsOf(e) {
		operands = append(operands, v.memoized(o, values, known))
	}
	var at parse.Place
	if c, ok := e.(*logical.Call); ok && logical.Volatile(&logical.Call{Name: c.Name, UDF: c.UDF}) {
		at = c.Place // Two calls in the text give different values. One call in a CTE gives one.
	}
	known[e] = v.structure(fmt.Sprint(operands, at), nil, func(m *message) { termFields(m, &term{expr: e}) })
	return known[e]
}

// class returns the class of a node other than a projection, given the classes and the value numbers of its inputs.
// extra distinguishes nodes by something that is not part of them.
func (v *numbering) class(n logical.Node, classes []int, inputs [][]int, extra int) int {
	prefix := fmt.Sprintf("%T%v%d", n, classes, extra)
	switch n := n.(type) {
	case *logical.Watermark:
		return v.number(fmt.Sprint(prefix, inputs[0][n.Column], n.Delay))
	case *logical.Aggregate:
		prefix += fmt.Sprint(n.InitialRow)
		return v.structure(prefix, inputs, func(m *message) { specFields(m, v.grouping(n, inputs[0])) })
	case *logical.Expand:
		prefix += fmt.Sprint(n.InitialRow)
	case *logical.Scan, *logical.Values, *logical.Union, *logical.Join, *logical.TemporalJoin, *logical.MatchRecognize:
	default:
		if !extendsInput(n) {
			return v.fresh()
		}
	}
	return v.structure(prefix, inputs, func(m *message) { specFields(m, n) })
}

// grouping returns an aggregation without its calls, and with its keys in a canonical order. If the order mattered,
// reordering the keys would split a shared operator, whose state only one of the parts could keep.
func (v *numbering) grouping(n *logical.Aggregate, values []int) *logical.Aggregate {
	numbers := make([]int, len(n.Keys))
	for i, k := range n.Keys {
		numbers[i] = v.expr(k.Expr, values)
	}
	out := *n
	sorted := slices.Sorted(slices.Values(numbers))
	out.Aggregates = nil
	out.Keys = nil
	out.WindowKeys = nil
	for _, number := range sorted {
		out.Keys = append(out.Keys, n.Keys[slices.Index(numbers, number)])
	}
	for _, k := range n.WindowKeys {
		out.WindowKeys = append(out.WindowKeys, logical.WatermarkKey{Key: slices.Index(sorted, numbers[k.Key]), Lag: k.Lag})
	}
	slices.SortFunc(out.WindowKeys, func(a, b logical.WatermarkKey) int { return a.Key - b.Key })
	return &out
}

// extendsInput reports whether the output of a node has the columns of its only input, followed by its own.
func extendsInput(n logical.Node) bool {
	switch n.(type) {
	case *logical.Filter, *logical.ExtremumFilter, *logical.Watermark, *logical.Rank, *logical.Over, *logical.Expand,
		*logical.ProjectSet, *logical.TimeWindow, *logical.SessionWindow, *logical.TemporalFilter, *logical.MaterializeExprs,
		*logical.HashBuild, *logical.TimeSort, *logical.CurrentWatermark, *logical.ChangelogNormalize:
		return true
	}
	return false
}

// origin identifies an output column of a class.
type origin struct {
	class int
	input int // the input that has the column, or -1 if the node computes it
	value int // its value number there, or else a number that is specific to the kind of node
}

// values returns the value numbers of the columns of a node, of which there are width.
func (v *numbering) values(n logical.Node, class int, inputs [][]int, width int) (values []int) {
	add := func(input, value int) { values = append(values, v.number(origin{class, input, value})) }
	passed := 0
	switch n := n.(type) {
	case *logical.Project:
		for _, item := range n.Items {
			values = append(values, v.expr(item.Expr, inputs[0]))
		}
	case *logical.Scan:
		for _, c := range n.Projection {
			add(-1, c)
		}
	case *logical.Union:
		for c := range width {
			var tuple []int
			for _, in := range inputs {
				tuple = append(tuple, in[c])
			}
			add(-1, v.number(fmt.Sprint(tuple)))
		}
	case *logical.Aggregate:
		for _, k := range n.Keys {
			add(-1, -v.expr(k.Expr, inputs[0]))
		}
		for _, a := range n.Aggregates {
			add(-1, v.aggregateCall(a, inputs[0]))
		}
	case *logical.Join, *logical.TemporalJoin:
		passed = 2
	default:
		if extendsInput(n) {
			passed = 1
		}
	}
	for i, in := range inputs[:passed] {
		for _, value := range in[:min(len(in), width-len(values))] { // A semi join has no right columns.
			add(i, value)
		}
	}
	for own := 0; len(values) < width; own++ {
		add(-1, own)
	}
	if w, ok := n.(*logical.Watermark); ok { // A copy of the event-time column is not a watermark column.
		values[w.Column] = v.number(origin{class, -1, 0})
	}
	return values
}

func (v *numbering) aggregateCall(a *logical.AggregateCall, input []int) int {
	return v.structure("aggregate", [][]int{input}, func(m *message) { aggregateCallFields(m, a) })
}
