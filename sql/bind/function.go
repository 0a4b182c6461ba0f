package bind

import (
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

func (s *scope) call(e *parse.Call) (logical.Expr, error) {
	if name := s.standardName(e.Name); name != e.Name {
		renamed := *e
		renamed.Name, e = name, &renamed
	}
	switch {
	case e.IgnoreNulls && (e.Over == nil || !slices.Contains([]string{"lag", "lead", "first_value", "last_value", "nth_value"}, e.Name)):
		return nil, parse.Errorf(e.Place, e.Name, "does not take IGNORE NULLS").
			Instead("use it with OVER, on lag, lead, first_value, last_value or nth_value; give an aggregate FILTER (WHERE … IS NOT NULL)")
	case e.Over != nil:
		return s.over(e)
	case s.isAggregate(e.Name):
		return s.aggregate(e)
	case e.Star || e.Distinct || e.OrderBy != nil || e.Filter != nil || e.Within != nil:
		return nil, parse.Errorf(e.Place, e.Name, "is not an aggregate function, so it does not take *, DISTINCT, ORDER BY or FILTER").
			WithState(parse.WrongObjectType)
	}
	if x := s.groupWindowBound(e); x != nil {
		return x, nil
	}
	args, err := s.bindAll(e.Args)
	if err != nil {
		return nil, err
	}
	if udf := s.udf(e.Name); udf != nil {
		x, err := s.callUDF(udf, e, args)
		if err == nil && udf.ReturnsSet {
			return s.setReturning(e, "unnest", []logical.Expr{x})
		}
		return x, err
	}
	if e.Name == expandArray {
		return s.expandedArray(e, args)
	}
	f := function.Named(e.Name)
	if f == nil {
		return nil, unknownFunction(e)
	}
	if x, err := s.rewrittenCall(e, f, args); x != nil || err != nil {
		return x, err
	}
	switch {
	case f.Typing == function.Clock:
		if len(args) > 0 {
			return nil, parse.Errorf(e.Place, e.Name, "takes no arguments").Instead("remove them").WithState(parse.UndefinedFunction)
		}
		return s.currentTime(e, f.Overloads()[0].Result.Kind)
	case f.Typing == function.Variadic:
		return s.variadic(e, args)
	case f.Typing == function.OfArray:
		return s.p.revised(systemArrayCall(e, args))
	case f.Class == function.Table:
		return s.setReturning(e, e.Name, args)
	case f.Class == function.Window:
		return nil, parse.Errorf(e.Place, e.Name, "is a window function and needs an OVER clause").
			Instead("write %s(…) OVER (ORDER BY column)", e.Name).WithState(parse.WrongObjectType)
	case e.Name == "grouping":
		if s.grouped == nil || len(args) == 0 {
			return nil, parse.Errorf(e.Place, e.Name, "is allowed only in the SELECT list, HAVING and ORDER BY of a query with GROUP BY").
				WithState(parse.GroupingError)
		}
		s.grouped.marked = true
		return &logical.Call{Place: e.Place, Name: e.Name, Args: args, DataType: table.Int32.Of()}, nil
	case e.Name == "date" && len(args) == 1:
		return s.cast(&parse.Cast{Place: e.Place, X: e.Args[0], Type: &parse.Type{Place: e.Place, Name: "date"}})
	case e.Name == "pg_typeof" && len(args) == 1:
		return textConstant(e.Place, typeName(args[0])), nil
	case e.Name == "age" && len(args) == 1:
		today, err := s.currentTime(&parse.Call{Place: e.Place, Name: "current_date"}, table.Date)
		if err != nil {
			return nil, err
		}
		args = []logical.Expr{today, args[0]}
	}
	return s.p.scalarCall(e, f, args)
}

// rewrittenCall binds a call that stands for another expression. It returns nil for other calls.
func (s *scope) rewrittenCall(e *parse.Call, f *function.Function, args []logical.Expr) (none logical.Expr, _ error) {
	var forms []string
	for _, macro := range f.Macros {
		parameters, body, _ := strings.Cut(macro, ":")
		names := strings.Fields(parameters)
		within := &scope{p: s.p, clause: e.Name}
		forms = append(forms, e.Name+"("+strings.Join(names, ", ")+")")
		if len(names) == len(args) {
			for i, name := range names {
				within.aliases = append(within.aliases, logical.Item{Expr: args[i], Name: name})
			}
			return within.bind(parse.Template(body, e.Place))
		}
	}
	isText := func(i int) bool { // A literal counts unless it is a number, for which there is an overload.
		_, err := castTo(args[i], table.Float64.Of())
		return args[i].Type().Kind == table.Text || err != nil
	}
	switch {
	case forms != nil && f.Signatures == "":
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("write %s", strings.Join(forms, " or ")).
			WithState(parse.UndefinedFunction)
	case f.Name == "strftime", f.Name == "strptime":
		return strftimeCall(e, args)
	case f.Name == "map":
		return s.mapOf(e, args)
	case f.Name == "map_keys", f.Name == "map_values":
		return mapCall(e, args)
	case f.Name == "substring" && len(args) == 2 && typedAsText(args[0]).Type().Kind == table.Text && isText(1):
		return &logical.Call{Place: e.Place, Name: "substring from", Args: []logical.Expr{typedAsText(args[0]), typedAsText(args[1])},
			DataType: table.Text.Of()}, nil
	case f.Name == "to_timestamp" && len(args) == 1 && isText(0): // as in Flink
		return castTo(args[0], table.Timestamp.Of())
	case f.Name == "to_date" && len(args) == 2 && isTime(args[0].Type()): // The reader of a file has recognised the format.
		return castTo(args[0], table.Date.Of())
	case f.Name == "to_timestamp" && len(args) == 2 && isTime(args[0].Type()):
		return castTo(args[0], table.Instant.Of())
	}
	return none, nil
}

// overloaded binds a call to the overload that needs the fewest casts.
func overloaded(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	f := function.Named(e.Name)
	if f == nil {
		return nil, unknownFunction(e)
	}
	best := function.Signature{}
	least := noMatchingOverload
	var known []string
	for _, s := range f.Overloads() {
		if n := castsNeeded(s, args); n < least {
			best = s
			least = n
		}
		known = append(known, e.Name+s.String())
	}
	if least == noMatchingOverload {
		err := parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).WithState(parse.UndefinedFunction)
		if known == nil {
			return nil, err
		}
		return nil, err.Instead("use %s", strings.Join(known, ", "))
	}
	var err error
	for i := range args {
		if best.Args[i].Kind == 0 {
			args[i] = typedAsText(args[i])
		} else if args[i], err = convert(args[i], best.Args[i]); err != nil {
			return nil, err
		}
	}
	c := &logical.Call{Place: e.Place, Name: f.Name, Args: args, DataType: best.Result}
	if f.Check != nil {
		err = f.Check(c.Described())
	}
	return c, err
}

