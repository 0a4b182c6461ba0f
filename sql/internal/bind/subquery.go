package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// subquery is a query within an expression. It has one row for each of the outer query, with what the expression needs.
type subquery struct {
	parse.Place
	logical.Node
	level int
}

// subqueryColumn stands for a column of an asked query, until it is known where that is.
type subqueryColumn struct {
	parse.Place
	query, column int
	of            table.Column
}

func (a *subqueryColumn) Type() table.Type { return a.of.Type }
func (a *subqueryColumn) Nullable() bool   { return a.of.Optional }
func (a *subqueryColumn) String() string   { return fmt.Sprintf("query %d.%d", a.query, a.column) }

// ask adds a query whose rows are at most one. It returns its columns.
func (s *scope) ask(at parse.Place, n logical.Node) []logical.Expr {
	*s.asked = append(*s.asked, subquery{at, n, s.level})
	columns := n.Columns()
	out := make([]logical.Expr, len(columns))
	for i, c := range columns {
		out[i] = &subqueryColumn{at, len(*s.asked) - 1, i, c}
	}
	return out
}

// askable refuses a query where none may stand.
func (s *scope) askable(at parse.Place, word string) error {
	if s.asked == nil || s.p == nil {
		where := "here"
		if s.refusing != "" {
			where = "in " + s.refusing
		}
		return parse.Errorf(at, word, "begins a query as a part of an expression, which is not supported %s", where).Instead("compute it in a query behind FROM")
	}
	return nil
}

