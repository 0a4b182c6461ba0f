package mysql

import (
	"encoding/binary"
	"fmt"
	"math"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
)

// column is how the values of a column come. As the result of a query they are in the binary form of prepared statements: as texts, numbers of
// type FLOAT would be rounded.
type column struct {
	name     string
	kind     byte // the server's number of the type
	form     form
	scale    int // digits behind the second, or the point
	decimals int // as the server reports them in the result of a query

	// The rest is of the log.
	size       int // of a number, or of the length before a value
	precision  int // digits of a decimal
	pad        int // to how many bytes the server fills up
	labels     []string
	charset    *charset // nil for UTF-8
	unread     bool     // no field receives the values
	compressed bool
	// format converts the values of a [fixedType] to text; it is nil for other types.
	format func(dst, b []byte) []byte
}

const binaryCharset = 63

// resultColumn is a column of a query's result.
func resultColumn(f *gomysql.Field) column {
	c := column{name: string(f.Name), kind: f.Type, form: text, decimals: int(f.Decimal)}
	if f.Decimal <= 6 {
		c.scale = int(f.Decimal)
	}
	switch f.Type {
	case gomysql.MYSQL_TYPE_TINY, gomysql.MYSQL_TYPE_SHORT, gomysql.MYSQL_TYPE_INT24, gomysql.MYSQL_TYPE_LONG, gomysql.MYSQL_TYPE_LONGLONG, gomysql.MYSQL_TYPE_YEAR:
		c.form = signed
		if f.Flag&gomysql.UNSIGNED_FLAG != 0 || f.Type == gomysql.MYSQL_TYPE_YEAR {
			c.form = unsigned
		}
	case gomysql.MYSQL_TYPE_FLOAT:
		c.form = single
	case gomysql.MYSQL_TYPE_DOUBLE:
		c.form = double
	case gomysql.MYSQL_TYPE_DECIMAL, gomysql.MYSQL_TYPE_NEWDECIMAL:
		c.form = decimal
	case gomysql.MYSQL_TYPE_DATE, gomysql.MYSQL_TYPE_NEWDATE:
		c.form = day
	case gomysql.MYSQL_TYPE_DATETIME, gomysql.MYSQL_TYPE_TIMESTAMP:
		c.form = moment
	case gomysql.MYSQL_TYPE_TIME:
		c.form = span
	case gomysql.MYSQL_TYPE_BIT:
		c.form = bits
	case gomysql.MYSQL_TYPE_JSON:
		c.form = document
	case gomysql.MYSQL_TYPE_GEOMETRY, gomysql.MYSQL_TYPE_VECTOR:
		c.form = octets
	default:
		if f.Charset == binaryCharset && f.Flag&(gomysql.ENUM_FLAG|gomysql.SET_FLAG) == 0 {
			c.form = octets
		}
	}
	return c
}

// result reads a value, and returns what is behind it.
func (c *column) result(v *value, b []byte) []byte {
	v.form = c.form
	v.scale = c.scale
	switch c.kind {
	case gomysql.MYSQL_TYPE_TINY:
		return v.integer(b, 1)
	case gomysql.MYSQL_TYPE_SHORT, gomysql.MYSQL_TYPE_YEAR:
		return v.integer(b, 2)
	case gomysql.MYSQL_TYPE_INT24, gomysql.MYSQL_TYPE_LONG:
		return v.integer(b, 4)
	case gomysql.MYSQL_TYPE_LONGLONG:
		return v.integer(b, 8)
	case gomysql.MYSQL_TYPE_FLOAT, gomysql.MYSQL_TYPE_DOUBLE:
		return v.number(b)
	case gomysql.MYSQL_TYPE_DATE, gomysql.MYSQL_TYPE_NEWDATE, gomysql.MYSQL_TYPE_DATETIME, gomysql.MYSQL_TYPE_TIMESTAMP:
		return v.calendar(b)
	case gomysql.MYSQL_TYPE_TIME:
		return v.span(b)
	}
	n, _, head := gomysql.LengthEncodedInt(b)
	b = b[head:]
	v.data = b[:n:n]
	switch c.form {
	case bits:
		v.int = int64(bigEndian(v.data))
	case decimal:
		v.data = unfilled(v.data)
	}
	return b[n:]
}

// integer reads a number of n bytes.
func (v *value) integer(b []byte, n int) []byte {
	u := uint64(0)
	for i := n - 1; i >= 0; i-- {
		u = u<<8 | uint64(b[i])
	}
	v.int = int64(u)
	if v.form == signed {
		shift := 64 - 8*n
		v.int = v.int << shift >> shift
	}
	return b[n:]
}

