package bind

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// packArguments gives an aggregate one argument that holds several values. That argument is never NULL.
func packArguments(a *logical.AggregateCall, all ...logical.Expr) *logical.AggregateCall {
	a.Arg = &logical.Call{Name: "pack", Args: all, DataType: table.Bytes.Of()}
	a.ArgTypes = nil
	for _, e := range all {
		a.ArgTypes = append(a.ArgTypes, e.Type())
	}
	return a
}

// grouping collects the aggregates of a query.
type grouping struct {
	aggregates []*logical.AggregateCall
	// inner binds their arguments, which must not contain aggregates.
	inner *scope
	// marked reports that the query calls grouping().
	marked bool
}

// aggregateColumn is a placeholder for the result of an aggregate, until its position is known.
type aggregateColumn struct {
	parse.Place
	index    int
	dataType *logical.AggregateCall
}

func (c *aggregateColumn) Type() table.Type { return c.dataType.DataType }
func (c *aggregateColumn) String() string   { return c.dataType.String() }

func (s *scope) aggregate(e *parse.Call) (logical.Expr, error) {
	if s.grouped == nil {
		return nil, parse.Errorf(e.Place, e.Name, "is an aggregate function, which is not allowed in %s", s.clause).
			Instead("compute it in a subquery in FROM, or move the condition to HAVING").WithState(parse.GroupingError)
	}
	a, filter, err := s.newAggregate(e, s.grouped.inner)
	if err != nil {
		return nil, err
	}
	if s.grouped.inner.isOuterAggregate(a.Arg, filter) {
		return nil, parse.Errorf(e.Place, e.Name, "refers only to columns of the outer query").
			Instead("move the aggregate to the outer query, or refer to a column of this one").WithState(parse.FeatureNotSupported)
	}
	a.Filter = filter
	for i, other := range s.grouped.aggregates {
		if other.String() == a.String() {
			return &aggregateColumn{e.Place, i, other}, nil
		}
	}
	s.grouped.aggregates = append(s.grouped.aggregates, a)
	return &aggregateColumn{e.Place, len(s.grouped.aggregates) - 1, a}, nil
}

// isOuterAggregate reports whether PostgreSQL would evaluate an aggregate in an outer query, because all columns in its
// argument, its filter and their subqueries belong to outer queries. Both expressions may be nil.
func (s *scope) isOuterAggregate(arg, filter logical.Expr) bool {
	if s.p.revision0() {
		return arg != nil && containsExpr[*correlated](arg) && !containsExpr[*logical.Column](arg)
	}
	var own, outer bool
	var classify func(logical.Expr)
	classify = func(e logical.Expr) {
		switch e := e.(type) {
		case *logical.Column:
			own = true
		case *correlated:
			outer = true
		case *subqueryColumn:
			query := (*s.subqueries)[e.query].Node
			for level := range s.level {
				outer = outer || correlatedRefs(query, level) != nil
			}
			for _, reference := range correlatedRefs(query, s.level) {
				logical.Visit(reference.Expr, classify)
			}
		}
	}
	logical.Visit(arg, classify)
	logical.Visit(filter, classify)
	return outer && !own
}

// newAggregate binds an aggregate call, and resolves its arguments in the scope in.
func (s *scope) newAggregate(e *parse.Call, in *scope) (a *logical.AggregateCall, filter logical.Expr, err error) {
	isUDF := s.udf(e.Name) != nil
	if !isUDF {
		if e, err = standardAggregate(e); err != nil {
			return nil, nil, err
		}
	}
	a = &logical.AggregateCall{Place: e.Place, Name: e.Name, Distinct: e.Distinct || e.Name == "approx_count_distinct"}
	builtIn := function.Named(e.Name)
	if !isUDF {
		a.Name = cmp.Or(builtIn.CallName, builtIn.Name)
	}
	if e.Filter != nil {
		if filter, err = in.condition(e.Filter, "FILTER"); err != nil {
			return nil, nil, err
		}
	}
	if e.Star {
		if a.Name != "count" || a.Distinct {
			return nil, nil, parse.Errorf(e.Place, e.Name, "does not take *").Instead("write %s(column)", e.Name)
		}
		a.DataType = table.Int64.Of()
		return a, filter, nil
	}
	args, err := in.bindAll(e.Args)
	if err != nil {
		return nil, nil, err
	}
	if f := s.udf(e.Name); f != nil {
		return a, filter, s.bindUDAF(f, a, e, args)
	}
	for i := range args {
		if a.Name != "string_agg" || i == 0 {
			args[i] = typedAsText(args[i])
		}
	}
	if a.Distinct && builtIn.Collects && len(args) == 1 && hasShape(args[0].Type()) {
		args[0] = canonical(args[0])
	}
	if builtIn.Collects {
		return a, filter, typeCollecting(a, in, e, args)
	}
	if len(args) != 1 {
		return nil, nil, parse.Errorf(e.Place, e.Name, "takes one argument").Instead("write %s(column)", e.Name).WithState(parse.UndefinedFunction)
	}
	if len(e.Within) > 0 {
		return nil, nil, parse.Errorf(e.Place, e.Name, "does not take WITHIN GROUP").Instead("remove it").WithState(parse.WrongObjectType)
	}
	a.Arg = args[0] // an ORDER BY cannot affect the result
	if row, ok := a.Arg.(*logical.Call); ok && row.Name == "object" && row.DataType.IsRow() && a.Name == "count" {
		a.Arg = comparableRow(row)
	}
	if a.Distinct && a.Name == "count" {
		a.Arg = canonical(a.Arg)
	}
	if a.Name == "avg" && a.Arg.Type().Kind == table.Interval && !s.p.revision0() {
		a.DirectArg = boolean(e.Place, true)
	}
	return a, filter, typeAggregate(a)
}

