// Package jsonrow converts between JSON objects and chunks. Files and message streams share its decoder, so the same
// bytes give the same rows in a backfill and in a live job.
//
// With a declared schema:
//
//  1. A key matches the column with exactly its name or, if there is none, the first column that differs only in case.
//  2. A missing key and null are NULL, which is an error in a NOT NULL column.
//  3. A value is converted as by CAST. A timestamp with an offset is converted to UTC, whatever the column's type.
//
// With an inferred schema, keys match exactly, and a value of another type than the column's is an error: converting it
// could lose data that the user has not agreed to lose.
package jsonrow

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// Decoder appends JSON objects to a chunk. It belongs to one goroutine.
type Decoder struct {
	members *jsonvalue.Members
	values  [][]byte // of the current object, by column of the schema
	fields  []field
	chunk   table.Chunk
}

// field is a column that is read.
type field struct {
	table.Column
	index int // in the schema
	set   Setter
}

// Declared returns a decoder of the given columns, which must exist in a schema that the user has declared.
func Declared(s *table.Schema, columns []string) *Decoder {
	return newDecoder(s, columns, jsonvalue.FoldedMembersOf(s.Names()...), CastTo)
}

// Convert replaces the setter of the i-th column that is read.
func (d *Decoder) Convert(i int, set Setter) { d.fields[i].set = set }

// Inferred returns a decoder of the given columns, which must exist in a schema that was inferred from the data.
func Inferred(s *table.Schema, columns []string) *Decoder {
	var read table.Schema // An inferred schema may have thousands of other columns.
	for _, name := range columns {
		read.Columns = append(read.Columns, s.Columns[s.Find(name)])
	}
	return newDecoder(&read, columns, jsonvalue.MembersOf(read.Names()...), strictly)
}

func newDecoder(s *table.Schema, columns []string, members *jsonvalue.Members, setterOf func(table.Type) Setter) *Decoder {
	d := &Decoder{members: members, values: make([][]byte, len(s.Columns))}
	for _, name := range columns {
		i := s.Find(name)
		d.fields = append(d.fields, field{s.Columns[i], i, setterOf(s.Columns[i].Type)})
	}
	return d
}

// Begin starts a chunk to which at most n objects are appended.
func (d *Decoder) Begin(n int) {
	d.chunk = table.Chunk{Columns: make([]table.Vector, len(d.fields))}
	for i := range d.fields {
		d.chunk.Columns[i] = table.NewVector(d.fields[i].Type.Kind.Store(), n)
		d.chunk.Columns[i].Nulls = make([]bool, n)
	}
}

// Append adds the row of an object. It adds no row if the text is blank, or if it returns an error. The chunk's strings
// share memory with text, which must not be modified afterwards.
func (d *Decoder) Append(text []byte) error {
	err := d.Decode(text, d.chunk.Columns, d.chunk.Rows)
	if err == nil {
		d.chunk.Rows++
	} else if errors.Is(err, ErrBlank) {
		return nil
	}
	return err
}

// ErrBlank is returned by [Decoder.Decode] for a text that is empty or only white space.
var ErrBlank = errors.New("it is blank")

// UnknownKey returns a key of the last object that is not a column, or "". For an inferred schema, only the columns that
// are read count.
func (d *Decoder) UnknownKey() string { return d.members.Unmatched() }

// Decode is like Append, but sets a row of the caller's vectors, which must have their Nulls allocated.
func (d *Decoder) Decode(text []byte, into []table.Vector, row int) error {
	if !d.members.Find(text, d.values) {
		if len(bytes.Trim(text, " \t\r\n")) == 0 {
			return ErrBlank
		}
		if !utf8.Valid(text) {
			return errors.New("it is not a JSON object: it is not valid UTF-8")
		}
		if rest := bytes.TrimLeft(text, "\ufeff"); len(rest) < len(text) {
			return d.Decode(rest, into, row)
		}
		return errors.New("it is not a JSON object")
	}
	for i := range d.fields {
		f, v := &d.fields[i], &into[i]
		value := d.values[f.index]
		if v.Nulls[row] = value == nil || value[0] == 'n'; !v.Nulls[row] {
			if err := f.set(v, row, value); err != nil {
				return fmt.Errorf("column %q: %w", f.Name, err)
			}
		} else if !f.Optional {
			return fmt.Errorf("column %q has no value, but is declared NOT NULL", f.Name)
		}
	}
	return nil
}

// Rows returns the number of rows that were added since Begin.
func (d *Decoder) Rows() int { return d.chunk.Rows }

// End appends the chunk to chunks, unless it has no rows.
func (d *Decoder) End(chunks []table.Chunk) []table.Chunk {
	c := d.chunk
	d.chunk = (table.Chunk{})
	if c.Rows == 0 {
		return chunks
	}
	for i := range c.Columns {
		c.Columns[i] = c.Columns[i].First(c.Rows)
	}
	return append(chunks, c)
}
