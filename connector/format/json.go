package format

import (
	"bytes"
	"context"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/jsonrow"
	"github.com/weirflow/weir/table"
)

// jsonCodec stores a row as a JSON object. Its options affect only writing, because the decoder accepts all these forms.
type jsonCodec struct {
	key, iso, omitNulls bool
}

func openJSON(o *options) codec {
	o.oneOf("fail-on-missing-field", "false")
	o.oneOf("encode.decimal-as-plain-number", "true")
	return &jsonCodec{key: o.role == "key", iso: o.oneOf("timestamp-format.standard", "SQL", "ISO-8601") != "SQL",
		omitNulls: o.flag("encode.ignore-null-fields")}
}

func (*jsonCodec) decoder(_ context.Context, all, read []table.Column) (decodeFunc, error) {
	d := jsonrow.Declared(&table.Schema{Columns: all}, names(read))
	return func(data []byte, into []table.Vector, row int) error {
		err := d.Decode(data, into, row)
		if err != nil && hasSchemaID(data) {
			return errSchemaID
		}
		return err
	}, nil
}

func (c *jsonCodec) encoder(all []table.Column) (encodeFunc, error) {
	e, rowType := jsonrow.NewEncoder(all), table.RowOf(all...)
	if c.key {
		e = jsonrow.NewKeyEncoder(all)
	}
	var plain []byte
	return func(b []byte, from []table.Vector, row int) (_ []byte, err error) {
		if !c.iso && !c.omitNulls {
			return e.Append(b, &table.Chunk{Columns: from}, row)
		}
		if plain, err = e.Append(plain[:0], &table.Chunk{Columns: from}, row); err != nil {
			return nil, err
		}
		return c.rewrite(b, rowType, plain), nil
	}, nil
}

// rewrite appends a value with the options applied at all levels.
func (c *jsonCodec) rewrite(b []byte, t table.Type, value []byte) []byte {
	start := len(b) + 1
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
			b = c.rewrite(b, t.Item(), element)
		})
		return append(b, ']')
	case value[0] == '{' && (t.IsRow() || t.IsMap()):
		b = append(b, '{')
		jsonvalue.EachMember(value, func(key string, member []byte) {
			if !c.omitNulls || t.IsMap() || !isNull(member) {
				separate()
				b = c.rewrite(append(jsonrow.AppendString(b, key), ':'), memberType(t, key), member)
			}
		})
		return append(b, '}')
	case value[0] == '"' && c.iso && (t.Kind == table.Timestamp || t.Kind == table.Instant):
		if day, clock, ok := bytes.Cut(value, []byte(" ")); ok {
			clock, utc := bytes.CutSuffix(clock, []byte(`+00"`))
			if b = append(append(append(b, day...), 'T'), clock...); utc {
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
