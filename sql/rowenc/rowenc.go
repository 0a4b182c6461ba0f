package rowenc

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/weirflow/weir/table"
)

// AppendKey appends the key encoding of a value that is not NULL. Equal values have equal bytes, and no key is a prefix
// of another.
func AppendKey(b []byte, t table.Type, v *table.Vector, i int) []byte {
	switch t.Kind.Store() {
	case table.InFloats:
		f := v.Floats[i]
		if f == 0 {
			f = 0 // normalises -0
		}
		if f != f {
			f = math.NaN()
		}
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(f))
	case table.InNumbers:
		return AppendNumber(b, v.Numbers[i].Plain())
	case table.InIntervals:
		return binary.AppendVarint(b, v.Intervals[i].Order())
	case table.InTexts:
		if t.Kind == table.Array && Variable(*t.Element) {
			return appendElements(b, *t.Element, v.Texts[i])
		}
	}
	return AppendValue(b, t, v, i)
}

// appendElements appends the keys of an array's elements.
func appendElements(b []byte, t table.Type, array string) []byte {
	v, all, _ := ElementVector(t, array) // stored arrays are valid
	b = binary.AppendUvarint(b, uint64(len(all)))
	for i := range all {
		if v.Null(i) {
			b = append(b, 0)
		} else {
			b = AppendKey(append(b, 1), t, &v, i)
		}
	}
	return b
}

// Variable reports whether equal values of a type can have different representations, such as 1.0 and 1.00.
func Variable(t table.Type) bool {
	if t.Kind == table.Array {
		return Variable(*t.Element)
	}
	s := t.Kind.Store()
	return s == table.InFloats || s == table.InNumbers || s == table.InIntervals
}

func AppendNumber(b []byte, n table.Number) []byte {
	return binary.AppendUvarint(binary.AppendVarint(binary.AppendVarint(b, n.High), int64(n.Low)), uint64(n.Scale))
}

// AppendValue appends a value without normalising it.
func AppendValue(b []byte, t table.Type, v *table.Vector, i int) []byte {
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
		return AppendNumber(b, v.Numbers[i])
	case table.InIntervals:
		s := v.Intervals[i]
		return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, int64(s.Months)), int64(s.Days)), s.Micros)
	}
	return AppendText(b, v.Texts[i])
}

// AppendText appends a length-prefixed string.
func AppendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// CutText decodes what AppendText has written, and returns the rest of s.
func CutText(s string) (text, rest string) {
	n := Uvarint(&s)
	return s[:n], s[n:]
}

func Varint(s *string) int64 {
	u := Uvarint(s)
	return int64(u>>1) ^ -int64(u&1)
}

// CutFloat reads the 8 bytes of a float.
func CutFloat(s string) (f float64, rest string) {
	return math.Float64frombits(binary.LittleEndian.Uint64([]byte(s[:8]))), s[8:]
}

// CutNumber decodes what AppendNumber has written, and returns the rest of s.
func CutNumber(s string) (n table.Number, rest string) {
	n = table.Number{High: Varint(&s), Low: uint64(Varint(&s)), Scale: int32(Uvarint(&s))}
	return n, s
}

// AppendRow appends the values of a row, each after a byte that marks NULL.
func AppendRow(b []byte, types []table.Type, columns []*table.Vector, i int) []byte {
	for j, v := range columns {
		switch s := types[j].Kind.Store(); {
		case v.Null(i):
			b = append(b, 0)
		case s == table.InIntegers:
			b = binary.AppendVarint(append(b, 1), v.Integers[i])
		case s == table.InTexts:
			b = AppendText(append(b, 1), v.Texts[i])
		default:
			b = AppendValue(append(b, 1), types[j], v, i)
		}
	}
	return b
}

// AppendNullable appends a row of one column.
func AppendNullable(b []byte, t table.Type, v *table.Vector, i int) []byte {
	if v.Null(i) {
		return append(b, 0)
	}
	return AppendValue(append(b, 1), t, v, i)
}

// IntegerIn returns an integer column of an encoded row. It reports false for NULL.
func IntegerIn(row string, types []table.Type, column int) (int64, bool) {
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
			row = SkipValue(row, types[i].Kind.Store())
		}
	}
}

// SkipValue skips a value that AppendValue has written.
func SkipValue(row string, s table.Store) string {
	switch s {
	case table.InIntegers:
		Uvarint(&row)
	case table.InIntervals:
		for range 3 {
			Uvarint(&row)
		}
	default:
		row = SkipKey(row, s)
	}
	return row
}

