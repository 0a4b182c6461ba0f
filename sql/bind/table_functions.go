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

// tableFunction binds a call of a set-returning function.
func (s *scope) tableFunction(at parse.Place, name string, args []logical.Expr) (*logical.TableFunction, error) {
	out := &logical.TableFunction{Name: name, Args: args}
	column := func(name string, t table.Type) {
		out.Columns = append(out.Columns, table.Column{Name: name, Type: t, Optional: true})
	}
	wants := func(kinds ...table.Kind) error {
		for i := range args {
			if len(args) > len(kinds) || !castsImplicitly(kinds[i].Of(), args[i].Type()) {
				return parse.Errorf(at, name, "does not accept the argument types (%s)", describeTypes(args)).
					Instead("write %s(%s)", name, kindNames(kinds)).WithState(parse.UndefinedFunction)
			}
			var err error
			if args[i], err = convert(args[i], kinds[i].Of()); err != nil {
				return err
			}
		}
		return nil
	}
	few := func(least int) error {
		if len(args) < least {
			return parse.Errorf(at, name, "has %d arguments", len(args)).Instead("it takes at least %d", least).WithState(parse.UndefinedFunction)
		}
		return nil
	}
	switch name {
	case "generate_series", "range":
		if err := few(2); err != nil || len(args) > 3 {
			if err == nil {
				err = parse.Errorf(at, name, "has %d arguments", len(args)).Instead("it takes a start, an end and a step").
					WithState(parse.UndefinedFunction)
			}
			return nil, err
		}
		t, ok := commonType(args[0].Type(), args[1].Type())
		if t.Kind == table.Date && name == "generate_series" && s.p.strictPostgres() {
			t = table.Instant.Of()
		} else if t.Kind == 0 || t.Kind == table.Date {
			t = table.Timestamp.Of()
		}
		step := t.Kind
		switch {
		case ok && isTime(t):
			step = table.Interval
			if len(args) < 3 {
				return nil, parse.Errorf(at, name, "needs a step for a series of timestamps").
					Instead("write %s(from, to, INTERVAL '1 day')", name)
			}
		case ok && isNumber(t):
			if len(args) == 3 {
				t, ok = commonType(t, args[2].Type())
			}
			if t = withoutModifiers(t); numeric[t.Kind] > 4 {
				t = table.Decimal.Of()
			}
			step = t.Kind
		}
		if !ok || step == t.Kind && !isNumber(t) {
			return nil, parse.Errorf(at, name, "does not accept the argument types (%s)", describeTypes(args)).
				Instead("it takes two numbers, or two timestamps and an interval").WithState(parse.UndefinedFunction)
		}
		column(name, t)
		return out, wants([]table.Kind{t.Kind, t.Kind, step}[:len(args)]...)
	case "unnest":
		if err := few(1); err != nil {
			return nil, err
		}
		if len(args) == 1 && args[0].Type().IsMap() {
			return s.tableFunction(at, "jsonb_each", args)
		}
		for i, a := range args {
			if a.Type().Kind != table.Array {
				return nil, parse.Errorf(at, name, "needs arrays, not the type %s", typeName(args[i])).WithState(parse.UndefinedFunction)
			}
			column(name, *a.Type().Element)
		}
		return out, nil
	case "generate_subscripts":
		if len(args) < 2 || args[0].Type().Kind != table.Array {
			return nil, parse.Errorf(at, name, "does not accept the argument types (%s)", describeTypes(args)).
				Instead("write generate_subscripts(array, 1)").WithState(parse.UndefinedFunction)
		}
		column(name, table.Int32.Of())
		args = args[1:]
		return out, wants(table.Int32, table.Bool)
	case "string_to_table":
		column(name, table.Text.Of())
		err := firstError(few(2), func() error { return wants(table.Text, table.Text, table.Text) })
		if err == nil && !s.p.revision0() && (len(args) == 3 || logical.Nullable(args[1])) { // Table functions are strict.
			out.Name = "unnest"
			out.Args = []logical.Expr{&logical.Call{Place: at, Name: "string_to_array", Args: args, DataType: table.ArrayOf(table.Text.Of())}}
		}
		return out, err
	case "regexp_split_to_table":
		column(name, table.Text.Of())
		return out, firstError(few(2), func() error { return wants(table.Text, table.Text, table.Text) })
	case "regexp_matches":
		column(name, table.ArrayOf(table.Text.Of()))
		return out, firstError(few(2), func() error { return wants(table.Text, table.Text, table.Text) })
	case "jsonb_array_elements":
		column("value", table.JSON.Of())
	case "jsonb_array_elements_text":
		column("value", table.Text.Of())
	case "jsonb_object_keys":
		column(name, table.Text.Of())
	case "jsonb_each", "jsonb_each_text":
		column("key", table.Text.Of())
		column("value", map[bool]table.Type{true: table.JSON.Of(), false: table.Text.Of()}[name == "jsonb_each"])
	}
	return out, firstError(few(1), func() error { return wants(table.JSON) })
}

func firstError(err error, next func() error) error {
	if err != nil {
		return err
	}
	return next()
}

func describeTypes(args []logical.Expr) string {
	var all []string
	for _, a := range args {
		all = append(all, typeName(a))
	}
	return strings.Join(all, ", ")
}

func kindNames(kinds []table.Kind) string {
	var all []string
	for _, k := range kinds {
		all = append(all, k.String())
	}
	return strings.Join(all, ", ")
}

