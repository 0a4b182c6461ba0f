package optimize

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// applyTimeZone makes the session's time zone explicit in the expressions that depend on it. All functions work in UTC, so
// the plan then means the same in any session. The entry of a function says how it receives the zone.
func applyTimeZone(n logical.Node, o *Options) (logical.Node, error) {
	if o.TimeZone == "" {
		return n, nil
	}
	location, err := function.FindZone(o.TimeZone)
	if err != nil {
		return nil, err
	}
	z := &sessionZone{location: location, name: &logical.Const{Value: table.Vector{Texts: []string{o.TimeZone}}, DataType: table.Text.Of()}}
	z.revision0 = o.Revision0
	n = z.node(n)
	return n, z.err
}

type sessionZone struct {
	location  *time.Location
	name      logical.Expr
	revision0 bool
	err       error
}

// offsetYear is the year whose offsets from UTC decide where the hours of a zone begin.
const offsetYear = 2025

func (z *sessionZone) node(n logical.Node) logical.Node {
	n = logical.RewriteExprs(logical.MapInputs(n, z.node), z.expr)
	each := func(items []logical.Item) []logical.Item {
		return logical.RewriteExprs(&logical.Project{Items: items}, z.expr).(*logical.Project).Items
	}
	switch n := n.(type) {
	case *logical.Filter:
		n.Predicate = z.withFixedBounds(n, n.Predicate)
	case *logical.Join:
		n.Residual = z.withFixedBounds(n, n.Residual)
	case *logical.TableLookup:
		n.Items, n.RightKeys = each(n.Items), logical.RewriteExprs(n.Join(), z.expr).(*logical.Join).RightKeys
	case *logical.MatchRecognize:
		n.Variables, n.Measures = each(n.Variables), each(n.Measures)
	case *logical.ProjectSet:
		return z.series(n)
	case *logical.TimeWindow:
		z.err = cmp.Or(z.err, z.checkWindow(n))
	}
	return n
}

// series makes each generate_series over a timestamptz count its days and months in local time.
func (z *sessionZone) series(n *logical.ProjectSet) logical.Node {
	items := logical.Identity(n.Columns())
	column := len(n.Input.Columns())
	for _, f := range n.Functions {
		switch {
		case len(f.Args) != 3 || !isInstant(f.Args[0]):
		case !z.revision0 && !isElapsedTime(f.Args[2]):
			f.Name += " in zone"
			f.Args = append(slices.Clip(f.Args), z.name)
		case z.revision0 && hasSpan(f.Args[2], hasDate):
			f.Args, f.Columns = []logical.Expr{z.convert(f.Args[0]), z.convert(f.Args[1]), f.Args[2]}, slices.Clone(f.Columns)
			f.Columns[0].Type = table.Timestamp.Of()
			items[column].Expr = z.convert(logical.Identity(n.Columns())[column].Expr)
		}
		column += len(f.Columns)
	}
	return &logical.Project{Input: n, Items: items}
}

// checkWindow rejects windows over a timestamptz whose bounds would differ between UTC and local time.
func (z *sessionZone) checkWindow(n *logical.TimeWindow) error {
	column := n.Input.Columns()[n.Column]
	period := n.Step
	if n.Kind == logical.Cumulate {
		period = n.Size
	}
	for _, month := range []time.Month{time.January, time.July} {
		_, offset := time.Date(offsetYear, month, 1, 0, 0, 0, 0, z.location).Zone()
		if column.Type.Kind == table.Instant && int64(offset)*1e6%period != 0 {
			return parse.Errorf(n.Place, column.Name, "is a timestamptz, whose windows begin at other times than those of %s", z.location).
				Instead("use a local timestamp: add local_time AS CAST(%s AS timestamp) to the table, and move WATERMARK FOR to it", column.Name)
		}
	}
	return nil
}

// convert turns a timestamptz into a local timestamp, and a local timestamp into a timestamptz.
func (z *sessionZone) convert(e logical.Expr) logical.Expr {
	to := table.Instant
	if isInstant(e) {
		to = table.Timestamp
	}
	return &logical.Call{Place: logical.PlaceOf(e), Name: "timezone", Args: []logical.Expr{z.name, e}, DataType: to.Of()}
}

func isInstant(e logical.Expr) bool { return e.Type().Kind == table.Instant }

// locally evaluates a call over local timestamps.
func (z *sessionZone) locally(c logical.Call) logical.Expr {
	c.Args = slices.Clone(c.Args)
	for i, a := range c.Args {
		if isInstant(a) {
			c.Args[i] = z.convert(a)
		}
	}
	if !isInstant(&c) {
		return &c
	}
	c.DataType = table.Timestamp.Of()
	return z.convert(&c)
}