// Lent returns b as a string without copying, so b must not change while the string is in use. Keyed state copies the
// keys that it stores.
func Lent(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Builder builds chunks row by row.
type Builder struct {
	Types   []table.Type
	Columns []table.Vector
	Rows    int
	lent    []table.Vector
	expect  int // the number of rows in the previous chunk
}

func NewBuilder(types []table.Type) *Builder {
	return &Builder{Types: types, Columns: make([]table.Vector, len(types))}
}

// Expect sets the capacity of the next chunk, which is otherwise the size of the previous one.
func (b *Builder) Expect(rows int) { b.expect = rows }

// Take returns a chunk of the rows that were added since the previous chunk.
func (b *Builder) Take() table.Chunk {
	c := table.Chunk{Rows: b.Rows, Columns: b.Columns}
	for i := range c.Columns {
		c.Columns[i].Settle(b.Rows)
	}
	if b.Rows > 0 { // An empty chunk is never retained.
		b.Columns, b.Rows, b.expect = make([]table.Vector, len(b.Types)), 0, b.Rows
	}
	return c
}

// Lend is like Take, but the chunk is valid only until the next row is added.
func (b *Builder) Lend() table.Chunk {
	b.lent = append(b.lent[:0], b.Columns...)
	for i := range b.lent {
		b.lent[i].Settle(b.Rows)
		Empty(&b.Columns[i])
	}
	c := table.Chunk{Rows: b.Rows, Columns: b.lent}
	b.Rows = 0
	return c
}

// Empty truncates a vector, and keeps its memory.
func Empty(v *table.Vector) {
	*v = table.Vector{Bools: v.Bools[:0], Integers: v.Integers[:0], Floats: v.Floats[:0], Texts: v.Texts[:0], Numbers: v.Numbers[:0],
		Intervals: v.Intervals[:0]}
}

// ReadSome is like Read from the first column, but decodes only the wanted columns. The others get no value.
func (b *Builder) ReadSome(packed string, wanted []bool) {
	for j, is := range wanted {
		if is {
			packed = b.Read(packed, j, 1)
		} else if null := packed[0] == 0; null {
			packed = packed[1:]
		} else {
			packed = SkipValue(packed[1:], b.Types[j].Kind.Store())
		}
	}
}

// Read decodes an encoded row into the columns that start at at. It trusts its input, which comes from this job or from
// a checkpoint whose checksums have been verified.
func (b *Builder) Read(packed string, at, columns int) (rest string) {
	for j := at; j < at+columns; j++ {
		v, s := &b.Columns[j], b.Types[j].Kind.Store()
		if b.Rows == 0 && b.expect > 1 {
			*v = table.NewVector(s, b.expect)
			Empty(v)
		}
		null := packed[0] == 0
		packed = packed[1:]
		switch {
		case null:
			i := v.Grow(s)
			v.SetNull(i, i+1)
		case s == table.InIntegers:
			v.Integers = append(v.Integers, Varint(&packed))
		case s == table.InTexts:
			n := Uvarint(&packed)
			v.Texts = append(v.Texts, packed[:n])
			packed = packed[n:]
		default:
			packed = ReadValue(packed, s, v, v.Grow(s))
		}
	}
	return packed
}

// Nulls appends NULL to a range of columns.
func (b *Builder) Nulls(at, columns int) {
	for j := at; j < at+columns; j++ {
		i := b.Columns[j].Grow(b.Types[j].Kind.Store())
		b.Columns[j].SetNull(i, i+1)
	}
}

func ReadValue(packed string, s table.Store, v *table.Vector, i int) string {
	switch s {
	case table.InBools:
		v.Bools[i] = packed[0] == 1
		packed = packed[1:]
	case table.InIntegers:
		v.Integers[i] = Varint(&packed)
	case table.InFloats:
		v.Floats[i], packed = CutFloat(packed)
	case table.InNumbers:
		v.Numbers[i], packed = CutNumber(packed)
	case table.InIntervals:
		v.Intervals[i] = table.Span{Months: int32(Varint(&packed)), Days: int32(Varint(&packed)), Micros: Varint(&packed)}
	default:
		v.Texts[i], packed = CutText(packed)
	}
	return packed
}

func Uvarint(s *string) (u uint64) {
	for i, shift := 0, 0; ; i, shift = i+1, shift+7 {
		c := (*s)[i]
		u |= uint64(c&0x7f) << shift
		if c < 0x80 {
			*s = (*s)[i+1:]
			return u
		}
	}
}

// ElementVector decodes the elements of an array into a vector.
func ElementVector(t table.Type, s string) (table.Vector, []table.Element, error) {
	all, err := table.Elements(s)
	v := table.NewVector(t.Kind.Store(), len(all))
	for i, e := range all {
		if e.Null {
			v.SetNull(i, len(all))
		} else if err == nil {
			err = v.SetText(t, i, e.Text)
		}
	}
	return v, all, err
}

// SkipKey skips a value that AppendKey has written.
func SkipKey(key string, s table.Store) string {
	numbers := 0
	switch s {
	case table.InBools:
		return key[1:]
	case table.InFloats:
		return key[8:]
	case table.InNumbers:
		numbers = 3
	case table.InIntervals:
		numbers = 1
	default:
		n := Uvarint(&key)
		return key[n:]
	}
	for range numbers {
		Uvarint(&key)
	}
	return key
}

// AppendKeys appends the encoded key of row i, which has one column of each type.
func AppendKeys(b []byte, types []table.Type, keys []*table.Vector, i int) []byte {
	for j, v := range keys {
		if v.Null(i) {
			b = append(b, 0)
			continue
		}
		b = AppendKey(append(b, 1), types[j], v, i)
	}
	return b
}
