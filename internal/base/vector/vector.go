package vector

import (
	"slices"
	"sync"

	"github.com/weirflow/weir/internal/base/vectorform"
	"github.com/weirflow/weir/table"
)

// Form is the encoding of a vector.
type Form = vectorform.Form[table.Vector]

// Dictionary has the values of dictionary vectors.
type Dictionary = vectorform.Dictionary[table.Vector]

// NewDictionary returns a dictionary of the first n values.
func NewDictionary(values table.Vector, n int) *Dictionary {
	d := new(Dictionary)
	d.Reset(values, n)
	return d
}

// IsFlat reports whether the values are in the slice of their physical type.
func IsFlat(v *table.Vector) bool { return v.Form.Dictionary == nil && !v.Form.Narrow }

// IsConstant reports whether v has a dictionary with one entry. Some of its rows may still be NULL.
func IsConstant(v *table.Vector) bool { return v.Form.Dictionary != nil && v.Form.Dictionary.Len == 1 }

// StoreOf returns the physical type that a vector has when it is flat, or 0 if it has no values.
func StoreOf(v *table.Vector) table.Store {
	switch {
	case v.Form.Dictionary != nil:
		return StoreOf(&v.Form.Dictionary.Values)
	case v.Form.Narrow || v.Numbers != nil:
		return table.InNumbers
	case v.Integers != nil:
		return table.InIntegers
	case v.Texts != nil:
		return table.InTexts
	case v.Floats != nil:
		return table.InFloats
	case v.Bools != nil:
		return table.InBools
	case v.Intervals != nil:
		return table.InIntervals
	}
	return 0
}

// Narrow returns a vector of decimals with one scale.
func Narrow(units []int64, scale int32, nulls []bool) table.Vector {
	return table.Vector{Nulls: nulls, Integers: units, Form: Form{Narrow: true, Scale: scale}}
}

// Number returns the decimal with an unscaled value and a scale.
func Number(units int64, scale int32) table.Number {
	return table.Number{High: units >> 63, Low: uint64(units), Scale: scale}
}

// Coded returns a dictionary vector.
func Coded(d *Dictionary, codes []int32, nulls []bool) table.Vector {
	return table.Vector{Nulls: nulls, Form: Form{Dictionary: d, Codes: codes}}
}

// sharedRows is the greatest number of rows for which constants need no allocation.
const sharedRows = 1 << 14

var (
	zeroCodes [sharedRows]int32
	allNull   = sync.OnceValue(func() []bool { return slices.Repeat([]bool{true}, sharedRows) })
	zeroValue = sync.OnceValue(func() (all [table.InIntervals + 1]*Dictionary) {
		for store := range all {
			all[store] = NewDictionary(table.NewVector(table.Store(store), 1), 1)
		}
		return all
	})
)

// Constant returns a vector that repeats the first entry of a dictionary n times. Its codes must not be modified.
func Constant(d *Dictionary, n int) table.Vector {
	if n > sharedRows {
		return Coded(d, make([]int32, n), nil)
	}
	return Coded(d, zeroCodes[:n:n], nil)
}

// Null returns a constant vector of n NULLs, which must not be modified.
func Null(store table.Store, n int) table.Vector {
	v := Constant(zeroValue()[store], n)
	if n > sharedRows {
		v.Nulls = slices.Repeat([]bool{true}, n)
	} else {
		v.Nulls = allNull()[:n:n]
	}
	return v
}

// Entry returns the flat or narrow vector that has the value of row i, and the index of the value in it.
func Entry(v *table.Vector, i int) (*table.Vector, int) {
	if d := v.Form.Dictionary; d != nil {
		return &d.Values, int(v.Form.Codes[i])
	}
	return v, i
}

// NumberAt returns row i of a vector of decimals in any encoding.
func NumberAt(v *table.Vector, i int) table.Number {
	v, i = Entry(v, i)
	if v.Form.Narrow {
		return Number(v.Integers[i], v.Form.Scale)
	}
	return v.Numbers[i]
}

// Memo remembers a number for each entry of the most recent dictionary.
type Memo struct {
	id    uint64
	slots []int32
}

// Slots returns a slot for each entry, which is 0 until the caller sets it. fresh reports that the dictionary is not
// that of the previous call, so that all slots are 0.
func (m *Memo) Slots(d *Dictionary) (slots []int32, fresh bool) {
	fresh = m.id != d.ID
	if fresh {
		m.id = d.ID
		m.slots = m.slots[:0]
	}
	if known := len(m.slots); known < d.Len {
		m.slots = slices.Grow(m.slots, d.Len-known)[:d.Len]
		clear(m.slots[known:])
	}
	return m.slots, fresh
}

// Forget makes the next dictionary a fresh one.
func (m *Memo) Forget() { m.id = 0 }
