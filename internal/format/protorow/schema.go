// Package protorow converts between Protobuf messages and the rows of chunks.
//
// The library protocompile parses the schemas, and protowire handles the wire format. The package does not use dynamicpb,
// which builds a map of boxed fields for each message: see BenchmarkDecode.
//
// Messages, maps and repeated fields are ROW, MAP and ARRAY values, and a recursive message is JSON. An enum is a string.
// A field that is absent is NULL if it tracks presence and has no declared default, and otherwise has its default value.
package protorow

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirflow/weir/table"
)

// File is a compiled .proto file. It is immutable.
type File struct{ descriptor protoreflect.FileDescriptor }

const mainFile = "schema"

// Parse compiles a .proto file. imports returns the text of another file, or "" if it has none with that path. In place
// of a text, both accept a FileDescriptorProto in base64, which some clients send to registries.
func Parse(text string, imports func(path string) string) (*File, error) {
	find := func(path string) (r protocompile.SearchResult, _ error) {
		source := text
		if path != mainFile {
			source = cmp.Or(imports(path), builtInFiles[path])
		}
		if source == "" || strings.HasPrefix(path, "google/protobuf/") {
			return r, fmt.Errorf("the imported file %q is not available", path)
		}
		serialized, err := base64.StdEncoding.DecodeString(source)
		if r.Proto = new(descriptorpb.FileDescriptorProto); err == nil && proto.Unmarshal(serialized, r.Proto) == nil {
			r.Proto.Name = &path
			setJSONNames(r.Proto.MessageType)
			return r, nil
		}
		return protocompile.SearchResult{Source: strings.NewReader(source)}, nil
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find)), MaxParallelism: 1}
	files, err := compiler.Compile(context.Background(), mainFile)
	if err != nil {
		return nil, fmt.Errorf("the Protobuf schema is not valid: %w", err)
	}
	return &File{files[0]}, nil
}

// Descriptor returns the compiled form of the file.
func (f *File) Descriptor() protoreflect.FileDescriptor { return f.descriptor }

// setJSONNames fills in the names that Python's generated descriptors omit, and that protocompile requires to be distinct.
func setJSONNames(all []*descriptorpb.DescriptorProto) {
	for _, m := range all {
		for _, f := range m.Field {
			f.JsonName = f.Name
		}
		setJSONNames(m.NestedType)
	}
}

// Path returns the indexes that lead to a message: that of a top-level message, and then those of nested ones. name is
// a suffix of its full name, or a Java class name. "" is the first message.
func (f *File) Path(name string) ([]int, error) {
	name = "." + name[strings.IndexByte(name, '$')+1:]
	var known []protoreflect.FullName
	var search func(all protoreflect.MessageDescriptors, parent []int) []int
	search = func(all protoreflect.MessageDescriptors, parent []int) (nested []int) {
		for i := range all.Len() {
			m := all.Get(i)
			path := append(slices.Clip(parent), i)
			if name == "." || strings.HasSuffix("."+string(m.FullName()), strings.ReplaceAll(name, "$", ".")) {
				return path
			}
			known = append(known, m.FullName())
			if nested == nil {
				nested = search(m.Messages(), path)
			}
		}
		return nested
	}
	if path := search(f.descriptor.Messages(), nil); path != nil {
		return path, nil
	}
	return nil, fmt.Errorf("the Protobuf schema has no message %q: its messages are %q", name[1:], known)
}

// Roots returns the names of the top-level messages that no other message of the file has as a field.
func (f *File) Roots() (names []string) {
	top := f.descriptor.Messages()
	used := map[protoreflect.FullName]bool{}
	var visit func(m, within protoreflect.MessageDescriptor)
	visit = func(m, within protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			if inner := m.Fields().Get(i).Message(); inner != nil && inner != within {
				used[inner.FullName()] = true
			}
		}
		for i := range m.Messages().Len() {
			visit(m.Messages().Get(i), within)
		}
	}
	for i := range top.Len() {
		visit(top.Get(i), top.Get(i))
	}
	for i := range top.Len() {
		if name := top.Get(i).FullName(); !used[name] {
			names = append(names, string(name))
		}
	}
	return names
}

// Message returns the message at a path, which must not be empty.
func (f *File) Message(path []int) (*Message, error) {
	var d protoreflect.MessageDescriptor
	all := f.descriptor.Messages()
	for _, i := range path {
		if i < 0 || i >= all.Len() {
			return nil, fmt.Errorf("the Protobuf schema has no message with the indexes %v", path)
		}
		d = all.Get(i)
		all = d.Messages()
	}
	m := messages{}.compile(d)
	if m.weight > maxWeight {
		return nil, fmt.Errorf("the Protobuf message %s has more than %d fields", d.FullName(), maxWeight)
	}
	return m, nil
}

// The limits of a schema, whose references could otherwise double its size at each level, and of one value.
const (
	maxWeight = 100_000
	maxDepth  = 100
	maxJSON   = 256 << 20
)

// Message is a message type. It is immutable.
type Message struct {
	descriptor protoreflect.MessageDescriptor
	fields     []*field
	byNumber   [64]*field // the fields with small numbers
	typ        table.Type
	// scalar converts a well-known type that stands for one value, such as a Timestamp. It is nil for other messages.
	scalar *wellKnown
	weight int
}

