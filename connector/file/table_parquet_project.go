package file

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// projection reads a nested column of a lake table from a data file that may have been written with an earlier schema. It has
// the table's type for each leaf of the file that the table still has.
type projection map[*parquet.Schema]table.Type

// field matches a field of the file with the table's type for it. m is nil if the file has the table's names.
func (p projection) field(f *parquet.Field, want table.Type, m *parquet.Mapping) error {
	switch {
	case want.Kind == table.JSON && want.Shape == nil: // Any value fits.
		return nil
	case !f.Repeated:
		return p.content(f, want, m)
	case want.Kind == table.Array:
		return p.content(f, want.Item(), m.Field("element"))
	}
	return fieldConflict(f, want)
}

// content is like field, for one repetition.
func (p projection) content(f *parquet.Field, want table.Type, m *parquet.Mapping) error {
	key, value := f.Entry()
	switch element := f.Element(); {
	case f.Fields == nil:
		if stored := leafType(&f.Schema); stored.Equal(want) || storedAs(want, stored, &f.Schema) || widens(stored, want) {
			p[&f.Schema] = want
		} else if f.Meaning != parquet.Null {
			return fieldConflict(f, want)
		}
		return nil
	case key != nil && want.IsMap():
		if err := p.field(key, *want.Shape.Key, m.Field("key")); err != nil {
			return err
		}
		return p.field(value, *want.Shape.Value, m.Field("value"))
	case element != nil && want.Kind == table.Array:
		return p.content(element, want.Item(), m.Field("element"))
	case key == nil && element == nil && want.IsRow():
		return p.members(f, want.Shape.Fields, m)
	}
	return fieldConflict(f, want)
}

func fieldConflict(f *parquet.Field, want table.Type) error {
	return fmt.Errorf("%q has the type %s, but the table has it as %s", f.Name, fieldType(*f).Declaration(), want.Declaration())
}

// members makes a struct of the file have the table's fields, in the table's order.
func (p projection) members(f *parquet.Field, fields []table.Column, m *parquet.Mapping) (err error) {
	unknown := func(old parquet.Mapping) bool {
		return !slices.ContainsFunc(fields, func(c table.Column) bool { return c.Name == old.Name })
	}
	for _, want := range fields {
		mapped := m.Field(want.Name)
		if m != nil && mapped == nil && slices.ContainsFunc(m.Fields, unknown) {
			return fmt.Errorf("the field %q was renamed or replaced after the job had started", want.Name)
		}
		member := parquet.Member{Name: want.Name, Constant: []byte("null")}
		if member.Field, err = m.Find(want.Name, f.Fields); member.Field >= 0 {
			err = p.field(&f.Fields[member.Field], want.Type, mapped)
		} else if err == nil && mapped != nil && mapped.Default != nil {
			value := table.NewVector(want.Type.Kind.Store(), 1)
			if err = value.SetText(want.Type, 0, *mapped.Default); err == nil {
				member.Constant, err = value.AppendJSON(nil, want.Type, 0)
			}
		}
		if err != nil {
			return err
		}
		f.Members = append(f.Members, member)
	}
	return nil
}

func (p projection) formats(write leafWriter) func(*parquet.Schema) (parquet.LeafFormat, error) {
	return func(s *parquet.Schema) (parquet.LeafFormat, error) { return p.format(s, write), nil }
}

// format converts the values of a leaf like those of a flat column.
func (p projection) format(s *parquet.Schema, write leafWriter) parquet.LeafFormat {
	want, projected := p[s]
	if !projected {
		want = leafType(s)
	}
	c := vectorColumn{is: table.Column{Type: want}, schema: s}
	if stored := leafType(s); widens(stored, want) {
		c.is.Type = stored
		c.wider = &want
	}
	var values table.Vector
	return func(b []byte, v *parquet.Values, i, n int) ([]byte, error) {
		if i == 0 {
			if _, reason := c.fill(&values, v, n); reason != "" {
				return b, fmt.Errorf("%w: the field %q: %s", parquet.ErrDamaged, s.Name, reason)
			}
		}
		return write(b, &values, &want, i)
	}
}
