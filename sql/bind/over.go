package bind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// overCall is a window function call whose expressions have no columns yet.
type overCall struct {
	windowSpec
	logical.WindowFunction
	args   []logical.Expr
	filter logical.Expr
	// bounds are the values at the start and the end of a RANGE frame.
	bounds [2]logical.Expr
	// recompute is that of [logical.Over].
	recompute bool
}

// windowColumn is a placeholder for the result of an overCall.
type windowColumn struct {
	parse.Place
	index    int
	dataType table.Type
}

func (c *windowColumn) Type() table.Type { return c.dataType }
func (c *windowColumn) String() string   { return fmt.Sprintf("window %d", c.index) }

// over binds a window function call.
func (s *scope) over(e *parse.Call) (logical.Expr, error) {
	defined, err := s.mergeNamedWindow(e.Over)
	if err != nil {
		return nil, err
	}
	call := *e
	call.Over = defined
	if e.Name == "row_number" || e.Name == "rank" || e.Name == "dense_rank" {
		return s.rank(&call)
	}
	e = &call
	if s.windows == nil {
		return nil, parse.Errorf(e.Place, e.Name, "is a window function, which is allowed only in the SELECT list and ORDER BY").
			Instead("select it in a subquery in FROM, and filter the result").WithState(parse.WindowingError)
	}
	w := overCall{windowSpec: windowSpec{Place: e.Place, name: e.Name},
		WindowFunction: logical.WindowFunction{Place: e.Place, Name: e.Name, IgnoreNulls: e.IgnoreNulls}}
	w.recompute = s.p.inDatabase()
	if err := s.window(e, &w.windowSpec); err != nil {
		return nil, err
	}
	if s.isAggregate(e.Name) && !function.Is(e.Name, function.Window) {
		if e.OrderBy != nil {
			return nil, parse.Errorf(e.Place, e.Name, "does not support ORDER BY as a window function").
				Instead("compute it in a query with GROUP BY, and join with the result").WithState(parse.FeatureNotSupported)
		}
		plain := *e
		plain.Over = nil
		if w.Aggregate, w.filter, err = s.newAggregate(&plain, s); err != nil {
			return nil, err
		}
		w.DataType = w.Aggregate.DataType
	} else {
		err = s.windowFunction(e, &w)
	}
	if err != nil {
		return nil, err
	}
	if err := s.frame(e.Over, &w); err != nil {
		return nil, err
	}
	of := append([]logical.Expr{w.filter}, w.args...)
	if w.Aggregate != nil {
		of = append(of, w.Aggregate.Arg)
	}
	if err := checkEvaluatedBefore(e.Place, e.Name, of...); err != nil {
		return nil, err
	}
	*s.windows = append(*s.windows, w)
	return &windowColumn{e.Place, len(*s.windows) - 1, w.DataType}, nil
}

// mergeNamedWindow merges a window definition with the named window that it refers to.
func (s *scope) mergeNamedWindow(o *parse.Window) (*parse.Window, error) {
	if o.Name == "" {
		return o, nil
	}
	for i, w := range s.named {
		if w.Name != o.Name {
			continue
		}
		base, err := (&scope{named: s.named[:i]}).mergeNamedWindow(w.Window)
		if err != nil {
			return nil, err
		}
		out := *base
		if len(o.PartitionBy) > 0 || len(o.OrderBy) > 0 && len(base.OrderBy) > 0 {
			return nil, parse.Errorf(o.Place, o.Name, "already has PARTITION BY or ORDER BY, which cannot be overridden").
				Instead("remove the clause here").WithState(parse.WindowingError)
		}
		if len(o.OrderBy) > 0 {
			out.OrderBy = o.OrderBy
		}
		if o.Frame != "" {
			out.Frame = o.Frame
			out.From = o.From
			out.To = o.To
		}
		return &out, nil
	}
	return nil, parse.Errorf(o.Place, o.Name, "is not a known window").
		Instead("define it after the FROM clause: WINDOW %s AS (PARTITION BY …)", o.Name).WithState(parse.UndefinedObject)
}

// window binds PARTITION BY and ORDER BY.
func (s *scope) window(e *parse.Call, r *windowSpec) (err error) {
	if r.partition, err = s.bindAll(e.Over.PartitionBy); err != nil {
		return err
	}
	for i, x := range r.partition {
		r.partition[i] = equalityKey(x, x.Type())
	}
	for _, o := range fieldOrder(e.Over.OrderBy) {
		x, err := s.bind(o.Expr)
		if err != nil {
			return err
		}
		if hasShape(x.Type()) {
			return noOrder(o.At(), parse.Print(o.Expr), x.Type())
		}
		r.by, r.keys = append(r.by, typedAsText(x)), append(r.keys, sortKey(0, o))
	}
	if s.p.observesOrder(e) {
		r.by = slices.Clone(s.order.by)
		r.keys = slices.Clone(s.order.keys)
	}
	for _, x := range append(slices.Clone(r.partition), r.by...) {
		if x.Type().Kind == table.JSON {
			return parse.Errorf(logical.PlaceOf(x), "", "JSON values cannot be sorted or partitioned").Instead("cast it to text").
				WithState(parse.UndefinedFunction)
		}
	}
	return checkEvaluatedBefore(e.Place, e.Name, append(slices.Clone(r.partition), r.by...)...)
}

