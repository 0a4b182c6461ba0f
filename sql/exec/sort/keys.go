package sort

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// Key is one column of an order.
type Key struct {
	sortkey.Column
	// encoded compares the bytes of package rowenc instead of the values. Of a string, it compares only the length prefix.
	encoded bool
}

// KeysOf returns the keys of an ORDER BY clause.
func KeysOf(keys []logical.SortKey, types []table.Type) (all []Key) {
	for _, k := range keys {
		all = append(all, Key{Column: sortkey.Column{Index: k.Column, Type: types[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst}})
	}
	return all
}

// GroupingKeys returns keys by which the rows that are equal in some columns become adjacent.
func GroupingKeys(columns []int, types []table.Type) (all []Key) {
	for _, c := range columns {
		t := types[c]
		if t.Kind == table.Array && !rowenc.Variable(t) {
			t = table.Bytes.Of()
		}
		all = append(all, Key{Column: sortkey.Column{Index: c, Type: t}})
	}
	return all
}

// withTieBreak appends the keys that order equal rows by their encoding.
func withTieBreak(keys []Key, types []table.Type) []Key {
	all := slices.Clone(keys)
	for c, t := range types {
		if t.Kind != table.Array && !rowenc.Variable(t) && slices.ContainsFunc(keys, func(k Key) bool { return k.Index == c }) {
			continue
		}
		all = append(all, Key{Column: sortkey.Column{Index: c, Type: t, NullsFirst: true}, encoded: true})
		if t.Kind.Store() == table.InTexts {
			all = append(all, Key{Column: sortkey.Column{Index: c, Type: table.Bytes.Of()}})
		}
	}
	return all
}

// isString reports whether the values are strings that are compared bytewise.
func (k *Key) isString() bool {
	return !k.encoded && k.Type.Kind.Store() == table.InTexts && k.Type.Kind != table.Array
}

// flip returns the bits to invert in a number that ascends with the values.
func (k *Key) flip() uint64 {
	if k.Descending {
		return math.MaxUint64
	}
	return 0
}

// appendBytes appends bytes that ascend with a value, which must not be NULL.
func (k *Key) appendBytes(dst []byte, v *table.Vector, i int) []byte {
	v, i = vector.Entry(v, i)
	if v.Form.Narrow {
		v = &table.Vector{Numbers: []table.Number{vector.NumberAt(v, i)}}
		i = 0
	}
	switch {
	case !k.encoded:
		ascending := sortkey.Column{Type: k.Type}
		return ascending.Append(dst, v, i)
	case k.Type.Kind.Store() == table.InTexts:
		return binary.AppendUvarint(dst, uint64(len(v.Texts[i])))
	}
	return rowenc.AppendValue(dst, k.Type, v, i)
}

// Comparator returns a function that compares two values in any encoding, or NULLs, in the order of the key.
func (k Key) Comparator() function.Comparator {
	compare := function.ComparatorOf(k.Type)
	switch {
	case k.encoded:
		var x, y []byte
		compare = func(a *table.Vector, i int, b *table.Vector, j int) int {
			x = k.appendBytes(x[:0], a, i)
			y = k.appendBytes(y[:0], b, j)
			return bytes.Compare(x, y)
		}
	case k.Type.Kind == table.Decimal:
		compare = func(a *table.Vector, i int, b *table.Vector, j int) int {
			return vector.NumberAt(a, i).Compare(vector.NumberAt(b, j))
		}
	}
	direction := 1 - 2*function.Bit(k.Descending)
	nulls := 1 - 2*function.Bit(k.NullsFirst)
	return func(a *table.Vector, i int, b *table.Vector, j int) int {
		if a.Null(i) || b.Null(j) {
			return nulls * (function.Bit(a.Null(i)) - function.Bit(b.Null(j)))
		}
		a, i = vector.Entry(a, i)
		b, j = vector.Entry(b, j)
		return direction * compare(a, i, b, j)
	}
}

// rowComparator compares row i of some columns with row j of others.
type rowComparator func(a []table.Vector, i int, b []table.Vector, j int) int

func compareBy(keys []Key) rowComparator {
	all := make([]function.Comparator, len(keys))
	for n, k := range keys {
		all[n] = k.Comparator()
	}
	return func(a []table.Vector, i int, b []table.Vector, j int) int {
		for n, compare := range all {
			if order := compare(&a[keys[n].Index], i, &b[keys[n].Index], j); order != 0 {
				return order
			}
		}
		return 0
	}
}

const signBit = 1 << 63

// floatDigit returns a number that ascends with a float. NaN is last, and both zeros are equal.
func floatDigit(x float64) uint64 {
	switch u := math.Float64bits(x); {
	case math.IsNaN(x):
		return math.MaxUint64
	case x < 0:
		return ^u
	default:
		return u | signBit
	}
}

// stringDigit returns the first eight bytes of a string, padded with zeros.
func stringDigit(s string) (digit uint64) {
	if len(s) >= 8 {
		return binary.BigEndian.Uint64([]byte(s[:8]))
	}
	for i := range len(s) {
		digit |= uint64(s[i]) << (56 - 8*i)
	}
	return digit
}

// fixedDigits sets numbers that have the order of the first values of a flat or narrow vector. It reports false if the
// values have more than 64 bits.
func fixedDigits(digits []uint64, v *table.Vector, store table.Store) bool {
	switch {
	case store == table.InIntegers || v.Form.Narrow:
		for i, x := range v.Integers[:len(digits)] {
			digits[i] = uint64(x) ^ signBit
		}
	case store == table.InFloats:
		for i, x := range v.Floats[:len(digits)] {
			digits[i] = floatDigit(x)
		}
	case store == table.InBools:
		for i, x := range v.Bools[:len(digits)] {
			digits[i] = uint64(function.Bit(x))
		}
	case store == table.InIntervals:
		for i, x := range v.Intervals[:len(digits)] {
			digits[i] = uint64(x.Order()) ^ signBit
		}
	default:
		return false
	}
	return true
}

// grown is like [eval.Sized], but leaves room for a somewhat longer slice.
func grown[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, max(n, min(2*cap(s), 4*eval.RowsPerChunk)))
	}
	return s[:n]
}
