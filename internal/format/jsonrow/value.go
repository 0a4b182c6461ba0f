package jsonrow

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unsafe"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/table"
)

// Setter sets a row of a vector to a valid JSON value other than null. The row may share memory with the value.
type Setter func(v *table.Vector, row int, value []byte) error

const microsPerDay = 24 * 60 * 60 * 1_000_000

// CastTo returns the setter of a declared column, for use by one goroutine.
func CastTo(t table.Type) Setter {
	switch t.Kind {
	case table.JSON:
		return func(v *table.Vector, row int, value []byte) error {
			v.Texts[row] = raw(value)
			return nil
		}
	case table.Text:
		return func(v *table.Vector, row int, value []byte) (err error) {
			v.Texts[row], err = content(value)
			return err
		}
	case table.Int16, table.Int32, table.Int64:
		return toInteger(t)
	case table.Float64:
		return func(v *table.Vector, row int, value []byte) (err error) {
			if v.Floats[row], err = strconv.ParseFloat(raw(value), 64); err != nil {
				return parse(v, t, row, value)
			}
			return nil
		}
	case table.Date, table.TimeOfDay, table.Timestamp, table.Instant:
		return timeOr(t, nil)
	case table.Array:
		return ArrayOf(t, CastTo(*t.Element))
	}
	return func(v *table.Vector, row int, value []byte) error { return parse(v, t, row, value) }
}

// raw returns the JSON text of a value without copying it.
func raw(value []byte) string { return unsafe.String(unsafe.SliceData(value), len(value)) }

// content returns the content of a string, and the JSON text of any other value.
func content(value []byte) (string, error) {
	if value[0] != '"' {
		return raw(value), nil
	}
	text, ok := jsonvalue.TextOf(value)
	if !ok {
		return "", errors.New("the string cannot be decoded")
	}
	return text, nil
}

// parse reads the content of a value in PostgreSQL's text format.
func parse(v *table.Vector, t table.Type, row int, value []byte) error {
	text, err := content(value)
	if err != nil {
		return err
	}
	return v.SetText(t, row, text)
}

func isNumber(value []byte) bool { return value[0] == '-' || value[0]-'0' <= 9 }

// digits returns the value of at most 18 decimal digits, or -1 for any other text.
func digits(value []byte) (n int64) {
	if len(value) > 18 {
		return -1
	}
	for _, c := range value {
		c -= '0'
		if c > 9 {
			return -1
		}
		n = 10*n + int64(c)
	}
	return n
}

func toInteger(t table.Type) Setter {
	most := map[table.Kind]int64{table.Int16: math.MaxInt16, table.Int32: math.MaxInt32, table.Int64: math.MaxInt64}[t.Kind]
	return func(v *table.Vector, row int, value []byte) error {
		n, ok := digits(value), true
		switch {
		case n >= 0:
		case isNumber(value):
			n, ok = rounded(raw(value))
		case t.Kind == table.Int32 && value[0] == 't':
			n = 1
		case t.Kind == table.Int32 && value[0] == 'f':
			n = 0
		default:
			return parse(v, t, row, value)
		}
		v.Integers[row] = n
		if !ok || n > most || n < -most-1 {
			return fmt.Errorf("%.40s is out of range for type %s", value, t)
		}
		return nil
	}
}

// rounded returns the integer that is nearest to a JSON number, with ties to even, and whether it fits into 64 bits.
func rounded(number string) (int64, bool) {
	n, err := strconv.ParseInt(number, 10, 64)
	if !errors.Is(err, strconv.ErrSyntax) {
		return n, err == nil
	}
	f, err := strconv.ParseFloat(number, 64)
	if err == nil && math.Abs(f) < 1<<52 {
		return int64(math.RoundToEven(f)), true
	}
	exact, err := table.ParseNumber(number) // A float would lose digits.
	if err != nil {
		return 0, false
	}
	return exact.Integer()
}

// timeOr returns the setter of a date or a time. other, unless nil, may set a value that is not in the usual form.
func timeOr(t table.Type, other func(v *table.Vector, row int, value []byte, text string) (done bool, err error)) Setter {
	return func(v *table.Vector, row int, value []byte) error {
		text, err := content(value)
		if err != nil {
			return err
		}
		if at, ok := timetext.Parse(text); ok {
			v.Integers[row] = fromInstant(t.Kind, at.UnixMicro())
			return nil
		}
		if other != nil {
			if done, err := other(v, row, value, text); done || err != nil {
				return err
			}
		}
		if t.Kind == table.TimeOfDay || v.SetText(table.Instant.Of(), row, text) != nil {
			return v.SetText(t, row, text)
		}
		v.Integers[row] = fromInstant(t.Kind, v.Integers[row])
		return nil
	}
}

// fromInstant returns the part of an instant that a kind stores.
func fromInstant(k table.Kind, micros int64) int64 {
	if k != table.Date && k != table.TimeOfDay {
		return micros
	}
	clock := (micros%microsPerDay + microsPerDay) % microsPerDay
	if k == table.Date {
		return (micros - clock) / microsPerDay
	}
	return clock
}

