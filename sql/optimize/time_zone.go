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
// the plan then means the same in any session.
func applyTimeZone(n logical.Node, o *Options) (logical.Node, error) {
	if o.TimeZone == "" {
		return n, nil
	}
	location, err := function.FindZone(o.TimeZone)
	if err != nil {
		return nil, err
	}
	z := &sessionZone{location: location, name: &logical.Const{Value: table.Vector{Texts: []string{o.TimeZone}}, DataType: table.Text.Of()}}
	n = z.node(n)
	return n, z.err
}

type sessionZone struct {
	location *time.Location
	name     logical.Expr
	err      error
}

// offsetYear is the year whose offsets from UTC decide where the hours of a zone begin.
const offsetYear = 2025

func (z *sessionZone) node(n logical.Node) logical.Node {
	n = logical.RewriteExprs(logical.MapInputs(n, z.node), z.expr)
	each := func(items []logical.Item) []logical.Item {
		return logical.RewriteExprs(&logical.Project{Items: items}, z.expr).(*logical.Project).Items
	}
	switch n := n.(type) {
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
		if len(f.Args) == 3 && isInstant(f.Args[0]) && hasSpan(f.Args[2], func(s table.Span) bool { return s.Months != 0 || s.Days != 0 }) {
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
		if e.UDF == nil && (isInstant(e) || slices.ContainsFunc(e.Args, isInstant)) {
			return z.call(*e)
		}
		return e
	default:
		return e
	}
}

func (z *sessionZone) call(c logical.Call) logical.Expr {
	switch isCast := c.Name == "cast" || c.Name == "try cast"; {
	case isCast && (c.DataType.Kind == table.Text || c.Args[0].Type().Kind == table.Text):
		c.Name = c.Name + " in zone"
		c.Args = []logical.Expr{c.Args[0], z.name}
	case c.Name == "to_char", c.Name == "make_timestamptz" && len(c.Args) == 6:
		c.Args = append(slices.Clip(c.Args), z.name)
	case c.Name == "date_trunc" && constantWord(c.Args[0]) == "hour": // A local hour may occur twice.
		origin := time.Date(offsetYear, time.January, 1, 0, 0, 0, 0, z.location).UnixMicro()
		c.Name, c.Args = "date_bin", []logical.Expr{
			&logical.Const{Value: table.Vector{Intervals: []table.Span{{Micros: time.Hour.Microseconds()}}}, DataType: table.Interval.Of()},
			c.Args[1], &logical.Const{Value: table.Vector{Integers: []int64{origin}}, DataType: table.Instant.Of()}}
	case isCast && !c.DataType.Equal(c.Args[0].Type()), usesCalendar(&c):
		return z.locally(c)
	}
	return &c
}

// usesCalendar reports whether the result of a call over a timestamptz depends on the local date or time.
func usesCalendar(c *logical.Call) bool {
	switch c.Name {
	case "date_format", "age", "year", "month", "day", "hour", "minute":
		return true
	case "extract", "date_part":
		return constantWord(c.Args[0]) != "epoch"
	case "date_trunc", "date_diff":
		unit := constantWord(c.Args[0])
		return unit != "hour" && unit != "minute" && !strings.HasSuffix(unit, "second")
	case "timestampadd", "timestampdiff":
		return slices.Contains([]string{"year", "quarter", "month"}, constantWord(c.Args[0]))
	case "to_timestamp":
		return len(c.Args) == 2 && !function.PatternHasZone(constantWord(c.Args[1]))
	case "+", "-":
		return slices.ContainsFunc(c.Args, hasMonths)
	}
	return false
}

func hasMonths(e logical.Expr) bool {
	return hasSpan(e, func(s table.Span) bool { return s.Months != 0 })
}

// hasSpan reports whether an expression is an interval that is computed from a constant that passes a test.
func hasSpan(e logical.Expr, test func(table.Span) bool) (has bool) {
	logical.Visit(e, func(e logical.Expr) {
		c, ok := e.(*logical.Const)
		has = has || ok && c.DataType.Kind == table.Interval && !c.Null() && test(c.Value.Intervals[0])
	})
	return has && e.Type().Kind == table.Interval
}

// constantWord returns a string constant in lower case and in the singular, or "".
func constantWord(e logical.Expr) string {
	if c, ok := e.(*logical.Const); ok && !c.Null() && c.DataType.Kind == table.Text {
		return strings.TrimSuffix(strings.ToLower(c.Value.Texts[0]), "s")
	}
	return ""
}
