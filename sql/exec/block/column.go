package block

import (
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// Column retains the values of one type. It starts with the most compact representation, and converts its values when
// one does not fit: from 32 to 64 bits, from narrow decimals to numbers, and from dictionary codes to strings.
type Column struct {
	store  table.Store
	rows   int
	scale  int32 // of narrow decimals
	scaled bool  // a decimal that is not NULL has decided the scale
	// least and greatest are the bounds of the integers.
	least, greatest int64

	nulls array[bool] // empty until a row is NULL
	// Only one of the following has values.
	bools     array[bool]
	short     array[int32]
	long      array[int64]
	floats    array[float64]
	numbers   array[table.Number]
	intervals array[table.Span]
	texts     *texts
}

// NewColumn returns an empty column.
func NewColumn(t table.Type) Column { return Column{store: t.Kind.Store()} }

// Len returns the number of rows.
func (c *Column) Len() int { return c.rows }

// Bounds returns the least and the greatest value of a column of integers that has rows and no NULLs.
func (c *Column) Bounds() (least, greatest int64) { return c.least, c.greatest }

// Bytes returns the size of the column's memory.
func (c *Column) Bytes() int64 {
	return c.nulls.bytes() + c.bools.bytes() + c.short.bytes() + c.long.bytes() + c.floats.bytes() + c.numbers.bytes() +
		c.intervals.bytes() + c.texts.bytes()
}

// Reset removes all rows, and lets other columns reuse their memory.
func (c *Column) Reset() {
	c.nulls.drain(nil)
	c.bools.drain(nil)
	c.short.drain(nil)
	c.long.drain(nil)
	c.floats.drain(nil)
	c.numbers.drain(nil)
	c.intervals.drain(nil)
	c.texts.release()
	*c = Column{store: c.store}
}

// Append copies some rows of a vector.
func (c *Column) Append(v *table.Vector, rows []int32) {
	if c.store == 0 {
		return
	}
	for some := range slices.Chunk(rows, eval.RowsPerChunk) {
		in := openInput(v, some)
		c.appendNulls(in)
		c.appendValues(in)
		in.close()
		c.rows += len(some)
	}
}

func (c *Column) appendNulls(in *input) {
	switch {
	case in.nulls != nil:
		if c.nulls.pages == nil {
			c.nulls.appendZeros(c.rows)
		}
		for rest := in.nulls; len(rest) > 0; {
			rest = rest[copy(c.nulls.extend(len(rest)), rest):]
		}
	case c.nulls.pages != nil:
		c.nulls.appendZeros(len(in.indexes))
	}
}

func (c *Column) appendValues(in *input) {
	switch c.store {
	case table.InBools:
		c.bools.appendRows(in.values.Bools, in.indexes)
	case table.InIntegers:
		c.appendIntegers(in.integers())
	case table.InFloats:
		c.floats.appendRows(in.values.Floats, in.indexes)
	case table.InIntervals:
		c.intervals.appendRows(in.values.Intervals, in.indexes)
	case table.InNumbers:
		c.appendDecimals(in)
	case table.InTexts:
		if c.texts == nil {
			c.texts = newTexts()
		}
		c.texts.append(in, c.rows)
	}
}

func (c *Column) appendIntegers(values []int64) {
	least, greatest := kernel.MinMax(values)
	if c.rows > 0 {
		least = min(least, c.least)
		greatest = max(greatest, c.greatest)
	}
	c.least = least
	c.greatest = greatest
	if c.long.pages == nil {
		if least >= math.MinInt32 && greatest <= math.MaxInt32 {
			appendConverted(&c.short, values)
			return
		}
		c.widen()
	}
	appendConverted(&c.long, values)
}

func (c *Column) widen() { c.short.drain(func(values []int32) { appendConverted(&c.long, values) }) }

func (c *Column) appendDecimals(in *input) {
	if c.numbers.pages == nil {
		units, scale := in.units()
		allNull := in.firstValue() < 0
		if !c.scaled && !allNull {
			c.scale = scale
			c.scaled = true
		}
		if units != nil && (allNull || scale == c.scale) {
			c.appendIntegers(units)
			return
		}
		c.widen()
		c.long.drain(func(units []int64) { c.appendNumbers(units, c.scale) })
	}
	if in.values.Form.Narrow {
		c.appendNumbers(in.integers(), in.values.Form.Scale)
	} else {
		c.numbers.appendRows(in.values.Numbers, in.indexes)
	}
}

func (c *Column) appendNumbers(units []int64, scale int32) {
	for len(units) > 0 {
		to := c.numbers.extend(len(units))
		for i := range to {
			to[i] = vector.Number(units[i], scale)
		}
		units = units[len(to):]
	}
}

// Buffer is the reusable memory of a gathered vector. The zero value is ready for use.
type Buffer struct {
	encoded vector.Buffer
	flat    *vector.Buffer // Few callers need it.
}

// Gather returns a vector of some rows, which may be encoded. It is valid until the buffer is used again.
func (c *Column) Gather(to *Buffer, rows []int32) table.Vector {
	var v table.Vector
	switch {
	case c.texts != nil:
		v = c.texts.gather(&to.encoded, rows)
	case c.short.pages != nil || c.long.pages != nil:
		v.Integers = to.encoded.Reset(table.InIntegers, len(rows)).Integers
		v.Form = vector.Form{Narrow: c.store == table.InNumbers, Scale: c.scale}
		if c.short.pages != nil {
			gatherConverted(&c.short, v.Integers, rows)
		} else {
			c.long.gather(v.Integers, rows)
		}
	default:
		v = *to.encoded.Reset(c.store, len(rows))
		c.bools.gather(v.Bools, rows[:len(v.Bools)])
		c.floats.gather(v.Floats, rows[:len(v.Floats)])
		c.numbers.gather(v.Numbers, rows[:len(v.Numbers)])
		c.intervals.gather(v.Intervals, rows[:len(v.Intervals)])
	}
	if c.nulls.pages != nil {
		v.Nulls = to.encoded.Nulls(len(rows))
		c.nulls.gather(v.Nulls, rows)
	}
	return v
}

// GatherFlat is like [Column.Gather], but the vector is flat.
func (c *Column) GatherFlat(to *Buffer, rows []int32) table.Vector {
	v := c.Gather(to, rows)
	if to.flat == nil {
		to.flat = new(vector.Buffer)
	}
	return *to.flat.Flat(&v, nil, len(rows))
}
