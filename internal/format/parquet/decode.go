package parquet

import (
	"encoding/binary"
	"fmt"
	"math"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/cpu"
)

// decoder reads the values of a page.
type decoder interface {
	// decode sets the first n values, which the page has.
	decode(v *Slices, n int) error
}

// decoderOf is for a page whose values are in b.
func (c *Column) decoderOf(h *pageHeader, b []byte) (decoder, error) {
	p := c.schema.Physical
	switch h.encoding {
	case encPlain:
		return &plain{b: b, schema: c.schema}, nil
	case encRLE:
		if p == Bool {
			b, _, err := prefixed(b)
			if err != nil {
				return nil, err
			}
			indexes, err := newHybrid(b, 1)
			return &truths{column: c, numbers: indexes}, err
		}
	case encDelta:
		if p == Int32 || p == Int64 {
			return &differences{column: c, b: b}, nil
		}
	case encDeltaLength:
		if p == Bytes {
			return &lengths{b: b}, nil
		}
	case encDeltaBytes:
		if p == Bytes || p == Fixed {
			return &prefixes{column: c, b: b}, nil
		}
	case encSplit:
		if width := c.width(); width > 0 {
			return &split{schema: c.schema, b: b, width: width, values: len(b) / width}, nil
		}
	}
	return nil, fmt.Errorf("%w: the encoding %d for values of type %s", ErrUnsupported, h.encoding, p)
}

// width is how many bytes each value has, 0 where they differ.
func (c *Column) width() int {
	switch c.schema.Physical {
	case Int32, Float:
		return 4
	case Int64, Double:
		return 8
	case Fixed:
		return c.schema.Length
	}
	return 0
}

var errShort = fmt.Errorf("%w: a page has fewer values than its header declares", ErrDamaged)

// text is a lent part of a page.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// plain values stand one behind the other.
type plain struct {
	b      []byte
	bit    int
	schema *Schema
}

func (p *plain) take(n, width int) ([]byte, error) {
	if n > len(p.b)/width {
		return nil, errShort
	}
	b := p.b[:n*width]
	p.b = p.b[n*width:]
	return b, nil
}

func (p *plain) decode(v *Slices, n int) error {
	switch p.schema.Physical {
	case Bool:
		if p.bit+n > 8*len(p.b) {
			return errShort
		}
		for i := range v.Bools[:n] {
			v.Bools[i] = p.b[p.bit>>3]>>(p.bit&7)&1 == 1
			p.bit++
		}
	case Int32:
		return p.copy(cast[byte](v.Int32s[:n]), 4)
	case Float:
		return p.copy(cast[byte](v.Floats[:n]), 4)
	case Int64:
		return p.copy(cast[byte](v.Int64s[:n]), 8)
	case Double:
		return p.copy(cast[byte](v.Doubles[:n]), 8)
	case Int96:
		b, err := p.take(n, 12)
		if err != nil {
			return err
		}
		for i := range v.Moments[:n] {
			v.Moments[i] = momentOf(b[12*i:])
		}
	case Fixed:
		b, err := p.take(n, p.schema.Length)
		if err != nil {
			return err
		}
		for i := range v.Texts[:n] {
			v.Texts[i] = text(b[i*p.schema.Length : (i+1)*p.schema.Length])
		}
	case Bytes:
		return p.texts(v.Texts[:n])
	}
	return nil
}

// copy fills the memory of numbers of width bytes.
func (p *plain) copy(dst []byte, width int) error {
	b, err := p.take(len(dst)/width, width)
	copy(dst, b)
	if cpu.IsBigEndian {
		for number := range slices.Chunk(dst, width) {
			slices.Reverse(number)
		}
	}
	return err
}

// unaligned reports whether the processor can use numbers as a page has them: little-endian, and at any address.
const unaligned = runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64"

// view returns the next n numbers of width bytes without copying them.
func (p *plain) view(n, width int) (v Slices, _ error) {
	b, err := p.take(n, width)
	switch p.schema.Physical {
	case Int32:
		v.Int32s = cast[int32](b)
	case Float:
		v.Floats = cast[float32](b)
	case Int64:
		v.Int64s = cast[int64](b)
	case Double:
		v.Doubles = cast[float64](b)
	}
	return v, err
}

func (p *plain) texts(dst []string) error {
	n, size := splitTexts(dst, p.b)
	if n < len(dst) {
		return errShort
	}
	p.b = p.b[size:]
	return nil
}

// splitTexts fills dst with the strings in b, each of which follows its length, as far as they are complete. It returns
// their number and the bytes that they take.
func splitTexts(dst []string, b []byte) (n, size int) {
	all := text(b)
	for i := range dst {
		start := size + 4
		if start > len(b) {
			return i, size
		}
		length := binary.LittleEndian.Uint32(b[size:start])
		if uint64(length) > uint64(len(b)-start) {
			return i, size
		}
		size = start + int(length)
		dst[i] = all[start:size]
	}
	return len(dst), size
}

// julianEpoch is the first of January 1970 as Int96 counts days.
const julianEpoch = 2440588