func (v *value) number(b []byte) []byte {
	if v.form == single {
		v.float = float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
		return b[4:]
	}
	v.float = math.Float64frombits(binary.LittleEndian.Uint64(b))
	return b[8:]
}

// calendar reads a time of which the parts that are zero may be left out at the end.
func (v *value) calendar(b []byte) []byte {
	n := int(b[0])
	p, c := b[1:1+n], calendar{}
	if n >= 4 {
		c.year = int(binary.LittleEndian.Uint16(p))
		c.month = int(p[2])
		c.day = int(p[3])
	}
	if n >= 7 {
		c.hour, c.minute, c.second = int(p[4]), int(p[5]), int(p[6])
	}
	if n >= 11 {
		c.micro = int(binary.LittleEndian.Uint32(p[7:]))
	}
	v.at = c
	return b[1+n:]
}

func (v *value) span(b []byte) []byte {
	n := int(b[0])
	p := b[1 : 1+n]
	v.int = 0
	if n >= 8 {
		v.int = (((int64(binary.LittleEndian.Uint32(p[1:]))*24+int64(p[5]))*60+int64(p[6]))*60 + int64(p[7])) * 1e6
	}
	if n >= 12 {
		v.int += int64(binary.LittleEndian.Uint32(p[8:]))
	}
	if n > 0 && p[0] != 0 {
		v.int = -v.int
	}
	return b[1+n:]
}

func bigEndian(b []byte) (u uint64) {
	for _, x := range b {
		u = u<<8 | uint64(x)
	}
	return u
}

// unfilled is a decimal without the zeros before it that a column of type ZEROFILL has.
func unfilled(b []byte) []byte {
	for len(b) > 1 && b[0] == '0' && b[1] != '.' {
		b = b[1:]
	}
	return b
}

// logged reads a value of the log, and returns what is behind it. An error is the value's alone. The forms are those of both servers'
// source files log_event.cc and field.cc.
func (c *column) logged(v *value, b []byte) (rest []byte, err error) {
	v.form = c.form
	v.scale = c.scale
	switch c.kind {
	case gomysql.MYSQL_TYPE_TINY, gomysql.MYSQL_TYPE_SHORT, gomysql.MYSQL_TYPE_INT24, gomysql.MYSQL_TYPE_LONG, gomysql.MYSQL_TYPE_LONGLONG:
		return v.integer(b, c.size), nil
	case gomysql.MYSQL_TYPE_YEAR:
		rest = v.integer(b, 1)
		if v.int > 0 {
			v.int += 1900
		}
		return rest, nil
	case gomysql.MYSQL_TYPE_FLOAT, gomysql.MYSQL_TYPE_DOUBLE:
		return v.number(b), nil
	case gomysql.MYSQL_TYPE_DATE:
		rest = v.integer(b, 3)
		v.at = calendar{year: int(v.int >> 9), month: int(v.int >> 5 & 15), day: int(v.int & 31)}
		return rest, nil
	case gomysql.MYSQL_TYPE_TIMESTAMP2, gomysql.MYSQL_TYPE_DATETIME2, gomysql.MYSQL_TYPE_TIME2:
		return c.packed(v, b), nil
	case gomysql.MYSQL_TYPE_NEWDECIMAL:
		var size int
		v.buf, size = appendDecimal(v.buf[:0], b, c.precision, c.scale)
		v.data = v.buf
		return b[size:], nil
	case gomysql.MYSQL_TYPE_BIT:
		v.data = b[:c.size:c.size]
		v.int = int64(bigEndian(v.data))
		return b[c.size:], nil
	case gomysql.MYSQL_TYPE_ENUM, gomysql.MYSQL_TYPE_SET:
		rest = v.integer(b, c.size)
		return rest, c.label(v)
	}
	n := 0
	for i := c.size - 1; i >= 0; i-- {
		n = n<<8 | int(b[i])
	}
	b = b[c.size:]
	v.data, rest = b[:n:n], b[n:]
	if c.unread {
		return rest, nil
	}
	return rest, c.decode(v)
}

