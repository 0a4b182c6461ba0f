package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// subquery is a subquery in an expression, reduced to one row for each row of the outer query.
type subquery struct {
	parse.Place
	logical.Node
	level int
	guard *guard
}

// subqueryColumn is a placeholder for a column of a subquery, until its position is known.
type subqueryColumn struct {
	parse.Place
	query, column int
	dataType      table.Column
}

func (a *subqueryColumn) Type() table.Type { return a.dataType.Type }
func (a *subqueryColumn) Nullable() bool   { return a.dataType.Optional }
func (a *subqueryColumn) String() string   { return fmt.Sprintf("query %d.%d", a.query, a.column) }

// addSubquery registers a subquery that has at most one row, and returns its columns.
func (s *scope) addSubquery(at parse.Place, n logical.Node) []logical.Expr {
	*s.subqueries = append(*s.subqueries, subquery{at, n, s.level, s.guard})
	columns := n.Columns()
	out := make([]logical.Expr, len(columns))
	for i, c := range columns {
		out[i] = &subqueryColumn{at, len(*s.subqueries) - 1, i, c}
	}
	return out
}

// checkSubqueryAllowed rejects a subquery in a clause that does not support one.
func (s *scope) checkSubqueryAllowed(at parse.Place, word string) error {
	if s.subqueries == nil || s.p == nil {
		where := "here"
		if s.clause != "" {
			where = "in " + s.clause
		}
		return parse.Errorf(at, word, "begins a subquery, which is not supported %s", where).Instead("compute it in a subquery in FROM").
			WithState(parse.FeatureNotSupported)
	}
	return nil
}

// joinSubqueries joins n with subqueries. It returns a function that replaces their placeholders in an expression.
func (p *binder) joinSubqueries(
	n logical.Node, all []subquery, above func(logical.Expr) (logical.Expr, error),
) (logical.Node, func(logical.Expr) logical.Expr, error) {
	places := make([][]logical.Expr, len(all))
	replace := func(e logical.Expr) logical.Expr {
		if e == nil || len(all) == 0 {
			return e
		}
		return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
			if a, ok := e.(*subqueryColumn); ok && a.query < len(places) && places[a.query] != nil {
				return places[a.query][a.column], true
			}
			return e, false
		})
	}
	for i, a := range all {
		// A subquery may refer to the result of an earlier one.
		over := func(e logical.Expr) (logical.Expr, error) {
			x, err := above(replace(e))
			return x, err
		}
		needing := n
		if condition := a.guard.condition(); condition != nil && !p.legacy() {
			x, err := above(condition)
			if err != nil {
				return nil, nil, err
			}
			needing = &logical.Filter{Input: n, Predicate: replace(x)}
		}
		u, err := p.decorrelate(a.Node, needing, a.level, false, over)
		if err != nil {
			return nil, nil, err
		}
		j, err := u.join(logical.Left, n, over)
		if err != nil {
			return nil, nil, err
		}
		j.Place = a.Place
		width := len(n.Columns())
		columns := logical.Identity(j.Columns())[width:]
		n = j
		for c := range u.width {
			x := columns[c].Expr
			if u.empty != nil && !isNull(u.empty[c]) {
				alone := &logical.Call{Name: "is null", Args: []logical.Expr{columns[u.width].Expr}, DataType: table.Bool.Of()}
				x = &logical.Case{Place: a.Place, When: []logical.When{{If: alone, Then: u.empty[c]}}, Else: x, DataType: x.Type()}
			}
			places[i] = append(places[i], x)
		}
	}
	return n, replace, nil
}

func isNull(e logical.Expr) bool {
	c, ok := e.(*logical.Const)
	return ok && c.Null()
}

// scalarSubquery binds a scalar subquery.
func (s *scope) scalarSubquery(e *parse.Subquery) (logical.Expr, error) {
	if err := s.checkSubqueryAllowed(e.Place, "("); err != nil {
		return nil, err
	}
	n, err := s.p.inner(s, e.Query)
	if err != nil {
		return nil, err
	}
	columns := n.Columns()
	if len(columns) != 1 {
		return nil, parse.Errorf(e.Place, "(", "begins a scalar subquery that has %d columns", len(columns)).Instead("select one column").
			WithState(parse.SyntaxError)
	}
	if logical.AtMostOneRow(n) {
		return s.addSubquery(e.Place, n)[0], nil
	}
	one := packArguments(&logical.AggregateCall{Place: e.Place, Name: "single", DataType: columns[0].Type},
		logical.Identity(columns)[0].Expr)
	if !isCorrelated(n, s.level) {
		return s.addSubquery(e.Place, globalAggregate(e.Place, n, one))[0], nil
	}
	// The subquery may also be computed for values that no outer row has, where several rows are not an error.
	one.Name = "first_value"
	return &logical.Call{Place: e.Place, Name: "single",
		Args: s.addSubquery(e.Place, globalAggregate(e.Place, n, one, countOf(e.Place, nil))), DataType: one.DataType}, nil
}

