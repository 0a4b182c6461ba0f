package parquet

import (
	"encoding/json"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"strconv"
)

// ReadJSON calls row with each row of the file as a JSON object, which is valid until row returns. It reads the leaves
// whose path keep accepts; a path has the names of all groups, including those within lists and maps.
//
// Lists are arrays, and maps are arrays of objects with the members "key" and "value". Leaves must be booleans,
// signed integers or byte arrays, which become strings. It is meant for metadata, and allocates for each value.
func (f *Footer) ReadJSON(r io.ReaderAt, keep func(path []string) bool, row func([]byte) error) error {
	fields, _, err := nest(f.elements[1:], f.elements[0].children, 0, new(int))
	if err != nil {
		return err
	}
	root, err := f.assembler(r, &Field{Fields: fields}, nil, levels{}, func(path []string, s *Schema) (LeafFormat, error) {
		if !keep(path) {
			return nil, nil //nolint:nilnil // The leaf is not read.
		}
		return physicalFormat(s)
	})
	if err != nil || len(root.leaves) == 0 {
		return err
	}
	var b []byte
	for g := range f.Groups {
		if err := root.open(g); err != nil {
			return err
		}
		for range f.Groups[g].Rows {
			if b, err = root.content(b[:0]); err != nil {
				return err
			}
			if err := row(b); err != nil {
				return err
			}
		}
		if err := root.checkEnd(g); err != nil {
			return err
		}
	}
	return nil
}

// LeafFormat appends value i of a leaf as JSON. It is called for some values of v in order, always starting with 0; n is their
// number.
type LeafFormat func(b []byte, v *Values, i, n int) ([]byte, error)

// physicalFormat formats values by their physical type.
func physicalFormat(s *Schema) (LeafFormat, error) {
	if p := s.Physical; p != Bool && p != Int32 && p != Int64 && p != Bytes || s.Meaning == Unsigned {
		return nil, fmt.Errorf("%w: reading the column %q of type %s as JSON", ErrUnsupported, s.Name, s.Type())
	}
	return func(b []byte, v *Values, i, _ int) ([]byte, error) {
		if v.At != nil {
			i = int(v.At[i])
		}
		switch s.Physical {
		case Bool:
			return strconv.AppendBool(b, v.Bools[i]), nil
		case Int32:
			return strconv.AppendInt(b, int64(v.Int32s[i]), 10), nil
		case Int64:
			return strconv.AppendInt(b, v.Int64s[i], 10), nil
		}
		text, err := json.Marshal(v.Texts[i])
		return append(b, text...), err
	}, nil
}

// assembler rebuilds the values of a field from the levels of its leaves.
type assembler struct {
	*Field
	levels   levels
	member   []byte // the name in JSON
	children []*assembler
	leaves   []*leafReader // all that are read below it
	// asObject makes a map an object instead of an array of entries.
	asObject bool
	// keys has the JSON that precedes each of Members, and dropped the children that are not among them.
	keys    [][]byte
	dropped []*assembler
}

func (a *assembler) open(group int) error {
	for _, l := range a.leaves {
		if err := l.open(group); err != nil {
			return err
		}
	}
	return nil
}

// checkEnd verifies that no leaf has entries after the last row of a group.
func (a *assembler) checkEnd(group int) error {
	for _, l := range a.leaves {
		if err := l.checkEnd(group); err != nil {
			return err
		}
	}
	return nil
}

// leafChoice returns the format of a leaf, or nil if the leaf is not read.
type leafChoice func(path []string, s *Schema) (LeafFormat, error)