// answered joins n with queries, whose values take their places in expressions: that is what the function does which it returns.
func (p *binder) answered(n logical.Node, all []subquery, above func(logical.Expr) (logical.Expr, error)) (logical.Node, func(logical.Expr) logical.Expr, error) {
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
		// One may compare what another has given.
		over := func(e logical.Expr) (logical.Expr, error) {
			x, err := above(replace(e))
			return x, err
		}
		u, err := p.unnest(a.Node, n, a.level, false, over)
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

// value is a query that stands for the value of its one row.
func (s *scope) value(e *parse.Subquery) (logical.Expr, error) {
	if err := s.askable(e.Place, "("); err != nil {
		return nil, err
	}
	n, err := s.p.inner(s, e.Query)
	if err != nil {
		return nil, err
	}
	columns := n.Columns()
	if len(columns) != 1 {
		return nil, parse.Errorf(e.Place, "(", "begins a query that stands for a value, and has %d columns", len(columns)).Instead("select one")
	}
	if logical.AtMostOneRow(n) {
		return s.ask(e.Place, n)[0], nil
	}
	one := packArguments((&logical.AggregateCall{Place: e.Place, Name: "single", DataType: columns[0].Type}), logical.Identity(columns)[0].Expr)
	if !depends(n, s.level) {
		return s.ask(e.Place, summed(e.Place, n, one))[0], nil
	}
	// It may be computed also for values that no row of the outer query has: of those nobody minds several rows.
	one.Name = "first_value"
	return &logical.Call{Place: e.Place, Name: "single", Args: s.ask(e.Place, summed(e.Place, n, one, counted(e.Place, nil))), DataType: one.DataType}, nil
}

// depends reports whether a query names columns of those around it, the innermost of which has a level.
func depends(n logical.Node, level int) bool {
	for ; level >= 0; level-- {
		if len(outers(n, level)) > 0 {
			return true
		}
	}
	return false
}

// summed makes one row of all that a query has.
func summed(at parse.Place, n logical.Node, all ...*logical.AggregateCall) *logical.Aggregate {
	return &logical.Aggregate{Place: at, Input: n, Aggregates: all}
}

func counted(at parse.Place, arg logical.Expr) *logical.AggregateCall {
	return &logical.AggregateCall{Place: at, Name: "count", Arg: arg, DataType: table.Int64.Of()}
}

// exists is whether a query has a row.
func (s *scope) exists(e *parse.Exists) (logical.Expr, error) {
	if err := s.askable(e.Place, "exists"); err != nil {
		return nil, err
	}
	n, err := s.p.inner(s, e.Query)
	if err != nil {
		return nil, err
	}
	return s.some(e.Place, n), nil
}

func (s *scope) some(at parse.Place, n logical.Node) logical.Expr {
	return logical.BoolCall(at, ">", s.ask(at, summed(at, n, counted(at, nil)))[0], logical.Bigint(at, 0))
}

// among is x IN (query), and x = ANY (query).
func (s *scope) among(at parse.Place, left parse.Expr, q *parse.Query) (logical.Expr, error) {
	if err := s.askable(at, "in"); err != nil {
		return nil, err
	}
	xs, n, err := s.compared(at, left, q)
	if err != nil {
		return nil, err
	}
	return s.amongRows(at, xs, n)
}

// compared binds what is compared with the columns of a query, and makes both the types that they are compared as.
func (s *scope) compared(at parse.Place, left parse.Expr, q *parse.Query) ([]logical.Expr, logical.Node, error) {
	parts := []parse.Expr{left}
	if r, ok := left.(*parse.Row); ok {
		parts = r.Parts
	}
	xs, err := s.binds(parts)
	if err != nil {
		return nil, nil, err
	}
	n, err := s.p.inner(s, q)
	if err != nil {
		return nil, nil, err
	}
	columns := logical.Identity(n.Columns())
	if len(columns) != len(xs) {
		return nil, nil, parse.Errorf(at, "", "%d values are compared with a query of %d columns", len(xs), len(columns)).Instead("select as many")
	}
	for i := range xs {
		t, ok := common(xs[i].Type(), columns[i].Type())
		if !ok || t.Kind == table.JSON {
			return nil, nil, mismatch(at, "=", xs[i], columns[i].Expr, "cast one of them")
		}
		if xs[i], columns[i].Expr, err = both(xs[i], columns[i].Expr, plain(t)); err != nil {
			return nil, nil, err
		}
	}
	return xs, &logical.Project{Input: n, Items: columns}, nil
}

// amongRows is true if a row is equal, and else NULL if one may be.
func (s *scope) amongRows(at parse.Place, xs []logical.Expr, n logical.Node) (logical.Expr, error) {
	own := logical.Identity(n.Columns())
	var equal []logical.Expr
	unsure := false
	for i, x := range xs {
		equal = append(equal, logical.BoolCall(at, "=", own[i].Expr, &outer{x, s.level}))
		unsure = unsure || logical.Nullable(x) || logical.Nullable(own[i].Expr)
	}
	found := s.some(at, logical.WithFilter(n, equal))
	if !unsure {
		return found, nil
	}
	if len(xs) > 1 {
		return nil, parse.Errorf(at, "in", "compares several columns that may be NULL, which is supported only as a condition of its own behind WHERE").Instead("write EXISTS (SELECT … WHERE inner.column = outer.column)")
	}
	rows := s.ask(at, summed(at, n, counted(at, nil), counted(at, own[0].Expr)))
	null := boolean(at, false)
	null.Value.SetNull(0, 1)
	return &logical.Case{Place: at, DataType: table.Bool.Of(), When: []logical.When{
		{If: found, Then: boolean(at, true)},
		{If: logical.BoolCall(at, "=", rows[0], logical.Bigint(at, 0)), Then: boolean(at, false)},
		{If: logical.BoolCall(at, "is null", xs[0]), Then: null},
		{If: logical.BoolCall(at, "<", rows[1], rows[0]), Then: null},
	}, Else: boolean(at, false)}, nil
}

// quantified is x < ANY (query) and x < ALL (query): a comparison with the least or the greatest of its values.
func (s *scope) quantified(e *parse.Quantified) (logical.Expr, error) {
	q, isQuery := e.Of.(*parse.Subquery)
	switch {
	case !isQuery:
		return s.anyOf(e)
	case e.Op == "=" && !e.All:
		return s.among(e.Place, e.X, q.Query)
	case e.Op == "<>" && e.All:
		in, err := s.among(e.Place, e.X, q.Query)
		return inverted(in, true), err
	}
	if err := s.askable(e.Place, e.Op); err != nil {
		return nil, err
	}
	xs, n, err := s.compared(e.Place, e.X, q.Query)
	if err != nil {
		return nil, err
	}
	at, y := e.Place, logical.Identity(n.Columns())[0].Expr
	if len(xs) != 1 {
		return nil, parse.Errorf(at, e.Op, "is not supported for several columns").Instead("write conditions with AND and OR")
	}
	least, greatest := &logical.AggregateCall{Place: at, Name: "min", Arg: y}, &logical.AggregateCall{Place: at, Name: "max", Arg: y}
	for _, a := range []*logical.AggregateCall{least, greatest} {
		if err := typeAggregate(a); err != nil {
			return nil, err
		}
	}
	rows := s.ask(at, summed(at, n, counted(at, nil), counted(at, y), least, greatest))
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
	decided := met // by one value, whatever the others are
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
