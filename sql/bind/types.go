package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// numeric ranks the numeric types. Each type can be cast implicitly to those of a higher rank.
var numeric = map[table.Kind]int{table.Int16: 1, table.Int32: 2, table.Int64: 3, table.Decimal: 4, table.Float32: 5, table.Float64: 6}

func isNumber(t table.Type) bool  { return numeric[t.Kind] > 0 }
func isInteger(t table.Type) bool { n := numeric[t.Kind]; return n > 0 && n <= 3 }
func isTime(t table.Type) bool {
	return t.Kind == table.Date || t.Kind == table.Timestamp || t.Kind == table.Instant
}

// commonType returns the type to which both types can be cast implicitly, as operators, CASE and UNION need.
func commonType(a, b table.Type) (table.Type, bool) {
	switch {
	case a.Kind == table.JSON && b.Kind == table.JSON:
		return commonShape(a, b), true
	case a.Equal(b) && a.Kind != table.Array || b.Kind == 0:
		return a, true
	case a.Kind == 0:
		return b, true
	case logical.SystemTypeOf(a).IsAlias() && isInteger(b) && logical.SystemTypeOf(b) == 0:
		return a, true
	case logical.SystemTypeOf(b).IsAlias() && isInteger(a) && logical.SystemTypeOf(a) == 0:
		return b, true
	case isNumber(a) && isNumber(b):
		switch x, y := numeric[a.Kind], numeric[b.Kind]; {
		case a.Kind == table.Decimal && b.Kind == table.Decimal:
			return table.Decimal.Of(), true // each value keeps its own scale
		case x > 4 && y > 4 || x <= 4 && y <= 4:
			if x < y {
				a = b
			}
			return table.Type{Kind: a.Kind}, true
		default:
			return table.Float64.Of(), true // also for a real and an integer
		}
	case a.Kind == table.Array && b.Kind == table.Array:
		element, ok := commonType(*a.Element, *b.Element)
		return table.ArrayOf(element), ok
	case isTime(a) && isTime(b):
		return max(a.Kind, b.Kind).Of(), true // a date is its midnight, and a timestamp is in UTC
	}
	return table.Type{}, false
}

// resultType returns the type of a result that may have either type, as in CASE and UNION. In a database, that of a real and an exact
// number is real, as in PostgreSQL. A standalone job has double precision, as in Flink, which its state and sinks depend on.
func (p *binder) resultType(a, b table.Type) (table.Type, bool) {
	if isNumber(a) && isNumber(b) && max(numeric[a.Kind], numeric[b.Kind]) == numeric[table.Float32] && p.inDatabase() {
		return table.Float32.Of(), true
	}
	return commonType(a, b)
}

// castsImplicitly reports whether from can be cast implicitly to to.
func castsImplicitly(to, from table.Type) bool {
	c, ok := commonType(to, from)
	return ok && (c.Kind == to.Kind || to.Kind == table.Float32 && numeric[from.Kind] > 0 && numeric[from.Kind] < 5)
}

// castTo casts an expression to a type. It converts constants, and parses untyped literals, at once.
func castTo(e logical.Expr, t table.Type) (logical.Expr, error) {
	from := e.Type()
	if from.Equal(t) {
		return renameFields(logical.PlaceOf(e), e, t)
	}
	c, ok := e.(*logical.Const)
	if !ok {
		return &logical.Call{Place: logical.PlaceOf(e), Name: "cast", Args: []logical.Expr{e}, DataType: t}, nil
	}
	to := &logical.Const{Place: c.Place, Value: table.NewVector(t.Kind.Store(), 1), DataType: t}
	switch {
	case t.Kind.Store() == 0:
		return nil, parse.Errorf(c.Place, "", "a constant of type %s is not supported", t).WithState(parse.FeatureNotSupported)
	case c.Null():
		to.Value.SetNull(0, 1)
		to.Declared = c.Declared
		return to, nil
	case from.Kind == 0 && function.HasTimes(t):
		return timeLiteral(c, t)
	case from.Kind == 0 || isNumber(from) && isNumber(t) && numeric[from.Kind] < numeric[t.Kind]:
		text := ""
		if from.Kind == 0 {
			text = c.Value.Texts[0]
		} else {
			text = c.Value.Text(from, 0)
		}
		if err := to.Value.SetText(t, 0, text); err != nil {
			return nil, invalidLiteral(c, t, err)
		}
		to.DateOrder = c.DateOrder // A set operation may give the literal another type.
		return to, nil
	}
	return &logical.Call{Place: c.Place, Name: "cast", Args: []logical.Expr{e}, DataType: t}, nil
}

func invalidLiteral(c *logical.Const, t table.Type, err error) error {
	return parse.Errorf(c.Place, "", "%v", err).WithState(function.InputState(t, err))
}

// hasLocalElements reports whether a valid literal is an array with a timestamptz that has no time zone.
func hasLocalElements(t table.Type, text string) bool {
	if t.Kind != table.Array || t.Element.Kind != table.Instant {
		return false
	}
	all, _ := table.Elements(text)
	return slices.ContainsFunc(all, func(e table.Element) bool { return !e.Null && !function.HasZone(e.Text) })
}

