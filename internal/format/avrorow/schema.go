// Package avrorow converts between Avro's binary encoding and the rows of chunks.
//
// The library twmb/avro parses the schemas. It decodes only into Go values, which for a schema that is unknown at compile
// time means a map and boxed fields for each record, so this package reads the values itself: see BenchmarkDecode.
//
// Records, maps and arrays are ROW, MAP and ARRAY values. A union of null and one type is that type, and other unions and
// recursive records are JSON. An enum is a string.
package avrorow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// Schema is a compiled Avro schema. It is immutable.
type Schema struct{ root *node }

// wire is a type of the binary encoding.
type wire uint8

const (
	null wire = iota
	boolean
	long // also int
	float
	double
	sized // string and bytes
	fixed
	enum
	record
	array
	mapping
	union
)

// node is a type of a schema.
type node struct {
	wire wire
	typ  table.Type
	// children are the fields of a record, the branches of a union, or the item of an array or a map.
	children []*node
	names    []string           // the fields of a record, or the symbols of an enum
	fields   []avro.SchemaField // of a record, for their aliases and default values
	size     int                // of a fixed
	keys     []string           // the names of the fields in JSON, each with its colon
	// name is that of a record. A tagged union has several records, and shows each as an object with that name as its key.
	name   string
	tagged bool
	// perSecond is the unit of a time, or 0.
	perSecond int64
	// decimal and scale describe bytes that hold a number. Its type is text if it has too many digits.
	decimal bool
	scale   int
	// weight is the number of types in it, counting a named type once for each reference.
	weight int
}

// maxWeight bounds a schema, whose references could otherwise double its size at each level.
const maxWeight = 100_000

// Parse compiles a schema. references are the schemas whose named types it uses, each after those that it needs itself.
func Parse(text string, references ...string) (*Schema, error) {
	s, err := ParseLibrary(text, references...)
	if err != nil {
		return nil, err
	}
	root, err := names{}.compile(s.Root(), "")
	if err != nil {
		return nil, fmt.Errorf("the Avro schema is not valid: %w", err)
	}
	return &Schema{root}, nil
}

// ValueColumn is the name of the only column of a schema that is not a record.
const ValueColumn = "value"

// Columns returns the fields of the schema's record. All are nullable, since another version may lack them.
func (s *Schema) Columns() []table.Column {
	if s.root.typ.IsRow() {
		return slices.Clone(s.root.typ.Shape.Fields)
	}
	return []table.Column{{Name: ValueColumn, Type: s.root.typ, Optional: true}}
}

// names maps full names to their types.
type names map[string]*node

var primitives = map[string]node{
	"null": {wire: null, typ: table.Text.Of()}, "boolean": {wire: boolean, typ: table.Bool.Of()},
	"int": {wire: long, typ: table.Int32.Of()}, "long": {wire: long, typ: table.Int64.Of()},
	"float": {wire: float, typ: table.Float32.Of()}, "double": {wire: double, typ: table.Float64.Of()},
	"string": {wire: sized, typ: table.Text.Of()}, "bytes": {wire: sized, typ: table.Bytes.Of()},
	"fixed": {wire: fixed, typ: table.Bytes.Of()}, "enum": {wire: enum, typ: table.Text.Of()},
}

var composites = map[string]wire{"record": record, "error": record, "array": array, "map": mapping, "union": union}

func (named names) compile(s *avro.SchemaNode, namespace string) (*node, error) {
	n, primitive := primitives[s.Type]
	if !primitive {
		n = node{wire: composites[s.Type], typ: table.JSON.Of()} // A recursive reference sees this type.
	}
	if !primitive && n.wire == null {
		if known := cmp.Or(named[namespace+"."+s.Type], named[s.Type], named["."+s.Type]); known != nil {
			return known, nil
		}
		return nil, fmt.Errorf("the type %q is not defined", s.Type)
	}
	if n.wire == record || n.wire == enum || n.wire == fixed {
		namespace = s.Namespace
		dot := strings.LastIndexByte(s.Name, '.')
		if dot >= 0 {
			namespace = s.Name[:dot]
		}
		n.name = strings.TrimPrefix(namespace+"."+s.Name[dot+1:], ".")
		named[namespace+"."+s.Name[dot+1:]] = &n
	}
	n.weight = 1
	if primitive {
		n.names = s.Symbols
		n.size = s.Size
		n.annotate(s)
		return &n, nil
	}
	for _, inner := range n.innerSchemas(s) {
		child, err := named.compile(&inner, namespace)
		if err != nil {
			return nil, err
		}
		n.children = append(n.children, child)
		n.weight += child.weight
		if n.weight > maxWeight {
			return nil, fmt.Errorf("it has more than %d fields", maxWeight)
		}
	}
	n.typ = n.compositeType()
	n.tagged = n.wire == union && len(slices.DeleteFunc(slices.Clone(n.children), func(c *node) bool { return c.wire != record })) > 1
	return &n, nil
}

