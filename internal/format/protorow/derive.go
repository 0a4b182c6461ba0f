package protorow

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirflow/weir/table"
)

// Derive returns a .proto file whose first message has the given columns, numbered by their position.
func Derive(columns []table.Column) (string, error) {
	body, err := deriveMessage("Record", columns)
	if strings.Contains(body, timestampType) {
		body = "import \"google/protobuf/timestamp.proto\";\n" + body
	}
	return "syntax = \"proto3\";\n" + body, err
}

const timestampType = ".google.protobuf.Timestamp"

// derivedTypes has the kinds that are not written as strings.
var derivedTypes = map[table.Kind]string{table.Bool: "bool", table.Int16: "int32", table.Int32: "int32", table.Int64: "int64",
	table.Float32: "float", table.Float64: "double", table.Bytes: "bytes", table.Timestamp: timestampType, table.Instant: timestampType}

func deriveMessage(name string, columns []table.Column) (string, error) {
	var b strings.Builder
	for i, c := range columns {
		t, form := c.Type, "%s"
		switch {
		case !protoreflect.Name(c.Name).IsValid():
			return "", fmt.Errorf("%q is not a valid name of a Protobuf field: use only letters, digits and _", c.Name)
		case t.Kind == table.Array:
			t = t.Item()
			form = "repeated %s"
		case t.IsMap() && t.Shape.Key.Kind <= table.Int64:
			t, form = *t.Shape.Value, "map<"+derivedTypes[t.Shape.Key.Kind]+", %s>"
		case t.IsMap():
			t = *t.Shape.Value
			form = "map<string, %s>"
		case c.Optional:
			form = "optional %s"
		}
		item := cmp.Or(derivedTypes[t.Kind], "string")
		switch {
		case t.Kind == table.Array || t.IsMap():
			return "", fmt.Errorf("%q has the type %s, which Protobuf lacks: put the inner array or map into a ROW", c.Name, c.Type.Declaration())
		case t.IsRow():
			item = "Row_" + c.Name
			nested, err := deriveMessage(item, t.Shape.Fields)
			if err != nil {
				return "", err
			}
			b.WriteString(nested)
		}
		fmt.Fprintf(&b, "%s %s = %d;\n", fmt.Sprintf(form, item), c.Name, i+1)
	}
	return "message " + name + " {\n" + b.String() + "}\n", nil
}
