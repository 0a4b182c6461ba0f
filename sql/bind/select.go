package bind

import (
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// selection is a SELECT that is being bound. It has the placeholders of its expressions until their nodes exist.
type selection struct {
	*parse.Select
	grouping
	ranks      []windowSpec
	windows    []overCall
	series     []*logical.TableFunction
	subqueries []subquery // evaluated after grouping
	inner      []subquery // evaluated before grouping
	items      []logical.Item
	visible    int
}

// selectClause binds a SELECT. Columns that only by needs follow the selected ones.
func (p *binder) selectClause(q *parse.Select, by []parse.Order) (logical.Node, order, error) {
	var o order
	q, err := rewriteGroupWindow(q)
	if err != nil {
		return nil, o, err
	}
	n, s, err := p.from(q, by)
	if err != nil {
		return nil, o, err
	}
	sel := &selection{Select: q}
	sel.grouping.inner = s
	s.clause = "an aggregate"
	s.subqueries = &sel.inner
	outer := p.open(&scope{names: s.names, grouped: &sel.grouping, ranks: &sel.ranks, windows: &sel.windows, series: &sel.series,
		subqueries: &sel.subqueries, named: q.Windows})
	n = p.offerOrder(n, q, by, s, outer)
	if err := sel.bind(s, outer); err != nil {
		return nil, o, err
	}
	if o, sel.items, err = outer.sortColumns(by, sel.items); err != nil {
		return nil, o, err
	}
	var first []int
	for _, e := range q.On {
		x, err := outer.orderItem(e, sel.items[:sel.visible])
		if err != nil {
			return nil, o, err
		}
		if cannotEquate(x.Type(), x) {
			return nil, o, noEquality(e.At(), "distinct", x)
		}
		x = equalityKey(x, x.Type())
		at := sel.columnFor(x)
		if at == len(sel.items) {
			sel.items = append(sel.items, logical.Item{Expr: x, Name: nameOf(e)})
			o.added++
		}
		first = append(first, at)
	}
	if q.Qualify != nil {
		x, err := outer.condition(q.Qualify, "QUALIFY")
		sel.items = append(sel.items, logical.Item{Expr: x, Name: "qualify"})
		if err != nil {
			return nil, o, err
		}
	}
	n, above, err := sel.addGrouping(p, n, s, outer)
	if err != nil {
		return nil, o, err
	}
	if n, err = sel.addComputed(p, n, above); err != nil {
		return nil, o, err
	}
	if last := len(sel.items) - 1; q.Qualify != nil {
		n = &logical.Filter{Input: n, Predicate: sel.items[last].Expr}
		sel.items = sel.items[:last]
	}
	n = &logical.Project{Input: n, Items: sel.items}
	switch {
	case q.On != nil:
		n = sel.distinctOn(n, o, by, first)
	case q.Distinct && o.added > 0:
		err = parse.Errorf(by[0].At(), parse.Print(by[0].Expr), "must appear in the SELECT list of a SELECT DISTINCT").
			Instead("select it, or sort by a selected column").WithState(parse.InvalidColumnReference)
	case q.Distinct:
		n, err = distinct(q.Place, n)
	}
	return n, o, err
}

// bind binds the SELECT list.
func (sel *selection) bind(s, outer *scope) error {
	for _, i := range sel.Items {
		if star, ok := i.Expr.(*parse.Star); ok {
			all, err := s.star(star)
			if err != nil {
				return err
			}
			sel.items = append(sel.items, all...)
			continue
		}
		x, err := outer.bind(i.Expr)
		if err != nil {
			return err
		}
		name := i.Name
		if name == "" {
			name = outer.p.outputName(i.Expr)
		}
		sel.items = append(sel.items, logical.Item{Expr: typedAsText(x), Name: name})
	}
	sel.visible, outer.aliases = len(sel.items), slices.Clone(sel.items)
	return nil
}

// groupBy returns the GROUP BY clause. ALL stands for the selected expressions that read columns outside aggregates.
func (sel *selection) groupBy() (all []parse.Group) {
	if !sel.GroupAll {
		return sel.GroupBy
	}
	for i, item := range sel.items[:sel.visible] {
		if x := item.Expr; containsExpr[*logical.Column](x) && !containsExpr[*aggregateColumn](x) && checkEvaluatedBefore(sel.Place, "", x) == nil {
			all = append(all, parse.Group{Place: sel.Place, Sets: [][]parse.Expr{{&parse.Number{Place: logical.PlaceOf(x), Text: strconv.Itoa(i + 1)}}}})
		}
	}
	return all
}

// addGrouping adds GROUP BY and HAVING. It returns a function that rewrites expressions over the input as expressions
// over the groups.
func (sel *selection) addGrouping(
	p *binder, n logical.Node, s, outer *scope,
) (logical.Node, func(logical.Expr) (logical.Expr, error), error) {
	same := func(e logical.Expr) (logical.Expr, error) { return e, nil }
	var having logical.Expr
	var err error
	if sel.Having != nil {
		outer.ranks = nil
		outer.windows = nil
		outer.series = nil
		if having, err = outer.condition(sel.Having, "HAVING"); err == nil {
			err = checkEvaluatedBefore(sel.Having.At(), "having", having) // through an alias
		}
		if err != nil {
			return nil, nil, err
		}
	}
	if sel.GroupBy == nil && !sel.GroupAll && len(sel.aggregates) == 0 && having == nil && !sel.marked {
		return n, same, nil
	}
	s.clause = "GROUP BY"
	keys, sets, err := s.sets(sel.groupBy(), sel.items[:sel.visible])
	if err != nil {
		return nil, nil, err
	}
	if sets == nil {
		keys = s.withDependentColumns(keys, append(slices.Clip(sel.items), logical.Item{Expr: having}))
	}
	if len(sel.inner) > 0 {
		var answers func(logical.Expr) logical.Expr
		if n, answers, err = p.joinSubqueries(n, sel.inner, same); err != nil {
			return nil, nil, err
		}
		for i := range keys {
			keys[i].Expr = answers(keys[i].Expr)
		}
		for _, a := range sel.aggregates {
			a.Arg, a.Filter = answers(a.Arg), answers(a.Filter)
		}
	}
	g := group(sel.Place, n, keys, sets, sel.aggregates)
	g.input = s.names
	if having == nil {
		return g.Aggregate, g.overGroups, nil
	}
	if having, err = g.overGroups(having); err != nil {
		return nil, nil, err
	}
	// HAVING shares its subqueries with the SELECT list, so all of them are joined here.
	n, answers, err := p.joinSubqueries(g.Aggregate, sel.subqueries, g.overGroups)
	if err != nil {
		return nil, nil, err
	}
	sel.subqueries = nil
	above := func(e logical.Expr) (logical.Expr, error) {
		x, err := g.overGroups(e)
		return answers(x), err
	}
	return logical.WithFilter(n, []logical.Expr{answers(having)}), above, nil
}

// addComputed adds the subqueries, window functions and set-returning functions of the SELECT list.
func (sel *selection) addComputed(p *binder, n logical.Node, above func(logical.Expr) (logical.Expr, error)) (logical.Node, error) {
	var err error
	if len(sel.subqueries) > 0 {
		var answers func(logical.Expr) logical.Expr
		if n, answers, err = p.joinSubqueries(n, sel.subqueries, above); err != nil {
			return nil, err
		}
		before := above
		above = func(e logical.Expr) (logical.Expr, error) {
			x, err := before(e)
			return answers(x), err
		}
	}
	for i := range sel.items {
		if sel.items[i].Expr, err = above(sel.items[i].Expr); err != nil {
			return nil, err
		}
	}
	if n, err = addRank(n, sel.ranks, sel.items, above); err != nil {
		return nil, err
	}
	if n, err = addOver(n, sel.windows, sel.items, above); err != nil {
		return nil, err
	}
	return addProjectSet(n, sel.series, sel.items, above)
}

// columnFor returns the position of the column that computes x, and appends one if necessary.
func (sel *selection) columnFor(x logical.Expr) int {
	if at := slices.IndexFunc(sel.items, func(i logical.Item) bool { return i.Expr.String() == x.String() }); at >= 0 {
		return at
	}
	return len(sel.items)
}

// distinctOn implements DISTINCT ON: of the rows with equal keys, it keeps the first in the order by.
func (sel *selection) distinctOn(n logical.Node, o order, by []parse.Order, on []int) logical.Node {
	r := &logical.Rank{Place: sel.Place, Input: n, Name: "row_number", Partition: on}
	for i, key := range by {
		r.Keys = append(r.Keys, sortKey(o.keys[i], key))
	}
	all := logical.Identity(r.Columns())
	rows := logical.WithFilter(r, []logical.Expr{logical.BoolCall(sel.Place, "<=", all[len(all)-1].Expr, logical.Bigint(sel.Place, 1))})
	return &logical.Project{Input: rows, Items: all[:len(all)-1]}
}

// nameOf returns the default name of an output column.
func nameOf(e parse.Expr) string {
	switch e := e.(type) {
	case *parse.Name:
		return e.Parts[len(e.Parts)-1]
	case *parse.Call:
		return e.Name
	case *parse.Row:
		return "row"
	case *parse.Index:
		if e.Field {
			return e.I.(*parse.String).Text
		}
	case *parse.Exists:
		return "exists"
	case *parse.Array:
		return "array"
	case *parse.Subquery:
		if s, ok := e.Query.Body.(*parse.Select); ok && len(s.Items) == 1 {
			if s.Items[0].Name != "" {
				return s.Items[0].Name
			}
			return nameOf(s.Items[0].Expr)
		}
	case *parse.Case:
		if n := e.Else; n != nil {
			if name := nameOf(n); name != "?column?" {
				return name
			}
		}
		return "case"
	case *parse.Cast:
		if name := nameOf(e.X); name != "?column?" {
			return name
		}
		return e.Type.Name
	}
	return "?column?"
}

// orderItem binds an item of ORDER BY or DISTINCT ON, where the number or name of an output column takes precedence
// over an input column.
func (s *scope) orderItem(e parse.Expr, items []logical.Item) (logical.Expr, error) {
	if i, ok, err := ordinal(e, len(items)); ok || err != nil {
		if err != nil {
			return nil, err
		}
		return items[i].Expr, nil
	}
	if i := s.outputIndex(items, e); i >= 0 {
		return items[i].Expr, nil
	}
	x, err := s.bind(e)
	if err != nil {
		return nil, err
	}
	return typedAsText(x), nil
}

// sortColumns finds the sort columns of a query, and appends those that are not selected.
func (s *scope) sortColumns(by []parse.Order, items []logical.Item) (o order, _ []logical.Item, err error) {
	visible := len(items)
	for _, key := range by {
		if i, ok, err := ordinal(key.Expr, visible); ok || err != nil {
			if err != nil {
				return o, nil, err
			}
			o.keys = append(o.keys, i)
			continue
		}
		if i := s.outputIndex(items[:visible], key.Expr); i >= 0 {
			o.keys = append(o.keys, i)
			continue
		}
		x, err := s.orderItem(key.Expr, items[:visible])
		if err != nil {
			return o, nil, err
		}
		i := slices.IndexFunc(items, func(i logical.Item) bool { return i.Expr.String() == x.String() })
		if i < 0 {
			i = len(items)
			items = append(items, logical.Item{Expr: x, Name: nameOf(key.Expr)})
			o.added++
		}
		o.keys = append(o.keys, i)
	}
	return o, items, nil
}

// arrayOfQuery binds ARRAY(query), whose elements are in the query's order.
func (s *scope) arrayOfQuery(at parse.Place, q *parse.Query) (logical.Expr, error) {
	if err := s.checkSubqueryAllowed(at, "array"); err != nil {
		return nil, err
	}
	n, err := s.p.withOrdinals(s, q)
	if err != nil {
		return nil, err
	}
	return s.arrayOfColumn(at, n)
}

// arrayOfColumn builds an array of the first column of n, in the order of the second.
func (s *scope) arrayOfColumn(at parse.Place, n logical.Node) (logical.Expr, error) {
	columns := logical.Identity(n.Columns())
	if len(columns) != 2 {
		return nil, parse.Errorf(at, "array", "has a subquery with %d columns", len(columns)-1).Instead("select one column").
			WithState(parse.SyntaxError)
	}
	columns[0].Expr = asElement(columns[0].Expr)
	a := &logical.AggregateCall{Place: at, Name: "array_agg", OrderBy: []logical.SortKey{{Column: 1}},
		DataType: table.ArrayOf(columns[0].Type())}
	packArguments(a, columns[0].Expr, columns[1].Expr)
	none := &logical.Const{Place: at, Value: table.NewVector(table.InTexts, 1), DataType: a.DataType}
	none.Value.Texts[0] = "{}"
	return &logical.Call{Place: at, Name: "coalesce", Args: []logical.Expr{s.addSubquery(at, globalAggregate(at, n, a))[0], none},
		DataType: a.DataType}, nil
}

// withOrdinals binds a subquery, and appends the position of each row in the subquery's order.
func (p *binder) withOrdinals(s *scope, q *parse.Query) (logical.Node, error) {
	around, level := p.parent, p.level
	defer func() {
		p.parent = around
		p.level = level
	}()
	p.parent = s
	p.level = s.level + 1
	n, err := p.inOrder(q, true)
	if err != nil {
		return nil, err
	}
	sort, ok := n.(*logical.Sort)
	if !ok {
		sort = &logical.Sort{Place: q.Place, Input: n, Limit: -1, Visible: len(n.Columns())}
	}
	rows, number := numberRows(sort)
	return &logical.Project{Input: rows, Items: append(logical.Identity(sort.Columns()), number)}, nil
}
