package grouptable

import (
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// The planes of a column.
const (
	// valuePlane has an integer, a boolean, the bits of a float, the lower half of a decimal, the microseconds of an
	// interval or the length of a string. It is never constant, and it is 0 for NULL.
	valuePlane = iota
	// upperPlane has the upper half of a decimal minus the sign extension of its lower half, or the days of an interval.
	upperPlane
	// scalePlane has the scale of a decimal, or the months of an interval.
	scalePlane
	// nullPlane has 1 for NULL.
	nullPlane
	planeCount
)

// Column is a sequence of values of one type.
type Column struct {
	dataType table.Type
	store    table.Store
	planes   [planeCount]plane
	// arena has the strings of a column that copies them. Otherwise they are in texts, which else is scratch space.
	arena *arena
	texts []string

	entries []int32  // the dictionary codes of the rows that were appended last
	memo    textMemo // used only by the columns of a Hasher
	nulls   []bool
	buffer  *vector.Buffer // nil until a vector needs one
	result  table.Vector
}

// Columns are columns of the same length.
type Columns struct {
	All     []*Column
	vectors []*table.Vector
}

// NewColumns returns empty columns that copy their strings.
func NewColumns(types []table.Type) Columns {
	columns := NewViews(types)
	for _, c := range columns.All {
		if c.store == table.InTexts {
			c.arena = &arena{}
		}
	}
	return columns
}

// NewViews returns empty columns that refer to the bytes of the strings that are added to them.
func NewViews(types []table.Type) Columns {
	columns := Columns{All: make([]*Column, len(types)), vectors: make([]*table.Vector, len(types))}
	for j, t := range types {
		columns.All[j] = &Column{dataType: t, store: t.Kind.Store()}
	}
	return columns
}

// Append adds some rows, in ascending order, of vectors in any encoding.
func (s *Columns) Append(vectors []*table.Vector, rows []int32) {
	if len(rows) == 0 {
		return
	}
	for j, c := range s.All {
		c.append(vectors[j], rows)
	}
}

// Vectors returns the rows in [from, to), with narrow decimals where possible. They are valid until the next call of
// any method, and must not be modified.
func (s *Columns) Vectors(from, to int) []*table.Vector { return s.lend(from, to, true) }

func (s *Columns) lend(from, to int, narrow bool) []*table.Vector {
	for j, c := range s.All {
		c.setResult(from, to, narrow)
		s.vectors[j] = &c.result
	}
	return s.vectors
}

// Reset removes all rows, and keeps the memory.
func (s *Columns) Reset() {
	for _, c := range s.All {
		for i := range c.planes {
			c.planes[i] = plane{words: c.planes[i].words[:0]}
		}
		clear(c.texts)
		c.texts = c.texts[:0]
		if c.arena != nil {
			c.arena.reset()
		}
	}
}

func (s *Columns) size() (bytes int64) {
	for _, c := range s.All {
		for i := range c.planes {
			bytes += 8 * int64(len(c.planes[i].words))
		}
		if c.arena != nil {
			bytes += c.arena.bytes + 8*int64(c.len())
		}
	}
	return bytes
}

// Integers returns the values of a column of integers.
func (c *Column) Integers() []int64 { return c.planes[valuePlane].words }

func (c *Column) len() int        { return len(c.Integers()) }
func (c *Column) null(i int) bool { return c.planes[nullPlane].at(i) != 0 }

func (c *Column) text(i int) string {
	if c.arena == nil {
		return c.texts[i]
	}
	return c.arena.text(i, c.Integers()[i])
}

func (c *Column) number(i int) table.Number {
	low := c.Integers()[i]
	return table.Number{High: c.planes[upperPlane].at(i) + low>>63, Low: uint64(low), Scale: int32(c.planes[scalePlane].at(i))}
}

func (c *Column) interval(i int) table.Span {
	return table.Span{Months: int32(c.planes[scalePlane].at(i)), Days: int32(c.planes[upperPlane].at(i)), Micros: c.Integers()[i]}
}

// extendTexts returns room for n strings. The caller sets them, and then calls retainTexts.
func (c *Column) extendTexts(n int) []string { return extend(&c.texts, n) }

func (c *Column) retainTexts() {
	if c.arena != nil {
		c.arena.append(c.texts)
		clear(c.texts)
		c.texts = c.texts[:0]
	}
}

func (c *Column) append(v *table.Vector, rows []int32) {
	have := c.len()
	n := len(rows)
	if d := v.Form.Dictionary; d != nil {
		gather(resize(&c.entries, n), v.Form.Codes, rows)
		c.appendValues(&d.Values, c.entries, lookUp[int64])
	} else {
		c.appendValues(v, rows, gather[int64])
	}
	if v.Nulls == nil || !slices.Contains(v.Nulls[rows[0]:rows[n-1]+1], true) {
		c.planes[nullPlane].repeat(have, n, 0)
	} else {
		c.appendNulls(have, v.Nulls, rows)
	}
	c.retainTexts()
}

// appendValues adds the values at some indexes of a vector without a dictionary. take copies integers by these indexes.
func (c *Column) appendValues(v *table.Vector, indexes []int32, take func(to, from []int64, indexes []int32)) {
	have := c.len()
	n := len(indexes)
	values := c.planes[valuePlane].extend(have, n)
	switch {
	case c.store == table.InIntegers:
		take(values, v.Integers, indexes)
	case v.Form.Narrow:
		take(values, v.Integers, indexes)
		c.planes[upperPlane].repeat(have, n, 0)
		c.planes[scalePlane].repeat(have, n, int64(v.Form.Scale))
	case c.store == table.InTexts:
		texts := c.extendTexts(n)
		for k, i := range indexes {
			s := v.Texts[i]
			texts[k] = s
			values[k] = int64(len(s))
		}
	case c.store == table.InBools:
		for k, i := range indexes {
			values[k] = bit(v.Bools[i])
		}
	case c.store == table.InFloats:
		for k, i := range indexes {
			values[k] = int64(math.Float64bits(v.Floats[i]))
		}
	case c.store == table.InNumbers:
		upper := c.planes[upperPlane].extend(have, n)
		scales := c.planes[scalePlane].extend(have, n)
		for k, i := range indexes {
			x := &v.Numbers[i]
			values[k] = int64(x.Low)
			upper[k] = x.High - int64(x.Low)>>63
			scales[k] = int64(x.Scale)
		}
	case c.store == table.InIntervals:
		days := c.planes[upperPlane].extend(have, n)
		months := c.planes[scalePlane].extend(have, n)
		for k, i := range indexes {
			x := &v.Intervals[i]
			values[k] = x.Micros
			days[k] = int64(x.Days)
			months[k] = int64(x.Months)
		}
	}
}

// appendNulls adds the flags of the rows from have on, and erases the undefined values of those that are NULL.
func (c *Column) appendNulls(have int, nulls []bool, rows []int32) {
	flags := c.planes[nullPlane].extend(have, len(rows))
	for k, i := range rows {
		flags[k] = bit(nulls[i])
	}
	for _, p := range c.planes[:nullPlane] {
		if p.isConstant() {
			continue
		}
		for k, flag := range flags {
			p.words[have+k] &= flag - 1
		}
	}
	if c.store == table.InTexts {
		texts := c.texts[len(c.texts)-len(rows):]
		for k, flag := range flags {
			if flag != 0 {
				texts[k] = ""
			}
		}
	}
}

// appendView adds some rows, in ascending order, of a probe to a key column.
func (c *Column) appendView(from *Column, rows []int32) {
	have := c.len()
	for i := range c.planes {
		if p := &from.planes[i]; p.isConstant() {
			c.planes[i].repeat(have, len(rows), p.constant)
		} else {
			gather(c.planes[i].extend(have, len(rows)), p.words, rows)
		}
	}
	if c.store == table.InTexts {
		c.arena.appendRows(from, rows)
	}
}

// narrowScale returns the scale of the decimals in [from, to), if they have only one and fit in 64 bits.
func (c *Column) narrowScale(from, to int) (scale int32, ok bool) {
	scales := &c.planes[scalePlane]
	if c.planes[upperPlane].isZero() && scales.isConstant() {
		return int32(scales.constant), scales.constant >= 0
	}
	for i := from; i < to; i++ {
		if c.null(i) {
			continue
		}
		if c.planes[upperPlane].at(i) != 0 || ok && scales.at(i) != int64(scale) {
			return 0, false
		}
		scale = int32(scales.at(i))
		ok = true
	}
	return scale, scale >= 0
}

func (c *Column) setResult(from, to int, narrow bool) {
	values := c.Integers()[from:to:to]
	var scale int32
	narrow = narrow && c.store == table.InNumbers
	if narrow {
		scale, narrow = c.narrowScale(from, to)
	}
	switch {
	case narrow:
		c.result = vector.Narrow(values, scale, nil)
	case c.store == table.InIntegers:
		c.result = table.Vector{Integers: values}
	case c.store == table.InTexts && c.arena == nil:
		c.result = table.Vector{Texts: c.texts[from:to:to]}
	default:
		c.result = *c.convert(from, values)
	}
	if !c.planes[nullPlane].isZero() {
		c.result.Nulls = resize(&c.nulls, len(values))
		for k := range c.nulls {
			c.nulls[k] = c.null(from + k)
		}
	}
}

// convert returns a flat vector for the part of the value plane that starts at from.
func (c *Column) convert(from int, values []int64) *table.Vector {
	if c.buffer == nil {
		c.buffer = &vector.Buffer{}
	}
	v := c.buffer.Reset(c.store, len(values))
	for k := range v.Bools {
		v.Bools[k] = values[k] != 0
	}
	for k := range v.Floats {
		v.Floats[k] = math.Float64frombits(uint64(values[k]))
	}
	for k := range v.Texts {
		v.Texts[k] = c.arena.text(from+k, values[k])
	}
	for k := range v.Numbers {
		v.Numbers[k] = c.number(from + k)
	}
	for k := range v.Intervals {
		v.Intervals[k] = c.interval(from + k)
	}
	return v
}