// isCorrelated reports whether a query is correlated with the enclosing query at a level, or with any outside it.
func isCorrelated(n logical.Node, level int) bool {
	for ; level >= 0; level-- {
		if len(correlatedRefs(n, level)) > 0 {
			return true
		}
	}
	return false
}

// globalAggregate returns a global aggregation of n.
func globalAggregate(at parse.Place, n logical.Node, all ...*logical.AggregateCall) *logical.Aggregate {
	return &logical.Aggregate{Place: at, Input: n, Aggregates: all}
}

func countOf(at parse.Place, arg logical.Expr) *logical.AggregateCall {
	return &logical.AggregateCall{Place: at, Name: "count", Arg: arg, DataType: table.Int64.Of()}
}

// exists binds EXISTS.
func (s *scope) exists(e *parse.Exists) (logical.Expr, error) {
	if err := s.checkSubqueryAllowed(e.Place, "exists"); err != nil {
		return nil, err
	}
	n, err := s.p.inner(s, e.Query)
	if err != nil {
		return nil, err
	}
	return s.hasRows(e.Place, n), nil
}

func (s *scope) hasRows(at parse.Place, n logical.Node) logical.Expr {
	return logical.BoolCall(at, ">", s.addSubquery(at, globalAggregate(at, n, countOf(at, nil)))[0], logical.Bigint(at, 0))
}

// inSubquery binds x IN (query) and x = ANY (query).
func (s *scope) inSubquery(at parse.Place, left parse.Expr, q *parse.Query) (logical.Expr, error) {
	if err := s.checkSubqueryAllowed(at, "in"); err != nil {
		return nil, err
	}
	xs, n, err := s.comparisonOperand(at, left, q, true)
	if err != nil {
		return nil, err
	}
	return s.inRows(at, xs, n)
}

// comparisonOperand binds the left side of a comparison with a subquery, and casts both sides to their common types.
func (s *scope) comparisonOperand(at parse.Place, left parse.Expr, q *parse.Query, equality bool) ([]logical.Expr, logical.Node, error) {
	parts := []parse.Expr{left}
	if r, ok := left.(*parse.Row); ok {
		parts = r.Parts
	}
	xs, err := s.bindAll(parts)
	if err != nil {
		return nil, nil, err
	}
	n, err := s.p.inner(s, q)
	if err != nil {
		return nil, nil, err
	}
	columns := logical.Identity(n.Columns())
	if len(columns) != len(xs) {
		return nil, nil, parse.Errorf(at, "", "%d values are compared with a subquery of %d columns", len(xs), len(columns)).
			Instead("select as many columns as there are values").WithState(parse.SyntaxError)
	}
	for i := range xs {
		if equality {
			xs[i], columns[i].Expr = equatable(xs[i], columns[i].Expr)
		}
		t, ok := commonType(xs[i].Type(), columns[i].Type())
		if !ok || t.Kind == table.JSON || hasShape(xs[i].Type()) || hasShape(columns[i].Type()) {
			return nil, nil, operandMismatch(at, "=", xs[i], columns[i].Expr, "cast one of them")
		}
		if xs[i], columns[i].Expr, err = convertBoth(xs[i], columns[i].Expr, withoutModifiers(t)); err != nil {
			return nil, nil, err
		}
	}
	return xs, &logical.Project{Input: n, Items: columns}, nil
}

// inRows binds IN, which is true if a row is equal, and otherwise NULL if a row might be.
func (s *scope) inRows(at parse.Place, xs []logical.Expr, n logical.Node) (logical.Expr, error) {
	own := logical.Identity(n.Columns())
	var equal []logical.Expr
	unsure := false
	for i, x := range xs {
		equal = append(equal, logical.BoolCall(at, "=", own[i].Expr, &correlated{x, s.level}))
		unsure = unsure || logical.Nullable(x) || logical.Nullable(own[i].Expr)
	}
	found := s.hasRows(at, logical.WithFilter(n, equal))
	if !unsure {
		return found, nil
	}
	null := boolean(at, false)
	null.Value.SetNull(0, 1)
	if len(xs) > 1 {
		return &logical.Case{Place: at, DataType: table.Bool.Of(), Else: boolean(at, false),
			When: []logical.When{{If: found, Then: boolean(at, true)}, {If: s.mayEqual(at, xs, n, equal), Then: null}}}, nil
	}
	rows := s.addSubquery(at, globalAggregate(at, n, countOf(at, nil), countOf(at, own[0].Expr)))
	return &logical.Case{Place: at, DataType: table.Bool.Of(), When: []logical.When{
		{If: found, Then: boolean(at, true)},
		{If: logical.BoolCall(at, "=", rows[0], logical.Bigint(at, 0)), Then: boolean(at, false)},
		{If: logical.BoolCall(at, "is null", xs[0]), Then: null},
		{If: logical.BoolCall(at, "<", rows[1], rows[0]), Then: null},
	}, Else: boolean(at, false)}, nil
}

