package block

import (
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// Mark is the first byte of a frame. No row of package rowenc begins with it.
const Mark = 0xfd

// Encoder serialises rows as frames. Numbers are little-endian, and counts are unsigned varints.
//
//	frame      Mark, the number of rows, and each stored column
//	column     0, or 1 and the NULL flags as bits; then the values
//	bits       one for each row, starting with the lowest of the first byte
//	integers   a width of 0, 1, 2, 4 or 8, the least value as a varint, and each value's difference in so many bytes
//	floats     their bit patterns as integers
//	intervals  the months, the days and the microseconds, each as integers
//	decimals   the common scale plus 1 and integers; or 0, the high halves, the low halves and the scales
//	texts      the number of dictionary entries, the codes as integers, and the entries as strings; or 0 and strings
//	strings    their lengths as integers, and their bytes
type Encoder struct {
	types []table.Type
	// renumbered has 1 plus the code in the frame for each entry of the input's dictionary. It is 0 between calls.
	renumbered []int32
	entries    []int32
}

// NewEncoder returns an encoder for rows of some types.
func NewEncoder(types []table.Type) *Encoder { return &Encoder{types: types} }

var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Frames returns the selected rows of a chunk as a string that may be retained.
func (e *Encoder) Frames(c *table.Chunk) string {
	buf := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(buf)
	*buf = e.Append((*buf)[:0], c.Columns, eval.Selection(c))
	return string(*buf)
}

// Append appends a frame for each [eval.RowsPerChunk] rows, and nothing if there are none.
func (e *Encoder) Append(b []byte, columns []table.Vector, rows []int32) []byte {
	for some := range slices.Chunk(rows, eval.RowsPerChunk) {
		b = binary.AppendUvarint(append(b, Mark), uint64(len(some)))
		for j, t := range e.types {
			if t.Kind == 0 {
				continue
			}
			in := openInput(&columns[j], some)
			b = appendBits(append(b, byte(function.Bit(in.nulls != nil))), in.nulls)
			b = e.appendValues(b, t.Kind.Store(), in)
			in.close()
		}
	}
	return b
}

func (e *Encoder) appendValues(b []byte, store table.Store, in *input) []byte {
	v := in.values
	switch store {
	case table.InBools:
		return appendBits(b, pick(in.nullMemory[:], v.Bools, in.indexes))
	case table.InIntegers:
		return appendIntegers(b, in.integers())
	case table.InFloats:
		return appendIntegers(b, in.mapped(func(i int32) int64 { return int64(math.Float64bits(v.Floats[i])) }))
	case table.InIntervals:
		b = appendIntegers(b, in.mapped(func(i int32) int64 { return int64(v.Intervals[i].Months) }))
		b = appendIntegers(b, in.mapped(func(i int32) int64 { return int64(v.Intervals[i].Days) }))
		return appendIntegers(b, in.mapped(func(i int32) int64 { return v.Intervals[i].Micros }))
	case table.InNumbers:
		if units, scale := in.units(); units != nil {
			return appendIntegers(binary.AppendUvarint(b, uint64(scale)+1), units)
		}
		b = appendIntegers(append(b, 0), in.mapped(func(i int32) int64 { return v.Numbers[i].High }))
		b = appendIntegers(b, in.mapped(func(i int32) int64 { return int64(v.Numbers[i].Low) }))
		return appendIntegers(b, in.mapped(func(i int32) int64 { return int64(v.Numbers[i].Scale) }))
	}
	if in.dictionary == nil {
		lengths, total := in.lengths()
		if total <= vector.LongTexts {
			return appendStrings(append(b, 0), in, lengths, total)
		}
		in.deduplicate()
	}
	return e.appendDictionary(b, in)
}

// appendDictionary appends the codes of the rows, and only those entries that they use.
func (e *Encoder) appendDictionary(b []byte, in *input) []byte {
	if len(e.renumbered) < in.dictionary.Len {
		e.renumbered = make([]int32, max(in.dictionary.Len, 2*len(e.renumbered)))
	}
	entries := e.entries[:0]
	codes := in.integerMemory[:len(in.indexes)]
	for i, index := range in.indexes {
		if e.renumbered[index] == 0 {
			entries = append(entries, index)
			e.renumbered[index] = int32(len(entries))
		}
		codes[i] = int64(e.renumbered[index] - 1)
	}
	for _, index := range entries {
		e.renumbered[index] = 0
	}
	e.entries = entries
	b = appendIntegers(binary.AppendUvarint(b, uint64(len(entries))), codes)
	in.indexes = entries
	in.nulls = nil
	lengths, total := in.lengths()
	return appendStrings(b, in, lengths, total)
}

func appendStrings(b []byte, in *input, lengths []int64, total int64) []byte {
	all := in.values.Texts
	b = slices.Grow(appendIntegers(b, lengths), int(total))
	for i, index := range in.indexes {
		b = append(b, all[index][:lengths[i]]...)
	}
	return b
}

func appendBits(b []byte, flags []bool) []byte {
	for eight := range slices.Chunk(flags, 8) {
		bits := 0
		for i, flag := range eight {
			bits |= function.Bit(flag) << (i & 7)
		}
		b = append(b, byte(bits))
	}
	return b
}

func appendIntegers(b []byte, values []int64) []byte {
	least, greatest := kernel.MinMax(values)
	width := 0
	for uint64(greatest-least)>>(8*width) != 0 {
		width = max(1, 2*width)
	}
	b = binary.AppendVarint(append(b, byte(width)), least)
	start := len(b)
	b = slices.Grow(b, width*len(values))[:start+width*len(values)]
	to := b[start:]
	switch width {
	case 1:
		for i, x := range values {
			to[i] = byte(x - least)
		}
	case 2:
		for i, x := range values {
			binary.LittleEndian.PutUint16(to[2*i:2*i+2], uint16(x-least))
		}
	case 4:
		for i, x := range values {
			binary.LittleEndian.PutUint32(to[4*i:4*i+4], uint32(x-least))
		}
	case 8:
		for i, x := range values {
			binary.LittleEndian.PutUint64(to[8*i:8*i+8], uint64(x-least))
		}
	}
	return b
}
