package optimize

import (
	"math"
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// temporalFilters splits a filter that uses now() into an ordinary filter and one temporal filter per comparison.
func temporalFilters(f *logical.Filter) (logical.Node, error) {
	var s filterSplit
	if !s.add(f.Predicate, nil) {
		return nil, parse.Errorf(s.rejected, "", "a streaming query cannot maintain this condition on the current time").
			Instead("compare a timestamp or date of the row with now() plus or minus a constant, as in at > now() - INTERVAL '1' HOUR, " +
				"with at most one such branch in an OR; or write proctime() to test each row only once").WithState(parse.FeatureNotSupported)
	}
	n := logical.WithFilter(f.Input, s.ordinary)
	// Delaying filters go first: their input then stays append-only, and a row is stored by one filter at a time.
	for _, expires := range []bool{false, true} {
		for _, t := range s.temporal {
			if t.Expires() == expires {
				t.Input, n = n, t
			}
		}
	}
	return n, nil
}

// filterSplit is a predicate as a conjunction of ordinary predicates and temporal filters.
type filterSplit struct {
	ordinary []logical.Expr
	temporal []*logical.TemporalFilter
	rejected parse.Place
}

var negated = map[string]string{"<": ">=", "<=": ">", ">": "<=", ">=": "<", "<>": "=", "and": "or", "or": "and"}

// add adds the predicate "unless OR e", in which unless may be nil. It reports whether the form is supported.
func (s *filterSplit) add(e, unless logical.Expr) bool {
	if !usesNow(e) {
		s.ordinary = append(s.ordinary, or(unless, e))
		return true
	}
	s.rejected = logical.PlaceOf(e)
	c, ok := e.(*logical.Call)
	switch {
	case !ok:
		return false
	case c.Name == "not":
		inverse := negate(c.Args[0])
		return inverse != nil && s.add(inverse, unless)
	case c.Name == "and":
		return s.add(c.Args[0], unless) && s.add(c.Args[1], unless)
	case c.Name == "<>" || c.Name != "or" && mirroredComparisons[c.Name] == "":
		return false
	}
	op := c.Name
	row := c.Args[0]
	clock := c.Args[1]
	if usesNow(row) {
		op, row, clock = mirroredComparisons[op], clock, row
	}
	switch {
	case logical.Volatile(row): // That includes a second use of now().
		return false
	case c.Name == "or":
		return s.add(clock, or(unless, row))
	case !increases(clock):
		moved := moveTerm(c.Place, mirroredComparisons[op], clock, row)
		return moved != nil && s.add(moved, unless)
	}
	ops := []string{op}
	if op == "=" {
		ops = []string{"<=", ">="}
	}
	for _, op := range ops {
		s.temporal = append(s.temporal, &logical.TemporalFilter{Place: c.Place, Value: row, Op: op, Bound: clock, Unless: unless})
	}
	return true
}

func or(a, b logical.Expr) logical.Expr {
	if a == nil {
		return b
	}
	return logical.BoolCall(logical.PlaceOf(b), "or", a, b)
}

// negate returns NOT e with the negation moved one level down, or nil if that is not possible.
func negate(e logical.Expr) logical.Expr {
	c, ok := e.(*logical.Call)
	switch {
	case ok && c.Name == "not":
		return c.Args[0]
	case !ok || negated[c.Name] == "":
		return nil
	case c.Name == "and" || c.Name == "or":
		return logical.BoolCall(c.Place, negated[c.Name],
			logical.BoolCall(c.Place, "not", c.Args[0]), logical.BoolCall(c.Place, "not", c.Args[1]))
	}
	return logical.BoolCall(c.Place, negated[c.Name], c.Args...)
}

// moveTerm rewrites "a - b op distance", for two times and a constant distance, as "a op b + distance". It returns nil
// for any other comparison.
func moveTerm(at parse.Place, op string, difference, distance logical.Expr) logical.Expr {
	d, ok := difference.(*logical.Call)
	if ok && d.Name == "timestampdiff" {
		return moveUnits(at, op, d, fold(distance))
	}
	if !ok || d.Name != "-" || len(d.Args) != 2 || !isPointInTime(d.Args[1]) {
		return nil
	}
	c, ok := fold(distance).(*logical.Const)
	if !ok || c.Null() {
		return nil
	}
	if c.DataType.Kind == table.Interval { // A comparison of intervals counts a month as 30 days.
		length := table.Span{Micros: c.Value.Intervals[0].Order()}
		c = &logical.Const{Place: c.Place, DataType: c.DataType, Value: table.Vector{Intervals: []table.Span{length}}}
	}
	sum := &logical.Call{Place: d.Place, Name: "+", Args: []logical.Expr{d.Args[1], c}, DataType: d.Args[1].Type()}
	return logical.BoolCall(at, op, d.Args[0], sum)
}

// moveUnits is moveTerm for "timestampdiff(unit, a, b) op count", whose units are truncated towards zero.
func moveUnits(at parse.Place, op string, d *logical.Call, count logical.Expr) logical.Expr {
	unit := function.SpanUnit(constantWord(d.Args[0])).Micros
	c, ok := count.(*logical.Const)
	if !ok || c.Null() || c.DataType.Kind.Store() != table.InIntegers || unit == 0 || !slices.Contains([]string{"<", "<=", ">", ">="}, op) ||
		math.Abs(float64(c.Value.Integers[0])*float64(unit)) > 1<<62 {
		return nil
	}
	n := c.Value.Integers[0] // The condition becomes "< n" or ">= n".
	if op == "<=" || op == ">" {
		n++
		op = map[string]string{"<=": "<", ">": ">="}[op]
	}
	least := table.Span{Micros: n * unit} // the shortest difference that has n units
	if n <= 0 {
		least.Micros -= unit - 1
	}
	return moveTerm(at, op, &logical.Call{Place: d.Place, Name: "-", Args: []logical.Expr{d.Args[2], d.Args[1]}},
		&logical.Const{Place: c.Place, DataType: table.Interval.Of(), Value: table.Vector{Intervals: []table.Span{least}}})
}

func isPointInTime(e logical.Expr) bool {
	k := e.Type().Kind
	return k == table.Timestamp || k == table.Instant || k == table.Date
}

// timeArgument has, for each function that is non-decreasing in one argument, the index of that argument.
var timeArgument = map[string]int{"cast": 0, "+": 0, "-": 0, "date_trunc": 1, "date_bin": 1, "timezone": 1,
	function.AddInZone: 0, function.SubtractInZone: 0, function.HourInZone: 0}

// increases reports whether an expression is a timestamp or date that depends only on now(), and does not decrease.
// Month arithmetic and time zones step back on rare days; the operator uses the highest value so far.
func increases(e logical.Expr) bool {
	c, ok := e.(*logical.Call)
	if !ok || logical.IsNow(c) {
		return ok
	}
	index, ok := timeArgument[c.Name]
	if !ok || !isPointInTime(c) || !increases(c.Args[index]) {
		return false
	}
	others := slices.Delete(slices.Clone(c.Args), index, index+1)
	return len(logical.ColumnsUsed(others...)) == 0 && !slices.ContainsFunc(others, logical.Volatile)
}

// pushTemporalFilters moves expiring temporal filters below regular stream joins, so that expired rows leave the state
// of the join. It moves them below no other stateful operator: one that closes windows or matches intervals needs the
// watermark, and one with a bounded input would start to store the stream.
func pushTemporalFilters(n logical.Node) logical.Node {
	n = logical.MapInputs(n, pushTemporalFilters)
	if f, ok := n.(*logical.TemporalFilter); ok && f.Expires() {
		if pushed := belowJoin(f); pushed != nil {
			return pushed
		}
	}
	return n
}

// belowJoin returns a plan that applies f to an input of a join, or nil if f cannot get there.
func belowJoin(f *logical.TemporalFilter) logical.Node {
	var moved *logical.TemporalFilter
	side := 0
	switch n := f.Input.(type) {
	case *logical.Filter: // A filter may guard f against an error, unless f only reads columns.
		if !readsOnlyTimes(f.Value) || f.Unless != nil && !readsOnlyTimes(f.Unless) {
			return nil
		}
		moved = f.Over(n.Input, func(e logical.Expr) logical.Expr { return e })
	case *logical.Project:
		moved = f.Over(n.Input, func(e logical.Expr) logical.Expr { return logical.Substitute(e, n.Items) })
		if logical.Volatile(or(moved.Unless, moved.Value)) {
			return nil
		}
	case *logical.Join:
		width := len(n.Left.Columns())
		used := or(f.Unless, f.Value)
		if !logical.Within(used, 0, width) {
			side = 1
		}
		regular := n.Residual == nil && !n.Lookup && len(n.WindowKeys) == 0 &&
			logical.HasUnboundedInput(n.Left) && logical.HasUnboundedInput(n.Right)
		if !regular || n.PadsWithNull(side) || side == 1 && !logical.Within(used, width, math.MaxInt) {
			return nil
		}
		moved = f.Over(*n.Children()[side], func(e logical.Expr) logical.Expr { return logical.Shift(e, -side*width) })
	default:
		return nil
	}
	input := belowJoin(moved)
	if input == nil {
		if _, isJoin := f.Input.(*logical.Join); !isJoin {
			return nil
		}
		input = moved
	}
	out := logical.MapInputs(f.Input, func(in logical.Node) logical.Node { return in })
	*out.Children()[side] = input
	return out
}

// readsOnlyTimes reports whether an expression only reads columns, tests them for NULL and converts between time types.
func readsOnlyTimes(e logical.Expr) bool {
	c, ok := e.(*logical.Call)
	if !ok {
		_, isCase := e.(*logical.Case)
		return !isCase
	}
	return (c.Name == "is null" || c.Name == "cast" && isPointInTime(c) && isPointInTime(c.Args[0])) && readsOnlyTimes(c.Args[0])
}
