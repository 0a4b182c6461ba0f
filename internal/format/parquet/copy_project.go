package parquet

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// ErrIncompatible is wrapped by the errors of [Copier.Project] and [Copier.Copy] if a field cannot be copied to another schema.
var ErrIncompatible = errors.New("the field cannot be copied")

// Projector returns a copier without fields, to which [Copier.Project] adds some.
func (f *Footer) Projector() *Copier { return &Copier{footer: f} }

// Project makes c copy a top-level field of the file to a top-level field of a writer, whose schema may be a later version.
// The members of structs are matched by field id: those that the writer lacks are dropped, and those that the file lacks are
// null. compatible reports whether the values of a leaf are valid in another; int32 and float values may be widened.
func (c *Copier) Project(r io.ReaderAt, from *Field, to *Writer, field int, compatible func(from, to *Schema) bool) error {
	p := projection{c, r, compatible}
	return p.field(from, &to.fields[field], levelMap{definitions: []int32{0}})
}

type projection struct {
	*Copier
	r          io.ReaderAt
	compatible func(from, to *Schema) bool
}

// levelMap translates the levels of the file to those of the writer, along the path to a field that both have.
type levelMap struct {
	// definitions has the writer's definition level for each of the file's, or nullInRequired.
	definitions []int32
	repetition  uint32 // the highest, which is the same on both sides
}

const nullInRequired = -1

// within extends the path by a field.
func (m levelMap) within(from, to *Field) levelMap {
	last := len(m.definitions) - 1
	present := m.definitions[last]
	nullable := to.Optional || to.Repeated
	if nullable {
		present++
	}
	m.definitions = slices.Clone(m.definitions)
	if from.Optional || from.Repeated {
		m.definitions = append(m.definitions, present)
		if !nullable {
			m.definitions[last] = nullInRequired
		}
	} else {
		m.definitions[last] = present
	}
	if from.Repeated {
		m.repetition++
	}
	return m
}

func (m levelMap) highest() levels { return levels{uint32(len(m.definitions) - 1), m.repetition} }

func (p projection) field(from, to *Field, parent levelMap) error {
	at := parent.within(from, to)
	fromKey, fromValue := from.Entry()
	toKey, toValue := to.Entry()
	switch element := from.Element(); {
	case from.Repeated, (from.Fields == nil) != (to.Fields == nil), (fromKey == nil) != (toKey == nil), (element == nil) != (to.Element() == nil),
		to.Fields == nil && !p.compatible(&from.Schema, &to.Schema):
		return fmt.Errorf("%w: %q has another type", ErrIncompatible, to.Name)
	case to.Fields == nil:
		p.leaves = append(p.leaves, leafCopy{leafReader: p.footer.leafReader(p.r, from, at.highest()), column: to.leaf, levelMap: at})
		return nil
	case toKey != nil:
		at = at.within(&from.Fields[0], &to.Fields[0])
		return errors.Join(p.field(fromKey, toKey, at), p.field(fromValue, toValue, at))
	case element != nil:
		if element.Repeated { // In the lists of older writers, the entry is the element, which is never null.
			required := *element
			required.Repeated, required.Optional, element = false, false, &required
		}
		return p.field(element, to.Element(), at.within(&from.Fields[0], &to.Fields[0]))
	}
	return p.members(from, to, at)
}

func (p projection) members(from, to *Field, at levelMap) error {
	if slices.ContainsFunc(from.Fields, func(f Field) bool { return f.ID == 0 }) {
		return fmt.Errorf("%w: the fields of %q have no field ids", ErrIncompatible, to.Name)
	}
	for i := range to.Fields {
		member := &to.Fields[i]
		switch found := slices.IndexFunc(from.Fields, func(f Field) bool { return f.ID == member.ID }); {
		case found >= 0:
			if err := p.field(&from.Fields[found], member, at); err != nil {
				return err
			}
		case member.Optional:
			p.absent(from, member, at)
		default:
			return fmt.Errorf("%w: the file lacks the required field %q", ErrIncompatible, member.Name)
		}
	}
	return nil
}

// absent writes a null for a member that the file lacks. Any leaf of its struct tells where the struct is present.
func (p projection) absent(parent, member *Field, at levelMap) {
	for i := range member.Fields {
		p.absent(parent, &member.Fields[i], at)
	}
	if member.Fields != nil {
		return
	}
	leaf, highest := parent, at.highest()
	for leaf.Fields != nil {
		leaf = &leaf.Fields[0]
		highest = highest.within(leaf)
	}
	p.leaves = append(p.leaves, leafCopy{leafReader: p.footer.leafReader(p.r, leaf, highest), column: member.leaf, levelMap: at, nulls: true})
}
