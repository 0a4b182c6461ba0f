package orc

import (
	"math/bits"

	"github.com/weirflow/weir/table"
)

const maxDigits64 = 18

func (n *node) isDecimal64() bool {
	return n.r.file.decimal64 && n.kind == decimalKind && n.sql.Digits > 0 && n.sql.Digits <= maxDigits64
}

var errDigits = unsupported("a decimal of more than %d digits", table.MaxDigits)

func (n *node) readDecimals(dst []table.Number) error {
	scale := int32(n.sql.Scale)
	if n.isDecimal64() {
		err := n.readNumbers(&n.ints, len(dst))
		for i, units := range n.numbers {
			dst[i] = table.Number{High: units >> 63, Low: uint64(units), Scale: scale}
		}
		return err
	}
	if err := n.readNumbers(&n.seconds, len(dst)); err != nil {
		return err
	}
	const longest = 19 // bytes of 7 bits
	in := &n.data
	for i, stored := range n.numbers {
		if len(in.buf) < longest {
			if err := in.peek(longest); err != nil {
				return err
			}
		}
		high, low, size := uvarint128(in.buf)
		switch {
		case size == 0 && len(in.buf) < longest:
			return errShort
		case size == 0, stored < -table.MaxDigits, stored > 2*table.MaxDigits:
			return errDigits
		}
		in.buf = in.buf[size:]
		sign := -(low & 1)
		d := table.Number{High: int64(high>>1 ^ sign), Low: (low>>1 | high<<63) ^ sign, Scale: int32(stored)}
		if n.sql.Digits == 0 {
			scale = max(d.Scale, 0)
		}
		if d.Scale != scale || high != 0 {
			var ok bool
			if d, ok = rescale(d, scale); !ok {
				return errDigits
			}
		}
		dst[i] = d
	}
	return nil
}

// uvarint128 decodes a varint, and returns its size, or 0 if it is incomplete or has more than 128 bits.
func uvarint128(b []byte) (high, low uint64, size int) {
	for i, c := range b {
		switch part, shift := uint64(c&0x7f), uint(7*i); {
		case i < 9:
			low |= part << (shift & 63)
		case i == 9:
			high, low = part>>1, low|part<<63
		case i == 18 && c > 3:
			return 0, 0, 0
		default:
			high |= part << ((shift - 64) & 63)
		}
		if c < 0x80 {
			return high, low, i + 1
		}
	}
	return 0, 0, 0
}

var powersOfTen = func() (p [maxDigits64 + 1]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

// rescale gives a value the scale of its column, and reports whether it then has at most 38 digits. The Java library
// removes trailing zeros from every value, so this must not allocate as Number.Truncate does. Excess digits are
// truncated, as by the C++ library.
func rescale(d table.Number, scale int32) (table.Number, bool) {
	negative := d.High < 0
	if negative {
		d = d.Negative()
	}
	high, low := uint64(d.High), d.Low
	for d.Scale != scale {
		step := max(min(scale-d.Scale, maxDigits64), -maxDigits64)
		d.Scale += step
		if step < 0 {
			by := powersOfTen[-step]
			low, _ = bits.Div64(high%by, low, by)
			high /= by
			continue
		}
		var carry, overflow uint64
		overflow, high = bits.Mul64(high, powersOfTen[step])
		carry, low = bits.Mul64(low, powersOfTen[step])
		if high, carry = bits.Add64(high, carry, 0); overflow|carry != 0 {
			return d, false
		}
	}
	const limitHigh, limitLow = 0x4b3b4ca85a86c47a, 0x098a224000000000 // 10³⁸
	d.High = int64(high)
	d.Low = low
	if negative {
		d = d.Negative()
	}
	return d, high < limitHigh || high == limitHigh && low < limitLow
}
