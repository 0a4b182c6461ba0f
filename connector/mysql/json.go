package mysql

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
)

// The kinds of values in MySQL's binary form of JSON; see json_binary.h in its source.
const (
	smallObject = iota
	largeObject
	smallArray
	largeArray
	literal
	int16Value
	uint16Value
	int32Value
	uint32Value
	int64Value
	uint64Value
	doubleValue
	stringValue
	opaqueValue = 0x0f
)

var errDocument = errors.New("it has an unknown format")

// appendDocument appends the text of a document, in the very form in which the server writes it as the result of a query: so a row has
// the same text in the snapshot and in the log. An empty one is null.
func appendDocument(dst, b []byte) (_ []byte, err error) {
	if len(b) == 0 {
		return append(dst, "null"...), nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = errors.Join(errDocument, asShort(p))
		}
	}()
	return appendJSON(dst, b[0], b[1:])
}

func appendJSON(dst []byte, kind byte, b []byte) ([]byte, error) {
	order := binary.LittleEndian
	switch kind {
	case smallObject, largeObject, smallArray, largeArray:
		return appendElements(dst, kind, b)
	case literal:
		if b[0] > 2 {
			return dst, errDocument
		}
		return append(dst, [3]string{"null", "true", "false"}[b[0]]...), nil
	case int16Value:
		return strconv.AppendInt(dst, int64(int16(order.Uint16(b))), 10), nil
	case uint16Value:
		return strconv.AppendUint(dst, uint64(order.Uint16(b)), 10), nil
	case int32Value:
		return strconv.AppendInt(dst, int64(int32(order.Uint32(b))), 10), nil
	case uint32Value:
		return strconv.AppendUint(dst, uint64(order.Uint32(b)), 10), nil
	case int64Value:
		return strconv.AppendInt(dst, int64(order.Uint64(b)), 10), nil
	case uint64Value:
		return strconv.AppendUint(dst, order.Uint64(b), 10), nil
	case doubleValue:
		return appendDouble(dst, math.Float64frombits(order.Uint64(b))), nil
	case stringValue:
		text, _ := sized(b)
		return appendString(dst, text), nil
	case opaqueValue:
		data, _ := sized(b[1:])
		return appendOpaque(dst, b[0], data)
	}
	return dst, errDocument
}

// appendElements appends an object or an array: how many elements it has, its size; where its keys are, and how long; the kinds of the values, and where they are.
func appendElements(dst []byte, kind byte, b []byte) (_ []byte, err error) {
	large, object := kind == largeObject || kind == largeArray, kind <= largeObject
	width := 2
	if large {
		width = 4
	}
	number := func(at int) int {
		if large {
			return int(binary.LittleEndian.Uint32(b[at:]))
		}
		return int(binary.LittleEndian.Uint16(b[at:]))
	}
	n, keys := number(0), 2*width
	values := keys
	if object {
		values += n * (width + 2)
	}
	dst = append(dst, "{["[kind>>1])
	for i := range n {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		if object {
			at := keys + i*(width+2)
			from := number(at)
			dst = append(appendString(dst, b[from:from+int(binary.LittleEndian.Uint16(b[at+width:]))]), ": "...)
		}
		at := values + i*(width+1)
		value := b[at+1:]
		switch kind := b[at]; {
		case kind == literal, kind == int16Value, kind == uint16Value, large && (kind == int32Value || kind == uint32Value): // it is there itself
		default:
			from := number(at + 1)
			if from <= at { // else it could have itself in it
				return dst, errDocument
			}
			value = b[from:]
		}
		if dst, err = appendJSON(dst, b[at], value); err != nil {
			return dst, err
		}
	}
	return append(dst, "}]"[kind>>1]), nil
}

// sized is what lies behind its length, which has seven bits in each byte.
func sized(b []byte) (data, rest []byte) {
	n, head := binary.Uvarint(b)
	if head <= 0 || n > uint64(len(b)) {
		return b[len(b)+1:], nil // which panics
	}
	b = b[head:]
	return b[:n], b[n:]
}

func appendString(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, b := range text {
		switch b {
		case '"', '\\':
			dst = append(dst, '\\', b)
		case '\b':
			dst = append(dst, `\b`...)
		case '\f':
			dst = append(dst, `\f`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		default:
			if b < 0x20 {
				dst = fmt.Appendf(dst, `\u%04x`, b)
			} else {
				dst = append(dst, b)
			}
		}
	}
	return append(dst, '"')
}

// appendDouble appends a number as my_gcvt in MySQL's dtoa.cc does, and shows that it is no integer.
func appendDouble(dst []byte, f float64) []byte {
	from := len(dst)
	if abs := math.Abs(f); abs == 0 || abs >= 1e-15 && (abs < 1e15 || abs != math.Trunc(abs)) {
		dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	} else {
		dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
		// Its exponent has no plus, and no zeros before it.
		for i := len(dst) - 1; i > from; i-- {
			if dst[i] != 'e' {
				continue
			}
			sign, digits := dst[i+1], dst[i+2:]
			for len(digits) > 1 && digits[0] == '0' {
				digits = digits[1:]
			}
			dst = dst[:i+1]
			if sign == '-' {
				dst = append(dst, '-')
			}
			return append(dst, digits...)
		}
	}
	for _, b := range dst[from:] {
		if b == '.' {
			return dst
		}
	}
	return append(dst, ".0"...)
}

// appendOpaque appends what JSON has no type for.
func appendOpaque(dst []byte, kind byte, b []byte) ([]byte, error) {
	switch kind {
	case gomysql.MYSQL_TYPE_NEWDECIMAL:
		dst, _ = appendDecimal(dst, b[2:], int(b[0]), int(b[1]))
		return dst, nil
	case gomysql.MYSQL_TYPE_DATE, gomysql.MYSQL_TYPE_DATETIME, gomysql.MYSQL_TYPE_TIMESTAMP, gomysql.MYSQL_TYPE_TIME:
		x := int64(binary.LittleEndian.Uint64(b))
		v := value{form: moment, scale: 6}
		negative := x < 0
		if negative {
			x = -x
		}
		micro, whole := int(x&(1<<24-1)), x>>24
		switch kind {
		case gomysql.MYSQL_TYPE_TIME:
			v.form = span
			v.int = (whole>>12*3600+whole>>6&63*60+whole&63)*1e6 + int64(micro)
			if negative {
				v.int = -v.int
			}
		case gomysql.MYSQL_TYPE_DATE:
			v.form = day
			fallthrough
		default:
			days := int(whole >> 17)
			v.at = calendar{days >> 5 / 13, days >> 5 % 13, days & 31, int(whole >> 12 & 31), int(whole >> 6 & 63), int(whole & 63), micro}
		}
		return append(v.appendTo(append(dst, '"')), '"'), nil
	}
	dst = fmt.Appendf(dst, `"base64:type%d:`, kind)
	const bytesPerLine = 57 // 76 characters
	for ; len(b) > bytesPerLine; b = b[bytesPerLine:] {
		dst = append(base64.StdEncoding.AppendEncode(dst, b[:bytesPerLine]), `\n`...)
	}
	return append(base64.StdEncoding.AppendEncode(dst, b), '"'), nil
}