func (z *sessionZone) expr(e logical.Expr) logical.Expr {
	switch e := logical.MapArgs(e, z.expr).(type) {
	case *logical.Const:
		if e.Local {
			return z.convert(&logical.Const{Place: e.Place, Value: e.Value, DataType: table.Timestamp.Of()})
		}
		return e
	case *logical.Call:
		if function.IsTimeCast(e.Name) && (isInstant(e) || hasInstants(e.DataType)) {
			return z.withZone(*e)
		}
		if e.UDF == nil && (isInstant(e) || slices.ContainsFunc(e.Args, isInstant)) {
			return z.call(*e)
		}
		if e.UDF == nil && !z.revision0 {
			return z.arrayCall(*e)
		}
		return e
	default:
		return e
	}
}

// withZone passes the name of the zone to a call, as its last argument.
func (z *sessionZone) withZone(c logical.Call) logical.Expr {
	c.Args = append(slices.Clip(c.Args), z.name)
	return &c
}

func isCast(c *logical.Call) bool { return c.Name == "cast" || c.Name == "try cast" }

func (z *sessionZone) castInZone(c logical.Call) logical.Expr {
	c.Name += " in zone"
	c.Args = c.Args[:1]
	return z.withZone(c)
}

// call applies the zone to a call that takes or returns a timestamptz.
func (z *sessionZone) call(c logical.Call) logical.Expr {
	switch f := function.Lookup(c.Name); {
	case isCast(&c) && (c.DataType.Kind == table.Text || c.Args[0].Type().Kind == table.Text):
		return z.castInZone(c)
	case isCast(&c) && !c.DataType.Equal(c.Args[0].Type()):
		return z.locally(c)
	case (c.Name == "+" || c.Name == "-") && isInstant(&c):
		return z.shift(c)
	case c.Name == "to_jsonb" && !z.revision0:
		c.Name = function.JSONInZone
		return z.withZone(c)
	case c.Name == "date_trunc" && constantWord(c.Args[0]) == "hour" && !z.revision0:
		c.Name = function.HourInZone
		c.Args = c.Args[1:]
		return z.withZone(c)
	case c.Name == "date_trunc" && constantWord(c.Args[0]) == "hour": // A local hour may occur twice.
		origin := time.Date(offsetYear, time.January, 1, 0, 0, 0, 0, z.location).UnixMicro()
		c.Name, c.Args = "date_bin", []logical.Expr{
			&logical.Const{Value: table.Vector{Intervals: []table.Span{{Micros: time.Hour.Microseconds()}}}, DataType: table.Interval.Of()},
			c.Args[1], &logical.Const{Value: table.Vector{Integers: []int64{origin}}, DataType: table.Instant.Of()}}
	case f != nil && f.Zone != nil:
		switch f.Zone(c.Described()) {
		case function.ZoneLocal:
			return z.locally(c)
		case function.ZoneArgument:
			return z.withZone(c)
		}
	}
	return &c
}

// arrayCall applies the zone to a call that converts the elements of an array from or to timestamptz.
func (z *sessionZone) arrayCall(c logical.Call) logical.Expr {
	switch {
	case isCast(&c) && (convertsInstants(c.Args[0].Type(), c.DataType) || convertsInstants(c.DataType, c.Args[0].Type())):
		return z.castInZone(c)
	case c.Name == "to_jsonb" && hasInstants(c.Args[0].Type()):
		c.Name = function.JSONInZone
		return z.withZone(c)
	case c.Name == "array_to_string" && hasInstants(c.Args[0].Type()):
		texts := z.castInZone(logical.Call{Place: c.Place, Name: "cast", Args: c.Args, DataType: table.ArrayOf(table.Text.Of())})
		c.Args = append([]logical.Expr{texts}, c.Args[1:]...)
	}
	return &c
}

func hasInstants(t table.Type) bool { return t.Kind == table.Array && t.Element.Kind == table.Instant }

// convertsInstants reports whether one type is an array of timestamptz, and the other has texts or local times.
func convertsInstants(one, other table.Type) bool {
	if other.Kind == table.Array {
		other = *other.Element
	}
	return hasInstants(one) && slices.Contains([]table.Kind{table.Text, table.Date, table.TimeOfDay, table.Timestamp}, other.Kind)
}

// constantWord returns a string constant in lower case and in the singular, or "".
func constantWord(e logical.Expr) string {
	if c, ok := e.(*logical.Const); ok && !c.Null() && c.DataType.Kind == table.Text {
		return strings.TrimSuffix(strings.ToLower(c.Value.Texts[0]), "s")
	}
	return ""
}
