package file

import (
	"fmt"
	"io"
	"math"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// RowSink writes rows whose columns are known only at run time, such as the rows of a SQL query. The format is "csv",
// written as by [CSVSink] with values in PostgreSQL's text format, or "parquet", written as by [ParquetSink]. In
// Parquet a decimal must have a declared precision, and intervals, arrays and JSON are written as strings; but see
// [NestedColumns].
func RowSink(dir, format string, columns []table.Column, opts ...SinkOption) *Sink[connector.Row] {
	set := sinkOptions(opts)
	suffix := "." + format
	if format == "csv" {
		suffix += packedSuffix(set.codec)
	}
	s := newSink[connector.Row](format, dir, suffix, set)
	s.texts = nil // some are bytes: the encoders know which
	var err error
	switch format {
	case "csv":
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) { return beginCSVRows(w, columns, &tableOptions{}) }
	case "parquet":
		err = parquetRowSink(s, columns, set.nested != nil)
	default:
		err = fmt.Errorf("file: rows can be written as csv or parquet, but not as %q", format)
	}
	if s.err == nil {
		s.err = err
	}
	return s
}

func checkText(c *table.Column, v string) error {
	if c.Type.Kind != table.Bytes && !validText(v) {
		return fmt.Errorf("the column %q has the string %.40q, which is not valid UTF-8; use the type bytea", c.Name, v)
	}
	return nil
}

func parquetRowSink(s *Sink[connector.Row], columns []table.Column, nested bool) error {
	if s.set.keepOpen {
		return errKeptOpen
	}
	var fields []parquet.Field
	var written []int
	for i, c := range columns {
		field, err := parquetField(c.Name, c.Type, nested)
		if err != nil {
			return err
		}
		if s.set.ids.label(&field) {
			if s.set.nested != nil {
				numberFields(&field, s.set.nested.of[c.Name])
			}
			fields = append(fields, field)
			written = append(written, i)
		}
	}
	s.encoder = func(w io.Writer) (encoder[connector.Row], error) {
		e, err := beginParquet[connector.Row](w, &s.set, fields, nil)
		if err != nil {
			return nil, err
		}
		chunks := &chunkEncoder{parquetEncoder: e}
		for field, i := range written {
			leaf := e.w.Leaf(field)
			addValue := valueAdder(&columns[i])
			add := func(v *connector.Value) error {
				if v.Null {
					return leaf.Null()
				}
				return addValue(leaf, v)
			}
			if fields[field].Fields != nil {
				add = nestedAdder(e.w, field, columns[i])
			}
			chunks.columns = append(chunks.columns, chunkColumn{Column: columns[i], index: i, leaf: leaf, add: add})
			e.adders = append(e.adders, func(_ *parquet.ColumnWriter, p unsafe.Pointer, n int, _ uintptr) (err error) {
				rows := unsafe.Slice((*connector.Row)(p), n)
				for j := 0; j < n && err == nil; j++ {
					err = add(&rows[j][i])
				}
				return err
			})
		}
		return chunks, nil
	}
	return nil
}

// So many digits a decimal may have that is written in 32 and in 64 bits. Iceberg wants the shortest form.
const inInt32, inInt64 = 9, 18

// bytesFor is how many a decimal takes that has more, with its sign.
func bytesFor(digits int) int { return int(math.Ceil((float64(digits)*math.Log2(10) + 1) / 8)) }

