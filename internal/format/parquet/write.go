package parquet

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Writer writes a file. A flat row is one value, or null, given to each of its Columns; Flush ends a row group.
type Writer struct {
	Columns []*ColumnWriter

	fields   []Field
	elements int // of the schema, without its root
	w        io.Writer
	at       int64
	codec    Codec
	by       string
	groups   []writtenGroup
	rows     int64
}

type writtenGroup struct {
	rows, start int64
	chunks      []writtenChunk
}

// writtenChunk is what the footer says of one.
type writtenChunk struct {
	start, data      int64 // of the dictionary or of the first page, and of the first page
	packed, unpacked int64
	values, nulls    int64
	dictionary       bool
	plain            bool // there are pages without the dictionary
	least, greatest  []byte
}

// CreatedBy names a version of Weir in the form that parquet.thrift wants of FileMetaData.created_by. By it readers know
// whose mistakes to expect. What the go command puts in brackets, such as "(devel)", is no version.
func CreatedBy(version, build string) string {
	return fmt.Sprintf("weir version %s (build %s%s)", cmp.Or(strings.Trim(version, "()"), "unknown"), cmp.Or(build, "unknown"), completeBounds)
}

// completeBounds ends the build in the name of a writer whose statistics include the greatest 64-bit integer. The version
// cannot tell, since it is often unknown.
const completeBounds = "+stats2"

// NewWriter begins a file of flat columns. by names the program: see [CreatedBy].
func NewWriter(w io.Writer, columns []Schema, codec Codec, by string) (*Writer, error) {
	fields := make([]Field, len(columns))
	for i, s := range columns {
		fields[i].Schema = s
	}
	return NewNestedWriter(w, fields, codec, by)
}

// NewNestedWriter begins a file whose rows are added by [Writer.WriteJSON].
func NewNestedWriter(w io.Writer, fields []Field, codec Codec, by string) (_ *Writer, err error) {
	if _, err := codec.pack(nil, nil); err != nil {
		return nil, err
	}
	f := &Writer{w: w, codec: codec, by: by}
	if f.fields, err = f.addColumns(fields, nil, levels{}); err != nil {
		return nil, err
	}
	return f, f.write([]byte(magic))
}

// addColumns adds a column for each leaf, and returns a copy of the fields in which each leaf has its column's number.
func (f *Writer) addColumns(fields []Field, path []string, parent levels) (_ []Field, err error) {
	fields = slices.Clone(fields)
	for i := range fields {
		field := &fields[i]
		f.elements++
		path := append(slices.Clip(path), field.Name)
		highest := parent.within(field)
		s := field.Schema
		if field.Fields != nil {
			if field.Fields, err = f.addColumns(field.Fields, path, highest); err != nil {
				return nil, err
			}
			continue
		}
		if s.Physical < Bool || s.Physical > Fixed || s.Physical == Int96 || s.Physical == Fixed && s.Length <= 0 {
			return nil, fmt.Errorf("%w: writing the column %q as %s", ErrUnsupported, s.Name, s.Physical)
		}
		s.Optional = highest.definition > 0 // it has entries without a value
		c := newColumnWriter(s, f.codec)
		c.path = path
		if len(path) > 1 || field.Repeated {
			c.nested = &leafLevels{highest: highest}
		}
		field.leaf, f.Columns = len(f.Columns), append(f.Columns, c)
	}
	return fields, nil
}

func (f *Writer) write(b []byte) error {
	n, err := f.w.Write(b)
	f.at += int64(n)
	return err
}

// Buffered is what the row group in hand has in memory.
func (f *Writer) Buffered() int64 {
	n := int64(0)
	for _, c := range f.Columns {
		n += c.buffered()
	}
	return n
}

// Flush ends the row group, and writes it.
func (f *Writer) Flush() error {
	if len(f.Columns) == 0 || f.Columns[0].rows == 0 {
		return nil
	}
	g := writtenGroup{rows: f.Columns[0].wholeRows(), start: f.at}
	for _, c := range f.Columns {
		if c.wholeRows() != g.rows {
			return fmt.Errorf("parquet: the column %q has %d rows and not %d", c.schema.Name, c.wholeRows(), g.rows)
		}
		chunk, err := c.finish(f)
		if err != nil {
			return fmt.Errorf("parquet: the column %q: %w", c.schema.Name, err)
		}
		g.chunks = append(g.chunks, chunk)
	}
	f.groups = append(f.groups, g)
	f.rows += g.rows
	return nil
}

// Close writes what is left, and the footer. It does not close what it writes to.
func (f *Writer) Close() error {
	if err := f.Flush(); err != nil {
		return err
	}
	footer := f.footer()
	if len(footer) > maxFooter {
		return errors.New("parquet: the file has too many row groups")
	}
	footer = binary.LittleEndian.AppendUint32(footer, uint32(len(footer)))
	return f.write(append(footer, magic...))
}