func (f *Footer) assembler(r io.ReaderAt, field *Field, path []string, parent levels, choose leafChoice) (*assembler, error) {
	a := &assembler{Field: field, levels: parent.within(field)}
	a.member, _ = json.Marshal(field.Name) // a string cannot fail
	if field.Fields == nil && len(path) > 0 {
		format, err := choose(path, &field.Schema)
		if format == nil || err != nil {
			return a, err
		}
		l := f.leafReader(r, field, a.levels)
		l.format, a.leaves = format, []*leafReader{l}
	}
	for i := range field.Fields {
		child, err := f.assembler(r, &field.Fields[i], append(slices.Clip(path), field.Fields[i].Name), a.levels, choose)
		if err != nil {
			return nil, err
		}
		if len(child.leaves) > 0 {
			a.children, a.leaves = append(a.children, child), append(a.leaves, child.leaves...)
		}
	}
	return a, nil
}

// value appends the field's value: null, an array of its repetitions, or its content.
func (a *assembler) value(b []byte) ([]byte, error) {
	if a.Repeated {
		return a.array(b, a.content)
	}
	if absent, err := a.absent(); absent || err != nil {
		return append(b, "null"...), err
	}
	return a.content(b)
}

// absent reports whether the field is null or has no repetitions. Each leaf then has one entry for it, which is skipped.
func (a *assembler) absent() (bool, error) {
	if next, _, err := a.leaves[0].peek(); err != nil || next.definition >= a.levels.definition {
		return false, err
	}
	for _, l := range a.leaves {
		if next, err := l.next(); err != nil {
			return false, err
		} else if next.definition >= a.levels.definition {
			return false, l.disagrees()
		}
	}
	return true, nil
}

var errLongRow = fmt.Errorf("%w: a row of more than %d MB", ErrUnsupported, maxPage>>20)

func (a *assembler) array(b []byte, element func([]byte) ([]byte, error)) ([]byte, error) {
	absent, err := a.absent()
	if absent || err != nil {
		return append(b, "[]"...), err
	}
	for separator := byte('['); ; separator = ',' {
		if b, err = element(append(b, separator)); err != nil {
			return b, err
		}
		if len(b) > maxPage {
			return b, errLongRow
		}
		if next, more, err := a.leaves[0].peek(); err != nil || !more || next.repetition < a.levels.repetition {
			return append(b, ']'), err
		}
	}
}

// content appends a field that is present.
func (a *assembler) content(b []byte) (_ []byte, err error) {
	switch {
	case a.Fields == nil:
		return a.leaves[0].value(b)
	case a.Members != nil:
		return a.projected(b)
	case a.asObject:
		return a.children[0].object(b)
	case a.isCollection() && a.wrapsElement():
		return a.children[0].array(b, a.children[0].children[0].value)
	case a.isCollection():
		return a.children[0].value(b)
	}
	separator := byte('{')
	for _, child := range a.children {
		if b, err = child.value(append(append(append(b, separator), child.member...), ':')); err != nil {
			return b, err
		}
		separator = ','
	}
	return append(b, '}'), nil
}

// leafReader reads the entries of a leaf: the levels of each, and a value for those at the highest definition level.
type leafReader struct {
	Column
	highest                  levels
	encoded                  [2]hybrid // the page's repetition and definition levels
	repetitions, definitions []uint32  // of the current entries
	entry, taken             int       // the next entry, and the next value
	present                  int       // the number of values of the current entries
	format                   LeafFormat
	formatted                bool // format has been called for the current values
}

func (f *Footer) leafReader(r io.ReaderAt, leaf *Field, highest levels) *leafReader {
	values := leaf.Schema
	values.Optional = false // The reader takes only values that are present.
	l := &leafReader{Column: Column{r: r, footer: f, schema: &values, scratch: new(scratch)}, highest: highest}
	l.nested = l
	return l
}

func (l *leafReader) checkEnd(group int) error {
	if _, more, err := l.peek(); more || err != nil {
		return fmt.Errorf("%w: the column %q does not end with row group %d", ErrDamaged, l.schema.Name, group)
	}
	return nil
}

func (l *leafReader) open(group int) error {
	k := &l.footer.Groups[group].chunks[l.schema.leaf]
	if !k.sealed && k.elsewhere == "" && k.values != 0 {
		if err := k.check(l.schema, group, l.footer.size); err != nil {
			return err
		}
	}
	l.definitions = l.definitions[:0]
	l.entry = 0
	return l.Open(group)
}

