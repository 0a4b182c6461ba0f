package format

import (
	"bytes"
	"context"
	"encoding/base64"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// jsonCodec stores a row as a JSON object.
type jsonCodec struct {
	key, iso, omitNulls bool
	base64              bool   // for bytea
	quoteJSON           bool   // a jsonb is written as a string, as Debezium does
	unit, unitOption    string // of epoch numbers; empty in a changelog, which has its own rules
}

func openJSON(o *options) codec {
	o.oneOf("fail-on-missing-field", "false")
	o.oneOf("encode.decimal-as-plain-number", "true")
	debezium := o.format == "debezium-json"
	c := &jsonCodec{key: o.role == "key", iso: o.oneOf("timestamp-format.standard", "SQL", "ISO-8601") != "SQL",
		omitNulls: o.flag("encode.ignore-null-fields"), base64: debezium || o.format == "json" && o.oneOf("binary-encoding", "hex", "base64") != "hex", quoteJSON: debezium}
	if o.format == "json" {
		c.unit = o.oneOf("timestamp-unit", jsonrow.TimestampUnits...)
		c.unitOption = o.name("timestamp-unit")
	}
	return c
}

func (c *jsonCodec) decoder(_ context.Context, all, read []table.Column) (decodeFunc, error) {
	_, decode := c.objectDecoder(all, read)
	return decode, nil
}

// objectDecoder returns the function that reads a key or a value, and the decoder that it uses.
func (c *jsonCodec) objectDecoder(all, read []table.Column) (*jsonrow.Decoder, decodeFunc) {
	d := jsonrow.Declared(&table.Schema{Columns: all}, names(read))
	if c.unit != "" {
		d.ReadTimes(c.unit, c.unitOption)
	}
	for i, column := range read {
		if c.base64 && column.Type.Kind == table.Bytes {
			d.Convert(i, convertStrings(jsonrow.CastTo(column.Type), setBinary))
		}
	}
	return d, func(data []byte, into []table.Vector, row int) error {
		err := d.Decode(data, into, row)
		if err != nil && hasSchemaID(data) {
			return errSchemaID
		}
		return err
	}
}

func (c *jsonCodec) encoder(all []table.Column) (encodeFunc, error) {
	e := jsonrow.NewEncoder(all)
	rowType := table.RowOf(all...)
	if c.key {
		e = jsonrow.NewKeyEncoder(all)
	}
	var plain []byte
	declared := rowType.Declaration()
	rewrites := c.iso || c.omitNulls || c.base64 && strings.Contains(declared, "bytea") || c.quoteJSON && strings.Contains(declared, "jsonb")
	return func(b []byte, from []table.Vector, row int) (_ []byte, err error) {
		if !rewrites {
			return e.Append(b, &table.Chunk{Columns: from}, row)
		}
		if plain, err = e.Append(plain[:0], &table.Chunk{Columns: from}, row); err != nil {
			return nil, err
		}
		return c.rewrite(b, rowType, plain, 0), nil
	}, nil
}

// rewrite appends a value with the options applied. depth is 0 for the whole message.
func (c *jsonCodec) rewrite(b []byte, t table.Type, value []byte, depth int) []byte {
	// Debezium's rows are within an event.
	start := len(b) + 1
	column := depth == 1 || c.quoteJSON && depth == 2
	separate := func() {
		if len(b) > start {
			b = append(b, ',')
		}
	}
	switch {
	case value[0] == '[' && t.Kind == table.Array:
		b = append(b, '[')
		jsonvalue.EachElement(value, func(element []byte) {
			separate()
			b = c.rewrite(b, t.Item(), element, depth+1)
		})
		return append(b, ']')
	case value[0] == '{' && (t.IsRow() || t.IsMap()):
		b = append(b, '{')
		jsonvalue.EachMember(value, func(key string, member []byte) {
			if !c.omitNulls || t.IsMap() || !isNull(member) {
				separate()
				b = c.rewrite(append(jsonrow.AppendString(b, key), ':'), memberType(t, key), member, depth+1)
			}
		})
		return append(b, '}')
	case column && c.quoteJSON && t.Kind == table.JSON && !isNull(value):
		return jsonrow.AppendString(b, asString(value))
	case column && c.base64 && t.Kind == table.Bytes && !isNull(value):
		text, _ := jsonvalue.TextOf(value)
		decoded, _ := binaryValue(text) // The encoder of the row has written it.
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), decoded), '"')
	case value[0] == '"' && c.iso && (t.Kind == table.Timestamp || t.Kind == table.Instant):
		if day, clock, ok := bytes.Cut(value, []byte(" ")); ok {
			clock, utc := bytes.CutSuffix(clock, []byte(`+00"`))
			b = append(append(append(b, day...), 'T'), clock...)
			if utc {
				b = append(b, `Z"`...)
			}
			return b
		}
	}
	return append(b, value...)
}

func memberType(t table.Type, key string) table.Type {
	if t.IsMap() {
		return *t.Shape.Value
	}
	if i := find(t.Shape.Fields, key); i >= 0 {
		return t.Shape.Fields[i].Type
	}
	return table.JSON.Of()
}

// isNull reports whether a JSON value is missing or null.
func isNull(value []byte) bool { return len(value) == 0 || value[0] == 'n' }
