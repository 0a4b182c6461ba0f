package vector

import "github.com/weirflow/weir/table"

// Buffer is the reusable memory of one vector. A vector that it returns is valid until it returns the next one, and
// must not be passed to the same buffer.
type Buffer struct {
	result table.Vector
	memory table.Vector
}

// resize gives *s a length of n, and returns it. The result is not nil, and its elements are undefined.
func resize[T any](s *[]T, n int) []T {
	if *s == nil || cap(*s) < n {
		*s = make([]T, n, max(n, min(2*cap(*s), sharedRows)))
	}
	return (*s)[:n]
}

// Reset returns a flat vector of n undefined values, without NULLs.
func (b *Buffer) Reset(store table.Store, n int) *table.Vector {
	b.result = table.Vector{}
	switch store {
	case table.InBools:
		b.result.Bools = resize(&b.memory.Bools, n)
	case table.InIntegers:
		b.result.Integers = resize(&b.memory.Integers, n)
	case table.InFloats:
		b.result.Floats = resize(&b.memory.Floats, n)
	case table.InTexts:
		b.result.Texts = resize(&b.memory.Texts, n)
	case table.InNumbers:
		b.result.Numbers = resize(&b.memory.Numbers, n)
	case table.InIntervals:
		b.result.Intervals = resize(&b.memory.Intervals, n)
	}
	return &b.result
}

// Nulls returns n flags that are false.
func (b *Buffer) Nulls(n int) []bool {
	nulls := resize(&b.memory.Nulls, n)
	clear(nulls)
	return nulls
}

// Codes returns n undefined codes.
func (b *Buffer) Codes(n int) []int32 { return resize(&b.memory.Form.Codes, n) }

// Flat returns a flat vector in which some of n rows, or all if rows is nil, have the same values as in v. It returns
// v if that is flat.
func (b *Buffer) Flat(v *table.Vector, rows []int32, n int) *table.Vector {
	v = b.Decode(v, rows, n)
	if !v.Form.Narrow {
		return v
	}
	numbers := resize(&b.memory.Numbers, n)
	units := v.Integers[:n]
	scale := v.Form.Scale
	if rows == nil {
		for i, x := range units {
			numbers[i] = Number(x, scale)
		}
	}
	for _, i := range rows {
		numbers[i] = Number(units[i], scale)
	}
	b.result = table.Vector{Nulls: v.Nulls, Numbers: numbers}
	return &b.result
}

// Decode is like [Buffer.Flat], but narrow decimals stay narrow.
func (b *Buffer) Decode(v *table.Vector, rows []int32, n int) *table.Vector {
	if v.Form.Dictionary == nil {
		return v
	}
	b.lookUp(&v.Form.Dictionary.Values, v.Form.Codes[:n], rows)
	b.result.Nulls = v.Nulls
	return &b.result
}

// Gather returns a vector whose row k is row rows[k] of v. It has the encoding of v, and shares its dictionary and the
// bytes of its strings.
func (b *Buffer) Gather(v *table.Vector, rows []int32) *table.Vector {
	b.lookUp(v, rows, nil)
	b.result.Form.Codes = lookUp(&b.memory.Form.Codes, v.Form.Codes, rows, nil)
	b.result.Nulls = lookUp(&b.memory.Nulls, v.Nulls, rows, nil)
	return &b.result
}

func (b *Buffer) lookUp(from *table.Vector, indexes, rows []int32) {
	b.result.Form = from.Form
	b.result.Bools = lookUp(&b.memory.Bools, from.Bools, indexes, rows)
	b.result.Integers = lookUp(&b.memory.Integers, from.Integers, indexes, rows)
	b.result.Floats = lookUp(&b.memory.Floats, from.Floats, indexes, rows)
	b.result.Texts = lookUp(&b.memory.Texts, from.Texts, indexes, rows)
	b.result.Numbers = lookUp(&b.memory.Numbers, from.Numbers, indexes, rows)
	b.result.Intervals = lookUp(&b.memory.Intervals, from.Intervals, indexes, rows)
}

// lookUp returns from[indexes[i]] at each position i in rows, or at all positions if rows is nil.
func lookUp[T any](memory *[]T, from []T, indexes, rows []int32) []T {
	if from == nil {
		return nil
	}
	to := resize(memory, len(indexes))
	if rows == nil || len(rows) == len(indexes) {
		for i, index := range indexes {
			to[i] = from[index]
		}
		return to
	}
	for _, i := range rows {
		to[i] = from[indexes[i]]
	}
	return to
}

// ChunkBuffer is the reusable memory of one chunk.
type ChunkBuffer struct {
	result  table.Chunk
	columns []table.Vector
	buffers []Buffer
}

// Flat returns a lent chunk with the same rows at the same positions, whose vectors are flat. It is valid as long as c
// is, and until the next call. Flat returns c if all of its vectors are flat.
func (b *ChunkBuffer) Flat(c *table.Chunk) *table.Chunk {
	flat := true
	for i := range c.Columns {
		flat = flat && IsFlat(&c.Columns[i])
	}
	if flat {
		return c
	}
	buffers := resize(&b.buffers, len(c.Columns))
	b.result = *c
	b.result.Lent = true
	b.result.Columns = resize(&b.columns, len(c.Columns))
	for i := range c.Columns {
		b.result.Columns[i] = *buffers[i].Flat(&c.Columns[i], c.Chosen, c.Rows)
	}
	return &b.result
}