// textConstant returns a string constant.
func textConstant(at parse.Place, s string) logical.Expr {
	c := &logical.Const{Place: at, Value: table.NewVector(table.InTexts, 1), DataType: table.Text.Of()}
	c.Value.Texts[0] = s
	return c
}

func typeName(e logical.Expr) string { return typeLabel(e.Type()) }

// noMatchingOverload is more casts than any call needs.
const noMatchingOverload = math.MaxInt

// castsNeeded returns how many arguments need an implicit cast to match a signature, or noMatchingOverload.
func castsNeeded(s function.Signature, args []logical.Expr) int {
	if len(args) > len(s.Args) || len(args) < len(s.Args)-s.Optional {
		return noMatchingOverload
	}
	n := 0
	for i, a := range args {
		switch t, want := a.Type(), s.Args[i]; {
		case want.Kind == 0 || t.Kind == want.Kind:
		case !castsImplicitly(want, t):
			return noMatchingOverload
		case t.Kind == 0 && want.Kind == table.Text: // an untyped literal prefers to be a string
		default:
			n++
		}
	}
	return n
}

func unknownFunction(e *parse.Call) error {
	err := parse.Errorf(e.Place, e.Name, "is not a known function").WithState(parse.UndefinedFunction)
	if near := parse.Nearest(e.Name, function.Names()); near != "" {
		return err.Instead("did you mean %s?", near)
	}
	return err.Instead("docs/reference/sql.md lists the functions")
}