// standardAggregate rewrites count_if and median as the standard aggregates that they abbreviate.
func standardAggregate(e *parse.Call) (*parse.Call, error) {
	if e.Name != "count_if" && e.Name != "median" {
		return e, nil
	}
	if len(e.Args) != 1 || e.Distinct || e.Within != nil {
		return nil, parse.Errorf(e.Place, e.Name, "takes one argument, without DISTINCT or WITHIN GROUP").Instead("write %s(expression)", e.Name).
			WithState(parse.UndefinedFunction)
	}
	if e.Name == "median" {
		return &parse.Call{Place: e.Place, Name: "percentile_cont", Args: []parse.Expr{&parse.Number{Place: e.Place, Text: "0.5"}},
			Within: []parse.Order{{Expr: e.Args[0]}}, Filter: e.Filter}, nil
	}
	count := &parse.Call{Place: e.Place, Name: "count", Star: true, Filter: e.Args[0]}
	if e.Filter != nil {
		count.Filter = &parse.Binary{Place: e.Place, Op: "and", Left: e.Filter, Right: count.Filter}
	}
	return count, nil
}

// comparableRow returns bytes that are equal if the values of ROW(…) are, or the row itself if its types have no such form.
func comparableRow(row *logical.Call) logical.Expr {
	packed := &logical.Call{Place: row.Place, Name: "pack", DataType: table.Bytes.Of()}
	for i := 1; i < len(row.Args); i += 2 {
		x := row.Args[i]
		switch x.Type().Kind {
		case table.JSON, table.Array, table.Interval:
			return row
		case table.Decimal:
			x = &logical.Call{Place: row.Place, Name: "trim_scale", Args: []logical.Expr{x}, DataType: table.Decimal.Of()}
		case table.Float32, table.Float64:
			x, _ = arithmetic(row.Place, "+", x, logical.Integer(row.Place, 0)) // It turns -0 into 0, and cannot fail.
		}
		packed.Args = append(packed.Args, x)
	}
	return packed
}

