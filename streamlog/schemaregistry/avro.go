package schemaregistry

import (
	"fmt"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/internal/format/avrorow"
)

type avroSchema struct {
	text   string
	parsed *avro.Schema
	rows   *avrorow.Schema
}

func compileAvro(text string, references []reference) (_ schema, err error) {
	var texts []string
	for _, r := range references {
		texts = append(texts, r.text)
	}
	s := &avroSchema{text: text}
	if s.rows, err = avrorow.Parse(text, texts...); err == nil {
		s.parsed, err = avrorow.ParseLibrary(text, texts...)
	}
	return s, err
}

func (s *avroSchema) canonical() []byte {
	return canonicalJSON(s.text, func(document any) any { return normaliseAvro(document, "") })
}

func (s *avroSchema) reads(writer schema) error {
	if w, ok := writer.(*avroSchema); ok {
		return avro.CheckCompatibility(w.parsed, s.parsed)
	}
	return errOtherType
}

func (s *avroSchema) validator() func([]byte) error {
	if string(s.parsed.Canonical()) == `"bytes"` { // Confluent's serializers write such a value without its length.
		return func([]byte) error { return nil }
	}
	decoder := s.rows.NewDecoder(s.rows.Columns())
	row := oneRow(s.rows.Columns())
	return func(data []byte) error {
		rest, err := decoder.Decode(data, row, 0)
		if err == nil && len(rest) > 0 {
			return fmt.Errorf("%d bytes follow the Avro record", len(rest))
		}
		return err
	}
}
