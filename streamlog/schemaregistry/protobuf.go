package schemaregistry

import (
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/jhump/protoreflect/v2/protoprint"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirflow/weir/internal/format/protorow"
)

// protobufSchema is a .proto file. Java's clients send and expect its text, and others a descriptor in base64.
type protobufSchema struct {
	file  *protorow.File
	given string
}

func compileProtobuf(text string, references []reference) (schema, error) {
	file, err := protorow.Parse(text, func(path string) string {
		if i := slices.IndexFunc(references, func(r reference) bool { return r.name == path }); i >= 0 {
			return references[i].text
		}
		return ""
	})
	return &protobufSchema{file, text}, err
}

// descriptor returns the descriptor that the client has sent, or nil if it has sent text.
func (s *protobufSchema) descriptor() *descriptorpb.FileDescriptorProto {
	d := new(descriptorpb.FileDescriptorProto)
	if data, err := base64.StdEncoding.DecodeString(s.given); err != nil || proto.Unmarshal(data, d) != nil {
		return nil
	}
	return d
}

func (s *protobufSchema) serialized() (string, error) {
	if s.descriptor() != nil {
		return s.given, nil
	}
	data, err := proto.Marshal(protodesc.ToFileDescriptorProto(s.file.Descriptor()))
	return base64.StdEncoding.EncodeToString(data), err
}

func (s *protobufSchema) text() (string, error) {
	d := s.descriptor()
	if d == nil {
		return s.given, nil
	}
	var imports protoregistry.Files
	var add func(protoreflect.FileDescriptor)
	add = func(f protoreflect.FileDescriptor) {
		for i := range f.Imports().Len() {
			if imported := f.Imports().Get(i).FileDescriptor; imports.RegisterFile(imported) == nil { // It fails for a file that it has.
				add(imported)
			}
		}
	}
	add(s.file.Descriptor())
	d.Name = new(s.file.Descriptor().Path())
	file, err := protodesc.NewFile(d, &imports) // Unlike the compiled file, it has the client's JSON names.
	if err != nil {
		return "", err
	}
	return new(protoprint.Printer).PrintProtoToString(file)
}

func (s *protobufSchema) canonical() []byte {
	d := protodesc.ToFileDescriptorProto(s.file.Descriptor())
	var strip func([]*descriptorpb.DescriptorProto)
	strip = func(messages []*descriptorpb.DescriptorProto) {
		for _, m := range messages {
			for _, f := range m.Field {
				f.JsonName = nil
			}
			strip(m.NestedType)
		}
	}
	strip(d.MessageType)
	d.SourceCodeInfo = nil
	data, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(d) // It has been compiled.
	return data
}

func (s *protobufSchema) validator() func([]byte) error {
	const maxNesting = 100
	decoders := map[string]func([]byte) error{} // by the encoded indexes of their messages
	return func(data []byte) error {
		if len(data) > 0 && decoders[string(data[:1])] != nil { // The first message has the single index 0.
			return decoders[string(data[:1])](data[1:])
		}
		path, rest, err := new(sr.ConfluentHeader).DecodeIndex(data, maxNesting)
		if err != nil {
			return fmt.Errorf("its Protobuf message indexes are not valid: %w", err)
		}
		indexes := data[:len(data)-len(rest)]
		if decoders[string(indexes)] == nil {
			m, err := s.file.Message(path)
			if err != nil {
				return err
			} else if len(decoders) == maxNesting {
				clear(decoders)
			}
			decoder := m.NewDecoder(nil, m.Columns())
			row := oneRow(m.Columns())
			decoders[string(indexes)] = func(data []byte) error { return decoder.Decode(data, row, 0) }
		}
		return decoders[string(indexes)](rest)
	}
}

