package bind

import (
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// bind resolves the names in an expression, and gives it a type.
func (s *scope) bind(e parse.Expr) (logical.Expr, error) {
	if s.intercept != nil {
		if x, err := s.intercept(e); x != nil || err != nil {
			return x, err
		}
	}
	switch e := e.(type) {
	case *parse.Name:
		return s.name(e)
	case *parse.Number:
		return number(e, "")
	case *parse.String:
		c := &logical.Const{Place: e.Place, Value: table.NewVector(table.InTexts, 1), DateOrder: s.p.dateOrder()}
		c.Value.Texts[0] = e.Text
		return c, nil
	case *parse.Null:
		c := &logical.Const{Place: e.Place, Value: table.NewVector(table.InTexts, 1)}
		c.Value.SetNull(0, 1)
		return c, nil
	case *parse.Bool:
		return boolean(e.Place, e.True), nil
	case *parse.Interval:
		return interval(e)
	case *parse.Unary:
		return s.unary(e)
	case *parse.Binary:
		return s.binary(e)
	case *parse.Is:
		return s.is(e)
	case *parse.Between:
		return withinSize(s.between(e))
	case *parse.In:
		return withinSize(s.in(e, false))
	case *parse.Like:
		return s.like(e)
	case *parse.Case:
		return withinSize(s.caseExpr(e))
	case *parse.Cast:
		return s.cast(e)
	case *parse.Call:
		return s.call(e)
	case *parse.Subquery:
		return s.scalarSubquery(e)
	case *parse.Exists:
		return s.exists(e)
	case *parse.Quantified:
		return withinSize(s.quantified(e))
	case *parse.Array:
		return s.array(e)
	case *parse.Index:
		return s.index(e)
	case *parse.Row:
		return s.row(e)
	case *parse.Star:
		return nil, parse.Errorf(e.Place, parse.Print(e), "is not expected here").Instead("list the columns")
	}
	return nil, parse.Errorf(e.At(), parse.Print(e), "is not supported").WithState(parse.FeatureNotSupported)
}

func (s *scope) bindAll(all []parse.Expr) ([]logical.Expr, error) {
	out := make([]logical.Expr, len(all))
	for i, e := range all {
		var err error
		if out[i], err = s.bind(e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// condition binds a boolean expression.
func (s *scope) condition(e parse.Expr, where string) (logical.Expr, error) {
	x, err := s.bind(e)
	if err != nil {
		return nil, err
	}
	return asBoolean(x, where)
}

func asBoolean(x logical.Expr, where string) (logical.Expr, error) {
	if k := x.Type().Kind; k != table.Bool && k != 0 {
		return nil, parse.Errorf(logical.PlaceOf(x), "", "%s needs a boolean, not the type %s", where, x.Type()).
			Instead("write a comparison").WithState(parse.DatatypeMismatch)
	}
	return castTo(x, table.Bool.Of())
}

func boolean(at parse.Place, is bool) *logical.Const {
	c := &logical.Const{Place: at, Value: table.NewVector(table.InBools, 1), DataType: table.Bool.Of()}
	c.Value.Bools[0] = is
	return c
}

// number binds a literal to the narrowest of integer, bigint and numeric that holds it.
func number(e *parse.Number, sign string) (logical.Expr, error) {
	text := sign + e.Text
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		c := logical.Integer(e.Place, n)
		if n != int64(int32(n)) {
			c.DataType = table.Int64.Of()
		}
		return c, nil
	}
	c := &logical.Const{Place: e.Place, Value: table.NewVector(table.InNumbers, 1), DataType: table.Decimal.Of()}
	if err := c.Value.SetText(c.DataType, 0, text); err != nil {
		return nil, parse.Errorf(e.Place, text, "is not a supported number: %v", err).Instead("write it as '%s'::double precision", text).
			WithState(parse.NumericValueOutOfRange)
	}
	return c, nil
}

func interval(e *parse.Interval) (logical.Expr, error) {
	c := &logical.Const{Place: e.Place, Value: table.NewVector(table.InIntervals, 1), DataType: table.Interval.Of()}
	span, ok := table.ParseSpan(e.Text, e.Unit)
	if !ok {
		return nil, parse.Errorf(e.Place, parse.Print(e), "is not a valid interval").
			Instead("write, for example, INTERVAL '10' SECOND or INTERVAL '1 day 2 hours'").WithState(parse.InvalidDatetimeFormat)
	}
	c.Value.Intervals[0] = span
	return c, nil
}

func (s *scope) unary(e *parse.Unary) (logical.Expr, error) {
	if n, ok := e.X.(*parse.Number); ok && e.Op == "-" {
		return number(n, "-")
	}
	x, err := s.bind(e.X)
	if err != nil {
		return nil, err
	}
	if e.Op == "~" {
		if !isInteger(x.Type()) {
			return nil, parse.Errorf(e.Place, e.Op, "needs an integer, not the type %s", typeLabel(x.Type())).WithState(parse.UndefinedFunction)
		}
		return &logical.Call{Place: e.Place, Name: "inverse", Args: []logical.Expr{x}, DataType: x.Type()}, nil
	}
	if e.Op == "not" {
		if x, err = asBoolean(x, "NOT"); err != nil {
			return nil, err
		}
		return &logical.Call{Place: e.Place, Name: "not", Args: []logical.Expr{x}, DataType: table.Bool.Of()}, nil
	}
	t := x.Type()
	switch {
	case !isNumber(t) && (t.Kind != table.Interval || e.Op == "+"):
		return nil, parse.Errorf(e.Place, e.Op, "needs a number or an interval, not the type %s", typeLabel(t)).WithState(parse.UndefinedFunction)
	case e.Op == "+":
		return x, nil
	}
	t.Digits, t.Scale = 0, 0
	return &logical.Call{Place: e.Place, Name: "negative", Args: []logical.Expr{x}, DataType: t}, nil
}

// typeLabel returns the name of a type for messages.
func typeLabel(t table.Type) string {
	if t.Kind == 0 {
		return "text"
	} else if logical.SystemTypeOf(t) != 0 {
		return logical.TypeName(t)
	}
	return t.Declaration()
}

func (s *scope) binary(e *parse.Binary) (logical.Expr, error) {
	// A chain of operators is bound from left to right, without recursion.
	chain := []*parse.Binary{e}
	for {
		l, ok := chain[len(chain)-1].Left.(*parse.Binary)
		if !ok {
			break
		}
		chain = append(chain, l)
	}
	if first := chain[len(chain)-1]; slices.Contains([]string{"=", "<>", "<", "<=", ">", ">="}, first.Op) {
		l, lok := first.Left.(*parse.Row)
		if r, ok := first.Right.(*parse.Row); ok && lok {
			x, err := s.rowComparison(first, l, r)
			return s.applyChain(chain[:len(chain)-1], x, err)
		}
	}
	x, err := s.bind(chain[len(chain)-1].Left)
	return s.applyChain(chain, x, err)
}

// applyChain applies a chain of operators to x, starting with the last.
func (s *scope) applyChain(chain []*parse.Binary, x logical.Expr, err error) (logical.Expr, error) {
	for i := len(chain) - 1; i >= 0 && err == nil; i-- {
		var y logical.Expr
		restore := func() {}
		if op := chain[i].Op; op == "and" || op == "or" {
			restore = s.assume(x, true, op == "or")
		}
		y, err = s.bind(chain[i].Right)
		restore()
		if err == nil {
			x, err = s.operator(chain[i].Place, chain[i].Op, x, y)
		}
	}
	return x, err
}

func (s *scope) is(e *parse.Is) (logical.Expr, error) {
	if _, ok := e.X.(*parse.Row); ok {
		return nil, parse.Errorf(e.Place, "is", "is not supported for a list of values").Instead("test each value").
			WithState(parse.FeatureNotSupported)
	}
	x, err := s.bind(e.X)
	if err != nil {
		return nil, err
	}
	var out logical.Expr
	switch e.What {
	case "true", "false":
		if x, err = asBoolean(x, "IS"); err != nil {
			return nil, err
		}
		out = &logical.Call{Place: e.Place, Name: "is not distinct from", Args: []logical.Expr{x, boolean(e.Place, e.What == "true")},
			DataType: table.Bool.Of()}
	default:
		out = &logical.Call{Place: e.Place, Name: "is null", Args: []logical.Expr{typedAsText(x)}, DataType: table.Bool.Of()}
	}
	return negated(out, e.Not), nil
}

func negated(e logical.Expr, not bool) logical.Expr {
	if !not {
		return e
	}
	return &logical.Call{Place: logical.PlaceOf(e), Name: "not", Args: []logical.Expr{e}, DataType: table.Bool.Of()}
}

func (s *scope) between(e *parse.Between) (logical.Expr, error) {
	all, err := s.bindAll([]parse.Expr{e.X, e.From, e.To})
	if err != nil {
		return nil, err
	}
	from, err := s.operator(e.Place, ">=", all[0], all[1])
	if err != nil {
		return nil, err
	}
	to, err := s.operator(e.Place, "<=", all[0], all[2])
	if err != nil {
		return nil, err
	}
	out, err := s.operator(e.Place, "and", from, to)
	return negated(out, e.Not), err
}

// in binds x IN (a, b) as one call. ofArray indicates x = ANY (ARRAY[a, b]), whose elements do not take on the type of x.
func (s *scope) in(e *parse.In, ofArray bool) (logical.Expr, error) {
	if e.Query != nil {
		in, err := s.inSubquery(e.Place, e.X, e.Query)
		return negated(in, e.Not), err
	}
	if l, ok := e.X.(*parse.Row); ok {
		var out logical.Expr
		for _, x := range e.List {
			equal, err := s.equalsRow(e.Place, l, x)
			if err != nil {
				return nil, err
			}
			if out == nil {
				out = equal
			} else {
				out = logical.BoolCall(e.Place, "or", out, equal)
			}
		}
		return negated(out, e.Not), nil
	}
	all, err := s.bindAll(append([]parse.Expr{e.X}, e.List...))
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(all[1:], func(x logical.Expr) bool { return !s.isPadded(x) }) {
		all[0] = s.comparedWith(all[0], all[len(all)-1])
	}
	t := all[0].Type()
	for i, x := range all[1:] {
		if !ofArray {
			all[1+i] = s.comparedWith(x, all[0])
		}
		var ok bool
		if t, ok = commonType(t, x.Type()); !ok {
			return nil, operandMismatch(logical.PlaceOf(x), "in", all[0], x, "use values of one type")
		}
		t = s.p.typeBeside(x, t)
	}
	// PostgreSQL converts a list of several values to real, although it compares one value as a double precision.
	needsDouble := func(x logical.Expr) bool { return x.Type().Kind == table.Float64 || containsExpr[*logical.Column](x) }
	if t.Kind == 0 {
		t = table.Text.Of()
	} else if all[0].Type().Kind == table.Float32 && len(e.List) > 1 && !ofArray && !slices.ContainsFunc(all[1:], needsDouble) {
		t = table.Float32.Of()
	}
	if cannotEquate(t, all...) {
		return nil, noEquality(e.Place, "in", all...)
	}
	for i := range all {
		if all[i], err = convert(all[i], withoutModifiers(t)); err != nil {
			return nil, err
		}
		all[i] = equalityKey(all[i], t)
	}
	return negated(&logical.Call{Place: e.Place, Name: "in", Args: all, DataType: table.Bool.Of()}, e.Not), nil
}

// equalsRow binds the comparison of ROW(…) with an item of an IN list.
func (s *scope) equalsRow(at parse.Place, l *parse.Row, item parse.Expr) (logical.Expr, error) {
	if r, ok := item.(*parse.Row); ok {
		return s.rowComparison(&parse.Binary{Place: at, Op: "="}, l, r)
	}
	pair, err := s.bindAll([]parse.Expr{l, item})
	if err != nil {
		return nil, err
	}
	if !pair[1].Type().IsRow() {
		return nil, parse.Errorf(item.At(), parse.Print(item), "is not a row of %d values", len(l.Parts)).
			Instead("write (a, b) IN ((1, 2), (3, 4))")
	}
	return s.operator(at, "=", pair[0], pair[1])
}

func (s *scope) like(e *parse.Like) (logical.Expr, error) {
	all := []parse.Expr{e.X, e.Pattern}
	if e.Esc != nil {
		all = append(all, e.Esc)
	}
	args, err := s.bindAll(all)
	if err != nil {
		return nil, err
	}
	for i := range args {
		if k := args[i].Type().Kind; k != 0 && k != table.Text {
			return nil, parse.Errorf(logical.PlaceOf(args[i]), "", "LIKE needs text, not the type %s", args[i].Type()).
				Instead("cast it to text").WithState(parse.UndefinedFunction)
		}
		args[i] = typedAsText(args[i])
	}
	if len(args) > 2 && !logical.IsConst(args[2]) {
		return nil, parse.Errorf(logical.PlaceOf(args[2]), "", "the ESCAPE character must be a constant").WithState(parse.FeatureNotSupported)
	}
	name := "like"
	switch {
	case e.AnyCase:
		name = "ilike"
	case e.Similar:
		name = "similar"
	}
	return negated(&logical.Call{Place: e.Place, Name: name, Args: args, DataType: table.Bool.Of()}, e.Not), nil
}

func (s *scope) caseExpr(e *parse.Case) (logical.Expr, error) {
	c := &logical.Case{Place: e.Place}
	var of logical.Expr
	var err error
	if e.Of != nil {
		if of, err = s.bind(e.Of); err != nil {
			return nil, err
		}
	}
	defer func(outer *guard) { s.guard = outer }(s.guard)
	for _, w := range e.When {
		var when logical.When
		if when.If, err = s.bind(w.If); err == nil {
			if of != nil {
				when.If, err = s.operator(w.If.At(), "=", of, when.If)
			} else {
				when.If, err = asBoolean(when.If, "WHEN")
			}
		}
		if err == nil {
			restore := s.assume(when.If, false, true)
			when.Then, err = s.bind(w.Then)
			restore()
			s.assume(when.If, true, true)
		}
		if err != nil {
			return nil, err
		}
		c.When = append(c.When, when)
	}
	results := make([]*logical.Expr, 0, len(c.When)+1)
	for i := range c.When {
		results = append(results, &c.When[i].Then)
	}
	if e.Else != nil {
		if c.Else, err = s.bind(e.Else); err != nil {
			return nil, err
		}
		results = append(results, &c.Else)
	}
	c.DataType, err = s.p.castToCommonType("CASE", results)
	return c, err
}

// castToCommonType casts expressions to the type of a result that may be any of them.
func (p *binder) castToCommonType(what string, all []*logical.Expr) (t table.Type, err error) {
	for _, e := range all {
		next, ok := p.resultType(t, (*e).Type())
		if !ok {
			return t, parse.Errorf(logical.PlaceOf(*e), "", "%s has the type %s here, but %s earlier", what, typeLabel((*e).Type()),
				typeLabel(t)).Instead("cast one of them").WithState(parse.DatatypeMismatch)
		}
		t = next
	}
	for _, e := range all {
		t = p.typeBeside(*e, t)
	}
	if t.Kind == 0 {
		t = table.Text.Of()
	}
	for _, e := range all {
		if *e, err = convert(*e, t); err != nil {
			return t, err
		}
	}
	return t, nil
}

// precisionUnits has the precisions of timestamps to which a cast can truncate, as it does in Flink.
var precisionUnits = map[int]string{0: "second", 3: "milliseconds"}

func (s *scope) cast(e *parse.Cast) (logical.Expr, error) {
	if args := e.Type.Args; len(args) == 1 && precisionUnits[args[0]] != "" && isTimestamp(typeNames[e.Type.Name].Of()) {
		exact := *e
		exact.Type = &parse.Type{Place: e.Type.Place, Name: e.Type.Name}
		return s.call(&parse.Call{Place: e.Place, Name: "date_trunc", Args: []parse.Expr{&parse.String{Place: e.Place, Text: precisionUnits[args[0]]}, &exact}})
	}
	x, err := s.castOperand(e)
	if err != nil {
		return nil, err
	}
	if x, err := s.postgresCast(e, x); x != nil || err != nil {
		return x, err
	}
	t, err := TypeOf(e.Type)
	if err != nil {
		return nil, err
	}
	x = s.p.withSignificantDigits(e, x, t)
	if e.Stored {
		if _, err := fieldNames(e.Place, x.Type(), t, true); err != nil {
			return nil, err
		}
	}
	atRunTime := e.Try || x.Type().Kind != 0 && !x.Type().Equal(t)
	if x, err = explicitCast(e, x, t); err == nil && atRunTime {
		x = InDateOrder(x, s.p.dateOrder())
	}
	if err == nil && e.Key {
		x = canonical(x)
	}
	if err == nil && t.Kind == table.Text {
		x = s.castToString(e, x)
	}
	return x, err
}

func explicitCast(e *parse.Cast, x logical.Expr, t table.Type) (logical.Expr, error) {
	if e.Try {
		x = typedAsText(x)
	}
	switch from := x.Type(); {
	case from.Kind == 0:
		typed, err := castTo(x, t)
		if c, ok := typed.(*logical.Const); ok && c.Null() {
			c.Declared = &t
		}
		return typed, err
	case from.Equal(t):
		return reshape(e.Place, x, t)
	case !castable(from.Kind, t.Kind) && (from.Kind != table.JSON || t.Kind != table.Array):
		return nil, parse.Errorf(e.Type.Place, parse.Print(e.Type), "cannot be cast from the type %s", from).WithState(parse.CannotCoerce)
	case e.Try: // The name of the type distinguishes expressions that differ in nothing else.
		return &logical.Call{Place: e.Place, Name: "try cast", Args: []logical.Expr{x, textConstant(e.Place, t.String())}, DataType: t}, nil
	case from.Kind == table.JSON && t.Kind == table.Array:
		return fromJSON(x, t), nil
	}
	return &logical.Call{Place: e.Place, Name: "cast", Args: []logical.Expr{x}, DataType: t}, nil
}
