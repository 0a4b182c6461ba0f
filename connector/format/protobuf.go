package format

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/internal/format/protorow"
	"github.com/weirflow/weir/table"
)

func openProtobuf(o *options) codec {
	c := openFixed(o, protobufLanguage(o))
	if c.text == "" { // Guessing the field numbers could put values into the wrong columns.
		o.fail("schema-file", "is missing: set it to the path of the .proto file, or '%s' to its text", o.name("schema"))
	}
	return c
}

func protobufLanguage(o *options) language {
	_, files := o.schemaText()
	name, option := cmp.Or(o.get("message"), o.get("message-class-name")), o.name("message")
	return language{sr.TypeProtobuf, func(text string, references []reference) (schema, error) {
		f, err := protorow.Parse(text, func(path string) string {
			if i := slices.IndexFunc(references, func(r reference) bool { return r.name == path }); i >= 0 {
				return references[i].text
			}
			return files(path)
		})
		return &protobufSchema{f, name, option, o.format != "protobuf", o.layout.Sample}, err
	}, protorow.Derive}
}

type protobufSchema struct {
	file   *protorow.File
	name   string // of the table's message, rootMessage, or "" for the first
	option string // that has the name
	// indexed indicates that each value begins with the indexes of its message in the file.
	indexed bool
	sample  []byte // see [Layout.Sample]
}

// rootMessage selects the only message of a file that is not a part of another.
const rootMessage = "*"

const maxMessageNesting = 100

// resolvedName returns the name of the table's message.
func (s *protobufSchema) resolvedName() (string, error) {
	if s.name != rootMessage {
		return s.name, nil
	}
	roots := s.file.Roots()
	if len(roots) != 1 {
		return "", fmt.Errorf("the Protobuf schema has the independent messages %q; select one in CREATE TABLE … WITH (…, '%s' = 'name')", roots, s.option)
	}
	return roots[0], nil
}

func (s *protobufSchema) message() (m *protorow.Message, path []int, err error) {
	name, err := s.resolvedName()
	if err == nil && s.indexed && hasSchemaID(s.sample) {
		path, _, err = new(sr.ConfluentHeader).DecodeIndex(s.sample[headerSize:], maxMessageNesting)
	} else if err == nil {
		path, err = s.file.Path(name)
	}
	if err == nil {
		m, err = s.file.Message(path)
	}
	return m, path, err
}

func (s *protobufSchema) columns() ([]table.Column, error) {
	m, _, err := s.message()
	if err != nil {
		return nil, err
	}
	return m.Columns(), nil
}

func (s *protobufSchema) decoder(reader schema, all, read []table.Column) (decodeFunc, error) {
	own, _, err := cmp.Or[schema](reader, s).(*protobufSchema).message()
	if err != nil && !s.indexed {
		return nil, err
	} else if !s.indexed {
		return own.NewDecoder(nil, read).Decode, nil
	}
	type variant struct {
		indexes []byte
		decoder *protorow.Decoder
	}
	var variants []variant // at most one for each message of the file
	return func(data []byte, into []table.Vector, row int) error {
		for _, v := range variants {
			if rest, ok := bytes.CutPrefix(data, v.indexes); ok {
				return v.decoder.Decode(rest, into, row)
			}
		}
		m, rest, err := s.indexedMessage(data, all)
		if err != nil {
			return err
		}
		d := m.NewDecoder(own, read)
		variants = append(variants[:min(len(variants), maxSchemas)], variant{bytes.Clone(data[:len(data)-len(rest)]), d})
		return d.Decode(rest, into, row)
	}, nil
}

// indexedMessage returns the message that the indexes at the start of a value select.
func (s *protobufSchema) indexedMessage(data []byte, all []table.Column) (m *protorow.Message, rest []byte, err error) {
	path, rest, err := new(sr.ConfluentHeader).DecodeIndex(data, maxMessageNesting)
	if err != nil {
		return nil, nil, fmt.Errorf("its Protobuf message indexes are not valid: %w", err)
	}
	if m, err = s.file.Message(path); err != nil {
		return nil, nil, err
	}
	// The table's message is absent from the file of a schema in which it had another name.
	if name, err := s.resolvedName(); err == nil && name != "" {
		if own, err := s.file.Path(name); err == nil && !slices.Equal(path, own) {
			return nil, nil, fmt.Errorf("its Protobuf message, with the fields %q, is not the table's message %s", names(m.Columns()), name)
		}
	}
	if !slices.ContainsFunc(all, func(c table.Column) bool { return find(m.Columns(), c.Name) >= 0 }) {
		return nil, nil, fmt.Errorf("its Protobuf message has the fields %q, none of which is a column; "+
			"select the message with 'protobuf-confluent.message', or declare these columns", names(m.Columns()))
	}
	return m, rest, nil
}

func (s *protobufSchema) encoder(all []table.Column) (encodeFunc, error) {
	m, path, err := s.message()
	if err != nil {
		return nil, err
	}
	var indexes []byte
	if s.indexed {
		header, _ := new(sr.ConfluentHeader).AppendEncode(nil, 0, path) // It never fails.
		indexes = header[headerSize:]
	}
	e, err := m.NewEncoder(all)
	return func(b []byte, from []table.Vector, row int) ([]byte, error) {
		return e.Append(append(b, indexes...), from, row)
	}, err
}
