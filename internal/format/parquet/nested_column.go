package parquet

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// Field returns the schema of a top-level column, including the fields within it.
func (f *Footer) Field(column int) (*Field, error) {
	fields, _, err := nest(f.elements[1:], f.elements[0].children, 0, new(int))
	if err != nil {
		return nil, err
	}
	name := f.Columns[column].Name
	if i := slices.IndexFunc(fields, func(f Field) bool { return f.Name == name }); i >= 0 {
		return &fields[i], nil
	}
	return nil, fmt.Errorf("%w: the column %q is a group without fields", ErrUnsupported, name)
}

// Entry returns the key and the value of a map. Both are nil if f is not a map.
func (f *Field) Entry() (key, value *Field) {
	if f.Meaning != Map || !f.isCollection() || len(f.Fields[0].Fields) != 2 {
		return nil, nil
	}
	return &f.Fields[0].Fields[0], &f.Fields[0].Fields[1]
}

// Element returns the element of a list, or nil if f is not a list. A map without values is a list of its keys. In the
// lists of older writers, the element is the repeated field itself.
func (f *Field) Element() *Field {
	switch key, _ := f.Entry(); {
	case key != nil || !f.isCollection():
		return nil
	case f.wrapsElement():
		return &f.Fields[0].Fields[0]
	}
	return &f.Fields[0]
}

// Nested reads a column that is not flat, row by row, as JSON. Lists are arrays, and groups and maps are objects.
type Nested struct {
	root   *assembler
	footer *Footer
	group  int
	left   int64 // rows of the group
}

// Nested returns a reader of a field of the file. It has no rows before Open.
func (f *Footer) Nested(r io.ReaderAt, field *Field, format func(*Schema) (LeafFormat, error)) (*Nested, error) {
	root, err := f.assembler(r, field, []string{field.Name}, levels{}, func(_ []string, s *Schema) (LeafFormat, error) { return format(s) })
	if err != nil {
		return nil, err
	}
	if len(root.leaves) == 0 {
		return nil, fmt.Errorf("%w: the column %q is a group without fields", ErrUnsupported, field.Name)
	}
	root.prepare()
	return &Nested{root: root, footer: f}, nil
}

// prepare marks the maps, and plans the structs that have Members.
func (a *assembler) prepare() {
	key, _ := a.Entry()
	a.asObject = key != nil && len(a.children[0].children) == 2
	for i, child := range a.children {
		child.prepare()
		if a.Members != nil && !slices.ContainsFunc(a.Members, func(m Member) bool { return m.Field == i }) {
			a.dropped = append(a.dropped, child)
		}
	}
	separator := '{'
	for _, m := range a.Members {
		name, _ := json.Marshal(m.Name) // A string cannot fail.
		a.keys = append(a.keys, fmt.Appendf(nil, "%c%s:", separator, name))
		separator = ','
	}
}

// projected appends a struct that has Members.
func (a *assembler) projected(b []byte) (_ []byte, err error) {
	start := len(b)
	for _, child := range a.dropped { // Their levels may be all that tells whether the struct is null.
		if b, err = child.value(b[:start]); err != nil {
			return b, err
		}
	}
	b = b[:start]
	for i, m := range a.Members {
		b = append(b, a.keys[i]...)
		if m.Field < 0 {
			b = append(b, m.Constant...)
		} else if b, err = a.children[m.Field].value(b); err != nil {
			return b, err
		}
	}
	return append(b, '}'), nil
}

// Open continues with a row group.
func (n *Nested) Open(group int) error {
	n.group, n.left = group, n.footer.Groups[group].Rows
	return n.root.open(group)
}

// Append appends the value of the next row.
func (n *Nested) Append(b []byte) ([]byte, error) {
	return n.endRow(n.root.value(b))
}

// IsListOfLeaves reports whether f is a list whose elements are not nested.
func (f *Field) IsListOfLeaves() bool {
	return !f.Repeated && f.Element() != nil && f.Element().Fields == nil
}

// AppendArray is like [Nested.Append] for a list of leaves, but uses the syntax of SQL arrays, as in {1,NULL}. A list that
// is null is still written as null.
func (n *Nested) AppendArray(b []byte) ([]byte, error) { return n.endRow(n.root.sqlArray(b)) }

func (a *assembler) sqlArray(b []byte) (_ []byte, err error) {
	if absent, err := a.absent(); absent || err != nil {
		return append(b, "null"...), err
	}
	if empty, err := a.children[0].absent(); empty || err != nil {
		return append(b, "{}"...), err
	}
	l := a.leaves[0]
	for separator := byte('{'); len(b) <= maxPage; separator = ',' {
		b = append(b, separator)
		if l.definitions[l.entry] < l.highest.definition && l.definitions[l.entry] >= a.children[0].levels.definition {
			b = append(b, "NULL"...)
			l.entry++
		} else if b, err = l.value(b); err != nil {
			return b, err
		}
		if next, more, err := l.peek(); err != nil || !more || next.repetition == 0 {
			return append(b, '}'), err
		}
	}
	return b, errLongRow
}

func (n *Nested) endRow(b []byte, err error) ([]byte, error) {
	n.left--
	if n.left == 0 && err == nil {
		err = n.root.checkEnd(n.group)
	}
	return b, err
}

// Skip skips rows of the current row group, without formatting their values.
func (n *Nested) Skip(rows int64) error {
	for _, l := range n.root.leaves {
		for range rows {
			if err := l.eachEntry(nil); err != nil {
				return err
			}
		}
	}
	n.left -= rows
	if n.left == 0 {
		return n.root.checkEnd(n.group)
	}
	return nil
}

// object appends the repeated entries of a map as an object. A key that is not a string is quoted.
func (a *assembler) object(b []byte) ([]byte, error) {
	start := len(b)
	b, err := a.array(b, func(b []byte) ([]byte, error) {
		key := len(b)
		b, err := a.children[0].value(b)
		if err != nil {
			return b, err
		}
		if b[key] != '"' {
			quoted, _ := json.Marshal(string(b[key:])) // A string cannot fail.
			b = append(b[:key], quoted...)
		}
		return a.children[1].value(append(b, ':'))
	})
	if err == nil {
		b[start], b[len(b)-1] = '{', '}'
	}
	return b, err
}
