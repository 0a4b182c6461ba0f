package bind

import (
	"cmp"
	"context"
	"maps"
	"strconv"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Evaluator is a catalog that can run bounded plans while a query is bound. A job graph has no cycles, and its columns
// cannot depend on its data, so recursive queries and PIVOT without a list of values need it.
type Evaluator interface {
	// Evaluate returns the rows of a plan.
	Evaluate(ctx context.Context, n logical.Node) ([]table.Chunk, error)
	// Recurse returns the result of a recursive CTE.
	Recurse(ctx context.Context, r *Recursion) (logical.Table, error)
}

// Recursion is a recursive CTE: an anchor, UNION or UNION ALL, and a step.
type Recursion struct {
	parse.Place
	Name     string
	Schema   table.Schema
	Distinct bool
	Anchor   logical.Node
	// Step returns the plan that computes further rows from those of the previous iteration.
	Step func(previous logical.Table) (logical.Node, error)
	// Skipped is set by an [Evaluator] that has computed no rows, because the plan will not run.
	Skipped bool
}

// workingTable is the table through which the step of a recursive CTE refers to the CTE.
type workingTable struct {
	logical.Table
	references int
	// keys are the values of the outer query by which the CTE is correlated. The table then has the rows for all possible values,
	// which are in its last columns.
	keys []logical.Expr
	// parts are the anchor and the step of a CTE that was skipped. The plan includes them, so that it has all expressions of the
	// query, from which the types of parameters are inferred.
	parts []logical.Node
}

// rowsOf returns the rows of a scan of the table that belong to the current row of the outer query.
func (w *workingTable) rowsOf(scan *logical.Scan) logical.Node {
	var rows logical.Node = scan
	if w.parts != nil {
		rows = &logical.Union{Inputs: append([]logical.Node{scan}, w.parts...)}
	}
	if w.keys == nil {
		return rows
	}
	all := logical.Identity(scan.Columns())
	width := len(all) - len(w.keys)
	var equal []logical.Expr
	for i, k := range w.keys {
		equal = append(equal, logical.BoolCall(scan.Place, "=", all[width+i].Expr, k))
	}
	return &logical.Project{Input: logical.WithFilter(rows, equal), Items: all[:width]}
}

// liftEqualities decorrelates a part of a recursive CTE that refers to the query at a level only by equalities in one filter. It
// appends the other sides of the equalities as columns, and returns the references. It returns any other plan as it is.
func liftEqualities(n logical.Node, level int) (_ logical.Node, keys []logical.Expr) {
	l := &decorrelator{level: level}
	if len(correlatedRefs(n, level)) == 0 || !l.onlyEqualities(n) || l.all(n) != nil || l.empty != nil {
		return n, nil
	}
	for _, k := range l.keys {
		keys = append(keys, &correlated{k, level})
	}
	return l.Node, keys
}

// unreadable is a table that cannot be read.
type unreadable table.Schema

func (s unreadable) Schema() table.Schema { return table.Schema(s) }

// readCTE binds a reference to a CTE.
func (p *binder) readCTE(t *parse.Table, w *cte) (logical.Node, *scope, error) {
	if w.recursive {
		var err error
		if w.rows, err = p.recurse(w); err != nil {
			return nil, nil, err
		}
		w.recursive = false
	}
	if w.rows == nil {
		return p.viewOrCTE(t, w.Query, w, parse.Alias{Name: w.Name, Columns: w.Columns})
	}
	w.rows.references++
	p.selects++ // It makes the reference unique, so that the scans of two CTEs of one name are not shared.
	from := &parse.Table{Place: t.Place, Name: []string{w.Name, strconv.Itoa(p.selects)}}
	n := &logical.Scan{Place: t.Place, Name: w.Name, Table: w.rows.Table, From: from}
	for i := range w.rows.Schema().Columns {
		n.Projection = append(n.Projection, i)
	}
	return aliased(t.Place, w.rows.rowsOf(n), parse.Alias{Name: cmp.Or(t.Alias.Name, w.Name), Columns: t.Columns})
}

// recurse computes a CTE of WITH RECURSIVE. The result is nil if the CTE does not refer to itself.
func (p *binder) recurse(w *cte) (none *workingTable, _ error) {
	union, ok := w.Query.Body.(*parse.Combined)
	if !ok || union.Kind != "union" {
		return none, nil
	}
	part := func(b parse.Body, in *cte) (logical.Node, *scope, error) {
		return p.viewOrCTE(&parse.Table{Place: w.Place}, &parse.Query{Place: b.At(), With: w.Query.With, Body: b}, in,
			parse.Alias{Name: w.Name, Columns: w.Columns})
	}
	anchor, names, err := part(union.Left, w)
	if err != nil {
		return nil, err
	}
	r := &Recursion{Place: w.Place, Name: w.Name, Distinct: !union.All}
	working := &workingTable{}
	for _, c := range names.names {
		r.Schema.Columns = append(r.Schema.Columns, table.Column{Name: c.Name, Type: c.Type, Optional: true})
	}
	anchor, working.keys = liftEqualities(anchor, w.level-1)
	for _, c := range anchor.Columns()[len(names.names):][:len(working.keys)] {
		r.Schema.Columns = append(r.Schema.Columns, table.Column{Type: c.Type, Name: "$outer", Optional: true})
	}
	r.Schema.Columns = table.UniqueNames(r.Schema.Columns)
	inner := &cte{with: map[string]*cte{}, parent: w.parent, level: w.level}
	maps.Copy(inner.with, w.with)
	inner.with[w.Name] = &cte{With: w.With, rows: working}
	step := func(previous logical.Table) (logical.Node, error) {
		defer func(selects int) { p.selects = selects }(p.selects)
		working.Table = previous
		working.references = 0
		n, _, err := part(union.Right, inner)
		if err == nil && working.keys != nil {
			n, _ = liftEqualities(n, w.level-1)
		}
		return n, err
	}
	first, err := step(unreadable(r.Schema))
	if err != nil || working.references == 0 {
		return none, err
	}
	if err := p.checkRecursion(w, working, &logical.Union{Inputs: []logical.Node{anchor, first}}); err != nil {
		return nil, err
	}
	r.widen(first.Columns())
	r.Step = func(previous logical.Table) (logical.Node, error) {
		return p.withOutputFunctions(r.fit(step(previous)))
	}
	if r.Anchor, err = p.withOutputFunctions(r.fit(anchor, nil)); err != nil {
		return nil, err
	}
	rows, err := p.catalog.(Evaluator).Recurse(p.ctx, r)
	result := &workingTable{Table: rows, keys: working.keys}
	if err == nil && r.Skipped {
		first, err = r.Step(rows)
		result.parts = []logical.Node{r.Anchor, first}
	}
	return result, err
}

func (p *binder) checkRecursion(w *cte, working *workingTable, parts logical.Node) error {
	switch _, evaluates := p.catalog.(Evaluator); {
	case working.references > 1:
		return parse.Errorf(w.Place, w.Name, "refers to itself more than once").Instead("join one reference with the original table").
			WithState(parse.InvalidRecursion)
	case w.Query.OrderBy != nil || w.Query.Limit != nil || w.Query.Offset != nil:
		return parse.Errorf(w.Place, w.Name, "is recursive, and cannot have ORDER BY, LIMIT or OFFSET").Instead("end the recursion with WHERE").
			WithState(parse.FeatureNotSupported)
	case !evaluates || logical.HasUnboundedInput(parts) || isCorrelated(parts, w.level-1):
		return parse.Errorf(w.Place, w.Name, "is recursive, and can read neither a stream nor, except in equalities before UNION, the columns of an outer query").
			Instead("compute it over bounded tables, and join with the result").WithState(parse.FeatureNotSupported)
	}
	return nil
}

// widen gives the columns the types that hold those of the step too.
func (r *Recursion) widen(step []table.Column) {
	for i := range min(len(step), len(r.Schema.Columns)) {
		if t, ok := commonType(r.Schema.Columns[i].Type, step[i].Type); ok {
			r.Schema.Columns[i].Type = t
		}
	}
}

// fit casts the columns of the anchor or the step to those of the CTE.
func (r *Recursion) fit(n logical.Node, err error) (logical.Node, error) {
	if err != nil {
		return nil, err
	}
	items := logical.Identity(n.Columns())
	if len(items) != len(r.Schema.Columns) {
		return nil, parse.Errorf(r.Place, r.Name, "combines queries with %d and %d columns", len(r.Schema.Columns), len(items)).
			Instead("select the same number of columns in both").WithState(parse.SyntaxError)
	}
	for i, c := range r.Schema.Columns {
		if !castsImplicitly(c.Type, items[i].Type()) {
			return nil, parse.Errorf(r.Place, r.Name, "has the type %s in the column %s before UNION, but %s after it", c.Type, c.Name,
				items[i].Type()).Instead("cast one of them").WithState(parse.DatatypeMismatch)
		}
		if items[i].Expr, err = castTo(items[i].Expr, c.Type); err != nil {
			return nil, err
		}
	}
	return &logical.Project{Input: n, Items: items}, nil
}
