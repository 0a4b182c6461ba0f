package avrorow

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/table"
)

// Derive returns the schema of a record with the given columns. Its encoding and its names are those that Flink derives.
// inMillis reports whether a time or timestamp, such as the one with the path "order.at", is stored in milliseconds.
func Derive(columns []table.Column, inMillis func(path string, k table.Kind) bool) (string, error) {
	root := deriver{inMillis}.record("", columns)
	root["namespace"] = "org.apache.flink.avro.generated" // A registry accepts a new version only under the same name.
	text, err := json.Marshal(root)
	if err == nil {
		_, err = avro.Parse(string(text))
	}
	if err != nil {
		return "", fmt.Errorf("the columns have no Avro schema (%w): use only letters, digits and _ in their names", err)
	}
	return string(text), nil
}

type object = map[string]any

type deriver struct {
	inMillis func(path string, k table.Kind) bool
}

func (d deriver) record(path string, columns []table.Column) object {
	fields := make([]object, len(columns))
	for i, c := range columns {
		fields[i] = object{"name": c.Name, "type": d.typeOf(path+"."+c.Name, c.Type)}
		if c.Optional {
			fields[i]["type"], fields[i]["default"] = []any{"null", fields[i]["type"]}, nil
		}
	}
	return object{"type": "record", "name": "record" + strings.ReplaceAll(path, ".", "_"), "fields": fields}
}

var derivedTypes = map[table.Kind]any{
	table.Bool: "boolean", table.Int16: "int", table.Int32: "int", table.Int64: "long", table.Float32: "float", table.Float64: "double",
	table.Text: "string", table.Bytes: "bytes", table.Decimal: "string", table.Interval: "string",
	table.UUID: logical("string", "uuid"), table.Date: logical("int", "date"), table.TimeOfDay: logical("long", "time-micros"),
	table.Timestamp: logical("long", "local-timestamp-micros"), table.Instant: logical("long", "timestamp-micros"),
	table.JSON: object{"type": "string", "connect.name": connectJSON},
}

var millisTypes = map[table.Kind]any{table.TimeOfDay: logical("int", "time-millis"),
	table.Timestamp: logical("long", "local-timestamp-millis"), table.Instant: logical("long", "timestamp-millis")}

func logical(base, name string) object { return object{"type": base, "logicalType": name} }

func (d deriver) typeOf(path string, t table.Type) any {
	switch {
	case t.Kind == table.Array:
		return object{"type": "array", "items": []any{"null", d.typeOf(path, t.Item())}}
	case t.IsRow():
		return d.record(path, t.Shape.Fields)
	case t.IsMap():
		return object{"type": "map", "values": []any{"null", d.typeOf(path, *t.Shape.Value)}}
	case t.Kind == table.Decimal && t.Digits > 0:
		return object{"type": "bytes", "logicalType": "decimal", "precision": t.Digits, "scale": t.Scale}
	case millisTypes[t.Kind] != nil && d.inMillis(path[1:], t.Kind):
		return millisTypes[t.Kind]
	}
	return derivedTypes[t.Kind]
}
