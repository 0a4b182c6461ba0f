// Package vectortest encodes vectors at random, for tests that compare the encoded paths of an operator with the flat one.
package vectortest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// Poison makes the engine overwrite lent memory until a test ends.
func Poison(t testing.TB) {
	was := vector.SetPoisoning(true)
	t.Cleanup(func() { vector.SetPoisoning(was) })
}

// Encoder encodes a sequence of chunks. The dictionary of a column grows from chunk to chunk, and is sometimes replaced.
type Encoder struct {
	r       *rand.Rand
	columns map[int]*dictionary
}

// dictionary is the current dictionary of a column.
type dictionary struct {
	vector.Dictionary
	flat   table.Vector
	codes  map[string]int32
	narrow bool
}

// NewEncoder returns an encoder that draws from r.
func NewEncoder(r *rand.Rand) *Encoder { return &Encoder{r: r, columns: map[int]*dictionary{}} }

// Encode returns the first n rows of a flat vector in a random encoding. Decimals can be narrow only if they have one
// scale, and a vector can be constant only if its values are equal.
func Encode(r *rand.Rand, v *table.Vector, n int) table.Vector { return NewEncoder(r).column(0, v, n) }

// Chunk returns a lent chunk with the rows of a flat one, at the same positions. It stays valid.
func (e *Encoder) Chunk(c *table.Chunk) table.Chunk {
	out := *c
	out.Lent = true
	out.Columns = make([]table.Vector, len(c.Columns))
	for i := range c.Columns {
		out.Columns[i] = e.column(i, &c.Columns[i], c.Rows)
	}
	return out
}

func (e *Encoder) column(index int, v *table.Vector, n int) table.Vector {
	store := vector.StoreOf(v)
	switch choice := e.r.IntN(5); {
	case choice == 0 || n == 0 || store == 0:
		return *v
	case choice == 1:
		return e.narrowed(v, n)
	}
	d := e.columns[index]
	if d == nil || vector.StoreOf(&d.flat) != store || e.r.IntN(4) == 0 {
		d = &dictionary{codes: map[string]int32{}, narrow: e.r.IntN(4) > 0}
		d.Reset(table.Vector{}, 0)
		e.columns[index] = d
	}
	codes := make([]int32, n)
	for _, i := range e.r.Perm(n) {
		if !v.Null(i) {
			codes[i] = d.add(v.Pick([]int32{int32(i)}), e.r.IntN(4*n) == 0)
		} else if d.Len > 0 {
			codes[i] = e.r.Int32N(int32(d.Len))
		}
	}
	if d.Len == 0 {
		return vector.Null(store, n)
	}
	values := d.flat
	if d.narrow {
		values = e.narrowed(&d.flat, d.Len)
	}
	if values.Form.Narrow != d.Values.Form.Narrow {
		d.Reset(values, d.Len)
	}
	d.Values = values
	return vector.Coded(new(d.Dictionary), codes, v.Nulls)
}

// add returns the code of a value. With duplicate, it appends the value even if it is known.
func (d *dictionary) add(one table.Vector, duplicate bool) int32 {
	key := fmt.Sprint(one.Bools, one.Integers, one.Floats, one.Texts, one.Numbers, one.Intervals)
	if code, known := d.codes[key]; known && !duplicate {
		return code
	}
	d.flat.Bools = append(d.flat.Bools, one.Bools...)
	d.flat.Integers = append(d.flat.Integers, one.Integers...)
	d.flat.Floats = append(d.flat.Floats, one.Floats...)
	d.flat.Texts = append(d.flat.Texts, one.Texts...)
	d.flat.Numbers = append(d.flat.Numbers, one.Numbers...)
	d.flat.Intervals = append(d.flat.Intervals, one.Intervals...)
	d.codes[key] = int32(d.Len)
	d.Len++
	return d.codes[key]
}

// narrowed returns v as a narrow vector with arbitrary values in its NULL rows, or unchanged if that is impossible.
func (e *Encoder) narrowed(v *table.Vector, n int) table.Vector {
	if v.Numbers == nil {
		return *v
	}
	scale := v.Numbers[min(max(slices.Index(v.Nulls, false), 0), n-1)].Scale
	units := make([]int64, n)
	for i, x := range v.Numbers[:n] {
		units[i] = int64(x.Low)
		if v.Null(i) {
			units[i] = e.r.Int64() >> e.r.IntN(64)
		} else if x != vector.Number(units[i], scale) {
			return *v
		}
	}
	return vector.Narrow(units, scale, v.Nulls)
}
