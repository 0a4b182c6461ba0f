package jsonvalue

import (
	"strconv"
	"time"
	"unsafe"

	"github.com/weirflow/weir/internal/base/octets"
)

// digits reads a number without sign and fraction, of up to 19 digits.
func (r *reader) digits() (v uint64, ok bool) {
	from := r.at
	n := 8
	if len(r.data)-from >= 8 {
		v, n = octets.Short(octets.Word(r.data, from))
		r.at += n
	}
	if n == 8 { // there may be more, or the end is near
		for ; r.at < len(r.data) && r.data[r.at]-'0' <= 9; r.at++ {
			v = v*10 + uint64(r.data[r.at]-'0')
		}
		n = r.at - from
	}
	return v, n == 1 || 1 < n && n <= 19 && r.data[from] != '0'
}

func (r *reader) integer(n *node, p unsafe.Pointer) bool {
	negative := r.next() == '-'
	if negative {
		r.at++
	}
	v, ok := r.digits()
	if c := r.next(); !ok || c == '.' || c == 'e' || c == 'E' {
		return false
	}
	switch bits := 8 * n.size; {
	case n.op == opUint && (negative || v > 1<<(bits-1)<<1-1):
		return false
	case n.op == opInt && (v > 1<<(bits-1) || v == 1<<(bits-1) && !negative):
		return false
	}
	if negative {
		v = -v
	}
	n.put(v, p)
	return true
}

// put sets the number at p.
func (n *node) put(v uint64, p unsafe.Pointer) {
	switch n.size {
	case 1:
		*(*uint8)(p) = uint8(v)
	case 2:
		*(*uint16)(p) = uint16(v)
	case 4:
		*(*uint32)(p) = uint32(v)
	default:
		*(*uint64)(p) = v
	}
}

// short reads a whole number of few digits, up to most, which a comma or a brace follows, as most are. It stays where it is
// before all else.
func (r *reader) short(most uint64) (v uint64, ok bool) {
	data, at := r.data, r.at
	if most == 0 || len(data)-at < 9 {
		return 0, false
	}
	v, n := octets.Short(octets.Word(data, at))
	if end := data[at+n]; n == 0 || end != ',' && end != '}' || data[at] == '0' && n > 1 || v > most {
		return 0, false
	}
	r.at = at + n
	return v, true
}

func (r *reader) float(size uintptr, p unsafe.Pointer) bool {
	from := r.at
	if size == 8 {
		if v, ok := r.decimal(); ok {
			*(*float64)(p) = v
			return true
		}
		r.at = from
	}
	if !r.number() {
		return false
	}
	v, err := strconv.ParseFloat(stringOf(r.data[from:r.at]), int(8*size))
	if size == 4 {
		*(*float32)(p) = float32(v)
	} else {
		*(*float64)(p) = v
	}
	return err == nil
}

// tens are powers of ten. These and whole numbers up to 2^53 are exact as floats, so that a
// quotient of two is rounded once, as it should be.
var tens = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// decimal reads a number of few digits, without exponent.
func (r *reader) decimal() (v float64, ok bool) {
	negative := r.next() == '-'
	if negative {
		r.at++
	}
	from := r.at
	n, ok := r.digits()
	places := 0
	if r.next() == '.' {
		r.at++
		point := r.at
		for ; r.at < len(r.data) && r.data[r.at]-'0' <= 9; r.at++ {
			n = n*10 + uint64(r.data[r.at]-'0')
		}
		places = r.at - point
		ok = ok && places > 0
	}
	if !ok || r.at-from > len(tens) || n > 1<<53 || r.next()|0x20 == 'e' {
		return 0, false
	}
	v = float64(n) / tens[places]
	if negative {
		v = -v
	}
	return v, true
}

// time reads a time. Most are in UTC, such as "2026-01-02T03:04:05.678Z".
func (r *reader) time(t *time.Time) bool {
	from := r.at
	s, ok := r.quoted()
	if !ok {
		return false
	}
	const whole = len("2026-01-02T03:04:05")
	if len(s) <= whole || s[len(s)-1] != 'Z' || s[4] != '-' || s[7] != '-' || s[10] != 'T' || s[13] != ':' || s[16] != ':' {
		return r.otherTime(t, from, s)
	}
	nanos, ok := fraction(s[whole : len(s)-1])
	century, year, month, day := two(s), two(s[2:]), two(s[5:]), two(s[8:])
	hour, minute, second := two(s[11:]), two(s[14:]), two(s[17:])
	// The last days of a month are for encoding/json, which knows what months have them.
	if !ok || century > 99 || year > 99 || month-1 > 11 || day-1 > 27 || hour > 23 || minute > 59 || second > 59 {
		return r.otherTime(t, from, s)
	}
	*t = time.Date(int(100*century+year), time.Month(month), int(day), int(hour), int(minute), int(second), nanos, time.UTC)
	return true
}

// otherTime reads a time that is not of the usual form. It is s, and begins with its quote at byte from.
func (r *reader) otherTime(t *time.Time, from int, s []byte) (ok bool) {
	if r.times != nil {
		if *t, ok = r.times(stringOf(s)); ok {
			return true
		}
	}
	return t.UnmarshalJSON(r.data[from:r.at]) == nil
}

// two is a number of two digits, or more than 99 where they are none.
func two(b []byte) uint {
	high, low := uint(b[0]-'0'), uint(b[1]-'0')
	if high > 9 || low > 9 {
		return 1000
	}
	return 10*high + low
}

// fraction reads nothing, or a point and up to nine digits, as billionths.
func fraction(b []byte) (nanos int, ok bool) {
	if len(b) == 0 {
		return 0, true
	}
	if b[0] != '.' || len(b) == 1 || len(b) > 10 {
		return 0, false
	}
	for i := range 9 {
		digit := byte(0)
		if i+1 < len(b) {
			digit = b[i+1] - '0'
		}
		if digit > 9 {
			return 0, false
		}
		nanos = 10*nanos + int(digit)
	}
	return nanos, true
}

// number passes over a number.
func (r *reader) number() bool {
	if r.next() == '-' {
		r.at++
	}
	from := r.at
	if !r.run() || r.data[from] == '0' && r.at-from > 1 {
		return false
	}
	if r.next() == '.' {
		r.at++
		if !r.run() {
			return false
		}
	}
	if r.next()|0x20 == 'e' {
		r.at++
		if c := r.next(); c == '+' || c == '-' {
			r.at++
		}
		return r.run()
	}
	return true
}

// run passes over digits, of which there must be one.
func (r *reader) run() bool {
	from := r.at
	for len(r.data)-r.at >= 8 {
		_, n := octets.Short(octets.Word(r.data, r.at))
		r.at += n
		if n < 8 {
			return r.at > from
		}
	}
	for r.at < len(r.data) && r.data[r.at]-'0' <= 9 {
		r.at++
	}
	return r.at > from
}
