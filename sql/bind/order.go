package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The SQL standard gives the rows of a subquery or a file no order. PostgreSQL and DuckDB keep it in simple queries, and
// their users rely on that. Operators run in parallel, so the binder turns that order into sort keys where it is
// observable: in the result, in LIMIT, in window functions and in aggregates such as string_agg.

// LegacyCatalog is a catalog for which the binder may have to reproduce the plans of format version 1.
type LegacyCatalog interface{ Legacy() bool }

func (p *binder) legacy() bool {
	c, ok := p.catalog.(LegacyCatalog)
	return ok && c.Legacy()
}

// carry descends through the nodes that preserve order until origin returns a replacement, which has additional
// trailing columns. It returns n with these columns, or nil.
func carry(n logical.Node, origin func(logical.Node) logical.Node) logical.Node {
	if wider := origin(n); wider != nil {
		return wider
	}
	switch n := n.(type) {
	case *logical.Project:
		if input := carry(n.Input, origin); input != nil {
			return &logical.Project{Input: input, Items: slices.Concat(n.Items, logical.Identity(input.Columns())[len(n.Input.Columns()):])}
		}
	case *logical.Filter:
		wider := *n
		if wider.Input = carry(n.Input, origin); wider.Input != nil {
			return &wider
		}
	}
	return nil
}

// withVirtual returns a scan that also reads virtual columns, or nil if n is not a scan of a table that has them.
func withVirtual(n logical.Node, names ...string) logical.Node {
	scan, ok := n.(*logical.Scan)
	if !ok {
		return nil
	}
	schema, wider := scan.Table.Schema(), *scan
	if len(ordinaryColumns(schema)) == len(schema.Columns) {
		return nil
	}
	for _, name := range names {
		wider.Projection = append(slices.Clip(wider.Projection), schema.Find(name))
	}
	return &wider
}

// ordinaryColumns returns the columns of a table without the virtual ones.
func ordinaryColumns(s table.Schema) []table.Column {
	virtual := []string{table.FileColumn, table.SplitColumn, table.RowColumn}
	if n := len(s.Columns) - len(virtual); n > 0 && slices.Equal(s.Names()[n:], virtual) {
		return s.Columns[:n]
	}
	return s.Columns
}

// inheritedOrder appends to n the columns by which its rows are ordered, and returns them as sort keys. The order is that
// of a sorted subquery or, with ofFiles, of bounded files. Without one, n is unchanged and there are no keys.
func (p *binder) inheritedOrder(n logical.Node, ofFiles bool) (logical.Node, []logical.SortKey) {
	unbounded := logical.HasUnboundedInput(n)
	if unbounded && p.revision0() {
		return n, nil
	}
	return p.carryOrder(n, ofFiles && !unbounded)
}

// inheritTimeOrder sorts the result of a streaming query, such as that of an INSERT, if a subquery is sorted by a time.
func (p *binder) inheritTimeOrder(at parse.Place, n logical.Node) logical.Node {
	wider, keys := p.carryOrder(n, false)
	if keys == nil || keys[0].Descending || !isTime(wider.Columns()[keys[0].Column].Type) {
		return n
	}
	return &logical.Sort{Place: at, Input: wider, Keys: keys, Limit: -1, Visible: len(n.Columns()), Inherited: true}
}

// carryOrder is inheritedOrder regardless of whether the input is bounded.
func (p *binder) carryOrder(n logical.Node, ofFiles bool) (_ logical.Node, keys []logical.SortKey) {
	if p.legacy() {
		return n, nil
	}
	wider := carry(n, func(n logical.Node) logical.Node {
		if subquery, ok := n.(*logical.Project); ok && p.sorted[subquery] != nil {
			items := slices.Clone(subquery.Items)
			input := logical.Identity(subquery.Input.Columns())
			keys = slices.Clone(p.sorted[subquery])
			for _, k := range keys {
				items = append(items, input[k.Column])
			}
			return &logical.Project{Input: subquery.Input, Items: items}
		}
		keys = make([]logical.SortKey, 2)
		if ofFiles {
			return withVirtual(n, table.SplitColumn, table.RowColumn)
		}
		return nil
	})
	if wider == nil {
		return n, nil
	}
	for i := range keys {
		keys[i].Column = len(n.Columns()) + i
	}
	return wider, keys
}

