package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
)

// addExtremumFilters puts Leaders before the steps over streams that ask for the rows with the greatest or least value of their group.
func addExtremumFilters(n logical.Node, behind []logical.Expr) {
	var conditions []logical.Expr
	if f, ok := n.(*logical.Filter); ok {
		conditions = logical.Conjuncts(f.Predicate)
	}
	for _, in := range n.Children() {
		addExtremumFilters(*in, conditions)
	}
	if r, ok := n.(*logical.Rank); ok && r.Limit == 1 && len(r.Keys) > 0 && appends(r.Input) {
		columns := logical.Identity(r.Input.Columns())
		l := &logical.ExtremumFilter{Input: r.Input, Value: columns[r.Keys[0].Column].Expr, Minimum: !r.Keys[0].Descending}
		for _, c := range r.Partition {
			l.Keys = append(l.Keys, columns[c].Expr)
		}
		r.Input = l
	}
	j, ok := n.(*logical.Join)
	if !ok || j.Lookup || j.Kind != logical.Inner && j.Kind != logical.Semi {
		return
	}
	conditions = slices.Clone(behind)
	if j.Residual != nil {
		conditions = append(conditions, logical.Conjuncts(j.Residual)...)
	}
	for i, left := range j.LeftKeys {
		conditions = append(conditions, &logical.Call{Name: "=", Args: []logical.Expr{left, logical.Shift(j.RightKeys[i], len(j.Left.Columns()))}})
	}
	for side, rows := range j.Children() {
		if l := leadersOf(j, side, conditions); l != nil {
			*rows = l
			return
		}
	}
}

// appends reports whether there may always be more rows, and none is taken back.
func appends(n logical.Node) bool {
	s, err := logical.Analyze(n)
	return err == nil && s.Of(n).Unbounded && !s.Of(n).Retracting
}

// contest is a join of rows with groups of which they are members.
type contest struct {
	rows, members lineage
	side          int // of the rows
	width         int // of the left side
	group         *logical.Aggregate
	columns       []logical.Item // of the other side, over those of the group
	conditions    []logical.Expr // over both sides
}

// leadersOf is the step for one side of a join whose pairs meet some conditions; nil where each of its rows may have a partner.
func leadersOf(j *logical.Join, side int, conditions []logical.Expr) *logical.ExtremumFilter {
	rows := *j.Children()[side]
	c := contest{side: side, width: len(j.Left.Columns()), conditions: conditions}
	if c.group, c.columns = groupBelow(*j.Children()[1-side]); c.group == nil || !appends(rows) {
		return nil
	}
	var known, also bool
	c.rows, known = lineageOf(rows)
	if c.members, also = lineageOf(c.group.Input); !known || !also || !c.rows.among(&c.members) {
		return nil
	}
	l := &logical.ExtremumFilter{Input: rows}
	for i, a := range c.group.Aggregates {
		if sign := map[string]string{"max": ">=", "min": "<="}[a.Name]; sign != "" && a.Filter == nil && l.Value == nil {
			l.Value, l.Minimum = c.compared(len(c.group.Keys)+i, a.Arg, sign), a.Name == "min"
		}
	}
	if l.Value == nil {
		return nil
	}
	window := c.window(l)
	for i, k := range c.group.Keys {
		if own := c.compared(i, k.Expr, "="); own != nil {
			l.Keys = append(l.Keys, own)
		} else if !slices.Contains(window, c.members.of(k.Expr).String()) {
			return nil
		}
	}
	return l
}

// groupBelow is the group whose rows a node has, or some of them, and the node's columns over those of the group.
func groupBelow(n logical.Node) (*logical.Aggregate, []logical.Item) {
	switch n := n.(type) {
	case *logical.Aggregate:
		return n, logical.Identity(n.Columns())
	case *logical.Filter:
		return groupBelow(n.Input)
	case *logical.Project:
		g, below := groupBelow(n.Input)
		if g == nil {
			return nil, nil
		}
		items := slices.Clone(n.Items)
		for i := range items {
			items[i].Expr = logical.Substitute(items[i].Expr, below)
		}
		return g, items
	}
	return nil, nil
}

// on is an expression over both sides as one over a side; nil where it has columns of the other.
func (c *contest) on(side int, e logical.Expr) logical.Expr {
	switch {
	case side == 0 && logical.Within(e, 0, c.width):
		return e
	case side == 1 && logical.Within(e, c.width, 1<<30):
		return logical.Shift(e, -c.width)
	}
	return nil
}

// compared finds what a row has where a member of a group has of, if a condition wants that to be equal to a column of the group, or to stand to it as sign says.
func (c *contest) compared(column int, of logical.Expr, sign string) logical.Expr {
	signs := [2]string{sign, map[string]string{">=": "<=", "<=": ">="}[sign]}
	for _, e := range c.conditions {
		call, ok := e.(*logical.Call)
		if !ok || len(call.Args) != 2 {
			continue
		}
		for i, sign := range signs {
			own, other := c.on(c.side, call.Args[i]), c.on(1-c.side, call.Args[1-i])
			if own == nil || other == nil || call.Name != "=" && call.Name != sign {
				continue
			}
			if at, ok := logical.Substitute(other, c.columns).(*logical.Column); ok && at.Index == column && c.rows.of(own).String() == c.members.of(of).String() {
				return own
			}
		}
	}
	return nil
}

// window tells l the tumbling windows that the groups are of, if the conditions want a row's time between the start and the end of its partner. It returns the
// origins of their columns.
func (c *contest) window(l *logical.ExtremumFilter) (columns []string) {
	var w *logical.TimeWindow
	logical.Walk(c.group.Input, func(n logical.Node) {
		if of, ok := n.(*logical.TimeWindow); ok && w == nil {
			w = of
		}
	})
	if w == nil || w.Kind != logical.Tumble {
		return nil
	}
	o, _ := lineageOf(w) // that of the members has it
	for _, column := range o.columns[len(w.Input.Columns()):] {
		columns = append(columns, column.Expr.String())
	}
	at, least, most := 0, int64(-logical.Farthest), int64(logical.Farthest) // behind the start
	for _, e := range c.conditions {
		of, from, to, ok := logical.Apart(e, c.width)
		if !ok || c.rows.columns[of[c.side]].Expr.String() != o.columns[w.Column].Expr.String() {
			continue
		}
		if c.side == 1 {
			from, to = -to, -from
		}
		key, by, ok := logical.ColumnOffset(c.columns[of[1-c.side]].Expr)
		if !ok || key >= len(c.group.Keys) {
			continue
		}
		if i := slices.Index(columns, c.members.of(c.group.Keys[key].Expr).String()); i >= 0 {
			by += []int64{0, w.Size, w.Size - 1000}[i]
			at, least, most = of[c.side], max(least, from+by), min(most, to+by)
		}
	}
	if least < 0 || most > w.Size {
		return nil
	}
	l.Size, l.Time = w.Size, at
	return columns
}