func (f *Writer) footer() []byte {
	w := &thriftWriter{}
	w.begin()
	w.i32(1, 2)
	w.list(2, thriftStruct, 1+f.elements)
	w.begin()
	w.text(4, "schema")
	w.i32(5, int32(len(f.fields)))
	w.end()
	for i := range f.fields {
		writeElement(w, &f.fields[i])
	}
	w.i64(3, f.rows)
	w.list(4, thriftStruct, len(f.groups))
	for i := range f.groups {
		f.writeGroup(w, &f.groups[i], i)
	}
	w.text(6, f.by)
	w.list(7, thriftStruct, len(f.Columns)) // by which order the least and greatest values are found
	for range f.Columns {
		w.begin()
		w.empty(1)
		w.end()
	}
	w.end()
	return w.b
}

// writeElement writes a field, followed by its own fields.
func writeElement(w *thriftWriter, f *Field) {
	s := &f.Schema
	w.begin()
	if f.Fields == nil {
		w.i32(1, int32(s.Physical))
	}
	if s.Physical == Fixed {
		w.i32(2, int32(s.Length))
	}
	repetition := int32(0)
	if f.Repeated {
		repetition = 2
	} else if s.Optional {
		repetition = 1
	}
	w.i32(3, repetition)
	w.text(4, s.Name)
	if f.Fields != nil {
		w.i32(5, int32(len(f.Fields)))
	}
	if c := s.converted(); c >= 0 {
		w.i32(6, c)
	}
	if s.Meaning == Decimal {
		w.i32(7, int32(s.Scale))
		w.i32(8, int32(s.Digits))
	}
	if s.ID != 0 {
		w.i32(9, s.ID)
	}
	writeLogical(w, s)
	w.end()
	for i := range f.Fields {
		writeElement(w, &f.Fields[i])
	}
}

// converted is the older name of the meaning, for older readers; -1 where it has none.
func (s *Schema) converted() int32 {
	size := map[int]int32{8: 0, 16: 1, 32: 2, 64: 3}[s.Bits]
	switch s.Meaning {
	case Text:
		return 0
	case Map:
		return 1
	case List:
		return 3
	case Decimal:
		return 5
	case Date:
		return 6
	case TimeOfDay, Timestamp:
		if s.Unit == Nanos || s.Local {
			return -1
		}
		c := int32(7)
		if s.Meaning == Timestamp {
			c = 9
		}
		if s.Unit == Micros {
			c++
		}
		return c
	case Unsigned:
		return 11 + size
	case Signed:
		return 15 + size
	}
	return -1
}

func writeLogical(w *thriftWriter, s *Schema) {
	id := map[Meaning]int16{Text: 1, Map: 2, List: 3, Decimal: 5, Date: 6, TimeOfDay: 7, Timestamp: 8, Unsigned: 10, Signed: 10, UUID: 14}[s.Meaning]
	if id == 0 {
		return
	}
	w.nested(10)
	w.nested(id)
	switch s.Meaning {
	case Decimal:
		w.i32(1, int32(s.Scale))
		w.i32(2, int32(s.Digits))
	case TimeOfDay, Timestamp:
		w.bool(1, !s.Local)
		w.nested(2)
		w.empty(map[Unit]int16{Millis: 1, Micros: 2, Nanos: 3}[s.Unit])
		w.end()
	case Unsigned, Signed:
		w.field(1, thriftByte)
		w.b = append(w.b, byte(s.Bits))
		w.bool(2, s.Meaning == Signed)
	}
	w.end()
	w.end()
}

func (f *Writer) writeGroup(w *thriftWriter, g *writtenGroup, number int) {
	w.begin()
	w.list(1, thriftStruct, len(g.chunks))
	packed, unpacked := int64(0), int64(0)
	for i := range g.chunks {
		packed += g.chunks[i].packed
		unpacked += g.chunks[i].unpacked
		f.writeChunk(w, &g.chunks[i], f.Columns[i])
	}
	w.i64(2, unpacked)
	w.i64(3, g.rows)
	w.i64(5, g.start)
	w.i64(6, packed)
	if number < 1<<15 {
		w.field(7, thriftI16)
		w.number(int64(number))
	}
	w.end()
}

func (f *Writer) writeChunk(w *thriftWriter, c *writtenChunk, column *ColumnWriter) {
	w.begin()
	w.i64(2, 0) // a place that readers are to ignore
	w.nested(3)
	w.i32(1, int32(column.schema.Physical))
	encodings := []int64{encRLE}
	if c.plain || c.dictionary {
		encodings = append(encodings, encPlain)
	}
	if c.dictionary {
		encodings = append(encodings, encDictionary)
	}
	slices.Sort(encodings)
	w.list(2, thriftI32, len(encodings))
	for _, e := range encodings {
		w.number(e)
	}
	w.list(3, thriftBinary, len(column.path))
	for _, name := range column.path {
		w.bytes(name)
	}
	w.i32(4, int32(f.codec))
	w.i64(5, c.values)
	w.i64(6, c.unpacked)
	w.i64(7, c.packed)
	w.i64(9, c.data)
	if c.dictionary {
		w.i64(11, c.start)
	}
	w.nested(12)
	w.i64(3, c.nulls)
	if c.least != nil {
		w.text(5, string(c.greatest))
		w.text(6, string(c.least))
		w.bool(7, true)
		w.bool(8, true)
	}
	w.end()
	w.end()
	w.end()
}