type field struct {
	protoreflect.FieldDescriptor
	index    int
	kind     protoreflect.Kind
	wire     protowire.Type
	message  *Message   // or nil
	item     table.Type // of one occurrence
	repeated bool
	nullable bool
	absent   occurrence // the default value
	oneof    []int      // the other fields of its oneof
}

// Columns returns the fields of the message. All are nullable, since another version may lack them.
func (m *Message) Columns() []table.Column {
	columns := make([]table.Column, len(m.fields))
	for i, f := range m.fields {
		t := f.item
		if f.IsMap() && len(f.message.fields) == 2 {
			t = table.MapOf(f.message.fields[0].item, f.message.fields[1].item)
		} else if f.repeated {
			t = table.ListOf(t)
		}
		columns[i] = table.Column{Name: string(f.Name()), Type: t, Optional: true}
	}
	return columns
}

// field returns the field with a number, or nil.
func (m *Message) field(number protowire.Number) *field {
	if int(number) < len(m.byNumber) {
		return m.byNumber[number]
	}
	if f := m.descriptor.Fields().ByNumber(number); f != nil {
		return m.fields[f.Index()]
	}
	return nil
}

var scalars = map[protoreflect.Kind]struct {
	kind table.Kind
	wire protowire.Type
}{
	protoreflect.BoolKind: {table.Bool, protowire.VarintType}, protoreflect.EnumKind: {table.Text, protowire.VarintType},
	protoreflect.Int32Kind: {table.Int32, protowire.VarintType}, protoreflect.Int64Kind: {table.Int64, protowire.VarintType},
	protoreflect.Sint32Kind: {table.Int32, protowire.VarintType}, protoreflect.Sint64Kind: {table.Int64, protowire.VarintType},
	protoreflect.Uint32Kind: {table.Int64, protowire.VarintType}, protoreflect.Uint64Kind: {table.Decimal, protowire.VarintType},
	protoreflect.Sfixed32Kind: {table.Int32, protowire.Fixed32Type}, protoreflect.Sfixed64Kind: {table.Int64, protowire.Fixed64Type},
	protoreflect.Fixed32Kind: {table.Int64, protowire.Fixed32Type}, protoreflect.Fixed64Kind: {table.Decimal, protowire.Fixed64Type},
	protoreflect.FloatKind: {table.Float32, protowire.Fixed32Type}, protoreflect.DoubleKind: {table.Float64, protowire.Fixed64Type},
	protoreflect.StringKind: {table.Text, protowire.BytesType}, protoreflect.BytesKind: {table.Bytes, protowire.BytesType},
	protoreflect.MessageKind: {table.JSON, protowire.BytesType}, protoreflect.GroupKind: {table.JSON, protowire.StartGroupType},
}

// messages has the types that are compiled or being compiled.
type messages map[protoreflect.FullName]*Message

func (known messages) compile(d protoreflect.MessageDescriptor) *Message {
	if m := known[d.FullName()]; m != nil {
		return m
	}
	m := &Message{descriptor: d, typ: table.JSON.Of()} // A recursive reference sees this type.
	known[d.FullName()] = m
	weight := 0
	for i := range d.Fields().Len() {
		f := known.field(d.Fields().Get(i))
		m.fields = append(m.fields, f)
		if int(f.Number()) < len(m.byNumber) {
			m.byNumber[f.Number()] = f
		}
		weight++
		if f.message != nil {
			weight += f.message.weight
		}
	}
	m.typ = table.RowOf(m.Columns()...)
	m.weight = min(weight, maxWeight+1)
	if m.scalar = wellKnownOf(m); m.scalar != nil {
		m.typ = m.scalar.typ
	}
	return m
}

func (known messages) field(d protoreflect.FieldDescriptor) *field {
	s := scalars[d.Kind()]
	f := &field{FieldDescriptor: d, index: d.Index(), kind: d.Kind(), wire: s.wire, item: s.kind.Of(),
		repeated: d.Cardinality() == protoreflect.Repeated, nullable: d.HasPresence() && !d.HasDefault()}
	if s.kind == table.Decimal {
		f.item.Digits = 20
	}
	if d.Message() != nil {
		f.message = known.compile(d.Message())
		f.item = f.message.typ
	} else if !f.repeated {
		f.absent = defaultOf(d)
	}
	if o := d.ContainingOneof(); o != nil {
		for i := range o.Fields().Len() {
			if other := o.Fields().Get(i).Index(); other != f.index {
				f.oneof = append(f.oneof, other)
				f.nullable = true
			}
		}
	}
	return f
}

func defaultOf(d protoreflect.FieldDescriptor) (o occurrence) {
	switch v := d.Default().Interface().(type) {
	case bool:
		o.bits = protowire.EncodeBool(v)
	case int32, int64:
		o.bits = signedBits(d.Kind(), d.Default().Int())
	case uint32, uint64:
		o.bits = d.Default().Uint()
	case protoreflect.EnumNumber:
		o.bits = uint64(v)
	case float32:
		o.bits = uint64(math.Float32bits(v))
	case float64:
		o.bits = math.Float64bits(v)
	case string:
		o.data = []byte(v)
	case []byte:
		o.data = v
	}
	return o
}

// isScalar reports whether one occurrence of the field is a value without fields.
func (f *field) isScalar() bool { return f.message == nil || f.message.scalar != nil }