// decode converts the bytes of a value in the binlog to those that a query returns.
func (c *column) decode(v *value) (err error) {
	if c.compressed {
		if v.data, err = decompress(v.data); err != nil {
			return err
		}
	}
	switch {
	case c.form == document:
		if v.buf, err = appendDocument(v.buf[:0], v.data); err != nil {
			return fmt.Errorf("the JSON value cannot be decoded: %w", err)
		}
		v.data = v.buf
	case c.charset != nil:
		var appended bool
		if v.data, appended = c.charset.decode(v.buf, v.data); appended {
			v.buf = v.data
		}
	case len(v.data) < c.pad || c.format != nil: // The binlog omits the zeros at the end of BINARY(n).
		v.buf = append(append(v.buf[:0], v.data...), make([]byte, max(c.pad-len(v.data), 0))...)
		v.data = v.buf
		if c.format != nil {
			v.buf = c.format(v.buf, v.buf[:c.pad])
			v.data = v.buf[len(v.data):]
		}
	}
	return nil
}

// label makes of the number of a value of an enum or set its text.
func (c *column) label(v *value) error {
	n := uint64(v.int)
	v.buf = v.buf[:0]
	if c.kind == gomysql.MYSQL_TYPE_ENUM {
		if n > uint64(len(c.labels)) {
			return fmt.Errorf("the enum has %d labels, so index %d is out of range", len(c.labels), n)
		}
		if n > 0 { // 0 is the empty text of what the server did not take
			v.buf = append(v.buf, c.labels[n-1]...)
		}
		v.data = v.buf
		return nil
	}
	for i := 0; n != 0; i, n = i+1, n>>1 {
		if n&1 == 0 {
			continue
		}
		if i >= len(c.labels) {
			return fmt.Errorf("the set has %d labels, so index %d is out of range", len(c.labels), i+1)
		}
		if len(v.buf) > 0 {
			v.buf = append(v.buf, ',')
		}
		v.buf = append(v.buf, c.labels[i]...)
	}
	v.data = v.buf
	return nil
}

// packed reads the types of times that have fractions: a number whose last bytes are the fraction, in steps that depend on its digits.
func (c *column) packed(v *value, b []byte) []byte {
	whole, zero := 4, uint64(0)
	switch c.kind {
	case gomysql.MYSQL_TYPE_DATETIME2:
		whole = 5
		zero = 0x8000000000
	case gomysql.MYSQL_TYPE_TIME2:
		whole = 3
		zero = 0x800000
	}
	less := (c.scale + 1) / 2 // bytes of the fraction
	n := whole + less
	x := int64(bigEndian(b[:n]) - zero<<(8*less))
	negative := x < 0
	if negative {
		x = -x
	}
	micro := int(x&(1<<(8*less)-1)) * [4]int{0, 1e4, 100, 1}[less]
	x >>= 8 * less
	switch c.kind {
	case gomysql.MYSQL_TYPE_TIME2:
		v.int = (x>>12*3600+x>>6&63*60+x&63)*1e6 + int64(micro)
		if negative {
			v.int = -v.int
		}
	case gomysql.MYSQL_TYPE_DATETIME2:
		days := int(x >> 17)
		v.at = calendar{days >> 5 / 13, days >> 5 % 13, days & 31, int(x >> 12 & 31), int(x >> 6 & 63), int(x & 63), micro}
	default:
		v.at = calendar{}
		if x != 0 || micro != 0 { // else 0000-00-00
			v.at = calendarOf(x, micro)
		}
	}
	return b[n:]
}

// decimalBytes is how many bytes have so many digits.
var decimalBytes = [10]int{0, 1, 1, 2, 2, 3, 3, 4, 4, 4}

// appendDecimal appends the text of a decimal. It has nine digits in four bytes each, counted from the point, and what remains on both
// ends in as many as are needed. All bits of negative ones are turned, and then the first of all.
func appendDecimal(dst, b []byte, precision, scale int) (number []byte, size int) {
	turn := byte(0)
	if b[0]&0x80 == 0 {
		turn = 0xff
		dst = append(dst, '-')
	}
	group := func(digits int) {
		x := uint32(0)
		for range decimalBytes[digits] {
			y := b[size] ^ turn
			if size == 0 {
				y ^= 0x80
			}
			x = x<<8 | uint32(y)
			size++
		}
		from := len(dst)
		for range digits {
			dst = append(dst, 0)
		}
		for i := len(dst) - 1; i >= from; i-- {
			dst[i] = byte('0' + x%10)
			x = x / 10
		}
	}
	from, whole := len(dst), precision-scale
	group(whole % 9)
	for range whole / 9 {
		group(9)
	}
	if whole == 0 {
		dst = append(dst, '0')
	}
	dst = append(dst[:from], unfilled(dst[from:])...)
	if scale == 0 {
		return dst, size
	}
	dst = append(dst, '.')
	for range scale / 9 {
		group(9)
	}
	group(scale % 9)
	return dst, size
}
