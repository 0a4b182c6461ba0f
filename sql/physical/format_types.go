package physical

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// kindNames are the stored names of the kinds of types. The type of a literal that was never coerced is unknown.
var kindNames = []string{
	0: "unknown", table.Bool: "boolean", table.Int16: "smallint", table.Int32: "integer", table.Int64: "bigint", table.Float32: "real",
	table.Float64: "double precision", table.Decimal: "numeric", table.Text: "text", table.Bytes: "bytea", table.UUID: "uuid",
	table.Date: "date", table.TimeOfDay: "time", table.Timestamp: "timestamp", table.Instant: "timestamptz", table.Interval: "interval",
	table.JSON: "jsonb",
}

// maxTypeDepth bounds the nesting of stored types.
const maxTypeDepth = parse.MaxDepth

func typeName(t table.Type) string {
	switch {
	case t.Kind == table.Array && t.Element != nil:
		return typeName(*t.Element) + "[]"
	case int(t.Kind) >= len(kindNames):
		return ""
	case t.Digits != 0 || t.Scale != 0:
		return fmt.Sprintf("%s(%d,%d)", kindNames[t.Kind], t.Digits, t.Scale)
	}
	return kindNames[t.Kind]
}

func parseType(name string, depth int) (t table.Type, ok bool) {
	if element, ok := strings.CutSuffix(name, "[]"); ok && depth < maxTypeDepth {
		t, ok = parseType(element, depth+1)
		return table.ArrayOf(t), ok
	}
	kind, parameters, parameterised := strings.Cut(name, "(")
	i := slices.Index(kindNames, kind)
	if i < 0 || kind == "" {
		return t, false
	}
	t.Kind = table.Kind(i)
	if parameterised {
		if _, err := fmt.Sscanf(parameters, "%d,%d)", &t.Digits, &t.Scale); err != nil || t.Digits < 0 || t.Scale < 0 {
			return t, false
		}
	}
	return t, typeName(t) == name
}

// dataType is the form of a type: its name, such as "numeric(12,2)" or "text[]".
func dataType(c *coder, p *table.Type, stored any) any {
	name := storedAs[string](c, stored, "a string")
	if !c.decoding {
		name = typeName(*p)
	}
	if t, ok := parseType(name, 0); !ok {
		c.fail("unknown type %.40q", name)
	} else if c.decoding {
		*p = t
	}
	return name
}

var columnDefinition = messageOf(func(m *message, c *table.Column) {
	label(m, "name", &c.Name, text)
	field(m, "type", &c.Type, dataType)
	field(m, "nullable", &c.Optional, boolean)
})

// position is the form of a position in the statement: "line:column".
func position(c *coder, p *parse.Place, stored any) any {
	if c.decoding && stored != nil {
		_, err := fmt.Sscanf(storedAs[string](c, stored, "a string"), "%d:%d", &p.Line, &p.Column)
		c.require(err == nil, "not a position")
	}
	if *p == (parse.Place{}) {
		return nil
	}
	return fmt.Sprintf("%d:%d", p.Line, p.Column)
}

// storeOf returns the physical type of a constant.
func storeOf(t table.Type) table.Store {
	if t.Kind == 0 {
		return table.InTexts
	}
	return t.Kind.Store()
}

// constantValue converts the fields that hold the value of a constant, which is a vector of one row.
func constantValue(m *message, v *table.Vector, t table.Type) {
	null := !m.decoding && v.Null(0)
	field(m, "null", &null, boolean)
	if m.decoding {
		*v = table.NewVector(storeOf(t), 1)
		if null {
			v.SetNull(0, 1)
		}
	}
	if null || m.err != nil {
		return
	}
	switch storeOf(t) {
	case table.InBools:
		field(m, "value", &v.Bools[0], boolean)
	case table.InIntegers:
		field(m, "value", &v.Integers[0], integer)
	case table.InFloats:
		field(m, "value", &v.Floats[0], float)
	case table.InTexts:
		field(m, "value", &v.Texts[0], text)
	case table.InNumbers:
		n := &v.Numbers[0]
		low := int64(n.Low)
		field(m, "high", &n.High, integer)
		field(m, "low", &low, integer)
		field(m, "scale", &n.Scale, integer)
		if m.decoding {
			n.Low = uint64(low)
			m.require(n.Scale >= 0 && n.Scale <= math.MaxInt16, "scale out of range")
		}
	case table.InIntervals:
		field(m, "months", &v.Intervals[0].Months, integer)
		field(m, "days", &v.Intervals[0].Days, integer)
		field(m, "microseconds", &v.Intervals[0].Micros, integer)
	}
}

// float is the form of a floating-point number. It is a string, because JSON has neither NaN nor infinities.
func float(c *coder, p *float64, stored any) any {
	if c.decoding {
		var err error
		*p, err = strconv.ParseFloat(storedAs[string](c, stored, "a string"), 64)
		c.require(err == nil, "not a floating-point number")
	}
	return strconv.FormatFloat(*p, 'g', -1, 64)
}

// tableReference is the form of the name or path by which a table is resolved.
var tableReference = messageOf(func(m *message, t *parse.Table) {
	field(m, "name", &t.Name, listOf(text[string]))
	field(m, "path", &t.Path, text)
	field(m, "declared", &t.Of, listOf(messageOf(func(m *message, c *parse.ColumnDefinition) {
		field(m, "name", &c.Name, text)
		field(m, "written", &c.Written, text)
		field(m, "not_null", &c.NotNull, boolean)
		field(m, "type", &c.Type, optional(declaredType(0)))
		m.require(c.Type != nil, "a declared column has no type")
	})))
	field(m, "declared_types", &t.Declared, boolean)
	field(m, "options", &t.Options, listOf(messageOf(func(m *message, o *parse.Option) {
		field(m, "key", &o.Key, text)
		field(m, "value", &o.Value, text)
	})))
	label(m, "at", &t.Place, position)
	m.require(t.Name != nil || t.Path != "", "a table has neither name nor path")
})

// declaredType returns the form of a type as it is written in CREATE TABLE.
func declaredType(depth int) form[parse.Type] {
	return messageOf(func(m *message, t *parse.Type) {
		m.require(depth < maxTypeDepth, "a type is nested too deeply")
		field(m, "name", &t.Name, text)
		field(m, "arguments", &t.Args, listOf(integer[int]))
		field(m, "fields", &t.Fields, listOf(messageOf(func(m *message, f *parse.Field) {
			field(m, "name", &f.Name, text)
			field(m, "type", &f.Type, optional(declaredType(depth+1)))
			m.require(f.Type != nil, "a field has no type")
		})))
	})
}
