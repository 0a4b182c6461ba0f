package file

import (
	"compress/flate"
	"fmt"
	"io"
	"reflect"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/table"
)

// AvroSink writes structs to Avro object container files in the directory dir. The schema is derived from the struct,
// whose tags (`avro:"name,timestamp-micros"`) are those of github.com/twmb/avro. A time.Time has millisecond precision
// unless its tag specifies otherwise.
func AvroSink[T any](dir string, opts ...SinkOption) *Sink[T] {
	set := sinkOptions(opts)
	s := newSink[T]("avro", dir, ".avro", set)
	schema, err := avro.SchemaFor[T]()
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("file: Avro does not support the type %s: %w", reflect.TypeFor[T](), err)
	}
	s.encoder = func(w io.Writer) (encoder[T], error) {
		ow, err := beginAvro(w, schema, &set)
		return &avroEncoder[T]{ow}, err
	}
	return s
}

func beginAvro(w io.Writer, schema *avro.Schema, set *sinkSettings) (*ocf.Writer, error) {
	var opts []ocf.WriterOpt
	switch set.codec {
	case Gzip:
		opts = append(opts, ocf.WithCodec(ocf.DeflateCodec(flate.BestSpeed)))
	case Zstd:
		c, err := ocf.ZstdCodec([]zstd.EOption{zstd.WithEncoderLevel(zstd.SpeedFastest)}, nil)
		if err != nil {
			return nil, fmt.Errorf("creating a zstd encoder: %w", err)
		}
		opts = append(opts, ocf.WithCodec(c))
	}
	ow, err := ocf.NewWriter(w, schema, opts...)
	if err != nil {
		return nil, fmt.Errorf("writing the Avro header: %w", err)
	}
	return ow, nil
}

type avroEncoder[T any] struct{ w *ocf.Writer }

func (e *avroEncoder[T]) encode(v *T) error { return e.w.Encode(v) }

// buffered is at most a block of 64 KB, which is not worth counting.
func (e *avroEncoder[T]) buffered() int64 { return 0 }

func (e *avroEncoder[T]) pause() error { return e.w.Flush() }

func (e *avroEncoder[T]) finish() error { return e.w.Close() }

// avroRowSink makes a sink write rows with the schema that is derived from their columns.
func avroRowSink(s *Sink[connector.Row], columns []table.Column) error {
	text, err := avrorow.Derive(columns, func(string, table.Kind) bool { return false })
	if err != nil {
		return err
	}
	schema, err := avrorow.Parse(text)
	s.encoder = func(w io.Writer) (_ encoder[connector.Row], err error) {
		e := &avroRows{columns: columns}
		for range columns {
			e.vectors = append(e.vectors, newScratchValue().Vector)
		}
		if e.records, err = schema.NewEncoder(columns); err == nil {
			e.w, err = beginAvro(w, avro.MustParse(text), &s.set) // Derive has parsed it.
		}
		return e, err
	}
	return err
}

type avroRows struct {
	avroEncoder[connector.Row]
	records *avrorow.Encoder
	columns []table.Column
	vectors []table.Vector
	record  []byte
}

func (e *avroRows) encode(row *connector.Row) (err error) {
	for i, v := range *row {
		if err := (&scratchValue{e.vectors[i]}).set(&e.columns[i], v); err != nil {
			return err
		}
	}
	if e.record, err = e.records.Append(e.record[:0], e.vectors, 0); err == nil {
		_, err = e.w.Write(e.record)
	}
	return err
}
