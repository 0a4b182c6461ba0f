package jsonrow

import (
	"cmp"
	"fmt"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// CheckNested returns a function that checks whether the values within a row, a map or an array of these have their
// declared types, or nil for other types. A decoder leaves such values as they are, until a query accesses them.
func CheckNested(t table.Type) func(v *table.Vector, row int) error {
	if t.Shape == nil && (t.Element == nil || t.Element.Shape == nil) {
		return nil
	}
	check, text := checker(t, true), []byte(nil)
	return func(v *table.Vector, row int) (err error) {
		if text, err = v.AppendJSON(text[:0], t, row); err != nil {
			return err
		}
		return check(text)
	}
}

// CheckNested makes the decoder apply [CheckNested] to its columns.
func (d *Decoder) CheckNested() {
	for i, f := range d.fields {
		if check := CheckNested(f.Type); check != nil {
			d.fields[i].set = func(v *table.Vector, row int, value []byte) error {
				if err := f.set(v, row, value); err != nil {
					return err
				}
				return check(v, row)
			}
		}
	}
}

// checker returns the check of a JSON value, which may be nil. asText is true where SQL casts the text of a value.
func checker(t table.Type, asText bool) func(value []byte) error {
	var each func(value []byte) (valid bool)
	var err error
	switch {
	case t.IsRow():
		members := jsonvalue.FoldedMembersOf((&table.Schema{Columns: t.Shape.Fields}).Names()...)
		values := make([][]byte, len(t.Shape.Fields))
		var fields []func([]byte) error
		for _, f := range t.Shape.Fields {
			fields = append(fields, checker(f.Type, asText))
		}
		each = func(value []byte) bool {
			valid := members.Find(value, values)
			for i := 0; i < len(fields) && valid && err == nil; i++ {
				if err = fields[i](values[i]); err != nil {
					err = fmt.Errorf("field %q: %w", t.Shape.Fields[i].Name, err)
				}
			}
			return valid
		}
	case t.IsMap():
		check := checker(*t.Shape.Value, false)
		one := Scalar()
		each = func(value []byte) bool {
			return jsonvalue.EachMember(value, func(key string, v []byte) { err = cmp.Or(err, one.SetText(*t.Shape.Key, 0, key), check(v)) })
		}
	case t.Kind == table.Array:
		check := checker(t.Item(), false)
		each = func(value []byte) bool {
			return jsonvalue.EachElement(value, func(v []byte) { err = cmp.Or(err, check(v)) })
		}
	default:
		set, one := CastTo(t), Scalar()
		each = func(value []byte) bool {
			if err = set(&one, 0, value); err == nil && asText && t.Kind != table.JSON {
				err = parse(&one, t, 0, value)
			}
			return true
		}
	}
	return func(value []byte) error {
		err = nil
		if len(value) > 0 && value[0] != 'n' && !each(value) {
			return fmt.Errorf("%.40s is not a valid %s", value, t.Declaration())
		}
		return err
	}
}
