package jsonrow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// Rewriter appends another form of a JSON value, which may be nil. It belongs to one goroutine.
type Rewriter func(b, value []byte) ([]byte, error)

// Canonical returns a rewriter that gives equal values of a type the same text: a row has exactly its declared fields, and
// the keys of a map are sorted.
func Canonical(t table.Type) Rewriter {
	var rewrite Rewriter
	opening := byte('{')
	switch {
	case t.IsRow():
		rewrite = canonicalRow(t.Shape.Fields)
	case t.IsMap():
		rewrite = canonicalMap(*t.Shape.Key, Canonical(*t.Shape.Value))
	case t.Kind == table.Array:
		rewrite = canonicalArray(Canonical(t.Item()))
		opening = '['
	default:
		rewrite = canonicalScalar(t)
		opening = 0
	}
	return func(b, value []byte) ([]byte, error) {
		if len(value) == 0 || value[0] == 'n' {
			return append(b, "null"...), nil
		} else if opening != 0 && value[0] != opening {
			return nil, fmt.Errorf("%.40s is not a valid %s", value, t.Declaration())
		}
		return rewrite(b, value)
	}
}

// closeList ends an object or an array, each of whose items is followed by a comma.
func closeList(b []byte, closing byte) []byte {
	if n := len(b) - 1; n >= 0 && b[n] == ',' {
		b = b[:n]
	}
	return append(b, closing)
}

func canonicalRow(fields []table.Column) Rewriter {
	members := jsonvalue.FoldedMembersOf((&table.Schema{Columns: fields}).Names()...)
	values := make([][]byte, len(fields))
	keys := make([][]byte, len(fields))
	rewriters := make([]Rewriter, len(fields))
	for i, f := range fields {
		keys[i] = append(AppendString(nil, f.Name), ':')
		rewriters[i] = Canonical(f.Type)
	}
	return func(b, value []byte) (_ []byte, err error) {
		members.Find(value, values)
		b = append(b, '{')
		for i := range fields {
			if b, err = rewriters[i](append(b, keys[i]...), values[i]); err != nil {
				return nil, fmt.Errorf("field %q: %w", fields[i].Name, err)
			}
			b = append(b, ',')
		}
		return closeList(b, '}'), nil
	}
}

func canonicalMap(keyType table.Type, rewrite Rewriter) Rewriter {
	type entry struct {
		key   string
		value []byte
	}
	entries, one := []entry(nil), Scalar()
	return func(b, value []byte) (_ []byte, err error) {
		entries = entries[:0]
		jsonvalue.EachMember(value, func(key string, v []byte) {
			if err = cmp.Or(err, one.SetText(keyType, 0, key)); err == nil {
				normalise(&one, keyType)
				entries = append(entries, entry{one.Text(keyType, 0), v})
			}
		})
		slices.SortStableFunc(entries, func(x, y entry) int { return strings.Compare(x.key, y.key) })
		b = append(b, '{')
		for i, e := range entries {
			if err == nil && (i+1 == len(entries) || entries[i+1].key != e.key) { // Of equal keys, the last one counts.
				b, err = rewrite(append(AppendString(b, e.key), ':'), e.value)
				b = append(b, ',')
			}
		}
		return closeList(b, '}'), err
	}
}

func canonicalArray(rewrite Rewriter) Rewriter {
	return func(b, value []byte) (_ []byte, err error) {
		b = append(b, '[')
		jsonvalue.EachElement(value, func(element []byte) {
			if err == nil {
				b, err = rewrite(b, element)
				b = append(b, ',')
			}
		})
		return closeList(b, ']'), err
	}
}

func canonicalScalar(t table.Type) Rewriter {
	set, one := CastTo(t), Scalar()
	return func(b, value []byte) ([]byte, error) {
		if err := set(&one, 0, value); err != nil {
			return nil, err
		}
		normalise(&one, t)
		return one.AppendJSON(b, t, 0)
	}
}

// normalise removes the sign of a zero, and the trailing zeros of a numeric without a declared scale.
func normalise(one *table.Vector, t table.Type) {
	if one.Floats[0] == 0 {
		one.Floats[0] = 0
	}
	if t.Kind == table.Decimal && t.Digits == 0 {
		one.Numbers[0] = one.Numbers[0].Plain()
	}
}
