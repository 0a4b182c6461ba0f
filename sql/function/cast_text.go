package function

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// castOf returns the kernel of a call of cast. It is like castKernel, but the common casts from and to text do not allocate.
func castOf(e *Call) Kernel {
	from, to := e.Args[0].Type().Kind, e.DataType.Kind
	switch {
	case isInteger(from) && to == table.Text:
		return built(e, func(b []byte, a []*table.Vector, i int) []byte { return strconv.AppendInt(b, a[0].Integers[i], 10) })
	case from == table.Decimal && to == table.Text:
		return built(e, func(b []byte, a []*table.Vector, i int) []byte { return appendDecimal(b, a[0].Numbers[i]) })
	case from == table.Date && to == table.Text:
		var dates dayCache[string]
		return text(func(a []*table.Vector, i int) string { return dates.get(a[0].Integers[i], dateText) })
	case from == table.Timestamp && to == table.Text:
		var dates dayCache[string]
		return built(e, func(b []byte, a []*table.Vector, i int) []byte {
			at := a[0].Integers[i]
			b = append(b, dates.get(dayOf(at), dateText)...)
			return appendClock(append(b, ' '), at-dayOf(at)*day)
		})
	case from == table.Text:
		parse := ParserOf(e.DataType)
		return func(a []*table.Vector, out *table.Vector, i int) error { return parse(out, i, a[0].Texts[i]) }
	}
	return castKernel(e.Args[0].Type(), e.DataType)
}

// Parser is like [table.Vector.SetText] for one type, but faster for the usual spellings.
type Parser func(to *table.Vector, i int, s string) error

// ParserOf returns the parser of a type, for use by one goroutine.
func ParserOf(t table.Type) Parser {
	switch t.Kind {
	case table.Text:
		return func(to *table.Vector, i int, s string) error {
			to.Texts[i] = s
			return nil
		}
	case table.Int16, table.Int32, table.Int64:
		return func(to *table.Vector, i int, s string) error {
			units, scale, ok := parseUnits(s)
			to.Integers[i] = units
			if !ok || scale > 0 || !Fits(units, t.Kind) {
				return to.SetText(t, i, s)
			}
			return nil
		}
	case table.Decimal:
		return func(to *table.Vector, i int, s string) (err error) {
			units, scale, ok := parseUnits(s)
			if !ok {
				return to.SetText(t, i, s)
			}
			to.Numbers[i], err = vector.Number(units, scale).Fit(t)
			return err
		}
	case table.JSON:
		object := jsonvalue.MembersOf()
		return func(to *table.Vector, i int, s string) error {
			to.Texts[i] = s
			if object.Find(bytesOf(s), nil) || jsonvalue.EachElement(bytesOf(s), func([]byte) {}) {
				return nil
			}
			return to.SetText(t, i, s)
		}
	}
	return func(to *table.Vector, i int, s string) error { return to.SetText(t, i, s) }
}

// parseUnits reads a short decimal such as -12.50. It reports false for any other spelling.
func parseUnits(s string) (units int64, scale int32, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	if s == "" || len(s) > int(maxNarrowDigits) {
		return 0, 0, false
	}
	for i := range len(s) {
		switch digit := s[i] - '0'; {
		case digit <= 9:
			units = 10*units + int64(digit)
		case s[i] == '.' && scale == 0 && i < len(s)-1:
			scale = int32(len(s) - 1 - i)
		default:
			return 0, 0, false
		}
	}
	if negative {
		units = -units
	}
	return units, scale, true
}

func appendDecimal(b []byte, x table.Number) []byte {
	m := magnitudeOf(x)
	if m.high != 0 || x.Scale < 0 || x.Scale > maxNarrowDigits {
		return append(b, x.String()...)
	}
	if x.High < 0 {
		b = append(b, '-')
	}
	one := uint64(tens[x.Scale])
	b = strconv.AppendUint(b, m.low/one, 10)
	if x.Scale == 0 {
		return b
	}
	return appendFraction(b, m.low%one, one)
}

// appendFraction appends a decimal point and the digits of part/one, where one is a power of ten.
func appendFraction(b []byte, part, one uint64) []byte {
	point := len(b)
	b = strconv.AppendUint(b, one+part, 10)
	b[point] = '.'
	return b
}

func dateText(days int64) string {
	return (&table.Vector{Integers: []int64{days}}).Text(table.Date.Of(), 0)
}

func appendTwoDigits(b []byte, n int64) []byte { return append(b, '0'+byte(n/10), '0'+byte(n%10)) }

func appendClock(b []byte, micros int64) []byte {
	seconds := micros / second
	b = appendTwoDigits(b, seconds/3600)
	b = appendTwoDigits(append(b, ':'), seconds/60%60)
	b = appendTwoDigits(append(b, ':'), seconds%60)
	if micros%second == 0 {
		return b
	}
	return bytes.TrimRight(appendFraction(b, uint64(micros%second), uint64(second)), "0")
}
