package format

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// connectSchema is a schema as the JSON converter of Kafka Connect writes it.
type connectSchema struct {
	Type, Name, Field string
	Fields            []connectSchema
	Items             *connectSchema
	Parameters        struct{ Scale string }
}

// field returns the schema of a field, or nil. s may be nil.
func (s *connectSchema) field(name string) *connectSchema {
	for i := 0; s != nil && i < len(s.Fields); i++ {
		if strings.EqualFold(s.Fields[i].Field, name) {
			return &s.Fields[i]
		}
	}
	return nil
}

// connectTypes reads the encodings of Debezium: times as integers, and decimals and binary strings in base64. An event
// without a schema does not tell the unit of a time or the scale of a decimal, so options must.
type connectTypes struct {
	timeUnit      string // or ""
	precise       bool   // decimals have the declared scale, in base64
	quotedJSON    bool   // JSON documents are strings; the decoder of Avro has already unquoted them
	precisions    map[string]int
	unitOption    string
	decimalOption string
}

func openConnectTypes(o *options) connectTypes {
	c := connectTypes{quotedJSON: o.format == "debezium-json", unitOption: o.name("time-unit"), decimalOption: o.name("decimal-handling-mode")}
	if o.get("time-unit") != "" {
		c.timeUnit = o.oneOf("time-unit", "milliseconds", "microseconds", "nanoseconds", "declared")
	}
	c.precise = o.oneOf("decimal-handling-mode", "string", "double", "precise") == "precise"
	c.precisions = o.layout.Precisions
	return c
}

// nanosPerUnit has the values of the option time-unit, and the last parts of the names of Debezium's types.
var nanosPerUnit = map[string]int64{"milliseconds": 1e6, "microseconds": 1e3, "nanoseconds": 1,
	"Time": 1e6, "Timestamp": 1e6, "MicroTime": 1e3, "MicroTimestamp": 1e3, "NanoTime": 1, "NanoTimestamp": 1, "Date": 86400e9}

// setter returns the setter of a column. s is nil if the event has no schema.
func (c *connectTypes) setter(column table.Column, s *connectSchema) jsonrow.Setter {
	set := c.converter(column, cmp.Or(s, &connectSchema{}))
	if column.Type.Kind.Store() != table.InTexts {
		return set
	}
	return func(v *table.Vector, row int, value []byte) error {
		const placeholder = "__debezium_unavailable_value"
		err := set(v, row, value)
		if bytes.Equal(bytes.Trim(value, `["]`), []byte(placeholder)) || err == nil && v.Texts[row] == placeholder {
			return errors.New("the event lacks this large value, because the update did not change it; set REPLICA IDENTITY FULL on the source table")
		}
		return err
	}
}

func (c *connectTypes) converter(column table.Column, s *connectSchema) jsonrow.Setter {
	t := column.Type
	name := s.Name[strings.LastIndexByte(s.Name, '.')+1:]
	cast := jsonrow.CastTo(t)
	switch {
	case t.Kind == table.Array:
		return jsonrow.ArrayOf(t, c.converter(table.Column{Name: column.Name, Type: *t.Element}, cmp.Or(s.Items, &connectSchema{})))
	case t.Kind == table.Bytes:
		return convertStrings(cast, setBinary)
	case t.Kind == table.JSON && c.quotedJSON:
		return convertStrings(cast, func(v *table.Vector, row int, text string) error {
			v.Texts[row] = text
			if !json.Valid(asBytes(text)) {
				v.Texts[row] = asString(jsonrow.AppendString(nil, text))
			}
			return nil
		})
	case t.Kind == table.Decimal || strings.HasSuffix(name, "Decimal"):
		return c.decimalSetter(t, s, cast)
	case t.Kind >= table.Date && t.Kind <= table.Interval:
		return c.timeSetter(t.Kind, cmp.Or(nanosPerUnit[name], c.unitOf(column)), cast)
	}
	return cast
}

