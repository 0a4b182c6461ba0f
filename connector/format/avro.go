package format

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/table"
)

func openAvro(o *options) codec { return openFixed(o, avroLanguage(o)) }

func avroLanguage(o *options) language {
	inMillis := func(path string, k table.Kind) bool {
		if strings.HasPrefix(o.format, "debezium-") {
			_, path, _ = strings.Cut(path, ".") // before or after
		}
		digits, declared := o.layout.Precisions[strings.ToLower(path)]
		// Without a registry nothing tells the unit, and Flink stores every TIME in milliseconds.
		return declared && digits <= 3 || !declared && k == table.TimeOfDay && o.format == "avro"
	}
	return language{sr.TypeAvro, parseAvro, func(columns []table.Column) (string, error) { return avrorow.Derive(columns, inMillis) }}
}

type avroSchema struct{ *avrorow.Schema }

func parseAvro(text string, references []reference) (schema, error) {
	texts := make([]string, len(references))
	for i, r := range references {
		texts[i] = r.text
	}
	s, err := avrorow.Parse(text, texts...)
	return avroSchema{s}, err
}

func (s avroSchema) columns() ([]table.Column, error) { return s.Columns(), nil }

// named returns some of the columns with the names of their fields. The schema of a key is often just "string".
func (s avroSchema) named(all, some []table.Column) []table.Column {
	if len(some) == 1 && isPrimitive(s.Columns(), all) {
		return []table.Column{{Name: avrorow.ValueColumn, Type: some[0].Type, Optional: some[0].Optional}}
	}
	return some
}

func (s avroSchema) decoder(reader schema, all, read []table.Column) (decodeFunc, error) {
	own := cmp.Or[schema](reader, s).(avroSchema).Schema
	if !s.Resolve(own, s.named(all, all)).Matches() {
		return rejectUnrelated(s.Columns()), nil
	}
	d := s.Resolve(own, s.named(all, read))
	return func(data []byte, into []table.Vector, row int) error {
		rest, err := d.Decode(data, into, row)
		if err == nil && len(rest) > 0 {
			return fmt.Errorf("%d bytes follow the Avro record, so it was written with another schema", len(rest))
		}
		return err
	}, nil
}

func (s avroSchema) encoder(all []table.Column) (encodeFunc, error) {
	e, err := s.NewEncoder(s.named(all, all))
	return e.Append, err
}