// typeCollecting types an aggregate that needs several values of each row or an order, and packs them into one argument.
func typeCollecting(a *logical.AggregateCall, in *scope, e *parse.Call, args []logical.Expr) error {
	by := e.OrderBy
	within := a.Name == "percentile_cont" || a.Name == "percentile_disc" || a.Name == "approx_percentile" || a.Name == "mode"
	switch f := function.Named(a.Name); {
	case len(args) < f.MinArgs || len(args) > f.MaxArgs:
		return parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("it takes at most %d", f.MaxArgs).
			WithState(parse.UndefinedFunction)
	case within && (len(e.Within) != 1 || by != nil || a.Distinct):
		return parse.Errorf(e.Place, e.Name, "needs a WITHIN GROUP clause").Instead("write %s(…) WITHIN GROUP (ORDER BY column)", e.Name).
			WithState(parse.WrongObjectType)
	case within:
		by = e.Within
	case len(e.Within) > 0:
		by = append(by, e.Within...)
	}
	var keys []logical.Expr
	for i, o := range by {
		x, err := in.bind(o.Expr)
		if err != nil {
			return err
		}
		if x = typedAsText(x); lacksOrder(x.Type()) {
			return noOrder(o.At(), parse.Print(o.Expr), x.Type())
		}
		keys = append(keys, x)
		a.OrderBy = append(a.OrderBy, sortKey(i, o))
	}
	if in.p.observesOrder(e) && in.windows == nil { // The rows of a window are in its order.
		keys, a.OrderBy = slices.Clone(in.order.by), slices.Clone(in.order.keys)
	}
	var values []logical.Expr
	switch a.Name {
	case "string_agg":
		a.DataType = table.Text.Of()
		values = []logical.Expr{asText(args[0])}
		if args[0].Type().Kind == table.Bytes && !in.p.revision0() {
			a.DataType = table.Bytes.Of()
			values[0] = args[0]
		}
		if len(args) > 1 {
			separator, err := castTo(args[1], a.DataType)
			if err != nil {
				return err
			} else if c, ok := separator.(*logical.Const); ok && !c.Null() {
				a.DirectArg = c
			} else {
				values = append(values, separator)
			}
		}
	case "array_agg":
		a.DataType = table.ListOf(args[0].Type())
		values = []logical.Expr{asElement(args[0])}
	case "corr", "covar_samp", "covar_pop":
		if !isNumber(args[0].Type()) || !isNumber(args[1].Type()) {
			return parse.Errorf(e.Place, e.Name, "needs numbers, not the types %s", describeTypes(args)).Instead("cast them to double precision").
				WithState(parse.UndefinedFunction)
		}
		a.DataType = table.Float64.Of()
		a.OrderBy = nil
		x, y, err := convertBoth(args[0], args[1], a.DataType)
		values, keys = []logical.Expr{x, y}, nil
		if err != nil {
			return err
		}
	case "jsonb_agg", "jsonb_object_agg":
		a.DataType = table.JSON.Of()
		for i, x := range args {
			if i == 0 && len(args) == 2 {
				values = append(values, asText(x))
			} else {
				values = append(values, &logical.Call{Place: e.Place, Name: "to_jsonb", Args: []logical.Expr{x}, DataType: a.DataType})
			}
		}
	case "percentile_cont", "percentile_disc", "approx_percentile":
		var err error
		if a.DirectArg, err = fractionOf(e, args[0]); err != nil {
			return err
		}
		if a.Name == "approx_percentile" {
			relativeError, err := relativeErrorOf(e, args)
			values = []logical.Expr{relativeError}
			if err != nil {
				return err
			}
		}
		a.DataType = keys[0].Type()
		if a.Name != "percentile_disc" {
			x, err := convert(keys[0], table.Float64.Of())
			if err != nil || !isNumber(a.DataType) {
				return parse.Errorf(e.Place, e.Name, "needs a number, not the type %s", a.DataType).Instead("use percentile_disc").
					WithState(parse.UndefinedFunction)
			}
			keys[0] = x
			a.DataType = table.Float64.Of()
		}
	case "mode":
		a.DataType = keys[0].Type()
	default:
		a.DataType = args[0].Type()
		values = args[:1]
		if len(args) == 2 {
			keys = args[1:]
			a.OrderBy = []logical.SortKey{{Descending: a.Name == "arg_max"}}
		}
	}
	if a.Distinct {
		for _, k := range keys {
			if !slices.ContainsFunc(args, func(x logical.Expr) bool { return x.String() == k.String() }) {
				return parse.Errorf(e.Place, e.Name, "has DISTINCT, so its ORDER BY expressions must be among its arguments").
					Instead("sort by the argument").WithState(parse.InvalidColumnReference)
			}
		}
	}
	for i := range a.OrderBy {
		a.OrderBy[i].Column = len(values) + i
	}
	packArguments(a, append(values, keys...)...)
	return nil
}

// typeAggregate sets the result type of an aggregate, as PostgreSQL does.
func typeAggregate(a *logical.AggregateCall) error {
	t := a.Arg.Type()
	switch a.Name {
	case "count":
		if a.Distinct && lacksEquality(t) {
			return parse.Errorf(a.Place, "distinct", "cannot be applied to JSON, which has no equality").Instead("cast it to text").
				WithState(parse.UndefinedFunction)
		}
		a.DataType = table.Int64.Of()
		return nil
	case "min", "max":
		if t.Kind != table.Bool && !lacksOrder(t) && t.Kind != table.UUID && t.Kind.Store() != 0 {
			a.DataType = t
			a.Distinct = false
			return nil
		}
		if hasShape(t) {
			return noOrder(a.Place, "the argument of "+a.Name, t)
		}
	case "bool_and", "bool_or":
		if t.Kind == table.Bool {
			a.DataType = t
			a.Distinct = false
			return nil
		}
	case "sum":
		switch t.Kind {
		case table.Int16, table.Int32:
			a.DataType = table.Int64.Of()
		case table.Int64, table.Decimal:
			a.DataType = table.Decimal.Of()
		case table.Float32, table.Float64, table.Interval:
			a.DataType = t
		}
	case "avg":
		switch {
		case t.Kind == table.Interval:
			a.DataType = t
		case numeric[t.Kind] > 4:
			a.DataType = table.Float64.Of()
		case isNumber(t):
			a.DataType = table.Decimal.Of()
		}
	case "bit_and", "bit_or", "bit_xor":
		if isInteger(t) {
			a.DataType = t
		}
	case "stddev_samp", "stddev_pop", "var_samp", "var_pop":
		if isNumber(t) {
			x, err := convert(a.Arg, table.Float64.Of())
			a.Arg = x
			a.DataType = table.Float64.Of()
			return err
		}
	}
	if a.DataType.Kind == 0 {
		advice := map[table.Kind]string{table.Interval: "aggregate extract(epoch FROM …) instead",
			table.Text: "convert it with a cast, such as try_cast(… AS numeric)"}[t.Kind]
		return parse.Errorf(a.Place, a.Name, "does not accept the type %s", t).Instead("%s", cmp.Or(advice, "add a cast")).
			WithState(parse.UndefinedFunction)
	}
	return nil
}