// variadic binds a variadic function. Its arguments are cast to their common type, to text or to JSON.
func (s *scope) variadic(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) == 0 && !strings.HasPrefix(e.Name, "jsonb") || e.Name == "nullif" && len(args) != 2 ||
		e.Name == "jsonb_build_object" && len(args)%2 == 1 {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("check the number of arguments").
			WithState(parse.UndefinedFunction)
	}
	c := &logical.Call{Place: e.Place, Name: e.Name, Args: args}
	switch e.Name {
	case "concat", "concat_ws", "format":
		for i := range args {
			if x := args[i]; x.Type().Kind == table.Bool { // PostgreSQL's output form, which differs from its cast
				args[i] = &logical.Case{Place: e.Place, When: []logical.When{{If: x, Then: textConstant(e.Place, "t")},
					{If: logical.BoolCall(e.Place, "not", x), Then: textConstant(e.Place, "f")}}, DataType: table.Text.Of()}
				continue
			}
			args[i] = asText(args[i])
		}
		c.DataType = table.Text.Of()
		return c, nil
	case "jsonb_build_object", "jsonb_build_array":
		c.DataType = table.JSON.Of()
		for i := range args {
			if e.Name == "jsonb_build_object" && i%2 == 0 {
				args[i] = asText(args[i])
			} else {
				args[i] = &logical.Call{Place: logical.PlaceOf(args[i]), Name: "to_jsonb", Args: []logical.Expr{typedAsText(args[i])},
					DataType: c.DataType}
			}
		}
		return c, nil
	}
	if e.Name == "nullif" { // It compares as = does.
		args[0], args[1] = s.comparedWith(args[0], args[1]), s.comparedWith(args[1], args[0])
		if x, y := args[0].Type(), args[1].Type(); isNumber(x) && isNumber(y) && (x.Kind == table.Float32) != (y.Kind == table.Float32) && s.p.inDatabase() {
			return realNullIf(e.Place, args[0], args[1]), nil
		}
	}
	all := make([]*logical.Expr, len(args))
	for i := range args {
		all[i] = &args[i]
	}
	var err error
	switch c.DataType, err = s.p.castToCommonType(e.Name, all); {
	case err != nil || e.Name == "coalesce":
	case e.Name == "nullif" && hasCanonicalForm(c.DataType):
		return nestedNullIf(e.Place, args[0], args[1], c.DataType), nil
	case slices.ContainsFunc(args, func(x logical.Expr) bool { return hasShape(x.Type()) }):
		err = parse.Errorf(e.Place, e.Name, "cannot compare rows or maps").Instead("compare their fields or elements").
			WithState(parse.UndefinedFunction)
	case c.DataType.Kind == table.JSON:
		err = parse.Errorf(e.Place, e.Name, "cannot compare JSON values").Instead("cast it to text").WithState(parse.UndefinedFunction)
	}
	return c, err
}

// realNullIf binds nullif of a real and a number of another type, which are compared as double precision.
func realNullIf(at parse.Place, x, y logical.Expr) logical.Expr {
	if x.Type().Kind == table.Float32 {
		return template(at, "nullif(x::float8, y::float8)::real", x, y)
	}
	return template(at, "nullif(x::float8, y::float8)", x, y)
}