// convertStrings returns a setter that passes the contents of strings to set, and other values to cast.
func convertStrings(cast jsonrow.Setter, set func(v *table.Vector, row int, text string) error) jsonrow.Setter {
	return func(v *table.Vector, row int, value []byte) error {
		if text, ok := jsonvalue.TextOf(value); ok {
			return set(v, row, text)
		}
		return cast(v, row, value)
	}
}

func setBinary(v *table.Vector, row int, text string) error {
	b, err := binaryValue(text)
	v.Texts[row] = asString(b)
	return err
}

// binaryValue decodes base64, or the hexadecimal form that bytes from Avro have.
func binaryValue(text string) ([]byte, error) {
	if digits, ok := strings.CutPrefix(text, `\x`); ok {
		return hex.DecodeString(digits)
	}
	return base64.StdEncoding.DecodeString(text)
}

func (c *connectTypes) decimalSetter(t table.Type, s *connectSchema, cast jsonrow.Setter) jsonrow.Setter {
	scale, unknown := strconv.Atoi(s.Parameters.Scale)
	encoded := unknown == nil
	if s.Type == "" && c.precise && t.Digits > 0 {
		scale = t.Scale
		encoded = true
	}
	members := jsonvalue.MembersOf("value", "scale")
	parts := make([][]byte, 2)
	return func(v *table.Vector, row int, value []byte) (err error) {
		scale := scale
		switch {
		case value[0] == '{' && members.Find(value, parts) && parts[0] != nil:
			value = parts[0]
			scale, err = strconv.Atoi(asString(parts[1]))
		case value[0] != '"' || !encoded:
			if err = cast(v, row, value); err != nil && value[0] == '"' {
				err = fmt.Errorf("%w; if it is base64, declare the precision and scale of the database's column, and set '%s' = 'precise'", err, c.decimalOption)
			}
			return err
		}
		text, _ := jsonvalue.TextOf(value)
		b, notBinary := binaryValue(text)
		if err != nil || notBinary != nil || len(b) == 0 || len(b) > unscaled.Max || scale > unscaled.Max || scale < -unscaled.Max {
			return fmt.Errorf("%.40s is not a decimal in base64", value)
		}
		return cast(v, row, asBytes(unscaled.Text(b, scale)))
	}
}

// unitOf returns the unit of a column's integers in events without a schema, in nanoseconds, or 0 if it is unknown.
func (c *connectTypes) unitOf(column table.Column) int64 {
	digits, declared := c.precisions[strings.ToLower(column.Name)]
	switch {
	case column.Type.Kind == table.Date:
		return nanosPerUnit["Date"]
	case column.Type.Kind == table.Interval:
		return 1e3
	case c.timeUnit != "declared":
		return nanosPerUnit[c.timeUnit]
	case declared && digits <= 3:
		return 1e6
	case digits <= 6:
		return 1e3
	}
	return 1
}

func (c *connectTypes) timeSetter(k table.Kind, unit int64, cast jsonrow.Setter) jsonrow.Setter {
	const microsPerDay, year10000 = 86400e6, 253402300800e6
	floor := func(x, by int64) int64 { return (x - (x%by+by)%by) / by }
	return func(v *table.Vector, row int, value []byte) error {
		if value[0] == '"' {
			return cast(v, row, value)
		}
		x, err := strconv.ParseInt(asString(value), 10, 64)
		micros := x * (unit / 1000)
		if unit == 1 {
			micros = floor(x, 1000)
		}
		switch {
		case unit == 0:
			return fmt.Errorf("the event does not tell the unit of %.40s; set '%s' to milliseconds, microseconds, nanoseconds or declared", value, c.unitOption)
		case err != nil, math.Abs(float64(x))*float64(unit)/1000 > year10000, k == table.TimeOfDay && (micros < 0 || micros > microsPerDay):
			return fmt.Errorf("%.40s is out of range for type %s; check '%s'", value, k, c.unitOption)
		case k == table.Interval:
			v.Intervals[row] = table.Span{Micros: micros}
		case k == table.Date:
			v.Integers[row] = floor(micros, microsPerDay)
		default:
			v.Integers[row] = micros
		}
		return nil
	}
}
