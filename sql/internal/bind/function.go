package bind

import (
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// variadic take any number of arguments, and have rules of their own.
var variadic = []string{"coalesce", "greatest", "least", "nullif", "concat", "concat_ws", "format", "jsonb_build_object", "jsonb_build_array"}

// moments are the functions that tell when the query began.
var moments = map[string]table.Kind{"now": table.Instant, "current_timestamp": table.Instant, "transaction_timestamp": table.Instant, "statement_timestamp": table.Instant,
	"localtimestamp": table.Timestamp, "current_date": table.Date, "localtime": table.TimeOfDay, "current_time": table.TimeOfDay}

func (s *scope) call(e *parse.Call) (logical.Expr, error) {
	switch {
	case e.Over != nil:
		return s.over(e)
	case s.aggregates(e.Name):
		return s.aggregate(e)
	case e.Star || e.Distinct || e.OrderBy != nil || e.Filter != nil || e.Within != nil:
		return nil, parse.Errorf(e.Place, e.Name, "is no aggregate, and takes neither *, DISTINCT, ORDER BY nor FILTER")
	}
	args, err := s.binds(e.Args)
	if err != nil {
		return nil, err
	}
	if kind, ok := moments[e.Name]; ok {
		if len(args) > 0 {
			return nil, parse.Errorf(e.Place, e.Name, "takes no arguments").Instead("leave them out")
		}
		return s.moment(e, kind)
	}
	switch {
	case slices.Contains(variadic, e.Name):
		return conditional(e, args)
	case series[e.Name]:
		return s.rowsOf(e, args)
	case arrayFunctions[e.Name]:
		return arrayCall(e, args)
	case e.Name == "grouping":
		if s.grouped == nil || len(args) == 0 {
			return nil, parse.Errorf(e.Place, e.Name, "tells by what a row of a result is grouped, and stands behind SELECT, HAVING and ORDER BY")
		}
		s.grouped.marked = true
		return &logical.Call{Place: e.Place, Name: e.Name, Args: args, DataType: table.Int32.Of()}, nil
	case e.Name == "date" && len(args) == 1:
		return s.cast(&parse.Cast{Place: e.Place, X: e.Args[0], Type: &parse.Type{Place: e.Place, Name: "date"}})
	case e.Name == "pg_typeof" && len(args) == 1:
		return text(e.Place, typeName(args[0])), nil
	case e.Name == "age" && len(args) == 1:
		today, err := s.moment(&parse.Call{Place: e.Place, Name: "current_date"}, table.Date)
		if err != nil {
			return nil, err
		}
		args = []logical.Expr{today, args[0]}
	}
	if f := s.user(e.Name); f != nil {
		return callUDF(f, e, args)
	}
	return function(e, args)
}

// function finds the signature that fits best.
func function(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	known := functions()[e.Name]
	if known == nil {
		return nil, unknown(e)
	}
	best, cost := signature{}, 1000
	for _, f := range known {
		if c := f.cost(args); c < cost {
			best, cost = f, c
		}
	}
	if cost == 1000 {
		var wants []string
		for _, f := range known {
			wants = append(wants, e.Name+f.String())
		}
		return nil, parse.Errorf(e.Place, e.Name, "does not take (%s)", typesOf(args)).Instead("there is %s", strings.Join(wants, ", "))
	}
	var err error
	for i := range args {
		if best.args[i].Kind == 0 {
			args[i] = settled(args[i])
		} else if args[i], err = convert(args[i], best.args[i]); err != nil {
			return nil, err
		}
	}
	c := &logical.Call{Place: e.Place, Name: best.name, Args: args, DataType: best.of}
	return c, checkConstants(c)
}

// text is a constant.
func text(at parse.Place, s string) logical.Expr {
	c := &logical.Const{Place: at, Value: table.NewVector(table.InTexts, 1), DataType: table.Text.Of()}
	c.Value.Texts[0] = s
	return c
}

// moment is when the query began: the same for all rows.
func (s *scope) moment(e *parse.Call, kind table.Kind) (logical.Expr, error) {
	if s.p == nil {
		return nil, parse.Errorf(e.Place, e.Name, "is not expected here")
	}
	now := s.p.now.UTC()
	c := &logical.Const{Place: e.Place, Value: table.NewVector(table.InIntegers, 1), DataType: kind.Of()}
	midnight := now.Truncate(24 * time.Hour)
	switch kind {
	case table.Date:
		c.Value.Integers[0] = midnight.Unix() / (24 * 60 * 60)
	case table.TimeOfDay:
		c.Value.Integers[0] = now.Sub(midnight).Microseconds()
	default:
		c.Value.Integers[0] = now.UnixMicro()
	}
	return c, nil
}

func typeName(e logical.Expr) string { return name(e.Type()) }

func (f signature) String() string {
	var b strings.Builder
	b.WriteString("(")
	for i, k := range f.args {
		if i >= len(f.args)-f.optional {
			b.WriteString("[")
		}
		if i > 0 {
			b.WriteString(", ")
		}
		if k.Kind == 0 {
			b.WriteString("any")
		} else {
			b.WriteString(k.String())
		}
	}
	return b.String() + strings.Repeat("]", f.optional) + ")"
}

// cost is how many conversions the arguments take, 1000 where they do not fit.
func (f signature) cost(args []logical.Expr) int {
	if len(args) > len(f.args) || len(args) < len(f.args)-f.optional {
		return 1000
	}
	cost := 0
	for i, a := range args {
		switch t := a.Type(); {
		case f.args[i].Kind == 0 || t.Kind == f.args[i].Kind:
		case !takes(f.args[i], t):
			return 1000
		case t.Kind == 0 && f.args[i].Kind == table.Text: // a text without a type is one if it can be
		default:
			cost++
		}
	}
	return cost
}

func unknown(e *parse.Call) error {
	err := parse.Errorf(e.Place, e.Name, "is no function that is supported")
	if near := parse.Nearest(e.Name, Functions()); near != "" {
		return err.Instead("did you mean %s?", near)
	}
	return err.Instead("docs/reference/sql.md lists those that there are")
}

// units are those that date_trunc and extract know.
var units = map[string][]string{
	"date_trunc": {"microseconds", "milliseconds", "second", "minute", "hour", "day", "week", "month", "quarter", "year", "decade", "century", "millennium"},
	"extract": {"microseconds", "milliseconds", "second", "minute", "hour", "day", "week", "month", "quarter", "year", "dow", "isodow", "doy", "epoch", "decade", "century", "millennium",
		"isoyear", "julian"},
	"interval": {"microseconds", "milliseconds", "second", "minute", "hour", "day", "month", "quarter", "year", "epoch", "decade", "century", "millennium"},
}

// checkConstants refuses constants that a function has no use for, before there are rows.
func checkConstants(c *logical.Call) error {
	switch c.Name {
	case "date_trunc", "extract", "date_part":
		all, of := units["extract"], c.Name
		switch {
		case c.Name == "date_trunc":
			all = units[c.Name]
		case c.Args[1].Type().Kind == table.Interval:
			all, of = units["interval"], "an interval"
		}
		u, ok := c.Args[0].(*logical.Const)
		if !ok || u.Null() {
			return parse.Errorf(logical.PlaceOf(c.Args[0]), "", "the unit of %s has to be a text that is the same for all rows", c.Name)
		}
		if unit := strings.ToLower(u.Value.Texts[0]); !slices.Contains(all, unit) && !slices.Contains(all, strings.TrimSuffix(unit, "s")) {
			return parse.Errorf(u.Place, unit, "is no unit that %s knows", of).Instead("there are %s", strings.Join(all, ", "))
		}
	case "date_format", "regexp_extract", "to_char", "to_date", "to_timestamp":
		if len(c.Args) < 2 {
			return nil
		}
		if p, ok := c.Args[1].(*logical.Const); !ok || p.Null() {
			return parse.Errorf(logical.PlaceOf(c.Args[1]), "", "the pattern of %s has to be a text that is the same for all rows", c.Name)
		}
	}
	return nil
}

// conditional is for functions whose result may be any of their arguments, and for those that make all of them one text or JSON.
func conditional(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) == 0 && !strings.HasPrefix(e.Name, "jsonb") || e.Name == "nullif" && len(args) != 2 || e.Name == "jsonb_build_object" && len(args)%2 == 1 {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("write more, or fewer")
	}
	c := &logical.Call{Place: e.Place, Name: e.Name, Args: args}
	switch e.Name {
	case "concat", "concat_ws", "format":
		for i := range args {
			if x := args[i]; x.Type().Kind == table.Bool { // as PostgreSQL shows it, and not as it casts it
				args[i] = &logical.Case{Place: e.Place, When: []logical.When{{If: x, Then: text(e.Place, "t")}, {If: logical.BoolCall(e.Place, "not", x), Then: text(e.Place, "f")}}, DataType: table.Text.Of()}
				continue
			}
			args[i] = textual(args[i])
		}
		c.DataType = table.Text.Of()
		return c, nil
	case "jsonb_build_object", "jsonb_build_array":
		c.DataType = table.JSON.Of()
		for i := range args {
			if e.Name == "jsonb_build_object" && i%2 == 0 {
				args[i] = textual(args[i])
			} else {
				args[i] = &logical.Call{Place: logical.PlaceOf(args[i]), Name: "to_jsonb", Args: []logical.Expr{settled(args[i])}, DataType: c.DataType}
			}
		}
		return c, nil
	}
	all := make([]*logical.Expr, len(args))
	for i := range args {
		all[i] = &args[i]
	}
	var err error
	if c.DataType, err = alike(e.Name, all); err == nil && e.Name != "coalesce" && c.DataType.Kind == table.JSON {
		err = parse.Errorf(e.Place, e.Name, "compares, which JSON has no order for").Instead("cast it to text")
	}
	return c, err
}

// Functions are the names of all functions, aggregates and those of windows among them, in order.
func Functions() []string {
	all := slices.Clone(variadic)
	for n := range functions() {
		all = append(all, n)
	}
	for _, more := range []map[string]bool{aggregates, series, arrayFunctions} {
		for n := range more {
			all = append(all, n)
		}
	}
	for n := range moments {
		all = append(all, n)
	}
	for n := range windowFunctions {
		all = append(all, n)
	}
	all = append(all, "grouping", "pg_typeof", "date", "row_number", "rank", "dense_rank")
	slices.Sort(all)
	return slices.Compact(all)
}
