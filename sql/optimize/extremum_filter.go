package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// addExtremumFilters inserts a [logical.ExtremumFilter] below each streaming top 1, and below each join of rows with the
// maximum or minimum of their own group. above holds the conjuncts of a filter directly above n.
func addExtremumFilters(n logical.Node, above []logical.Expr) {
	var conditions []logical.Expr
	if f, ok := n.(*logical.Filter); ok {
		conditions = logical.Conjuncts(f.Predicate)
	}
	for _, in := range n.Children() {
		addExtremumFilters(*in, conditions)
	}
	if r, ok := n.(*logical.Rank); ok && r.Limit == 1 && !r.KeepFirst && len(r.Keys) > 0 && isAppendOnlyStream(r.Input) {
		columns := logical.Identity(r.Input.Columns())
		filter := &logical.ExtremumFilter{Input: r.Input, Value: columns[r.Keys[0].Column].Expr, Minimum: !r.Keys[0].Descending}
		for _, c := range r.Partition {
			filter.Keys = append(filter.Keys, columns[c].Expr)
		}
		r.Input = filter
	}
	j, ok := n.(*logical.Join)
	if !ok || j.Lookup || j.Kind != logical.Inner && j.Kind != logical.Semi {
		return
	}
	conditions = slices.Clone(above)
	if j.Residual != nil {
		conditions = append(conditions, logical.Conjuncts(j.Residual)...)
	}
	for i, left := range j.LeftKeys {
		conditions = append(conditions,
			&logical.Call{Name: "=", Args: []logical.Expr{left, logical.Shift(j.RightKeys[i], len(j.Left.Columns()))}})
	}
	for side, rows := range j.Children() {
		if filter := extremumFilterFor(j, side, conditions); filter != nil {
			*rows = filter
			return
		}
	}
}

// isAppendOnlyStream reports whether a node is unbounded and retracts no rows.
func isAppendOnlyStream(n logical.Node) bool {
	s, err := logical.Analyze(n)
	return err == nil && s.Of(n).Unbounded && !s.Of(n).Retracting
}

// extremumJoin is a join of rows with an aggregation whose input includes those rows.
type extremumJoin struct {
	rows, members lineage
	side          int // the side that has the rows
	width         int // the number of left columns
	group         *logical.Aggregate
	columns       []logical.Item // the columns of the other side, in terms of the aggregation's output
	conditions    []logical.Expr // over both sides
}

// extremumFilterFor returns the filter for one side of a join whose output satisfies some conditions, or nil if they do
// not restrict that side to an extremum.
func extremumFilterFor(j *logical.Join, side int, conditions []logical.Expr) *logical.ExtremumFilter {
	rows := *j.Children()[side]
	c := extremumJoin{side: side, width: len(j.Left.Columns()), conditions: conditions}
	if c.group, c.columns = aggregateBelow(*j.Children()[1-side]); c.group == nil || !isAppendOnlyStream(rows) {
		return nil
	}
	var known, also bool
	c.rows, known = lineageOf(rows)
	if c.members, also = lineageOf(c.group.Input); !known || !also || !c.rows.subsetOf(&c.members) {
		return nil
	}
	filter := &logical.ExtremumFilter{Input: rows}
	for i, a := range c.group.Aggregates {
		if sign := map[string]string{"max": ">=", "min": "<="}[a.Name]; sign != "" && a.Filter == nil && filter.Value == nil {
			filter.Value = c.compared(len(c.group.Keys)+i, a.Arg, sign)
			filter.Minimum = a.Name == "min"
		}
	}
	if filter.Value == nil {
		return nil
	}
	window := c.window(filter)
	for i, k := range c.group.Keys {
		if own := c.compared(i, k.Expr, "="); own != nil {
			filter.Keys = append(filter.Keys, own)
		} else if !slices.Contains(window, c.members.of(k.Expr).String()) {
			return nil
		}
	}
	return filter
}

// aggregateBelow returns the aggregation below a chain of filters and projections, and the chain's output columns in
// terms of the aggregation's.
func aggregateBelow(n logical.Node) (*logical.Aggregate, []logical.Item) {
	switch n := n.(type) {
	case *logical.Aggregate:
		return n, logical.Identity(n.Columns())
	case *logical.Filter:
		return aggregateBelow(n.Input)
	case *logical.Project:
		g, below := aggregateBelow(n.Input)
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

// on rewrites an expression over both sides in terms of one side. It returns nil if it refers to the other.
func (c *extremumJoin) on(side int, e logical.Expr) logical.Expr {
	switch {
	case side == 0 && logical.Within(e, 0, c.width):
		return e
	case side == 1 && logical.Within(e, c.width, 1<<30):
		return logical.Shift(e, -c.width)
	}
	return nil
}

// compared looks for a condition that compares an output column of the aggregation with an expression over the rows,
// using = or sign. It returns that expression if it is equivalent to of, an expression over the aggregation's input.
func (c *extremumJoin) compared(column int, of logical.Expr, sign string) logical.Expr {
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
			if at, ok := logical.Substitute(other, c.columns).(*logical.Column); ok && at.Index == column &&
				c.rows.of(own).String() == c.members.of(of).String() {
				return own
			}
		}
	}
	return nil
}

// window sets the filter's window if the aggregation groups by tumbling windows and the conditions confine a row's time
// to the window of its match. It returns the lineage of the window columns.
func (c *extremumJoin) window(filter *logical.ExtremumFilter) (columns []string) {
	var w *logical.TimeWindow
	logical.Walk(c.group.Input, func(n logical.Node) {
		if of, ok := n.(*logical.TimeWindow); ok && w == nil {
			w = of
		}
	})
	if w == nil || w.Kind != logical.Tumble {
		return nil
	}
	o, _ := lineageOf(w) // it exists, because it is part of the lineage of the members
	for _, column := range o.columns[len(w.Input.Columns()):] {
		columns = append(columns, column.Expr.String())
	}
	// relative to the window's start
	at := 0
	lower := int64(-logical.NoBound)
	upper := int64(logical.NoBound)
	for _, e := range c.conditions {
		of, from, to, ok := logical.DifferenceBounds(e, c.width)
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
			at = of[c.side]
			lower = max(lower, from+by)
			upper = min(upper, to+by)
		}
	}
	if lower < 0 || upper > w.Size {
		return nil
	}
	filter.Size = w.Size
	filter.Time = at
	return columns
}
