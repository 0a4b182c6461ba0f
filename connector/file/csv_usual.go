package file

import (
	"bytes"
	"cmp"
	"math/bits"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/base/octets"
	"github.com/weirflow/weir/internal/format/csv"
)

// usual reads rows as nearly all are, in one pass: each in one line, with the columns that the header has, and with quotes only around whole
// values. It may give up: whatever it is not sure of is left to record and parse, which have the last word, on what is wrong too.
type usual struct {
	columns   []usualColumn
	least     int // a row may lack the columns behind
	comma     byte
	commas    uint64 // eight of them
	mark      byte   // before decimals
	comment   byte
	quotes    bool // values may be in quotes
	trimmed   bool // blanks before a value are none of it
	maxRecord int
	values    *values
}

// usualColumn is a column, and how its values become those of a field.
type usualColumn struct {
	as     usualValue
	empty  bool // an empty text in quotes means something else than none
	size   uint8
	skips  int // commas up to the next column that has a field, or to the last one; 0 if that is the next one
	offset uintptr
	set    setter
}

type usualValue uint8

const (
	asOther usualValue = iota // by its setter
	asNothing
	asText
	asInt
	asUint
	asFloat
)

// usual is nil for files of another kind.
func (t *csvTable) usual(d *csv.Dialect, l *lines) *usual {
	set := l.env.set
	if set.testing.oneByOne || string(l.newline) != "\n" || l.charset.decoder != nil || d.Escape != 0 || d.Trim == csv.TrimBoth || !separates(d.Comma) {
		return nil
	}
	u := &usual{
		columns: make([]usualColumn, len(t.set1)), least: t.least, comma: d.Comma, commas: uint64(d.Comma) * octets.Lows,
		mark: cmp.Or(set.decimal, '.'), comment: set.comment, quotes: !d.NoQuotes, trimmed: d.Trim == csv.TrimFirst, maxRecord: set.maxRecord, values: &t.values,
	}
	if u.mark == u.comma { // such numbers are in quotes
		u.mark = 0xff // which no text has
	}
	for i, f := range t.fields {
		if f == nil {
			u.columns[i].as = asNothing
			continue
		}
		u.columns[i] = usualColumn{set: t.set1[i], empty: t.empty[i] != nil, offset: f.offset}
		if len(set.nulls) == 0 && !f.pointer && f.typ != timeType {
			u.columns[i].as, u.columns[i].size = usualOf(f.typ)
		}
	}
	next := len(u.columns) - 1
	for i := next; i >= 0; i-- {
		if u.columns[i].as != asNothing {
			next = i
		} else if next > i+1 {
			u.columns[i].skips = next - i
		}
	}
	return u
}

// separates reports whether a byte can only be a separator: words and numbers have others.
func separates(comma byte) bool {
	return comma > 0 && comma < ' ' || strings.IndexByte(",;|:~^#!&", comma) >= 0
}

func usualOf(t reflect.Type) (as usualValue, size uint8) {
	switch kindOf(t) {
	case reflect.String:
		return asText, 0
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return asInt, uint8(t.Size())
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return asUint, uint8(t.Size())
	case reflect.Float64:
		return asFloat, 0
	}
	return asOther, 0
}

// row reads the row at b[i] into the zero record at p, and returns where the next one begins; -1 if it gives up. Then the record holds anything.
func (u *usual) row(b []byte, i int, p unsafe.Pointer) int {
	from := i
	if i == len(b) || b[i] == u.comma || b[i] < ' ' || b[i] == u.comment && u.comment != 0 {
		return -1 // there may be nothing but separators
	}
	for n := 0; len(b)-i >= 8; n++ {
		c := &u.columns[n]
		end := -1
		switch c.as {
		case asInt, asUint:
			if v, digits := octets.Short(octets.Word(b, i)); 0 < digits && digits < 8 && c.fits(v) {
				c.put(v, p)
				end = i + digits
			} else {
				end = c.integer(b, i, p)
			}
		case asFloat:
			end = u.float(b, i, (*float64)(unsafe.Add(p, c.offset)))
		case asText:
			if b[i] > '"' {
				if end = u.end(b, i); end < 0 {
					return -1
				}
				*(*string)(unsafe.Add(p, c.offset)) = stringOf(b[i:lineEnd(b, i, end)])
			}
		case asNothing:
			if c.skips > 0 {
				if end = u.skip(b, i, c.skips); end >= 0 {
					n += c.skips - 1
				}
			} else if b[i] > '"' {
				end = u.end(b, i)
			}
		}
		if end < 0 || end == len(b) || b[end] != u.comma && b[end] != '\n' {
			if end = u.other(b, i, c, p); end < 0 {
				return -1
			}
		}
		i = end + 1
		if b[end] == '\n' {
			if n+1 < u.least || end-from > u.maxRecord {
				return -1
			}
			return i
		}
		if n+1 == len(u.columns) {
			break
		}
	}
	return -1
}