// ArrayOf returns the setter of an array whose elements set reads. It also accepts a string in PostgreSQL's array format.
func ArrayOf(t table.Type, set Setter) Setter {
	element := table.NewVector(t.Element.Kind.Store(), 1)
	var values [][]byte
	var elements []table.Element
	var text []byte
	integers := t.Element.Kind >= table.Int16 && t.Element.Kind <= table.Int64
	return func(v *table.Vector, row int, value []byte) error {
		if value[0] != '[' {
			return parse(v, t, row, value)
		}
		values = values[:0]
		if !jsonvalue.EachElement(value, func(e []byte) { values = append(values, e) }) {
			return errors.New("it is not a valid JSON array")
		}
		elements = append(elements[:0], make([]table.Element, len(values))...)
		for i, value := range values {
			if elements[i].Null = value[0] == 'n'; elements[i].Null {
				continue
			}
			if err := set(&element, 0, value); err != nil {
				return fmt.Errorf("element %d: %w", i+1, err)
			}
			switch {
			case t.Element.Kind == table.Text:
				elements[i].Text = element.Texts[0]
			case integers && element.Integers[0] >= 0 && digits(value) == element.Integers[0]: // JSON has no leading zeros.
				elements[i].Text = raw(value)
			default:
				elements[i].Text = element.ElementText(*t.Element, 0)
			}
		}
		text = arraytext.Append(arraytext.Reuse(text), elements)
		v.Texts[row] = string(text)
		return nil
	}
}

// strictly returns the setter of an inferred column, which accepts only the values from which its type is inferred.
func strictly(t table.Type) Setter {
	var set func(v *table.Vector, row int, value []byte) (ok bool)
	switch t.Kind {
	case table.Int64:
		set = func(v *table.Vector, row int, value []byte) bool {
			var err error
			if v.Integers[row] = digits(value); v.Integers[row] < 0 {
				v.Integers[row], err = strconv.ParseInt(raw(value), 10, 64)
			}
			return err == nil
		}
	case table.Float64:
		set = func(v *table.Vector, row int, value []byte) bool {
			var err error
			v.Floats[row], err = strconv.ParseFloat(raw(value), 64)
			return err == nil && !Rounds(raw(value), v.Floats[row])
		}
	case table.Bool:
		set = func(v *table.Vector, row int, value []byte) bool {
			v.Bools[row] = value[0] == 't'
			return value[0] == 't' || value[0] == 'f'
		}
	case table.Date, table.Timestamp, table.Instant:
		set = func(v *table.Vector, row int, value []byte) (ok bool) {
			text, _ := jsonvalue.TextOf(value)
			v.Integers[row], ok = ExactTime(t.Kind, text)
			return ok
		}
	default:
		return CastTo(t)
	}
	return func(v *table.Vector, row int, value []byte) error {
		if set(v, row, value) {
			return nil
		}
		return fmt.Errorf("%.40s is not a valid %s; %s", value, t, InferredAdvice)
	}
}

// ExactTime parses a value of an inferred date or timestamp column. It returns false unless the text has exactly that
// type: a timestamptz has a time zone, a timestamp has none, and a date has no time of day.
func ExactTime(k table.Kind, text string) (int64, bool) {
	at, ok := timetext.Parse(text)
	switch {
	case !ok:
		return 0, false
	case k == table.Date:
		return at.UnixMicro() / microsPerDay, at.UnixMicro()%microsPerDay == 0
	}
	return at.UnixMicro(), timetext.Zoned(text) == (k == table.Instant)
}

// InferredAdvice ends the message about a value that does not have the inferred type of its column.
const InferredAdvice = "the type of this column was inferred from the first records of the files: " +
	"set sample_size = -1 to infer it from all records, or declare it"

// Rounds reports whether the float f, which was parsed from a decimal number, has lost digits of that number.
//
// The test is slow, so it skips fractions of up to 17 digits below 10¹³. Programs print floats in that form.
func Rounds(number string, f float64) bool {
	return len(number) > 15 && (len(number) > 18 || math.Abs(f) >= 1e13) && rounds(number, f)
}

func rounds(number string, f float64) bool {
	var written, printed, digits [48]byte
	want := significant(written[:0], number)
	if len(want) <= 15 || len(want) <= 17 && math.Abs(f) < 1e13 {
		return false
	}
	same := func(precision int) bool {
		return bytes.Equal(want, significant(digits[:0], raw(strconv.AppendFloat(printed[:0], f, 'e', precision, 64))))
	}
	return !same(-1) && !same(len(want)-1)
}

// significant appends the digits of a decimal number, without its exponent and without leading and trailing zeros.
func significant(to []byte, number string) []byte {
	for i := 0; i < len(number) && number[i]|0x20 != 'e'; i++ {
		if c := number[i]; c-'1' < 9 || c == '0' && len(to) > 0 {
			to = append(to, c)
		}
	}
	return bytes.TrimRight(to, "0")
}

// Scalar returns a vector with room for one value of any type.
func Scalar() table.Vector {
	return table.Vector{Bools: make([]bool, 1), Integers: make([]int64, 1), Floats: make([]float64, 1),
		Texts: make([]string, 1), Numbers: make([]table.Number, 1), Intervals: make([]table.Span, 1)}
}

// AppendString appends a JSON string.
func AppendString(b []byte, s string) []byte {
	v := table.Vector{Texts: []string{s}}
	b, _ = v.AppendJSON(b, table.Text.Of(), 0) // A string cannot fail.
	return b
}

// Holds reports whether a column stores the values of a primitive type as they are.
func Holds(column, t *table.Type) bool {
	switch t.Kind {
	case table.Decimal:
		return column.Kind == t.Kind && (column.Digits == 0 || column.Scale == t.Scale && column.Digits >= t.Digits)
	case table.Timestamp, table.Instant:
		return column.Kind == table.Timestamp || column.Kind == table.Instant
	case table.Text:
		return column.Kind == table.Text || column.Kind == table.Bytes
	case table.JSON:
		return column.Kind == table.JSON || column.Kind == table.Text
	case table.Int16, table.Int32:
		return column.Kind >= t.Kind && column.Kind <= table.Int64
	case table.Float32:
		return column.Kind == table.Float32 || column.Kind == table.Float64
	}
	return column.Kind == t.Kind
}