// fieldOrder replaces each row constructor in an ORDER BY with its fields. The row itself is never NULL.
func fieldOrder(by []parse.Order) (fields []parse.Order) {
	for _, o := range by {
		row, ok := o.Expr.(*parse.Row)
		if !ok || len(row.Parts) == 0 {
			fields = append(fields, o)
			continue
		}
		for _, part := range row.Parts {
			fields = append(fields, parse.Order{Expr: part, Descending: o.Descending})
		}
	}
	return fields
}

// checkEvaluatedBefore rejects window functions and set-returning functions in a clause that is evaluated before them.
func checkEvaluatedBefore(at parse.Place, word string, all ...logical.Expr) error {
	for _, x := range all {
		if x != nil && (containsExpr[*rankColumn](x) || containsExpr[*windowColumn](x) || containsExpr[*seriesColumn](x)) {
			return parse.Errorf(at, word, "depends on a window function or a set-returning function, which is evaluated later").
				Instead("select that function in a subquery in FROM").WithState(parse.WindowingError)
		}
	}
	return nil
}

func (s *scope) windowFunction(e *parse.Call, w *overCall) (err error) {
	f := function.Named(e.Name)
	switch {
	case !function.Is(e.Name, function.Window):
		return parse.Errorf(e.Place, e.Name, "is not a window function").
			Instead("use row_number, rank, dense_rank, lag, lead, first_value, last_value, nth_value, " +
				"ntile, percent_rank, cume_dist or an aggregate").WithState(parse.WrongObjectType)
	case len(e.Args) < f.MinArgs || len(e.Args) > f.MaxArgs || e.Star || e.Distinct || e.OrderBy != nil || e.Filter != nil:
		return parse.Errorf(e.Place, e.Name, "takes %d to %d arguments", f.MinArgs, f.MaxArgs).WithState(parse.UndefinedFunction)
	}
	if w.args, err = s.bindAll(e.Args); err != nil {
		return err
	}
	whole := func(i int) error {
		if len(w.args) <= i {
			return nil
		}
		if !castsImplicitly(table.Int64.Of(), w.args[i].Type()) {
			return parse.Errorf(logical.PlaceOf(w.args[i]), "", "this argument of %s must be an integer", e.Name)
		}
		w.args[i], err = convert(w.args[i], table.Int64.Of())
		return err
	}
	switch e.Name {
	case "ntile":
		w.DataType = table.Int32.Of()
		return whole(0)
	case "percent_rank", "cume_dist":
		w.DataType = table.Float64.Of()
		return nil
	case "lag", "lead":
		if len(w.args) == 3 {
			if w.DataType, err = s.p.castToCommonType(e.Name, []*logical.Expr{&w.args[0], &w.args[2]}); err != nil {
				return err
			} else if hasShape(w.DataType) { // The first argument keeps its own shape.
				return whole(1)
			}
		}
	}
	w.args[0] = typedAsText(w.args[0])
	w.DataType = w.args[0].Type()
	return whole(1)
}

// frame binds the window frame of a call.
func (s *scope) frame(o *parse.Window, w *overCall) error {
	w.Frame = logical.Frame{Kind: o.Frame, From: logical.FrameBound{Unbounded: true, Column: -1},
		To: logical.FrameBound{Unbounded: len(o.OrderBy) == 0, Column: -1}}
	if o.Frame == "" { // the default: all preceding rows and the current row's peers
		w.Frame.Kind = "range"
		return nil
	}
	for i, b := range []parse.Bound{o.From, o.To} {
		edge := []*logical.FrameBound{&w.Frame.From, &w.Frame.To}[i]
		*edge = logical.FrameBound{Unbounded: strings.HasPrefix(b.Kind, "unbounded"), Column: -1}
		if edge.Unbounded && (b.Kind == "unbounded following") != (i == 1) {
			return parse.Errorf(o.Place, b.Kind, "is not allowed at this end of a frame").
				Instead("write BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING").WithState(parse.WindowingError)
		}
		if b.By == nil {
			continue
		}
		x, err := s.bind(b.By)
		if err != nil {
			return err
		}
		if o.Frame == "range" {
			if len(w.by) != 1 {
				return parse.Errorf(o.Place, o.Frame, "with an offset needs exactly one ORDER BY expression").Instead("write ROWS")
			}
			if w.by[0].Type().Kind == table.Date && x.Type().Kind == table.Interval && w.bounds[0] == nil {
				w.by[0], _ = castTo(w.by[0], table.Timestamp.Of()) // This cannot fail.
			}
			if key := w.by[0].Type(); isInteger(key) && isInteger(x.Type()) && key.Kind < x.Type().Kind && w.bounds[0] == nil {
				w.by[0], _ = castTo(w.by[0], table.Int64.Of()) // Nor can this.
			}
			op := "+"
			if (b.Kind == "preceding") != w.keys[0].Descending {
				op = "-"
			}
			at, err := arithmetic(b.By.At(), op, w.by[0], x)
			if err == nil {
				at, err = castFrameBound(b.By.At(), at, w.by[0])
			}
			if err != nil {
				return err
			}
			w.bounds[i] = at
			continue
		}
		c, ok := x.(*logical.Const)
		if !ok || c.Null() || !isInteger(c.DataType) || c.Value.Integers[0] < 0 {
			return parse.Errorf(b.By.At(), parse.Print(b.By), "is not a valid frame offset").Instead("use an integer constant")
		}
		edge.Offset = min(c.Value.Integers[0], maxRows)
		if b.Kind == "preceding" {
			edge.Offset = -edge.Offset
		}
	}
	return nil
}