// innerSchemas returns the schemas of the children, and sets the names of a record's fields.
func (n *node) innerSchemas(s *avro.SchemaNode) (all []avro.SchemaNode) {
	switch n.wire {
	case array:
		return []avro.SchemaNode{*s.Items}
	case mapping:
		return []avro.SchemaNode{*s.Values}
	case union:
		return s.Branches
	}
	n.fields = s.Fields
	for _, f := range s.Fields {
		all = append(all, f.Type)
		n.names = append(n.names, f.Name)
		n.keys = append(n.keys, string(jsonrow.AppendString(nil, f.Name))+":")
	}
	return all
}

func (n *node) compositeType() table.Type {
	switch n.wire {
	case array:
		return table.ListOf(n.children[0].typ)
	case mapping:
		return table.MapOf(table.Text.Of(), n.children[0].typ)
	case union:
		if values := slices.DeleteFunc(slices.Clone(n.children), func(c *node) bool { return c.wire == null }); len(values) == 1 {
			return values[0].typ
		}
		return table.JSON.Of()
	}
	fields := make([]table.Column, len(n.children))
	for i, c := range n.children {
		fields[i] = table.Column{Name: n.names[i], Type: c.typ, Optional: true}
	}
	return table.RowOf(fields...)
}

// times has the logical types of the specification, and Debezium's, which Kafka Connect names in the property
// connect.name.
var times = map[string]struct {
	kind      table.Kind
	perSecond int64
}{
	"date": {table.Date, 0}, "time-millis": {table.TimeOfDay, 1e3}, "time-micros": {table.TimeOfDay, 1e6},
	"timestamp-millis": {table.Instant, 1e3}, "timestamp-micros": {table.Instant, 1e6}, "timestamp-nanos": {table.Instant, 1e9},
	"local-timestamp-millis": {table.Timestamp, 1e3}, "local-timestamp-micros": {table.Timestamp, 1e6},
	"local-timestamp-nanos": {table.Timestamp, 1e9},

	"io.debezium.time.Date": {table.Date, 0}, "io.debezium.time.Time": {table.TimeOfDay, 1e3},
	"io.debezium.time.MicroTime": {table.TimeOfDay, 1e6}, "io.debezium.time.NanoTime": {table.TimeOfDay, 1e9},
	"io.debezium.time.Timestamp": {table.Timestamp, 1e3}, "io.debezium.time.MicroTimestamp": {table.Timestamp, 1e6},
	"io.debezium.time.NanoTimestamp": {table.Timestamp, 1e9},
}

// connectJSON marks a string that holds a JSON document.
const connectJSON = "io.debezium.data.Json"

// annotate applies the logical type of a primitive. As the specification requires, it ignores an unknown one.
func (n *node) annotate(s *avro.SchemaNode) {
	connect, _ := s.Props["connect.name"].(string)
	switch t, isTime := times[cmp.Or(s.LogicalType, connect)]; {
	case isTime && n.wire == long:
		n.typ = t.kind.Of()
		n.perSecond = t.perSecond
	case s.LogicalType == "decimal" && n.typ.Kind == table.Bytes && s.Precision > 0 && s.Scale >= 0 && s.Scale <= min(s.Precision, unscaled.Max):
		n.decimal = true
		n.scale = s.Scale
		n.typ = table.Type{Kind: table.Decimal, Digits: s.Precision, Scale: s.Scale}
		if s.Precision > table.MaxDigits {
			n.typ = table.Text.Of()
		}
	case s.LogicalType == "uuid" && (s.Type == "string" || n.wire == fixed && n.size == 16):
		n.typ = table.UUID.Of()
	case connect == connectJSON && s.Type == "string":
		n.typ = table.JSON.Of()
	case s.LogicalType == "duration" && n.wire == fixed && n.size == 12:
		n.typ = table.Interval.Of()
	}
}
