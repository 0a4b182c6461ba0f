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

	// erasWithPeriods affects the formats of to_char that have one of the eraPatterns.
	erasWithPeriods = Revision{Affects: func(c *Call) bool {
		format := strings.ToUpper(c.Args[1].Value.Texts[0])
		return slices.ContainsFunc(eraPatterns, func(era string) bool { return strings.Contains(format, era) })
	}}

	// isoOffsets affects make_timestamptz with a zone that may be an offset.
	isoOffsets = Revision{Affects: func(c *Call) bool {
		return len(c.Args) == 7 && (c.Args[6].Value == nil || hasSign(c.Args[6].Value.Texts[0]))
	}}
)
