package exec

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/weirflow/weir/table"
)

// appendKey appends a value, which is not NULL, so that equal ones have equal bytes, and that no key is the beginning of another.
func appendKey(b []byte, t table.Type, v *table.Vector, i int) []byte {
	switch t.Kind.Store() {
	case table.InFloats:
		f := v.Floats[i]
		if f == 0 {
			f = 0 // -0 is equal to it
		}
		if f != f {
			f = math.NaN()
		}
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(f))
	case table.InNumbers:
		return appendNumber(b, v.Numbers[i].Plain())
	case table.InIntervals:
		return binary.AppendVarint(b, v.Intervals[i].Order())
	case table.InTexts:
		if t.Kind == table.Array && variable(*t.Element) {
			return appendElements(b, *t.Element, v.Texts[i])
		}
	}
	return appendValue(b, t, v, i)
}

// appendElements appends the keys of an array's elements.
func appendElements(b []byte, t table.Type, array string) []byte {
	v, all, _ := vectorOf(t, array) // it was read before
	b = binary.AppendUvarint(b, uint64(len(all)))
	for i := range all {
		if v.Null(i) {
			b = append(b, 0)
		} else {
			b = appendKey(append(b, 1), t, &v, i)
		}
	}
	return b
}

// variable reports whether equal values of a type may be written in several ways: 1.0 and 1.00.
func variable(t table.Type) bool {
	if t.Kind == table.Array {
		return variable(*t.Element)
	}
	s := t.Kind.Store()
	return s == table.InFloats || s == table.InNumbers || s == table.InIntervals
}

func appendNumber(b []byte, n table.Number) []byte {
	return binary.AppendUvarint(binary.AppendVarint(binary.AppendVarint(b, n.High), int64(n.Low)), uint64(n.Scale))
}

// appendValue appends a value as it is.
func appendValue(b []byte, t table.Type, v *table.Vector, i int) []byte {
	switch t.Kind.Store() {
	case table.InBools:
		if v.Bools[i] {
			return append(b, 1)
		}
		return append(b, 0)
	case table.InIntegers:
		return binary.AppendVarint(b, v.Integers[i])
	case table.InFloats:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Floats[i]))
	case table.InNumbers:
		return appendNumber(b, v.Numbers[i])
	case table.InIntervals:
		s := v.Intervals[i]
		return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, int64(s.Months)), int64(s.Days)), s.Micros)
	}
	return appendText(b, v.Texts[i])
}

// appendText appends a text behind its length.
func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// cutText reads what appendText has written, and what is left behind it.
func cutText(s string) (text, rest string) {
	n := uvarint(&s)
	return s[:n], s[n:]
}

func varint(s *string) int64 {
	u := uvarint(s)
	return int64(u>>1) ^ -int64(u&1)
}

// cutFloat reads the 8 bytes of a float.
func cutFloat(s string) (f float64, rest string) {
	return math.Float64frombits(binary.LittleEndian.Uint64([]byte(s[:8]))), s[8:]
}

// cutNumber reads what appendNumber has written.
func cutNumber(s string) (n table.Number, rest string) {
	n = table.Number{High: varint(&s), Low: uint64(varint(&s)), Scale: int32(uvarint(&s))}
	return n, s
}

// appendRow appends the values of a row: a mark for each, which tells NULL, and the value.
func appendRow(b []byte, types []table.Type, columns []*table.Vector, i int) []byte {
	for j, v := range columns {
		switch s := types[j].Kind.Store(); {
		case v.Null(i):
			b = append(b, 0)
		case s == table.InIntegers:
			b = binary.AppendVarint(append(b, 1), v.Integers[i])
		case s == table.InTexts:
			b = appendText(append(b, 1), v.Texts[i])
		default:
			b = appendValue(append(b, 1), types[j], v, i)
		}
	}
	return b
}

// integerIn reads an integer from a row that appendRow has written. It is false where there is NULL.
func integerIn(row string, types []table.Type, column int) (int64, bool) {
	for i := 0; ; i++ {
		null := row[0] == 0
		row = row[1:]
		switch {
		case i == column && null:
			return 0, false
		case i == column:
			value, _ := binary.Varint([]byte(row[:min(len(row), binary.MaxVarintLen64)]))
			return value, true
		case !null:
			row = skipValue(row, types[i].Kind.Store())
		}
	}
}