// schemaOf is how Parquet has a type (parquet-format's LogicalTypes.md).
func schemaOf(t table.Type) parquet.Schema {
	switch t.Kind {
	case table.Bool:
		return parquet.Schema{Physical: parquet.Bool}
	case table.Int16:
		return parquet.Schema{Physical: parquet.Int32, Meaning: parquet.Signed, Bits: 16}
	case table.Int32:
		return parquet.Schema{Physical: parquet.Int32}
	case table.Int64:
		return parquet.Schema{Physical: parquet.Int64}
	case table.Float32:
		return parquet.Schema{Physical: parquet.Float}
	case table.Float64:
		return parquet.Schema{Physical: parquet.Double}
	case table.Decimal:
		if t.Digits <= inInt32 {
			return parquet.Schema{Physical: parquet.Int32, Meaning: parquet.Decimal, Digits: t.Digits, Scale: t.Scale}
		}
		if t.Digits <= inInt64 {
			return parquet.Schema{Physical: parquet.Int64, Meaning: parquet.Decimal, Digits: t.Digits, Scale: t.Scale}
		}
		return parquet.Schema{Physical: parquet.Fixed, Length: bytesFor(t.Digits), Meaning: parquet.Decimal, Digits: t.Digits, Scale: t.Scale}
	case table.Bytes:
		return parquet.Schema{Physical: parquet.Bytes}
	case table.UUID:
		return parquet.Schema{Physical: parquet.Fixed, Length: 16, Meaning: parquet.UUID}
	case table.Date:
		return parquet.Schema{Physical: parquet.Int32, Meaning: parquet.Date}
	case table.TimeOfDay:
		return parquet.Schema{Physical: parquet.Int64, Meaning: parquet.TimeOfDay, Unit: parquet.Micros, Local: true}
	case table.Timestamp, table.Instant:
		return parquet.Schema{Physical: parquet.Int64, Meaning: parquet.Timestamp, Unit: parquet.Micros, Local: t.Kind == table.Timestamp}
	}
	return parquet.Schema{Physical: parquet.Bytes, Meaning: parquet.Text}
}

// valueAdder is for one file: it has room for the value in hand.
func valueAdder(of *table.Column) func(*parquet.ColumnWriter, *connector.Value) error {
	switch of.Type.Kind {
	case table.Bool:
		return func(c *parquet.ColumnWriter, v *connector.Value) error { return c.Bool(v.Integer != 0) }
	case table.Int16, table.Int32, table.Date:
		return func(c *parquet.ColumnWriter, v *connector.Value) error {
			if v.Integer < math.MinInt32 || v.Integer > math.MaxInt32 {
				return fmt.Errorf("the column %q has the value %d, which is out of range for %s", of.Name, v.Integer, of.Type)
			}
			return c.Int32(int32(v.Integer))
		}
	case table.Int64, table.Timestamp, table.Instant:
		return func(c *parquet.ColumnWriter, v *connector.Value) error { return c.Int64(v.Integer) }
	case table.Float32:
		return func(c *parquet.ColumnWriter, v *connector.Value) error { return c.Float(float32(v.Float)) }
	case table.Float64:
		return func(c *parquet.ColumnWriter, v *connector.Value) error { return c.Double(v.Float) }
	case table.Decimal, table.UUID, table.TimeOfDay:
		return parsedAdder(of)
	}
	return func(c *parquet.ColumnWriter, v *connector.Value) error {
		if err := checkText(of, v.Text); err != nil {
			return err
		}
		return c.Text(v.Text)
	}
}

// parsedAdder is for values that a row has as text, and a file does not.
func parsedAdder(of *table.Column) func(*parquet.ColumnWriter, *connector.Value) error {
	t := of.Type
	one := table.NewVector(t.Kind.Store(), 1)
	return func(c *parquet.ColumnWriter, v *connector.Value) error {
		switch err := one.SetText(t, 0, v.Text); {
		case err != nil:
			return fmt.Errorf("the column %q: %w", of.Name, err)
		case t.Kind == table.UUID:
			return c.Text(one.Texts[0])
		case t.Kind == table.TimeOfDay:
			return c.Int64(one.Integers[0])
		case t.Digits <= inInt32:
			return c.Int32(int32(one.Numbers[0].Low))
		case t.Digits <= inInt64:
			return c.Int64(int64(one.Numbers[0].Low))
		}
		return addWideDecimal(c, one.Numbers[0], bytesFor(t.Digits))
	}
}
