package function

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// javaLayouts translates the letters of Java's date patterns into Go's layouts.
var javaLayouts = map[string]string{"yyyy": "2006", "yy": "06", "MMMM": "January", "MMM": "Jan", "MM": "01", "M": "1", "dd": "02", "d": "2",
	"DDD": "002", "EEEE": "Monday", "EEE": "Mon", "E": "Mon", "HH": "15", "hh": "03", "h": "3", "a": "PM", "mm": "04", "m": "4", "ss": "05", "s": "5"}

// javaNumbers has the fields that Go's layouts lack. Each has at least as many digits as letters. Weeks are ISO 8601's.
var javaNumbers = map[string]func(time.Time) int{
	"SSS":    func(t time.Time) int { return t.Nanosecond() / 1e6 },
	"SSSSSS": func(t time.Time) int { return t.Nanosecond() / 1e3 },
	"H":      time.Time.Hour,
	"YYYY":   func(t time.Time) int { year, _ := t.ISOWeek(); return year },
	"ww":     func(t time.Time) int { _, week := t.ISOWeek(); return week },
}

// datePart appends one field or literal of a pattern.
type datePart func(b []byte, t time.Time) []byte

func parseJavaPattern(c Argument) (parts []datePart, _ error) {
	quoted := false
	for rest := c.Value.Texts[0]; rest != ""; {
		_, size := utf8.DecodeRuneInString(rest)
		word := rest[:len(rest)-len(strings.TrimLeft(rest, rest[:size]))]
		rest = rest[len(word):]
		switch layout, number := javaLayouts[word], javaNumbers[word]; {
		case word[0] == '\'': // Two quotes stand for one.
			quoted = quoted != (len(word)%2 == 1)
			word = word[:len(word)/2]
			fallthrough
		case quoted || word[0]|0x20 < 'a' || word[0]|0x20 > 'z':
			parts = append(parts, func(b []byte, _ time.Time) []byte { return append(b, word...) })
		case layout != "":
			parts = append(parts, func(b []byte, t time.Time) []byte { return t.AppendFormat(b, layout) })
		case number != nil:
			parts = append(parts, func(b []byte, t time.Time) []byte { return fmt.Appendf(b, "%0*d", len(word), number(t)) })
		default:
			return nil, parse.Errorf(c.At(), word, "is not a pattern that date_format supports").
				Instead("use %s", strings.Join(append(slices.Sorted(maps.Keys(javaLayouts)), slices.Sorted(maps.Keys(javaNumbers))...), ", "))
		}
	}
	return parts, nil
}

// dateFormat implements Flink's DATE_FORMAT.
func dateFormat(e *Call) (Kernel, error) {
	parts, err := parseJavaPattern(e.Args[1])
	var last string // the previous result, which is usually in the same second
	var lastAt int64
	grain := second
	if strings.Contains(e.Args[1].Value.Texts[0], "SSS") {
		grain = 1
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if at := FloorDiv(a[0].Integers[i], grain); at != lastAt || last == "" {
			var b []byte
			for _, part := range parts {
				b = part(b, time.UnixMicro(a[0].Integers[i]).UTC())
			}
			last = string(b)
			lastAt = at
		}
		to.Texts[i] = last
		return nil
	}, err
}
