package function

import (
	"strings"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// intervalToChar is to_char of an interval.
func intervalToChar(pattern Argument) (Kernel, error) {
	forms := parseTimeFormat(pattern.Value.Texts[0])
	for _, f := range forms {
		if _, ok := f.formatInterval(table.Span{}); !ok {
			return nil, parse.Errorf(pattern.At(), f.written, "is not a field of an interval").
				Instead("use YYYY, MM, DD, HH24, HH12, MI, SS, MS or US")
		}
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		var b strings.Builder
		for _, f := range forms {
			text, _ := f.formatInterval(a[0].Intervals[i])
			b.WriteString(text)
		}
		to.Texts[i] = b.String()
		return nil
	}, nil
}

// formatInterval formats a field of an interval. As in PostgreSQL, each field has its own sign, which counts towards
// the width of some fields.
func (f *formatElement) formatInterval(s table.Span) (text string, ok bool) {
	signed := func(n, of int64, digits int) (string, bool) { return f.number(n, digits+Bit(of < 0)), true }
	hours := s.Micros / (3600 * second)
	minutes := s.Micros / (60 * second) % 60
	seconds := s.Micros / second % 60
	years, months := int64(s.Months/12), int64(s.Months%12)
	switch f.word {
	case "", "AM", "PM", "A.M.", "P.M.":
		return f.write(time.UnixMicro(max(s.Micros, 0)).UTC()), true
	case "HH24":
		return signed(hours, hours, 2)
	case "HH12", "HH":
		return signed(hours%12+12*int64(Bit(hours%12 == 0)), hours, 2)
	case "MI":
		return signed(minutes, minutes, 2)
	case "SS":
		return signed(seconds, seconds, 2)
	case "SSSS", "SSSSS":
		return f.number(s.Micros/second, 1), true
	case "MS", "FF3":
		return f.number(s.Micros%second/1000, 3), true
	case "US", "FF6":
		return f.number(s.Micros%second, 6), true
	case "FF1", "FF2", "FF4", "FF5":
		digits := int(f.word[2] - '0')
		return f.number(s.Micros%second/powersOfTen[6-digits], digits), true
	case "DDD":
		return f.number(30*int64(s.Months)+int64(s.Days), 3), true
	case "DD":
		return f.number(int64(s.Days), 2), true
	case "MM":
		return signed(months, months, 2)
	case "YYYY":
		return signed(years, years, 4)
	case "YYY", "YY", "Y":
		return signed(years%powersOfTen[len(f.word)], years, len(f.word))
	}
	return "", false
}
