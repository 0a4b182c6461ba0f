package function

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// castOf returns the kernel of a call of cast. It is like castKernel, but the common casts from and to text do not allocate.
func castOf(e *Call) Kernel {
	from, to := e.Args[0].Type().Kind, e.DataType.Kind
	general := castKernel(e.Args[0].Type(), e.DataType)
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
	case from == table.Text && isInteger(to):
		return func(a []*table.Vector, out *table.Vector, i int) error {
			units, scale, ok := parseUnits(a[0].Texts[i])
			out.Integers[i] = units
			if !ok || scale > 0 || !Fits(units, to) {
				return general(a, out, i)
			}
			return nil
		}
	case from == table.Text && to == table.Decimal:
		return func(a []*table.Vector, out *table.Vector, i int) (err error) {
			units, scale, ok := parseUnits(a[0].Texts[i])
			if !ok {
				return general(a, out, i)
			}
			out.Numbers[i], err = vector.Number(units, scale).Fit(e.DataType)
			return err
		}
	}
	return general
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