// typedAsText gives an untyped literal the type text.
func typedAsText(e logical.Expr) logical.Expr {
	if e.Type().Kind != 0 {
		return e
	}
	e, _ = castTo(e, table.Text.Of()) // this cannot fail
	if c, ok := e.(*logical.Const); ok {
		c.Untyped = true
	}
	return e
}

// castable reports whether CAST supports a pair of types.
func castable(from, to table.Kind) bool {
	text := func(k table.Kind) bool { return k == table.Text }
	switch {
	case from == table.Array || to == table.Array:
		return from == to || text(from) || text(to)
	case from == table.JSON && (numeric[to] > 0 || to == table.Bool):
		return true
	case from == to || text(from) || text(to):
		return from.Store() != 0 && to.Store() != 0
	case numeric[from] > 0 && numeric[to] > 0:
		return true
	case from == table.Bool || to == table.Bool:
		return from == table.Int32 || to == table.Int32
	case from == table.Timestamp || from == table.Instant:
		return to == table.Date || to == table.Timestamp || to == table.Instant || to == table.TimeOfDay
	case from == table.Date:
		return to == table.Timestamp || to == table.Instant
	case from == table.TimeOfDay:
		return to == table.Interval
	}
	return false
}

var typeNames = map[string]table.Kind{
	"boolean": table.Bool, "bool": table.Bool, "smallint": table.Int16, "int2": table.Int16, "integer": table.Int32,
	"int": table.Int32, "int4": table.Int32, "bigint": table.Int64, "int8": table.Int64, "real": table.Float32,
	"float4": table.Float32, "double precision": table.Float64, "double": table.Float64, "float8": table.Float64,
	"float": table.Float64, "numeric": table.Decimal, "decimal": table.Decimal, "dec": table.Decimal, "text": table.Text,
	"string": table.Text, "varchar": table.Text, "character varying": table.Text, "bytea": table.Bytes, "bytes": table.Bytes,
	"uuid": table.UUID, "date": table.Date, "time": table.TimeOfDay, "timestamp": table.Timestamp, "timestamptz": table.Instant,
	"timestamp with time zone": table.Instant, "timestamp_ltz": table.Instant, "interval": table.Interval, "json": table.JSON,
	"jsonb": table.JSON, "oid": table.Int64, "name": table.Text, "bpchar": table.Text, `"char"`: table.Text,
	// The domains of information_schema.
	"sql_identifier": table.Text, "character_data": table.Text, "yes_or_no": table.Text, "cardinal_number": table.Int32,
}

// TypeOf returns the type that a type name denotes.
func TypeOf(t *parse.Type) (table.Type, error) {
	k := typeNames[t.Name]
	word := parse.Print(t)
	if len(t.Fields) > 0 {
		return nestedType(t)
	}
	switch {
	case k == 0 && (t.Name == "char" || t.Name == "character"):
		return table.Type{}, parse.Errorf(t.Place, word, "is not supported, because it pads strings with spaces").Instead("use text").
			WithState(parse.FeatureNotSupported)
	case k == 0 && logical.SystemTypeNamed(t.Name) != 0:
		return table.Type{}, parse.Errorf(t.Place, word, "is supported only in the CAST of a single value, in a database").
			Instead("use oid or text").WithState(parse.FeatureNotSupported)
	case k == 0 && t.Name == "tinyint":
		return table.Type{}, parse.Errorf(t.Place, word, "is not a PostgreSQL type").Instead("use smallint").WithState(parse.UndefinedObject)
	case k == 0:
		return table.Type{}, parse.Errorf(t.Place, word, "is not a known type").
			Instead("use a type such as bigint, numeric(12,2), text or timestamp").WithState(parse.UndefinedObject)
	case k == table.Decimal && len(t.Args) > 0:
		d := table.Type{Kind: k, Digits: t.Args[0]}
		if len(t.Args) > 1 {
			d.Scale = t.Args[1]
		}
		if len(t.Args) > 2 || d.Digits < 1 || d.Digits > table.MaxDigits || d.Scale > d.Digits {
			return d, parse.Errorf(t.Place, word, "has an invalid precision or scale").
				Instead("the precision must be from 1 to %d, and the scale must not exceed it", table.MaxDigits).WithState(parse.InvalidParameterValue)
		}
		return d, nil
	case k == table.Text && len(t.Args) > 0:
		return table.Type{}, parse.Errorf(t.Place, word, "is not supported, because it would truncate longer strings").
			Instead("use text, with left(…, %d) to truncate", t.Args[0]).WithState(parse.FeatureNotSupported)
	case len(t.Args) > 0 && !(isTime(k.Of()) && t.Args[0] >= 6):
		return table.Type{}, parse.Errorf(t.Place, word, "is not supported: times always have microsecond precision").
			Instead("remove the precision").WithState(parse.FeatureNotSupported)
	}
	return k.Of(), nil
}
