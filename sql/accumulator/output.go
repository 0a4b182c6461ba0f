package accumulator

import (
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// output is a vector whose memory is reused.
type output struct {
	table.Vector
	memory table.Vector
}

// flat makes the vector one of n rows without NULLs, and returns it. The values are undefined, but strings are empty.
func (o *output) flat(store table.Store, n int) *table.Vector {
	o.Vector = table.Vector{}
	switch m := &o.memory; store {
	case table.InBools:
		o.Bools = reuse(&m.Bools, n)
	case table.InIntegers:
		o.Integers = reuse(&m.Integers, n)
	case table.InFloats:
		o.Floats = reuse(&m.Floats, n)
	case table.InNumbers:
		o.Numbers = reuse(&m.Numbers, n)
	case table.InIntervals:
		o.Intervals = reuse(&m.Intervals, n)
	default:
		clear(m.Texts)
		o.Texts = reuse(&m.Texts, n)
	}
	return &o.Vector
}

func reuse[T any](memory *[]T, n int) []T {
	*memory = eval.Sized(*memory, n)
	return *memory
}

// setNull marks row i of n as NULL.
func (o *output) setNull(i, n int) {
	if o.Nulls == nil {
		o.Nulls = reuse(&o.memory.Nulls, n)
		clear(o.Nulls)
	}
	o.Nulls[i] = true
}

// only returns a view of the n rows of v, in which all but some are NULL.
func (o *output) only(v *table.Vector, rows []int32, n int) *table.Vector {
	nulls := reuse(&o.memory.Nulls, n)
	for i := range nulls {
		nulls[i] = true
	}
	for _, row := range rows {
		nulls[row] = v.Null(int(row))
	}
	o.Vector = *v
	o.Nulls = nulls
	return &o.Vector
}

// outputs are the columns of a result.
type outputs struct {
	columns []output
	vectors []*table.Vector
}

// sized returns the columns. Their number must be the same in each call.
func (o *outputs) sized(n int) []output {
	if o.columns == nil {
		o.columns = make([]output, n)
		for i := range o.columns {
			o.vectors = append(o.vectors, &o.columns[i].Vector)
		}
	}
	return o.columns
}

// asDecimals turns a vector of integers into one of narrow decimals.
func (o *output) asDecimals(scale int32) { o.Vector = vector.Narrow(o.Integers, scale, o.Nulls) }

// unitsOf returns the values of a vector if they are narrow decimals.
func unitsOf(v *table.Vector) (units []int64, scale int32, narrow bool) {
	return v.Integers, v.Form.Scale, v.Form.Narrow
}

// decoder removes the encoding of some rows of a vector. They keep their positions.
type decoder struct{ buffer vector.Buffer }

func (d *decoder) flat(v *table.Vector, rows []int32) *table.Vector {
	if vector.IsFlat(v) {
		return v
	}
	return d.buffer.Flat(v, rows, encodedLen(v))
}

// plain is like flat, but decimals may be narrow.
func (d *decoder) plain(v *table.Vector, rows []int32) *table.Vector {
	if v.Form.Dictionary == nil {
		return v
	}
	return d.buffer.Decode(v, rows, encodedLen(v))
}

// encodedLen returns the number of rows for which an encoded vector has room.
func encodedLen(v *table.Vector) int {
	n := max(len(v.Form.Codes), len(v.Integers))
	if v.Nulls != nil {
		return min(n, len(v.Nulls))
	}
	return n
}
