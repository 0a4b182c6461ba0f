package optimize

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/logical"
)

// lineage describes the rows of a node in terms of the table that they derive from. It shows that two subplans have the
// same rows, even if they have different columns or a different column order.
type lineage struct {
	rows       string   // identifies the rows to which the conditions apply
	conditions []string // the conjuncts of all filters
	columns    []logical.Item
}

// lineageOf returns false for a subplan with several inputs, or with a node that it cannot describe.
func lineageOf(n logical.Node) (o lineage, ok bool) {
	if scan, ok := n.(*logical.Scan); ok {
		o.rows = scan.Name
		for _, c := range scan.Columns() {
			o.columns = append(o.columns, logical.Item{Expr: &logical.Column{Name: strconv.Quote(c.Name), DataType: c.Type}})
		}
		return o, true
	}
	if len(n.Children()) != 1 {
		return o, false
	}
	if o, ok = lineageOf(*n.Children()[0]); !ok {
		return o, false
	}
	switch n := n.(type) {
	case *logical.Watermark:
	case *logical.Filter:
		for _, c := range logical.Conjuncts(n.Predicate) {
			o.conditions = append(o.conditions, o.of(c).String())
		}
	case *logical.Project:
		o.columns = o.all(n.Items)
	case *logical.TimeWindow:
		kind := windowLineage(n)
		at := o.columns[n.Column].Expr
		if n.Kind != logical.Tumble { // a tumbling window does not duplicate rows
			o.derive(kind + at.String())
		}
		for _, c := range n.Columns()[len(o.columns):] {
			o.columns = append(o.columns,
				logical.Item{Expr: &logical.Call{Name: c.Name + kind, Args: []logical.Expr{at}, DataType: c.Type}})
		}
	case *logical.Aggregate:
		columns := o.all(n.Keys)
		o.derive("group by " + logical.List(columns))
		for _, a := range n.Aggregates {
			own := *a
			own.Arg, own.Filter = o.of(a.Arg), o.of(a.Filter)
			columns = append(columns, logical.Item{Expr: &logical.Column{Name: own.String(), DataType: a.DataType}})
		}
		o.columns = columns
	default:
		return o, false
	}
	return o, true
}

// windowLineage distinguishes a window assignment from others over the same rows.
func windowLineage(n *logical.TimeWindow) string {
	return fmt.Sprintf(" of %s %d %d", logical.WindowNames[n.Kind], n.Size, n.Step)
}

// derive records an operation that produces different rows from the current ones.
func (o *lineage) derive(how string) {
	o.rows = fmt.Sprintf("%q %q %q", o.rows, o.conditions, how)
	o.conditions = nil
}

// of returns the lineage of an expression, which may be nil. Two readings of the clock are never equivalent.
func (o *lineage) of(e logical.Expr) logical.Expr {
	if e == nil {
		return nil
	}
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if c, ok := e.(*logical.Column); ok {
			return o.columns[c.Index].Expr, true
		}
		if isVolatileCall(e) {
			return &logical.Column{Name: fmt.Sprintf("clock %p", e), DataType: e.Type()}, true
		}
		return e, false
	})
}

func (o *lineage) all(items []logical.Item) []logical.Item {
	out := make([]logical.Item, len(items))
	for i, item := range items {
		out[i].Expr = o.of(item.Expr)
	}
	return out
}

// subsetOf reports whether every row is also a row of the other lineage.
func (o *lineage) subsetOf(other *lineage) bool {
	return o.rows == other.rows && !slices.ContainsFunc(other.conditions, func(c string) bool { return !slices.Contains(o.conditions, c) })
}
