package parquet

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"time"
)

// leafLevels holds the levels of the current page of a column that is not flat.
type leafLevels struct {
	highest                  levels
	repetitions, definitions []uint32
	repeated                 int64 // the entries of the row group that do not begin a row
}

// flush appends the encoded levels to a page, and forgets them.
func (l *leafLevels) flush(b []byte) []byte {
	if l.highest.repetition > 0 {
		b = appendLevels(b, l.repetitions, l.highest.repetition)
	}
	if l.highest.definition > 0 {
		b = appendLevels(b, l.definitions, l.highest.definition)
	}
	l.repetitions, l.definitions = l.repetitions[:0], l.definitions[:0]
	return b
}

// appendLevels appends levels after their length in bytes.
func appendLevels(b []byte, levels []uint32, highest uint32) []byte {
	at := len(b)
	b = appendHybrid(append(b, 0, 0, 0, 0), levels, uint(bits.Len32(highest)))
	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

// WriteJSON adds a row that is given as a JSON object, in the form of [Footer.ReadJSON]. A missing member is null.
// Leaves may also be unsigned integers and floats; timestamps in microseconds, given in RFC 3339; and byte arrays
// that are not [Text], given in base64. After an error the writer must not be used.
func (f *Writer) WriteJSON(row []byte) error {
	d := json.NewDecoder(bytes.NewReader(row))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return fmt.Errorf("parquet: a row: %w", err)
	}
	return f.content(&Field{Fields: f.fields}, v, levels{}, 0)
}

// WriteField adds the value of one top-level field to the current row. A group is a map[string]any, a list is a []any,
// a map is a list of groups with "key" and "value", and a leaf is a func(*ColumnWriter) error that adds one value.
func (f *Writer) WriteField(field int, v any) error { return f.shred(&f.fields[field], v, levels{}, 0) }

// Leaf returns the column of a top-level field that is flat.
func (f *Writer) Leaf(field int) *ColumnWriter { return f.Columns[f.fields[field].leaf] }

// shred writes a field's value to its leaves. at has the levels of the next entry, and depth counts the repeated
// fields above this one.
func (f *Writer) shred(field *Field, v any, at levels, depth uint32) error {
	if !field.Repeated {
		switch {
		case v != nil:
			return f.content(field, v, at.within(field), depth)
		case field.Optional:
			return f.absent(field, at)
		}
		return fmt.Errorf("parquet: the column %q is required, and a value is null", field.Name)
	}
	entries, ok := v.([]any)
	if !ok {
		return fmt.Errorf("parquet: the column %q is repeated, and a value is not an array", field.Name)
	}
	if len(entries) == 0 {
		return f.absent(field, at)
	}
	at.definition++
	for _, entry := range entries {
		if err := f.content(field, entry, at, depth+1); err != nil {
			return err
		}
		at.repetition = depth + 1
	}
	return nil
}

// content writes a field that is present.
func (f *Writer) content(field *Field, v any, at levels, depth uint32) error {
	switch {
	case field.Fields == nil:
		if add, ok := v.(func(*ColumnWriter) error); ok {
			return add(f.entry(field, at))
		}
		if err := f.entry(field, at).json(v); err != nil {
			return fmt.Errorf("parquet: the column %q: %w", field.Name, err)
		}
		return nil
	case field.isCollection():
		if elements, ok := v.([]any); ok && field.wrapsElement() {
			for i, e := range elements {
				elements[i] = map[string]any{field.Fields[0].Fields[0].Name: e}
			}
		}
		return f.shred(&field.Fields[0], v, at, depth)
	}
	members, ok := v.(map[string]any)
	if !ok {
		return fmt.Errorf("parquet: the column %q is a group, and a value is not an object", field.Name)
	}
	for i := range field.Fields {
		if err := f.shred(&field.Fields[i], members[cmp.Or(field.Fields[i].Key, field.Fields[i].Name)], at, depth); err != nil {
			return err
		}
	}
	return nil
}

// absent gives each leaf of a field an entry without a value.
func (f *Writer) absent(field *Field, at levels) error {
	if field.Fields == nil {
		return f.entry(field, at).Null()
	}
	for i := range field.Fields {
		if err := f.absent(&field.Fields[i], at); err != nil {
			return err
		}
	}
	return nil
}

// entry notes the levels of a leaf's next entry, and returns its column.
func (f *Writer) entry(leaf *Field, at levels) *ColumnWriter {
	c := f.Columns[leaf.leaf]
	c.addLevels(at)
	return c
}

func (c *ColumnWriter) addLevels(at levels) {
	if l := c.nested; l != nil {
		l.repetitions, l.definitions = append(l.repetitions, at.repetition), append(l.definitions, at.definition)
		if at.repetition > 0 {
			l.repeated++
		}
	}
}

// json adds a value that encoding/json has decoded.
func (c *ColumnWriter) json(v any) error {
	s := &c.schema
	switch v := v.(type) {
	case bool:
		if s.Physical == Bool {
			return c.Bool(v)
		}
	case json.Number:
		if c.width > 0 {
			return c.parsed(string(v))
		}
	case string:
		switch {
		case s.Physical == Bytes && s.Meaning == Text:
			return c.Text(v)
		case s.Physical == Bytes:
			b, err := base64.StdEncoding.DecodeString(v)
			return errors.Join(err, c.Text(string(b)))
		case s.Meaning == Timestamp && s.Unit == Micros:
			t, err := time.Parse(time.RFC3339Nano, v)
			return errors.Join(err, c.Int64(t.UnixMicro()))
		}
	}
	return fmt.Errorf("a value is not of type %s", s.Type())
}

func (c *ColumnWriter) parsed(number string) (err error) {
	var n int64
	switch p := c.schema.Physical; {
	case p == Float:
		v, err := strconv.ParseFloat(number, 32)
		return errors.Join(err, c.Float(float32(v)))
	case p == Double:
		v, err := strconv.ParseFloat(number, 64)
		return errors.Join(err, c.Double(v))
	case c.schema.Meaning == Unsigned:
		var u uint64
		u, err = strconv.ParseUint(number, 10, 8*c.width)
		n = int64(u)
	default:
		n, err = strconv.ParseInt(number, 10, 8*c.width)
	}
	if c.schema.Physical == Int32 {
		return errors.Join(err, c.Int32(int32(n)))
	}
	return errors.Join(err, c.Int64(n))
}