// castFrameBound casts the bound of a RANGE frame to the type of its sort key.
func castFrameBound(at parse.Place, bound, key logical.Expr) (logical.Expr, error) {
	if key.Type().Kind == table.Date && bound.Type().Kind == table.Timestamp {
		return nil, parse.Errorf(at, "", "a RANGE frame over dates needs an offset in whole days").Instead("cast the key to timestamp")
	}
	if !castsImplicitly(withoutModifiers(key.Type()), bound.Type()) {
		return nil, operandMismatch(at, "range", key, bound, "cast the offset")
	}
	return convert(bound, withoutModifiers(key.Type()))
}

// addOver adds the nodes that compute window functions above n, and replaces their placeholders in items. above
// rewrites the query's expressions over n.
func addOver(n logical.Node, all []overCall, items []logical.Item, above func(logical.Expr) (logical.Expr, error)) (logical.Node, error) {
	if len(all) == 0 {
		return n, nil
	}
	at := make([]logical.Expr, len(all))
	for i := 0; i < len(all); {
		// Functions with the same window share a node.
		spec, end := all[i].spec(), i+1
		for end < len(all) && all[end].spec() == spec {
			end++
		}
		p := &logical.Project{Input: n, Items: logical.Identity(n.Columns())}
		over := &logical.Over{Place: all[i].windowSpec.Place, Input: p, Recompute: all[i].recompute}
		add := func(e logical.Expr) (int, error) { return projectColumn(p, e, above) }
		var err error
		if over.Partition, over.Keys, err = all[i].order(add); err != nil {
			return nil, err
		}
		for _, w := range all[i:end] {
			f, err := w.addInputs(add, p)
			if err != nil {
				return nil, err
			}
			over.Functions = append(over.Functions, f)
		}
		n = over
		columns := logical.Identity(n.Columns())
		for j := i; j < end; j++ {
			at[j] = columns[len(p.Items)+j-i].Expr
		}
		i = end
	}
	for i := range items {
		items[i].Expr = logical.Transform(items[i].Expr, func(e logical.Expr) (logical.Expr, bool) {
			if c, ok := e.(*windowColumn); ok {
				return at[c.index], true
			}
			return e, false
		})
	}
	return n, nil
}

func (w *overCall) spec() string {
	return logical.List(w.partition) + "|" + logical.List(w.by) + fmt.Sprint(w.keys)
}

// addInputs adds the inputs of a window function to p as columns.
func (w *overCall) addInputs(add func(logical.Expr) (int, error), p *logical.Project) (*logical.WindowFunction, error) {
	f := w.WindowFunction
	column := func(e logical.Expr) (logical.Expr, error) {
		if e == nil {
			return nil, nil //nolint:nilnil // count(*) has no argument
		}
		c, err := add(e)
		if err != nil {
			return nil, err
		}
		i := p.Items[c]
		return &logical.Column{Place: logical.PlaceOf(e), Index: c, Name: i.Name, DataType: i.Type(),
			Optional: logical.Nullable(i.Expr)}, nil
	}
	for _, a := range w.args {
		c, err := add(a)
		if err != nil {
			return nil, err
		}
		f.Args = append(f.Args, c)
	}
	var err error
	if w.Aggregate != nil {
		a := *w.Aggregate
		if a.Arg, err = column(a.Arg); err == nil {
			a.Filter, err = column(w.filter)
		}
		f.Aggregate = &a
	}
	for i, b := range w.bounds {
		if b != nil && err == nil {
			edge := []*logical.FrameBound{&f.Frame.From, &f.Frame.To}[i]
			edge.Column, err = add(b)
		}
	}
	return &f, err
}
