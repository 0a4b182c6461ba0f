package hashkey

import (
	"hash/maphash"
	"math/bits"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Hasher hashes and compares keys in vectors. Its hashes are valid only in this process.
type Hasher struct {
	types  []table.Type
	orders []function.Comparator
	buf    []byte
}

var (
	seed = maphash.MakeSeed()
	// salt prevents crafted input from causing hash collisions.
	salt = maphash.String(seed, "")
)

// NewHasher returns a hasher for keys of some types.
func NewHasher(types []table.Type) *Hasher {
	h := &Hasher{types: types}
	for _, t := range types {
		h.orders = append(h.orders, function.ComparatorOf(t))
	}
	return h
}

func mix(hash, value uint64) uint64 {
	high, low := bits.Mul64(hash^value, 0x9e3779b97f4a7c15)
	return (high ^ low) * 0xd6e8feb86659fd93
}

// Hash returns the hashes of the selected rows, and reuses to.
func (h *Hasher) Hash(key []*table.Vector, rows []int32, to []uint64) []uint64 {
	to = eval.Sized(to, len(rows))
	for n := range to {
		to[n] = salt
	}
	for j, v := range key {
		switch t := h.types[j]; {
		case v.Nulls == nil && t.Kind.Store() == table.InIntegers:
			for n, i := range rows {
				to[n] = mix(to[n], uint64(v.Integers[i]))
			}
		case t.Kind.Store() == table.InIntegers:
			for n, i := range rows {
				value := uint64(v.Integers[i])
				if v.Nulls[i] {
					value = ^salt
				}
				to[n] = mix(to[n], value)
			}
		case v.Nulls == nil && t.Kind == table.Text:
			for n, i := range rows {
				to[n] = mix(to[n], HashString(v.Texts[i]))
			}
		default:
			for n, i := range rows {
				to[n] = mix(to[n], h.one(t, v, int(i)))
			}
		}
	}
	return to
}

func (h *Hasher) one(t table.Type, v *table.Vector, i int) uint64 {
	switch {
	case v.Null(i):
		return ^salt
	case t.Kind == table.Text:
		return HashString(v.Texts[i])
	}
	h.buf = rowenc.AppendKey(h.buf[:0], t, v, i)
	return maphash.Bytes(seed, h.buf)
}

// HashString hashes one string.
func HashString(s string) uint64 {
	if len(s) == 1 { // a flag
		return uint64(s[0])
	}
	return maphash.String(seed, s)
}

// Equal compares row i of a with row j of b. NULL equals NULL.
func (h *Hasher) Equal(a []*table.Vector, i int, b []*table.Vector, j int) bool {
	for k, x := range a {
		switch y := b[k]; {
		case x.Null(i) || y.Null(j):
			if x.Null(i) != y.Null(j) {
				return false
			}
		case h.types[k].Kind.Store() == table.InIntegers:
			if x.Integers[i] != y.Integers[j] {
				return false
			}
		case h.types[k].Kind == table.Text:
			if x.Texts[i] != y.Texts[j] {
				return false
			}
		case h.orders[k](x, i, y, j) != 0:
			return false
		}
	}
	return true
}
