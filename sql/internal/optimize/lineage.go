package optimize

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/internal/logical"
)

// lineage says of what the rows of a node are made, in terms of the table below it. So two parts of a plan can be found to have the same rows, whichever columns
// they have kept, and in whatever order.
type lineage struct {
	rows       string   // before the conditions
	conditions []string // that the rows meet
	columns    []logical.Item
}

// lineageOf is false for a node of several inputs, and for others whose rows cannot be told so.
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
		kind, at := windowLineage(n), o.columns[n.Column].Expr
		if n.Kind != logical.Tumble { // which has each row once
			o.anew(kind + at.String())
		}
		for _, c := range n.Columns()[len(o.columns):] {
			o.columns = append(o.columns, logical.Item{Expr: &logical.Call{Name: c.Name + kind, Args: []logical.Expr{at}, DataType: c.Type}})
		}
	case *logical.Aggregate:
		columns := o.all(n.Keys)
		o.anew("group by " + logical.List(columns))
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

// windowLineage tells the windows from others of the same rows.
func windowLineage(n *logical.TimeWindow) string {
	return fmt.Sprintf(" of %s %d %d", logical.WindowNames[n.Kind], n.Size, n.Step)
}

// anew has other rows be made of those so far.
func (o *lineage) anew(how string) {
	o.rows, o.conditions = fmt.Sprintf("%q %q %q", o.rows, o.conditions, how), nil
}

// of is the origin of an expression over the columns, which may be nil. The clock is never read twice alike.
func (o *lineage) of(e logical.Expr) logical.Expr {
	if e == nil {
		return nil
	}
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if c, ok := e.(*logical.Column); ok {
			return o.columns[c.Index].Expr, true
		}
		if logical.IsClock(e) {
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

// among reports whether each row is one of another node.
func (o *lineage) among(other *lineage) bool {
	return o.rows == other.rows && !slices.ContainsFunc(other.conditions, func(c string) bool { return !slices.Contains(o.conditions, c) })
}