func momentOf(b []byte) Moment {
	return Moment{Day: int32(binary.LittleEndian.Uint32(b[8:])) - julianEpoch, Nanos: int64(binary.LittleEndian.Uint64(b))}
}

// truths are repeated or packed.
type truths struct {
	column  *Column
	numbers hybrid
}

func (t *truths) decode(v *Slices, n int) error {
	c := t.column
	Resize(c.memory, &c.numbers, n)
	if _, err := t.numbers.read(c.numbers); err != nil {
		return err
	}
	for i, x := range c.numbers {
		v.Bools[i] = x == 1
	}
	return nil
}

// The encodings by differences say how many values there are, which rows without one make fewer than
// the page says: so they are begun with the first value.

// begun makes a delta for as many numbers as the page says that there are.
func begun(b []byte) (*delta, error) {
	r := delta{b: b}
	r.uvarint()
	r.uvarint()
	n := r.uvarint()
	if r.at < 0 || n > math.MaxInt32 {
		return nil, errDelta
	}
	return newDelta(b, int(n))
}

// differences are numbers.
type differences struct {
	column  *Column
	b       []byte
	d       *delta
	numbers []int64
}

func (x *differences) decode(v *Slices, n int) (err error) {
	if x.d == nil {
		if x.d, err = begun(x.b); err != nil {
			return err
		}
	}
	if x.column.schema.Physical == Int64 {
		return x.d.read(v.Int64s[:n])
	}
	x.numbers = sized(x.numbers, n)
	if err := x.d.read(x.numbers); err != nil {
		return err
	}
	for i, w := range x.numbers {
		v.Int32s[i] = int32(w)
	}
	return nil
}

// lengths are followed by the texts that have them.
type lengths struct {
	b     []byte
	d     *delta
	sizes []int64
}

// begin finds the texts behind the lengths.
func (l *lengths) begin() (err error) {
	if l.d, err = begun(l.b); err != nil {
		return err
	}
	at, err := l.d.end()
	if err != nil {
		return err
	}
	l.b = l.b[at:]
	return nil
}

func (l *lengths) decode(v *Slices, n int) error {
	if l.d == nil {
		if err := l.begin(); err != nil {
			return err
		}
	}
	l.sizes = sized(l.sizes, n)
	if err := l.d.read(l.sizes); err != nil {
		return err
	}
	for i, size := range l.sizes {
		if size < 0 || size > int64(len(l.b)) {
			return fmt.Errorf("%w: a string of %d bytes where %d are left", ErrDamaged, size, len(l.b))
		}
		v.Texts[i] = text(l.b[:size])
		l.b = l.b[size:]
	}
	return nil
}

// prefixes are texts that begin as the one before.
type prefixes struct {
	column *Column
	b      []byte
	d      *delta // lengths of what is the same
	rest   lengths
	sizes  []int64
	last   []byte
	joined []byte
	ends   []int
}

func (p *prefixes) decode(v *Slices, n int) (err error) {
	if p.d == nil {
		if p.d, err = begun(p.b); err != nil {
			return err
		}
		at, err := p.d.end()
		if err != nil {
			return err
		}
		p.rest = lengths{b: p.b[at:]}
	}
	p.sizes = sized(p.sizes, n)
	if err := p.d.read(p.sizes); err != nil {
		return err
	}
	if err := p.rest.decode(v, n); err != nil {
		return err
	}
	p.joined = p.joined[:0]
	p.ends = p.ends[:0]
	last := p.last
	for i, same := range p.sizes {
		if same < 0 || same > int64(len(last)) {
			return fmt.Errorf("%w: a string has a prefix of %d bytes from a previous string of %d", ErrDamaged, same, len(last))
		}
		if len(p.joined)+int(same)+len(v.Texts[i]) > maxPage {
			return fmt.Errorf("%w: strings of more than %d MB in total", ErrUnsupported, maxPage>>20)
		}
		from := len(p.joined)
		p.joined = append(append(p.joined, last[:same]...), v.Texts[i]...)
		p.ends = append(p.ends, len(p.joined))
		last = p.joined[from:]
	}
	p.last = append(p.last[:0], last...)
	from := 0
	for i, end := range p.ends {
		if p.column.schema.Physical == Fixed && end-from != p.column.schema.Length {
			return fmt.Errorf("%w: a value of %d bytes in a column with the fixed length %d", ErrDamaged, end-from, p.column.schema.Length)
		}
		v.Texts[i] = text(p.joined[from:end])
		from = end
	}
	return nil
}

// split has the first bytes of all values, then the second ones, and so on.
type split struct {
	schema        *Schema
	b             []byte
	width, values int
	at            int
	joined        []byte
}

func (s *split) decode(v *Slices, n int) error {
	if n > s.values-s.at {
		return errShort
	}
	s.joined = sized(s.joined, n*s.width)
	for k := range s.width {
		from := s.b[k*s.values+s.at:]
		for i := range n {
			s.joined[i*s.width+k] = from[i]
		}
	}
	s.at += n
	return (&plain{b: s.joined, schema: s.schema}).decode(v, n)
}