// inOrder binds a query, and sorts its result in the order that it inherits unless it has its own. With numbered,
// the caller needs the position of each row. Otherwise files need no sort, and a stream needs one only for LIMIT or OFFSET.
func (p *binder) inOrder(q *parse.Query, numbered bool) (logical.Node, error) {
	n, err := p.query(q)
	if err != nil {
		return nil, err
	}
	sort, ok := n.(*logical.Sort)
	if !ok {
		sort = &logical.Sort{Place: q.Place, Input: n, Limit: -1, Visible: len(n.Columns())}
	}
	if sort.Keys == nil && (numbered || sort.Limit >= 0 || sort.Offset > 0 || !logical.HasUnboundedInput(n)) {
		sort.Input, sort.Keys = p.inheritedOrder(sort.Input, numbered)
	}
	if sort.Keys == nil {
		return n, nil
	}
	return sort, nil
}

// rowOrder is the inherited order of the input of a SELECT.
type rowOrder struct {
	by   []logical.Expr
	keys []logical.SortKey
}

// observesOrder reports whether the result of a call depends on an order that the call does not specify.
func (p *binder) observesOrder(c *parse.Call) bool {
	if c.OrderBy != nil || c.Within != nil || c.Distinct {
		return false
	}
	if w := c.Over; w != nil && (w.OrderBy != nil || w.Frame != "") {
		return w.OrderBy == nil && w.Frame == "rows"
	}
	if c.Name == "json_agg" || c.Name == "json_object_agg" || c.Name == "jsonb_object_agg" { // The last of equal keys counts.
		return !p.revision0()
	}
	return slices.Contains([]string{"string_agg", "listagg", "array_agg", "jsonb_agg", "first_value", "last_value", "nth_value",
		"row_number", "lag", "lead", "ntile"}, c.Name)
}

// someExpr reports whether f is true for a part of an expression that a SELECT evaluates after WHERE.
func someExpr(q *parse.Select, by []parse.Order, f func(parse.Expr) bool) bool {
	return parse.Some(q.Having, f) || parse.Some(q.Qualify, f) ||
		slices.ContainsFunc(q.Items, func(i parse.Item) bool { return parse.Some(i.Expr, f) }) ||
		slices.ContainsFunc(by, func(o parse.Order) bool { return parse.Some(o.Expr, f) })
}

// offerOrder makes the order of a SELECT's input available to its aggregates, whose arguments are bound in inner, or
// else to its window functions, which are bound in outer.
func (p *binder) offerOrder(n logical.Node, q *parse.Select, by []parse.Order, inner, outer *scope) logical.Node {
	someCall := func(f func(*parse.Call) bool) bool {
		return someExpr(q, by, func(e parse.Expr) bool {
			c, ok := e.(*parse.Call)
			return ok && f(c)
		})
	}
	if !someCall(p.observesOrder) {
		return n
	}
	to := outer
	if q.GroupBy != nil || q.GroupAll || q.Having != nil || someCall(func(c *parse.Call) bool { return c.Over == nil && outer.isAggregate(p.aggregateName(outer, c)) }) {
		to = inner
	}
	n, to.order.keys = p.inheritedOrder(n, true)
	for _, k := range to.order.keys {
		to.order.by = append(to.order.by, logical.Identity(n.Columns())[k.Column].Expr)
	}
	return n
}

// aggregateName returns the name by which a call is recognised as an aggregate that inherits an order.
func (p *binder) aggregateName(s *scope, c *parse.Call) string {
	if p.revision0() {
		return c.Name
	}
	return s.standardName(c.Name)
}

// offerFilename adds the virtual column filename to the only table of a SELECT that uses the name for nothing else.
func (p *binder) offerFilename(n logical.Node, s *scope, q *parse.Select, by []parse.Order) logical.Node {
	const name = "filename"
	unresolved := func(e parse.Expr) bool {
		column, ok := e.(*parse.Name)
		if !ok || column.Parts[len(column.Parts)-1] != name {
			return false
		}
		_, err := p.open(s).find(column)
		return err != nil
	}
	used := parse.Some(q.Where, unresolved) || someExpr(&parse.Select{Items: q.Items}, nil, unresolved)
	if !slices.ContainsFunc(q.Items, func(i parse.Item) bool { return strings.EqualFold(i.Name, name) }) {
		used = used || someExpr(q, by, unresolved) || slices.ContainsFunc(q.GroupBy, func(g parse.Group) bool {
			return slices.ContainsFunc(slices.Concat(g.Sets...), func(e parse.Expr) bool { return parse.Some(e, unresolved) })
		})
	}
	if _, isTable := q.From[0].(*parse.Table); !used || !isTable || len(q.From) > 1 {
		return n
	}
	wider := carry(n, func(n logical.Node) logical.Node { return withVirtual(n, table.FileColumn) })
	if wider == nil {
		return n
	}
	s.names = append(s.names, scopedColumn{table: s.names[0].table, virtual: true, Column: table.Column{Name: name, Type: table.Text.Of()}})
	return wider
}