// positionalWindowArgs reads TUMBLE(clicks, at, …) as TUMBLE(TABLE clicks, DESCRIPTOR(at), …).
func positionalWindowArgs(f *parse.Function) *parse.Function {
	if len(f.Args) < 2 {
		return f
	}
	t, isTable := f.Args[0].Expr.(*parse.Name)
	c, isColumn := f.Args[1].Expr.(*parse.Name)
	if !isTable || !isColumn {
		return f
	}
	out := *f
	out.Args = slices.Clone(f.Args)
	out.Args[0] = parse.Arg{Table: &parse.Table{Place: t.Place, Name: t.Parts}}
	out.Args[1] = parse.Arg{Columns: c.Parts}
	return &out
}

// function binds a function in the FROM clause.
func (p *binder) function(f *parse.Function) (logical.Node, *scope, error) {
	if slices.Contains(logical.WindowNames[:], f.Name) || f.Name == "session" {
		return p.windows(positionalWindowArgs(f))
	}
	s := p.open(&scope{clause: "a table function"})
	called := s.standardName(f.Name)
	var args []parse.Expr
	for _, a := range f.Args {
		if a.Expr == nil || a.Name != "" {
			return nil, nil, parse.Errorf(f.Place, f.Name, "takes only scalar arguments")
		}
		args = append(args, a.Expr)
	}
	e := &logical.ProjectSet{Place: f.Place, Input: &logical.Values{Rows: [][]logical.Expr{{}}}, Ordinality: f.Numbered}
	name := f.Alias
	if name.Name == "" {
		name.Name = f.Name
	}
	values, err := s.bindAll(args)
	if err != nil {
		return nil, nil, err
	}
	switch udf := s.udf(called); {
	case udf != nil && udf.ReturnsSet:
		x, err := s.callUDF(udf, &parse.Call{Place: f.Place, Name: called}, values)
		if err != nil {
			return nil, nil, err
		}
		called = "unnest"
		values = []logical.Expr{x}
	case udf == nil && called == expandArray && len(values) == 1 && !f.Numbered:
		called = "unnest"
		e.Ordinality = true
		if name.Columns == nil {
			name.Columns = []string{"x", "n"}
		}
	case !function.Is(called, function.Table): // a scalar function gives one row
		x, err := s.call(&parse.Call{Place: f.Place, Name: called, Args: args})
		if err != nil {
			return nil, nil, err
		}
		n, named, err := aliased(f.Place, &logical.Project{Input: e.Input, Items: []logical.Item{{Expr: typedAsText(x), Name: f.Name}}}, name)
		if err == nil && name.Columns == nil && p.inDatabase() {
			named.names[0].Name = name.Name
		}
		return n, named, err
	}
	of, err := s.tableFunction(f.Place, called, values)
	if err != nil {
		return nil, nil, err
	}
	e.Functions = []*logical.TableFunction{of}
	var n logical.Node = e
	switch {
	case called == "unnest":
		n, err = unnested(f, e, values[0].Type())
	case called == "generate_subscripts" && logical.SystemTypeOf(values[0].Type()).ZeroBased():
		items := logical.Identity(e.Columns())
		items[0].Expr, err = subscriptOf(values[0], items[0].Expr)
		n = &logical.Project{Input: e, Items: items}
	}
	if err != nil {
		return nil, nil, err
	}
	if len(of.Columns) == 1 && !of.Columns[0].Type.IsRow() && f.Alias.Name != "" && name.Columns == nil {
		name.Columns = []string{f.Alias.Name} // PostgreSQL names the only column after the alias
	}
	return aliased(f.Place, n, name)
}

// seriesColumn is a placeholder for the result of a set-returning function in the SELECT list.
type seriesColumn struct {
	parse.Place
	index    int
	dataType table.Type
}

func (c *seriesColumn) Type() table.Type { return c.dataType }
func (c *seriesColumn) String() string   { return fmt.Sprintf("series %d", c.index) }

// setReturning binds a set-returning function in the SELECT list.
func (s *scope) setReturning(e *parse.Call, name string, args []logical.Expr) (logical.Expr, error) {
	if s.series == nil {
		return nil, parse.Errorf(e.Place, e.Name, "is a set-returning function, which is allowed only in the SELECT list and FROM").
			Instead("call it in the FROM clause").WithState(parse.FeatureNotSupported)
	}
	of, err := s.tableFunction(e.Place, name, args)
	if err != nil {
		return nil, err
	}
	if len(of.Columns) != 1 {
		return nil, parse.Errorf(e.Place, e.Name, "returns %d columns", len(of.Columns)).Instead("call it in the FROM clause")
	}
	if err := checkEvaluatedBefore(e.Place, e.Name, of.Args...); err != nil {
		return nil, err
	}
	*s.series = append(*s.series, of)
	x := &seriesColumn{e.Place, len(*s.series) - 1, of.Columns[0].Type}
	if name == "generate_subscripts" {
		return subscriptOf(args[0], x)
	}
	return x, nil
}

// addProjectSet adds the node that computes the set-returning functions of the SELECT list above n, and replaces their
// placeholders in items.
func addProjectSet(
	n logical.Node, all []*logical.TableFunction, items []logical.Item, above func(logical.Expr) (logical.Expr, error),
) (logical.Node, error) {
	if len(all) == 0 {
		return n, nil
	}
	e, width := &logical.ProjectSet{Input: n}, len(n.Columns())
	for _, s := range all {
		c := *s
		c.Args = nil
		for _, a := range s.Args {
			x, err := above(a)
			if err != nil {
				return nil, err
			}
			c.Args = append(c.Args, x)
		}
		e.Functions = append(e.Functions, &c)
	}
	columns := logical.Identity(e.Columns())
	for i := range items {
		items[i].Expr = logical.Transform(items[i].Expr, func(e logical.Expr) (logical.Expr, bool) {
			if c, ok := e.(*seriesColumn); ok {
				return columns[width+c.index].Expr, true
			}
			return e, false
		})
	}
	return e, nil
}
