package mysql

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// form is what a value is, whichever way it comes: in the log, or as the result of a query.
type form uint8

const (
	signed form = iota + 1
	unsigned
	bits // a number, and its bytes
	single
	double
	decimal  // a text
	text     // in UTF-8
	document // JSON, as the server writes it
	octets
	day
	moment // of a day; in UTC where the column has a zone
	span
)

// value is one of a row. Its data are valid until the next one is read.
type value struct {
	form  form  // 0 for NULL
	err   error // why a value of the binlog cannot be decoded
	int   int64 // of a span microseconds, of unsigned numbers the bits
	float float64
	data  []byte
	at    calendar
	scale int // digits behind the second
	buf   []byte
}

// calendar is a time as its parts: the server stores some that there are not, such as 0000-00-00.
type calendar struct{ year, month, day, hour, minute, second, micro int }

// appendTo appends the value as text, as the server writes it.
func (v *value) appendTo(dst []byte) []byte {
	switch c := &v.at; v.form {
	case signed:
		return strconv.AppendInt(dst, v.int, 10)
	case unsigned, bits:
		return strconv.AppendUint(dst, uint64(v.int), 10)
	case single:
		return strconv.AppendFloat(dst, v.float, 'g', -1, 32)
	case double:
		return strconv.AppendFloat(dst, v.float, 'g', -1, 64)
	case day:
		return c.appendDate(dst)
	case moment:
		dst = appendClock(append(c.appendDate(dst), ' '), c.hour, c.minute, c.second)
		return appendFraction(dst, c.micro, v.scale)
	case span:
		n := v.int
		if n < 0 {
			dst = append(dst, '-')
			n = -n
		}
		seconds := int(n / 1e6)
		dst = appendClock(dst, seconds/3600, seconds/60%60, seconds%60)
		return appendFraction(dst, int(n%1e6), v.scale)
	}
	return append(dst, v.data...)
}

// appendPair appends a number that is not negative with at least two digits.
func appendPair(dst []byte, n int) []byte {
	if n > 99 {
		return strconv.AppendInt(dst, int64(n), 10)
	}
	return append(dst, byte('0'+n/10), byte('0'+n%10))
}

func (c *calendar) appendDate(dst []byte) []byte {
	dst = appendPair(appendPair(dst, c.year/100), c.year%100)
	dst = appendPair(append(dst, '-'), c.month)
	return appendPair(append(dst, '-'), c.day)
}

func appendClock(dst []byte, hour, minute, second int) []byte {
	dst = appendPair(dst, hour)
	dst = appendPair(append(dst, ':'), minute)
	return appendPair(append(dst, ':'), second)
}

func appendFraction(dst []byte, micro, scale int) []byte {
	if scale <= 0 {
		return dst
	}
	dst = appendPair(appendPair(appendPair(append(dst, '.'), micro/1e4), micro/100%100), micro%100)
	return dst[:len(dst)-6+min(scale, 6)]
}

// calendarOf is that of seconds since 1970, in UTC.
func calendarOf(seconds int64, micro int) calendar {
	t := time.Unix(seconds, 0).UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	return calendar{year, int(month), day, hour, minute, second, micro}
}

// time is the value as Go has it.
func (v *value) time() (time.Time, error) {
	c := &v.at
	t := time.Date(c.year, time.Month(c.month), c.day, c.hour, c.minute, c.second, c.micro*1000, time.UTC)
	if c.month == 0 || t.Day() != c.day {
		return t, fmt.Errorf("the value %s is not a valid date; give the field the type string, or correct the row", v.appendTo(nil))
	}
	return t, nil
}

// setter puts a value that is not NULL into a field of a row. What it keeps is copied.
type setter func(p unsafe.Pointer, v *value, texts *dbrow.Texts) error

var scannerType = reflect.TypeFor[sql.Scanner]()

// setterOf makes the setter of a field of type t for a column's form. It is nil where the one can't become the other.
func setterOf(t reflect.Type, f form) setter {
	is := func(forms ...form) bool { return slices.Contains(forms, f) }
	switch {
	case reflect.PointerTo(t).Implements(scannerType):
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
			return v.scan(reflect.NewAt(t, p).Interface().(sql.Scanner))
		}
	case dbrow.Time(t) != nil && is(day, moment):
		return timeSetter(t)
	case t == reflect.TypeFor[time.Duration]() && is(span):
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error { *(*int64)(p) = v.int * 1000; return nil }
	case t == reflect.TypeFor[time.Duration]() || t == reflect.TypeFor[flow.Time]() || t == reflect.TypeFor[time.Time]():
		return nil
	}
	switch t.Kind() {
	case reflect.String:
		if is(octets) {
			return nil
		}
		return func(p unsafe.Pointer, v *value, texts *dbrow.Texts) error {
			*(*string)(p) = texts.Keep(v.text())
			return nil
		}
	case reflect.Bool:
		if is(signed, unsigned, bits) {
			return setBool
		}
		return nil
	case reflect.Float32, reflect.Float64:
		return floatSetter(t, f)
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			if is(text, document, octets, decimal, bits) {
				return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
					*(*[]byte)(p) = append([]byte{}, v.data...)
					return nil
				}
			}
			return nil
		}
	}
	if set := dbrow.Signed(t); set != nil {
		return intSetter(set, dbrow.Unsigned(t), f)
	}
	if is(text, document) && t.Kind() != reflect.Interface {
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
			if err := json.Unmarshal(v.data, reflect.NewAt(t, p).Interface()); err != nil {
				return fmt.Errorf("the value cannot be converted to %s: %w", t, err)
			}
			return nil
		}
	}
	return nil
}