// skipValue cuts off a value that appendValue has written.
func skipValue(row string, s table.Store) string {
	switch s {
	case table.InIntegers:
		uvarint(&row)
	case table.InIntervals:
		for range 3 {
			uvarint(&row)
		}
	default:
		row = skipKey(row, s)
	}
	return row
}

// lent is bytes as a text, for as long as they stay. Maps of the state copy a key that they keep.
func lent(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// builder makes chunks of rows that come one by one.
type builder struct {
	types   []table.Type
	columns []table.Vector
	rows    int
	lent    []table.Vector
	expect  int // how many the last chunk had
}

func newBuilder(types []table.Type) *builder {
	return &builder{types: types, columns: make([]table.Vector, len(types))}
}

// take is the chunk of the rows that came since the last one.
func (b *builder) take() table.Chunk {
	c := table.Chunk{Rows: b.rows, Columns: b.columns}
	for i := range c.Columns {
		c.Columns[i].Settle(b.rows)
	}
	if b.rows > 0 { // Nobody keeps a chunk without rows.
		b.columns, b.rows, b.expect = make([]table.Vector, len(b.types)), 0, b.rows
	}
	return c
}

// lend is take for who needs the chunk only until the next row comes.
func (b *builder) lend() table.Chunk {
	b.lent = append(b.lent[:0], b.columns...)
	for i := range b.lent {
		b.lent[i].Settle(b.rows)
		empty(&b.columns[i])
	}
	c := table.Chunk{Rows: b.rows, Columns: b.lent}
	b.rows = 0
	return c
}

// empty leaves a vector its memory, and no rows.
func empty(v *table.Vector) {
	*v = table.Vector{Bools: v.Bools[:0], Integers: v.Integers[:0], Floats: v.Floats[:0], Texts: v.Texts[:0], Numbers: v.Numbers[:0], Intervals: v.Intervals[:0]}
}

// readSome is read of the columns that are wanted, from the first one on. The others stay without rows.
func (b *builder) readSome(packed string, wanted []bool) {
	for j, is := range wanted {
		if is {
			packed = b.read(packed, j, 1)
		} else if null := packed[0] == 0; null {
			packed = packed[1:]
		} else {
			packed = skipValue(packed[1:], b.types[j].Kind.Store())
		}
	}
}

// read appends values that appendRow has written to the columns from at on. What it reads was written by this process or a checkpoint's, whose sums
// were checked.
func (b *builder) read(packed string, at, columns int) (rest string) {
	for j := at; j < at+columns; j++ {
		v, s := &b.columns[j], b.types[j].Kind.Store()
		if b.rows == 0 && b.expect > 1 {
			*v = table.NewVector(s, b.expect)
			empty(v)
		}
		null := packed[0] == 0
		switch packed = packed[1:]; {
		case null:
			i := v.Grow(s)
			v.SetNull(i, i+1)
		case s == table.InIntegers:
			v.Integers = append(v.Integers, varint(&packed))
		case s == table.InTexts:
			n := uvarint(&packed)
			v.Texts, packed = append(v.Texts, packed[:n]), packed[n:]
		default:
			packed = readValue(packed, s, v, v.Grow(s))
		}
	}
	return packed
}

// nulls appends a row without values to some columns.
func (b *builder) nulls(at, columns int) {
	for j := at; j < at+columns; j++ {
		i := b.columns[j].Grow(b.types[j].Kind.Store())
		b.columns[j].SetNull(i, i+1)
	}
}

func readValue(packed string, s table.Store, v *table.Vector, i int) string {
	switch s {
	case table.InBools:
		v.Bools[i], packed = packed[0] == 1, packed[1:]
	case table.InIntegers:
		v.Integers[i] = varint(&packed)
	case table.InFloats:
		v.Floats[i], packed = cutFloat(packed)
	case table.InNumbers:
		v.Numbers[i], packed = cutNumber(packed)
	case table.InIntervals:
		v.Intervals[i] = table.Span{Months: int32(varint(&packed)), Days: int32(varint(&packed)), Micros: varint(&packed)}
	default:
		v.Texts[i], packed = cutText(packed)
	}
	return packed
}

func uvarint(s *string) (u uint64) {
	for i, shift := 0, 0; ; i, shift = i+1, shift+7 {
		c := (*s)[i]
		u |= uint64(c&0x7f) << shift
		if c < 0x80 {
			*s = (*s)[i+1:]
			return u
		}
	}
}
