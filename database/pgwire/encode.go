package pgwire

import (
	"encoding/binary"
	"math"
	"strconv"
	"time"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/table"
)

const (
	microsPerSecond = 1_000_000
	secondsPerDay   = 24 * 60 * 60
	microsPerDay    = secondsPerDay * microsPerSecond
	// The binary formats count from 2000, and vectors from 1970.
	epochDays   = 10_957
	epochMicros = epochDays * microsPerDay

	jsonbVersion = 1
	nullLength   = math.MaxUint32
	hexDigits    = "0123456789abcdef"
)

var be = binary.BigEndian

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// encoder appends values in PostgreSQL's formats. Only arrays that must be taken apart cause allocations.
type encoder struct {
	zone *time.Location
}

// appendTuple appends the body of a DataRow, which is also a row of binary COPY.
func (e encoder) appendTuple(b []byte, columns []table.Column, f formats, chunk *table.Chunk, row int) (_ []byte, err error) {
	b = be.AppendUint16(b, uint16(len(columns)))
	for i := range columns {
		if b, err = e.appendField(b, &columns[i].Type, f.binary(i), &chunk.Columns[i], row); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// appendField appends a value with its length.
func (e encoder) appendField(b []byte, t *table.Type, inBinary bool, v *table.Vector, i int) (_ []byte, err error) {
	b = be.AppendUint32(b, nullLength)
	if v.Null(i) {
		return b, nil
	}
	start := len(b)
	if inBinary {
		b, err = e.appendBinary(b, t, v, i)
	} else {
		b, err = e.appendText(b, t, v, i)
	}
	if err != nil {
		return nil, err
	}
	be.PutUint32(b[start-4:], uint32(len(b)-start))
	return b, nil
}

func (e encoder) appendBinary(b []byte, t *table.Type, v *table.Vector, i int) ([]byte, error) {
	switch t.Kind {
	case table.Bool:
		return append(b, boolByte(v.Bools[i])), nil
	case table.Int16:
		return be.AppendUint16(b, uint16(v.Integers[i])), nil
	case table.Int32:
		return be.AppendUint32(b, uint32(v.Integers[i])), nil
	case table.Int64, table.TimeOfDay:
		return be.AppendUint64(b, uint64(v.Integers[i])), nil
	case table.Float32:
		return be.AppendUint32(b, math.Float32bits(float32(v.Floats[i]))), nil
	case table.Float64:
		return be.AppendUint64(b, math.Float64bits(v.Floats[i])), nil
	case table.Decimal:
		return appendBinaryNumeric(b, v.Numbers[i]), nil
	case table.Text, table.Bytes, table.UUID:
		return append(b, v.Texts[i]...), nil
	case table.JSON:
		return append(append(b, jsonbVersion), v.Texts[i]...), nil
	case table.Date:
		return be.AppendUint32(b, uint32(v.Integers[i]-epochDays)), nil
	case table.Timestamp, table.Instant:
		return be.AppendUint64(b, uint64(v.Integers[i]-epochMicros)), nil
	case table.Interval:
		s := v.Intervals[i]
		return be.AppendUint32(be.AppendUint32(be.AppendUint64(b, uint64(s.Micros)), uint32(s.Days)), uint32(s.Months)), nil
	case table.Array:
		return e.appendBinaryArray(b, t.Element, v.Texts[i])
	}
	return nil, unsupportedType(t)
}

func unsupportedType(t *table.Type) error {
	return database.Errorf("0A000", "values of type %s cannot be transferred", t)
}

// elementsOf returns the n elements of an array as a vector.
func elementsOf(t *table.Type, array string) (v table.Vector, n int, err error) {
	all, err := table.Elements(array)
	if err != nil {
		return v, 0, err
	}
	v = table.NewVector(t.Kind.Store(), len(all))
	for i, element := range all {
		if element.Null {
			v.SetNull(i, len(all))
		} else if err := v.SetText(*t, i, element.Text); err != nil {
			return v, 0, err
		}
	}
	return v, len(all), nil
}

func (e encoder) appendBinaryArray(b []byte, t *table.Type, array string) ([]byte, error) {
	v, n, err := elementsOf(t, array)
	if err != nil {
		return nil, err
	}
	b = be.AppendUint32(b, uint32(min(n, 1))) // dimensions
	b = be.AppendUint32(b, uint32(boolByte(v.Nulls != nil)))
	b = be.AppendUint32(b, pgcatalog.OIDOf(*t))
	if n > 0 {
		b = be.AppendUint32(be.AppendUint32(b, uint32(n)), 1) // length and lower bound
	}
	for i := 0; i < n && err == nil; i++ {
		b, err = e.appendField(b, t, true, &v, i)
	}
	return b, err
}

func (e encoder) appendText(b []byte, t *table.Type, v *table.Vector, i int) ([]byte, error) {
	switch t.Kind {
	case table.Bool:
		return append(b, "ft"[boolByte(v.Bools[i])]), nil
	case table.Int16, table.Int32, table.Int64:
		return strconv.AppendInt(b, v.Integers[i], 10), nil
	case table.Float32:
		return appendFloat(b, v.Floats[i], 32, 1e6), nil
	case table.Float64:
		return appendFloat(b, v.Floats[i], 64, 1e15), nil
	case table.Decimal:
		return appendNumeric(b, v.Numbers[i]), nil
	case table.Text, table.JSON:
		return append(b, v.Texts[i]...), nil
	case table.Bytes, table.UUID:
		if t.Kind == table.Bytes {
			b = append(b, `\x`...)
		}
		for j, s := 0, v.Texts[i]; j < len(s); j++ {
			if t.Kind == table.UUID && (j == 4 || j == 6 || j == 8 || j == 10) {
				b = append(b, '-')
			}
			b = append(b, hexDigits[s[j]>>4], hexDigits[s[j]&15])
		}
		return b, nil
	case table.Date:
		return appendTime(b, time.Unix(v.Integers[i]*secondsPerDay, 0).UTC(), t.Kind), nil
	case table.TimeOfDay:
		return appendClock(b, uint64(v.Integers[i])), nil
	case table.Timestamp:
		return appendTime(b, time.UnixMicro(v.Integers[i]).UTC(), t.Kind), nil
	case table.Instant:
		return appendTime(b, time.UnixMicro(v.Integers[i]).In(e.zone), t.Kind), nil
	case table.Interval:
		return appendInterval(b, v.Intervals[i]), nil
	case table.Array:
		if t.Element.Kind == table.Instant && e.zone != time.UTC {
			return e.appendInstants(b, t.Element, v.Texts[i])
		}
		return append(b, v.Texts[i]...), nil
	}
	return nil, unsupportedType(t)
}

// appendInstants appends an array of timestamptz, whose stored text is in UTC.
func (e encoder) appendInstants(b []byte, t *table.Type, array string) ([]byte, error) {
	v, n, err := elementsOf(t, array)
	b = append(b, '{')
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		if v.Null(i) {
			b = append(b, "NULL"...)
		} else {
			b = append(appendTime(append(b, '"'), time.UnixMicro(v.Integers[i]).In(e.zone), t.Kind), '"')
		}
	}
	return append(b, '}'), err
}

// appendFloat appends the shortest exact form, with an exponent if the magnitude is tiny or at least large.
func appendFloat(b []byte, f float64, bits int, large float64) []byte {
	small := 1e-4
	if bits == 32 {
		small = float64(float32(small))
	}
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(b, "Infinity"...)
	case math.IsInf(f, -1):
		return append(b, "-Infinity"...)
	case size != 0 && size < small || size >= large:
		return strconv.AppendFloat(b, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(b, f, 'f', -1, bits)
}

// appendTwo appends a number with at least two digits.
func appendTwo(b []byte, n uint64) []byte {
	if n >= 100 {
		return strconv.AppendUint(b, n, 10)
	}
	return append(b, '0'+byte(n/10), '0'+byte(n%10))
}

// appendTime appends a date, timestamp or timestamptz in the style ISO.
func appendTime(b []byte, t time.Time, kind table.Kind) []byte {
	_, offset := t.Zone()
	t = t.UTC().Add(time.Duration(offset) * time.Second) // The zone is looked up only once.
	year, month, day := t.Date()
	era := ""
	if year <= 0 {
		year = 1 - year
		era = " BC"
	}
	b = appendTwo(appendTwo(b, uint64(year/100)), uint64(year%100))
	b = appendTwo(append(b, '-'), uint64(month))
	b = appendTwo(append(b, '-'), uint64(day))
	if kind != table.Date {
		hour, minute, second := t.Clock()
		b = appendClock(append(b, ' '), uint64((hour*60+minute)*60+second)*microsPerSecond+uint64(t.Nanosecond()/1000))
	}
	if kind == table.Instant {
		size := uint64(max(offset, -offset))
		b = appendTwo(append(b, "+-"[boolByte(offset < 0)]), size/3600)
		if size%3600 != 0 {
			b = appendTwo(append(b, ':'), size/60%60)
		}
		if size%60 != 0 {
			b = appendTwo(append(b, ':'), size%60)
		}
	}
	return append(b, era...)
}

func appendClock(b []byte, micros uint64) []byte {
	seconds, fraction := micros/microsPerSecond, micros%microsPerSecond
	b = appendTwo(b, seconds/3600)
	b = appendTwo(append(b, ':'), seconds/60%60)
	b = appendTwo(append(b, ':'), seconds%60)
	if fraction != 0 {
		b = appendTwo(appendTwo(appendTwo(append(b, '.'), fraction/10_000), fraction/100%100), fraction%100)
		for b[len(b)-1] == '0' {
			b = b[:len(b)-1]
		}
	}
	return b
}

// appendInterval appends an interval in the style postgres, where a positive part after a negative one has a sign.
func appendInterval(b []byte, s table.Span) []byte {
	start, negative := len(b), false
	units := [...]string{" year", " mon", " day"}
	for i, n := range [...]int32{s.Months / 12, s.Months % 12, s.Days} {
		if n == 0 {
			continue
		}
		if negative && n > 0 {
			b = append(b, '+')
		}
		b = append(strconv.AppendInt(b, int64(n), 10), units[i]...)
		if n != 1 {
			b = append(b, 's')
		}
		b = append(b, ' ')
		negative = n < 0
	}
	switch {
	case s.Micros == 0 && len(b) > start:
		return b[:len(b)-1]
	case s.Micros < 0:
		return appendClock(append(b, '-'), uint64(-s.Micros))
	case negative:
		b = append(b, '+')
	}
	return appendClock(b, uint64(s.Micros))
}
