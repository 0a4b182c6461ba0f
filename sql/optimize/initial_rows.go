package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// addInitialRows makes each global aggregate and each empty grouping set of a stream emit its row over no input when
// the job starts.
//
// It leaves out a row that would fail the job: in 100 * errors / count(*) the initial count is a zero divisor. The
// batch query has no result for an empty input either, so such an aggregate waits for its first input row.
func addInitialRows(root logical.Node) logical.Node {
	var path []*logical.Node // from the root to the current node
	var visit func(*logical.Node)
	visit = func(at *logical.Node) {
		path = append(path, at)
		for _, in := range (*at).Children() {
			visit(in)
		}
		if a, ok := (*at).(*logical.Aggregate); ok {
			expand := expandBelow(a)
			global := len(a.Keys) == 0 || expand != nil && expand.Total()
			if global && logical.HasUnboundedInput(a) && !failsDownstream(emptyResult(a), path) {
				if expand != nil {
					expand.InitialRow = true
				} else {
					a.InitialRow = true
				}
			}
		}
		path = path[:len(path)-1]
	}
	visit(&root)
	return root
}

// expandBelow returns the grouping sets of an aggregation, or nil if it has none.
func expandBelow(a *logical.Aggregate) *logical.Expand {
	for n := a.Input; ; n = *n.Children()[0] {
		switch n := n.(type) {
		case *logical.Expand:
			return n
		case *logical.Project, *logical.Filter, *logical.MaterializeExprs:
		default:
			return nil
		}
	}
}

// partialRow has the values of those columns of a row that are known.
type partialRow map[int]logical.Expr

// emptyResult returns the aggregates of a group without rows.
func emptyResult(a *logical.Aggregate) partialRow {
	row := partialRow{}
	for i, call := range a.Aggregates {
		switch {
		case call.Name == "count":
			row[len(a.Keys)+i] = logical.Bigint(call.Place, 0)
		case call.UDF == nil:
			row[len(a.Keys)+i] = logical.NullOf(call.DataType)
		}
	}
	return row
}

// failsDownstream follows a row of the last node of path towards the root, and reports whether an expression fails.
func failsDownstream(row partialRow, path []*logical.Node) bool {
	for i := len(path) - 2; i >= 0 && len(row) > 0; i-- {
		var exprs []logical.Expr // over the row
		var outputs []logical.Item
		switch n := (*path[i]).(type) {
		case *logical.Filter:
			exprs = logical.Conjuncts(n.Predicate)
		case *logical.Join:
			keys := n.LeftKeys
			if path[i+1] == &n.Right {
				keys = n.RightKeys
			}
			if slices.ContainsFunc(keys, func(key logical.Expr) bool { _, err := row.evaluate(key); return err != nil }) {
				return true
			}
			if path[i+1] == &n.Right {
				row = row.shifted(len(n.Left.Columns()))
			}
			if n.Residual != nil {
				exprs = append(exprs, n.Residual)
			}
		default:
			logical.RewriteExprs(n, func(e logical.Expr) logical.Expr { exprs = append(exprs, e); return e })
		}
		_, filters := (*path[i]).(*logical.Filter)
		for _, e := range exprs {
			value, err := row.evaluate(e)
			if err != nil {
				return true
			}
			if filters && value != nil && !isBoolean(value, true) {
				return false
			}
		}
		switch n := (*path[i]).(type) {
		case *logical.Project:
			outputs = n.Items
		case *logical.Aggregate:
			outputs = n.Keys
		case *logical.Join:
			if path[i+1] == &n.Right && (n.Kind == logical.Semi || n.Kind == logical.Anti) {
				return false
			}
			continue
		default: // The node passes the columns of its input through.
			continue
		}
		next := partialRow{}
		for column, item := range outputs {
			if value, _ := row.evaluate(item.Expr); value != nil {
				next[column] = value
			}
		}
		row = next
	}
	return false
}

func (r partialRow) shifted(by int) partialRow {
	out := partialRow{}
	for column, value := range r {
		out[column+by] = value
	}
	return out
}

// evaluate computes an expression that reads a known column. Unknown numbers count as 1, other unknown values as NULL.
// The value is nil if it depends on something unknown.
func (r partialRow) evaluate(e logical.Expr) (logical.Expr, error) {
	someKnown, allKnown := false, true
	e = logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if c, ok := e.(*logical.Column); ok && r[c.Index] != nil {
			someKnown = true
			return r[c.Index], true
		}
		_, isColumn := e.(*logical.Column)
		if c, ok := e.(*logical.Call); isColumn || ok && (c.UDF != nil || c.Build != 0 || isVolatileCall(c)) {
			allKnown = false
			return placeholder(e.Type()), true
		}
		return e, false
	})
	if !someKnown {
		return nil, nil
	}
	program, err := eval.Compile(e, true)
	if err != nil {
		return nil, err
	}
	v, err := program(&table.Chunk{Rows: 1}, nil)
	switch {
	case err != nil || !allKnown:
		return nil, err
	case v.Null(0):
		return logical.NullOf(e.Type()), nil
	}
	return &logical.Const{Value: v.Pick([]int32{0}), DataType: e.Type()}, nil
}

func placeholder(t table.Type) logical.Expr {
	switch t.Kind.Store() {
	case table.InIntegers:
		return &logical.Const{Value: table.Vector{Integers: []int64{1}}, DataType: t}
	case table.InFloats:
		return &logical.Const{Value: table.Vector{Floats: []float64{1}}, DataType: t}
	case table.InNumbers:
		return &logical.Const{Value: table.Vector{Numbers: []table.Number{table.NumberOf(1)}}, DataType: t}
	}
	return logical.NullOf(t)
}