// mayEqual returns whether a row of n differs from xs only where either is NULL. That takes a nested loop, which is
// limited to the pairs in which one side has a NULL.
func (s *scope) mayEqual(at parse.Place, xs []logical.Expr, n logical.Node, equal []logical.Expr) logical.Expr {
	var outer, inner, possible []logical.Expr
	for i, own := range logical.Identity(n.Columns()) {
		outer = append(outer, negated(logical.BoolCall(at, "is null", xs[i]), true))
		inner = append(inner, negated(logical.BoolCall(at, "is null", own.Expr), true))
		possible = append(possible, logical.BoolCall(at, "is distinct from", equal[i], boolean(at, false)))
	}
	ofIncomplete := s.hasRows(at, logical.WithFilter(&logical.Filter{Input: n, Predicate: negated(logical.And(inner), true)}, possible))
	defer s.assume(logical.And(outer), false, false)()
	return &logical.Case{Place: at, DataType: table.Bool.Of(), When: []logical.When{{If: logical.And(outer), Then: ofIncomplete}},
		Else: s.hasRows(at, logical.WithFilter(n, possible))}
}

// quantified binds x < ANY (query) and x < ALL (query) as a comparison with the subquery's minimum or maximum.
func (s *scope) quantified(e *parse.Quantified) (logical.Expr, error) {
	q, isQuery := e.Of.(*parse.Subquery)
	switch {
	case !isQuery:
		return s.anyOf(e)
	case e.Op == "=" && !e.All:
		return s.inSubquery(e.Place, e.X, q.Query)
	case e.Op == "<>" && e.All:
		in, err := s.inSubquery(e.Place, e.X, q.Query)
		return negated(in, true), err
	}
	if err := s.checkSubqueryAllowed(e.Place, e.Op); err != nil {
		return nil, err
	}
	xs, n, err := s.comparisonOperand(e.Place, e.X, q.Query, e.Op == "=" || e.Op == "<>")
	if err != nil {
		return nil, err
	}
	at := e.Place
	y := logical.Identity(n.Columns())[0].Expr
	if len(xs) != 1 {
		return nil, parse.Errorf(at, e.Op, "is not supported for several columns").Instead("write conditions with AND and OR").
			WithState(parse.FeatureNotSupported)
	}
	least := &logical.AggregateCall{Place: at, Name: "min", Arg: y}
	greatest := &logical.AggregateCall{Place: at, Name: "max", Arg: y}
	for _, a := range []*logical.AggregateCall{least, greatest} {
		if err := typeAggregate(a); err != nil {
			return nil, err
		}
	}
	rows := s.addSubquery(at, globalAggregate(at, n, countOf(at, nil), countOf(at, y), least, greatest))
	var met logical.Expr
	switch lower := e.Op == "<" || e.Op == "<="; {
	case e.Op == "=": // ALL
		met = logical.BoolCall(at, "and", logical.BoolCall(at, "=", xs[0], rows[2]), logical.BoolCall(at, "=", xs[0], rows[3]))
	case e.Op == "<>": // ANY
		met = logical.BoolCall(at, "or", logical.BoolCall(at, "<>", xs[0], rows[2]), logical.BoolCall(at, "<>", xs[0], rows[3]))
	case lower == e.All:
		met = logical.BoolCall(at, e.Op, xs[0], rows[2])
	default:
		met = logical.BoolCall(at, e.Op, xs[0], rows[3])
	}
	null := boolean(at, false)
	null.Value.SetNull(0, 1)
	decided := met // one value decides, whatever the others are
	if e.All {
		decided = logical.BoolCall(at, "not", met)
	}
	return &logical.Case{Place: at, DataType: table.Bool.Of(), When: []logical.When{
		{If: logical.BoolCall(at, "=", rows[0], logical.Bigint(at, 0)), Then: boolean(at, e.All)},
		{If: decided, Then: boolean(at, !e.All)},
		{If: logical.BoolCall(at, "is null", xs[0]), Then: null},
		{If: logical.BoolCall(at, "<", rows[1], rows[0]), Then: null},
	}, Else: boolean(at, e.All)}, nil
}
