package plan

import (
	"fmt"
	"slices"
	"strconv"
)

// origin says of what the rows of a node are made, in terms of the table below it. So two parts of a plan can be found to have the same rows, whichever columns
// they have kept, and in whatever order.
type origin struct {
	rows       string   // before the conditions
	conditions []string // that the rows meet
	columns    []Item
}

// originOf is false for a node of several inputs, and for others whose rows cannot be told so.
func originOf(n Node) (o origin, ok bool) {
	if scan, ok := n.(*Scan); ok {
		o.rows = scan.Name
		for _, c := range scan.Columns() {
			o.columns = append(o.columns, Item{Expr: &Column{Name: strconv.Quote(c.Name), Of: c.Type}})
		}
		return o, true
	}
	if len(n.inputs()) != 1 {
		return o, false
	}
	if o, ok = originOf(*n.inputs()[0]); !ok {
		return o, false
	}
	switch n := n.(type) {
	case *Watermark:
	case *Filter:
		for _, c := range conjuncts(n.If) {
			o.conditions = append(o.conditions, o.of(c).String())
		}
	case *Project:
		o.columns = o.all(n.Items)
	case *Windows:
		kind, at := n.origin(), o.columns[n.Column].Expr
		if n.Kind != Tumble { // which has each row once
			o.anew(kind + at.String())
		}
		for _, c := range n.Columns()[len(o.columns):] {
			o.columns = append(o.columns, Item{Expr: &Call{Name: c.Name + kind, Args: []Expr{at}, Of: c.Type}})
		}
	case *Group:
		columns := o.all(n.Keys)
		o.anew("group by " + exprs(columns))
		for _, a := range n.Aggregates {
			own := *a
			own.Arg, own.Filter = o.of(a.Arg), o.of(a.Filter)
			columns = append(columns, Item{Expr: &Column{Name: own.String(), Of: a.Of}})
		}
		o.columns = columns
	default:
		return o, false
	}
	return o, true
}

// origin tells the windows from others of the same rows.
func (n *Windows) origin() string {
	return fmt.Sprintf(" of %s %d %d", windowNames[n.Kind], n.Size, n.Step)
}

// anew has other rows be made of those so far.
func (o *origin) anew(how string) {
	o.rows, o.conditions = fmt.Sprintf("%q %q %q", o.rows, o.conditions, how), nil
}

// of is the origin of an expression over the columns, which may be nil. The clock is never read twice alike.
func (o *origin) of(e Expr) Expr {
	if e == nil {
		return nil
	}
	return change(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			return o.columns[c.Index].Expr, true
		}
		if IsClock(e) {
			return &Column{Name: fmt.Sprintf("clock %p", e), Of: e.Type()}, true
		}
		return e, false
	})
}

func (o *origin) all(items []Item) []Item {
	out := make([]Item, len(items))
	for i, item := range items {
		out[i].Expr = o.of(item.Expr)
	}
	return out
}

// among reports whether each row is one of another node.
func (o *origin) among(other *origin) bool {
	return o.rows == other.rows && !slices.ContainsFunc(other.conditions, func(c string) bool { return !slices.Contains(o.conditions, c) })
}