// lineEnd is where the value ends that begins at b[i], if b[end] ends it.
func lineEnd(b []byte, i, end int) int {
	if b[end] == '\n' && end > i && b[end-1] == '\r' {
		return end - 1
	}
	return end
}

// integer reads a number of many digits or with a sign, and returns where it ends; -1 if the value is another one.
func (c *usualColumn) integer(b []byte, i int, p unsafe.Pointer) int {
	minus := b[i] == '-' && c.as == asInt
	if minus {
		i++
	}
	v, end := octets.Digits(b, i)
	if end == i || !c.fits(v) {
		return -1
	}
	if minus {
		v = -v
	}
	c.put(v, p)
	return end
}

// fits reports whether the field can hold a number. The greatest unsigned ones are left to the setter.
func (c *usualColumn) fits(v uint64) bool { return v>>(8*c.size-1) == 0 }

// put sets the field of the record at p.
func (c *usualColumn) put(v uint64, p unsafe.Pointer) {
	p = unsafe.Add(p, c.offset)
	switch c.size {
	case 8:
		*(*uint64)(p) = v
	case 4:
		*(*uint32)(p) = uint32(v)
	case 2:
		*(*uint16)(p) = uint16(v)
	default:
		*(*uint8)(p) = uint8(v)
	}
}

// float reads a number, and returns where it ends; -1 if the value is another one.
func (u *usual) float(b []byte, i int, to *float64) int {
	if u.values.doubt && !u.values.certain {
		return -1
	}
	minus := b[i] == '-'
	if minus {
		i++
	}
	v, end := octets.Decimal(b, i, u.mark)
	if end == i {
		return -1
	}
	if minus {
		v = -v
	}
	*to = v
	return end
}

// skip finds the comma behind some columns without quotes; -1 if there may be some.
func (u *usual) skip(b []byte, i, columns int) int {
	for at := i; at+8 <= len(b); at += 8 {
		w := octets.Word(b, at)
		if octets.Zeros(w^'\n'*octets.Lows)|octets.Zeros(w^'"'*octets.Lows) != 0 {
			break
		}
		commas := octets.AllZeros(w ^ u.commas)
		if n := bits.OnesCount64(commas); n < columns {
			columns -= n
			continue
		}
		for ; columns > 1; columns-- {
			commas &= commas - 1
		}
		return at + octets.First(commas)
	}
	return -1
}

// other reads any value, and returns where it ends: at a comma or the end of the line. It is -1 if it gives up.
func (u *usual) other(b []byte, i int, c *usualColumn, p unsafe.Pointer) (end int) {
	first := i
	for first < len(b) && b[first] == ' ' {
		first++
	}
	if u.quotes && first < len(b) && b[first] == '"' {
		return u.quoted(b, first+1, c, p)
	}
	if !u.trimmed {
		first = i
	}
	if end = u.end(b, i); end < 0 {
		return -1
	}
	return c.take(b[first:lineEnd(b, first, end)], p, end)
}

// end finds the separator or the end of the line.
func (u *usual) end(b []byte, i int) int {
	for ; i+8 <= len(b); i += 8 {
		w := octets.Word(b, i)
		if found := octets.Zeros(w^u.commas) | octets.Zeros(w^'\n'*octets.Lows); found != 0 {
			return i + octets.First(found)
		}
	}
	for ; i < len(b); i++ {
		if b[i] == u.comma || b[i] == '\n' {
			return i
		}
	}
	return -1
}

// quoted reads a value behind its opening quote, if it is in this line and has no other quote.
func (u *usual) quoted(b []byte, i int, c *usualColumn, p unsafe.Pointer) int {
	n := bytes.IndexByte(b[i:], '"')
	end := i + n + 1
	if n < 0 || end+1 >= len(b) || n == 0 && c.empty || bytes.IndexByte(b[i:end], '\n') >= 0 {
		return -1
	}
	if b[end] == '\r' {
		end++
	}
	if b[end] != '\n' && (b[end] != u.comma || b[end-1] == '\r') {
		return -1
	}
	return c.take(b[i:i+n], p, end)
}

// take sets the field of the record at p.
func (c *usualColumn) take(v []byte, p unsafe.Pointer, end int) int {
	switch {
	case c.as == asNothing:
	case c.as == asText:
		*(*string)(unsafe.Add(p, c.offset)) = stringOf(v)
	case c.set(p, stringOf(v)) != nil:
		return -1
	}
	return end
}