// text is the value as one. It is valid as long as data.
func (v *value) text() []byte {
	switch v.form {
	case text, document, decimal, octets:
		return v.data
	}
	v.buf = v.appendTo(v.buf[:0])
	return v.buf
}

func timeSetter(t reflect.Type) setter {
	set := dbrow.Time(t)
	return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
		at, err := v.time()
		if err == nil {
			set(p, at.UnixMicro())
		}
		return err
	}
}

func setBool(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
	if uint64(v.int) > 1 {
		return fmt.Errorf("%s is neither false nor true; give the field a numeric type", v.appendTo(nil))
	}
	*(*bool)(p) = v.int == 1
	return nil
}

func floatSetter(t reflect.Type, f form) setter {
	set := dbrow.Float(t)
	var read func(v *value) (float64, error)
	switch f {
	case signed:
		read = func(v *value) (float64, error) { return float64(v.int), nil }
	case unsigned, bits:
		read = func(v *value) (float64, error) { return float64(uint64(v.int)), nil }
	case single, double:
		read = func(v *value) (float64, error) { return v.float, nil }
	case decimal:
		read = func(v *value) (float64, error) { return strconv.ParseFloat(string(v.data), 64) }
	default:
		return nil
	}
	narrow := t.Kind() == reflect.Float32
	return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
		n, err := read(v)
		if narrow && math.Abs(n) > math.MaxFloat32 {
			err = fmt.Errorf("%g is too large for a field of type %s", n, t)
		}
		if err == nil {
			set(p, n)
		}
		return err
	}
}

var errFraction = errors.New("the value has a fractional part; give the field the type string or float64")

func intSetter(set func(unsafe.Pointer, int64) error, setUnsigned func(unsafe.Pointer, uint64) error, f form) setter {
	switch f {
	case signed:
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error { return set(p, v.int) }
	case unsigned, bits:
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error { return setUnsigned(p, uint64(v.int)) }
	case decimal:
		return func(p unsafe.Pointer, v *value, _ *dbrow.Texts) error {
			whole, fraction, _ := strings.Cut(string(v.data), ".")
			if strings.Trim(fraction, "0") != "" {
				return errFraction
			}
			if n, err := strconv.ParseUint(whole, 10, 64); err == nil {
				return setUnsigned(p, n)
			}
			n, err := strconv.ParseInt(whole, 10, 64)
			if err != nil {
				return err
			}
			return set(p, n)
		}
	}
	return nil
}

// scan hands the value to a type that reads it by itself, as package database/sql does.
func (v *value) scan(to sql.Scanner) error {
	switch v.form {
	case signed:
		return to.Scan(v.int)
	case unsigned, bits:
		if v.int < 0 {
			return to.Scan(string(v.appendTo(nil)))
		}
		return to.Scan(v.int)
	case single, double:
		return to.Scan(v.float)
	case day, moment:
		t, err := v.time()
		if err != nil {
			return err
		}
		return to.Scan(t)
	case octets:
		return to.Scan(slices.Clone(v.data))
	}
	return to.Scan(string(v.text()))
}

// reading decodes the values of a column into a field.
type reading struct {
	dbrow.Place
	set setter
}

// readingOf returns the reading of a column, or an error if the field can hold none of its values.
func readingOf(of *dbrow.Table, f dbrow.Field, c *column) (*reading, error) {
	if c.form != single {
		if err := of.CheckPrecision(f); err != nil {
			return nil, err
		}
	}
	place, t := dbrow.PlaceOf(of.Row, f)
	if set := setterOf(t, c.form); set != nil {
		return &reading{place, set}, nil
	}
	fits := table.Text
	if c.form == octets {
		fits = table.Bytes
	}
	return nil, of.Mismatch(f, "holds "+c.form.String(), fits)
}

// String is for people.
func (f form) String() string {
	switch f {
	case signed, unsigned, decimal, single, double:
		return "numbers"
	case bits:
		return "bits"
	case document:
		return "JSON"
	case octets:
		return "bytes"
	case day:
		return "dates"
	case moment:
		return "times"
	case span:
		return "durations"
	}
	return "strings"
}
