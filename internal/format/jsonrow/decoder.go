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
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// Decoder converts JSON objects to rows of vectors. It belongs to one goroutine.
type Decoder struct {
	members *jsonvalue.Members
	values  [][]byte // of the current object, by column of the schema
	fields  []field
	decoded bool // at least one object
}

// field is a column that is read.
type field struct {
	table.Column
	index int // in the schema
	set   Setter
	// found indicates that an object has had the key. The others say what [Decoder.RemarkMissing] has reported.
	found, remarked, settled bool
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
		d.fields = append(d.fields, field{Column: s.Columns[i], index: i, set: setterOf(s.Columns[i].Type)})
	}
	return d
}

// ErrBlank is returned by [Decoder.Decode] for a text that is empty or only white space.
var ErrBlank = errors.New("it is blank")

// UnknownKey returns a key of the last object that is not a column, or "". For an inferred schema, only the columns that
// are read count.
func (d *Decoder) UnknownKey() string { return d.members.Unmatched() }

// Decode sets a row of vectors, which must have their Nulls allocated, to the values of an object. The row's strings share
// memory with text, which must not be modified afterwards.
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
		return syntaxError(text)
	}
	for i := range d.fields {
		f, v := &d.fields[i], &into[i]
		value := d.values[f.index]
		f.found = f.found || value != nil
		if v.Nulls[row] = value == nil || value[0] == 'n'; !v.Nulls[row] {
			if err := f.set(v, row, value); err != nil {
				return fmt.Errorf("column %q: %w", f.Name, err)
			}
		} else if !f.Optional {
			return fmt.Errorf("column %q has no value, but is declared NOT NULL", f.Name)
		}
	}
	d.decoded = true
	return nil
}

// syntaxError says where a text that begins like an object stops being JSON.
func syntaxError(text []byte) error {
	const message = "it is not a JSON object"
	invalid, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, &struct{}{}))
	if !ok || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return errors.New(message)
	}
	rest := text[min(max(int(invalid.Offset)-1, 0), len(text)):]
	for _, token := range []string{"NaN", "Infinity"} {
		if bytes.HasPrefix(rest, []byte(token)) {
			return fmt.Errorf("%s: it has %s at byte %d, which JSON does not allow; write null, or put it in quotes", message, token, invalid.Offset)
		}
	}
	return fmt.Errorf("%s: %w at byte %d", message, invalid, invalid.Offset)
}
