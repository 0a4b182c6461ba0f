package mysql

import (
	"database/sql/driver"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/flow"
)

const null = "NULL"

var (
	valuerType  = reflect.TypeFor[driver.Valuer]()
	encoderType = reflect.TypeFor[encoding.TextMarshaler]()

	errNotFinite = errors.New("the value is not a finite number, which MySQL cannot represent")
	errBadText   = errors.New("the value is not valid UTF-8; convert it, or use a []byte field and a binary column")
)

// appendLiteral appends a value as SQL has it. bytes says that the column takes bytes as they are.
func appendLiteral(dst []byte, v reflect.Value, bytes bool) ([]byte, error) {
	t := v.Type()
	switch t {
	case reflect.TypeFor[time.Time]():
		return appendTime(dst, v.Interface().(time.Time))
	case reflect.TypeFor[flow.Time]():
		return appendTime(dst, flow.Time(v.Int()).Std())
	case reflect.TypeFor[time.Duration]():
		return appendSpan(dst, time.Duration(v.Int()))
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return append(dst, null...), nil
		}
		if !t.Implements(valuerType) || t.Elem().Implements(valuerType) {
			return appendLiteral(dst, v.Elem(), bytes)
		}
	}
	switch {
	case t.Implements(valuerType):
		made, err := v.Interface().(driver.Valuer).Value()
		if err != nil || made == nil {
			return append(dst, null...), err
		}
		return appendLiteral(dst, reflect.ValueOf(made), bytes)
	case t.Implements(encoderType) && v.Kind() != reflect.String:
		text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
		return appendText(dst, text), err
	}
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case reflect.Float32, reflect.Float64:
		f := v.Float()
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return dst, errNotFinite
		}
		return strconv.AppendFloat(dst, f, 'g', -1, t.Bits()), nil
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return dst, errBadText
		}
		return appendText(dst, []byte(v.String())), nil
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return appendBytes(dst, v, bytes)
		}
	}
	text, err := json.Marshal(v.Interface())
	if err != nil {
		return dst, err
	}
	return appendText(dst, text), nil
}

// literalLength returns the number of characters that a string literal of [appendText] stands for, or 0 for another literal.
func literalLength(literal []byte) (n int) {
	if literal[0] != '\'' {
		return 0
	}
	for rest := literal[1 : len(literal)-1]; len(rest) > 0; n++ {
		_, size := utf8.DecodeRune(rest)
		if rest[0] == '\\' {
			size = 2
		}
		rest = rest[size:]
	}
	return n
}

func appendBytes(dst []byte, v reflect.Value, bytes bool) ([]byte, error) {
	b := v.Bytes()
	switch {
	case v.IsNil():
		return append(dst, null...), nil
	case bytes:
		return append(hex.AppendEncode(append(dst, "x'"...), b), '\''), nil
	case !utf8.Valid(b):
		return dst, errBadText
	}
	return appendText(dst, b), nil
}

// appendTime appends a time in UTC, which is the session's zone.
func appendTime(dst []byte, t time.Time) ([]byte, error) {
	t = t.UTC()
	if y := t.Year(); y < 0 || y > 9999 {
		return dst, fmt.Errorf("the year %d is out of range for MySQL", y)
	}
	return t.AppendFormat(dst, "'2006-01-02 15:04:05.999999'"), nil
}

func appendSpan(dst []byte, d time.Duration) ([]byte, error) {
	v := value{form: span, scale: 6, int: d.Microseconds()}
	return append(v.appendTo(append(dst, '\'')), '\''), nil
}
