package function

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/table"
)

// The value of a call in a stored plan must never change: an operator computes the retraction of a row again, and that
// must match what its consumers have stored. A function whose result differs between revisions of the SQL semantics
// therefore has a second name in plans. Both names share the entry's New, which reads [Call.Revised].

// Revision describes how a function differs from revision 0.
type Revision struct {
	// Affects reports whether the result of a call may differ. Other calls keep the function's own name.
	Affects func(*Call) bool
	// CalledOnNull makes a strict function receive NULL arguments.
	CalledOnNull bool
}

const revisedSuffix = " v2"

// RevisedName returns the name that a call of a built-in function has in a plan of the current revision.
func RevisedName(c *Call) string {
	if f := Lookup(c.Name); f != nil && f.Revision.Affects != nil && f.Revision.Affects(c) {
		return f.Name + revisedSuffix
	}
	return c.Name
}

// revised returns the entry for the second name of a function.
func (f *Function) revised() *Function {
	r := *f
	r.Name += revisedSuffix
	r.Class = Operator
	r.CalledOnNull = f.CalledOnNull || f.Revision.CalledOnNull
	r.Revision = Revision{}
	r.New = func(c *Call) (Kernel, error) {
		call := *c
		call.Name = f.Name
		call.Revised = true
		return f.New(&call)
	}
	return &r
}

var (
	allCalls = Revision{Affects: func(*Call) bool { return true }}

	// elementsByValue affects the arrays whose equal elements can have different texts.
	elementsByValue = Revision{Affects: func(c *Call) bool {
		element := c.Args[0].Type().Element
		return element != nil && slices.Contains([]table.Kind{table.Decimal, table.Float32, table.Float64, table.Interval}, element.Kind)
	}}

	// emptyArrays affects ANY and ALL, which are strict unless their array may be empty.
	emptyArrays = Revision{CalledOnNull: true, Affects: func(c *Call) bool {
		array := c.Args[1]
		return array.Value == nil || !array.Null() && array.Value.Texts[0] == "{}"
	}}

	// revisedPatterns affects the formats of to_char for which [revisedTimeFormat] differs.
	revisedPatterns = Revision{Affects: func(c *Call) bool {
		format := c.Args[1].Value.Texts[0]
		return !slices.Equal(parseTimeFormat(format), revisedTimeFormat(format, c.Args[0].Type().Kind))
	}}

	// julianDates affects the field julian, which has the time of day as its fraction.
	julianDates = Revision{Affects: func(c *Call) bool { return unitOf(c) == "julian" }}

	// fractionsOfMonths affects the products and quotients of intervals that may have both months and days.
	fractionsOfMonths = Revision{Affects: func(c *Call) bool {
		v := c.Args[0].Value
		return c.DataType.Kind == table.Interval && (v == nil || v.Intervals[0].Months != 0 && v.Intervals[0].Days != 0)
	}}

	// scalarsAsArrays affects the indexes 0 and -1, at which a jsonb scalar has itself.
	scalarsAsArrays = Revision{Affects: func(c *Call) bool {
		v := c.Args[1].Value
		return c.Args[1].Type().Kind != table.Text && (v == nil || v.Integers[0] == 0 || v.Integers[0] == -1)
	}}

	// emptyMatches affects the calls that find all matches of a pattern that may match the empty string.
	emptyMatches = Revision{Affects: func(c *Call) bool {
		if c.Name == "regexp_replace" && (len(c.Args) < 4 || c.Args[3].Value != nil && !strings.Contains(c.Args[3].Value.Texts[0], "g")) {
			return false
		}
		return c.Args[1].Value == nil || mayMatchEmpty(c.Args[1].Value.Texts[0])
	}}

	// isoOffsets affects make_timestamptz with a zone that may be an offset.
	isoOffsets = Revision{Affects: func(c *Call) bool {
		return len(c.Args) == 7 && (c.Args[6].Value == nil || hasSign(c.Args[6].Value.Texts[0]))
	}}
)