// findLevels finds the levels of a page, and returns its values. A page of version 2 has its levels apart, in given.
func (l *leafReader) findLevels(h *pageHeader, given [2][]byte, body []byte) (_ []byte, err error) {
	for i, highest := range [2]uint32{l.highest.repetition, l.highest.definition} {
		if highest > 0 && h.kind != dataPage2 {
			if [2]int32{h.repeats, h.levels}[i] != encRLE {
				return nil, fmt.Errorf("%w: nested levels in an encoding other than RLE", ErrUnsupported)
			}
			if given[i], body, err = prefixed(body); err != nil {
				return nil, err
			}
		}
		l.encoded[i] = hybrid{b: given[i], width: uint(bits.Len32(highest))}
		if highest == 0 {
			l.encoded[i].left = int(h.values) // one run of zeros, which is not stored
		}
	}
	return body, nil
}

// peek returns the levels of the next entry; more is false at the end of the row group.
func (l *leafReader) peek() (next levels, more bool, err error) {
	if l.entry == len(l.definitions) {
		n, err := l.load()
		if n == 0 || err != nil {
			return levels{}, false, err
		}
		if err := l.decodeEntries(min(n, 1024)); err != nil {
			return levels{}, false, fmt.Errorf("the column %q: %w", l.schema.Name, err)
		}
	}
	return levels{l.definitions[l.entry], l.repetitions[l.entry]}, true, nil
}

func (l *leafReader) decodeEntries(n int) error {
	l.repetitions, l.definitions, l.entry, l.taken = sized(l.repetitions, n), sized(l.definitions, n), 0, 0
	l.left -= n
	repetition, err := l.encoded[0].read(l.repetitions)
	if err != nil {
		return err
	}
	definition, err := l.encoded[1].read(l.definitions)
	if err != nil {
		return err
	}
	if repetition > l.highest.repetition || definition > l.highest.definition {
		return fmt.Errorf("%w: a level is higher than the schema allows", ErrDamaged)
	}
	l.present = 0
	l.formatted = false
	for _, d := range l.definitions {
		if d == l.highest.definition {
			l.present++
		}
	}
	return l.take(l.present)
}

func (l *leafReader) next() (levels, error) {
	if i := l.entry; i < len(l.definitions) {
		l.entry++
		return levels{l.definitions[i], l.repetitions[i]}, nil
	}
	next, more, err := l.peek()
	if err != nil {
		return next, err
	}
	if !more {
		return next, fmt.Errorf("%w: the column %q ends too early", ErrDamaged, l.schema.Name)
	}
	l.entry++
	return next, nil
}

// eachEntry consumes the entries of a row, and calls f, unless it is nil, for each. An entry's value is at l.taken.
func (l *leafReader) eachEntry(f func(levels) error) error {
	for more := true; more; {
		at, err := l.next()
		if err == nil && f != nil {
			err = f(at)
		}
		if at.definition == l.highest.definition {
			l.taken++
		}
		if more = err == nil && l.highest.repetition > 0; more {
			at, more, err = l.peek()
			more = more && at.repetition > 0
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *leafReader) disagrees() error {
	return fmt.Errorf("%w: the levels of the column %q disagree with those of the other columns", ErrDamaged, l.schema.Name)
}

func (l *leafReader) value(b []byte) ([]byte, error) {
	next, err := l.next()
	if err != nil {
		return b, err
	}
	if next.definition != l.highest.definition {
		return b, l.disagrees()
	}
	if !l.formatted && l.taken > 0 { // The first values were skipped.
		if _, err := l.format(b, &l.values, 0, l.present); err != nil {
			return b, err
		}
	}
	l.taken++
	l.formatted = true
	return l.format(b, &l.values, l.taken-1, l.present)
}