func (s *protobufSchema) reads(writer schema) error {
	w, ok := writer.(*protobufSchema)
	if !ok {
		return errOtherType
	}
	from, to := w.file.Descriptor(), s.file.Descriptor()
	if from.Package() != to.Package() {
		return fmt.Errorf("the package has changed from %q to %q", from.Package(), to.Package())
	}
	return compared{}.messages(from.Messages(), to.Messages())
}

// compared has the names of the messages whose comparison has begun.
type compared map[protoreflect.FullName]bool

func (c compared) messages(writer, reader protoreflect.MessageDescriptors) error {
	for i := range writer.Len() {
		from := writer.Get(i)
		if to := reader.ByName(from.Name()); to == nil && !from.IsMapEntry() {
			return fmt.Errorf("the message %s is missing", from.FullName())
		} else if to != nil && !from.IsMapEntry() {
			if err := c.message(from, to); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c compared) message(writer, reader protoreflect.MessageDescriptor) error {
	if c[writer.FullName()] {
		return nil
	}
	c[writer.FullName()] = true
	for i := range writer.Fields().Len() {
		if from := writer.Fields().Get(i); reader.Fields().ByNumber(from.Number()) == nil && (oneofOf(from) != nil || from.Cardinality() == protoreflect.Required) {
			return fmt.Errorf("the field %s is missing, although it is required or part of a oneof", from.FullName())
		}
	}
	joined := map[protoreflect.OneofDescriptor]protoreflect.FieldDescriptor{} // a field of the writer in each oneof of the reader
	for i := range reader.Fields().Len() {
		to := reader.Fields().Get(i)
		from := writer.Fields().ByNumber(to.Number())
		if to.Cardinality() == protoreflect.Required && (from == nil || from.Cardinality() != protoreflect.Required) {
			return fmt.Errorf("the field %s is required, but records may lack it", to.FullName())
		} else if from == nil {
			continue
		} else if err := c.field(from, to); err != nil {
			return err
		}
		if other := joined[oneofOf(to)]; other != nil && (oneofOf(from) == nil || oneofOf(from) != oneofOf(other)) {
			return fmt.Errorf("the fields %s and %s are in one oneof, but a record may have both", other.FullName(), from.Name())
		} else if oneofOf(to) != nil {
			joined[oneofOf(to)] = from
		}
	}
	return c.messages(writer.Messages(), reader.Messages())
}

// oneofOf returns nil for a field that is only optional.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// interchangeable maps each kind to the first of those that have the same encoding ("Updating a Message Type" in the language guide).
var interchangeable = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int64Kind: protoreflect.Int32Kind, protoreflect.Uint32Kind: protoreflect.Int32Kind, protoreflect.Uint64Kind: protoreflect.Int32Kind,
	protoreflect.BoolKind: protoreflect.Int32Kind, protoreflect.EnumKind: protoreflect.Int32Kind, protoreflect.Sint64Kind: protoreflect.Sint32Kind,
	protoreflect.BytesKind: protoreflect.StringKind, protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind, protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
}

func encodingOf(f protoreflect.FieldDescriptor) protoreflect.Kind {
	if k, ok := interchangeable[f.Kind()]; ok {
		return k
	}
	return f.Kind()
}

func (c compared) field(from, to protoreflect.FieldDescriptor) error {
	switch {
	case encodingOf(from) != encodingOf(to):
		return fmt.Errorf("field %d of %s has the type %s instead of %s", to.Number(), to.Parent().FullName(), to.Kind(), from.Kind())
	case from.IsMap() && to.IsMap():
	case from.Message() != nil && from.Message().FullName() != to.Message().FullName():
		return fmt.Errorf("field %d of %s has the type %s instead of %s", to.Number(), to.Parent().FullName(), to.Message().FullName(), from.Message().FullName())
	case from.IsList() != to.IsList() && from.Message() == nil && encodingOf(from) != protoreflect.StringKind:
		return fmt.Errorf("the numeric field %s is repeated in only one of the schemas", to.FullName())
	}
	if from.Message() != nil {
		return c.message(from.Message(), to.Message())
	}
	return nil
}
