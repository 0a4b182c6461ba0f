package function

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// timePatterns are the template patterns of to_char, to_date and to_timestamp. The longest one that matches is used.
var timePatterns = []string{
	"HH24", "HH12", "HH", "MI", "SSSSS", "SSSS", "SS", "MS", "US", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6", "AM", "PM", "A.M.",
	"P.M.", "Y,YYY", "YYYY", "YYY", "YY", "Y", "IYYY", "IYY", "IY", "I", "MONTH", "MON", "MM", "DAY", "DDD", "DD", "DY", "D",
	"IDDD", "ID", "WW", "IW", "W", "CC", "J", "Q", "RM", "TZH", "TZM", "TZ", "OF", "AD", "BC",
}

// eraPatterns are further patterns of to_char, which revision 0 lacks.
var eraPatterns = []string{"A.D.", "B.C."}

// formatElement is an element of a format string: a template pattern or literal text.
type formatElement struct {
	word     string // in upper case
	written  string // as written, which decides the case of names
	text     string
	fillMode bool // prefix FM: no padding
	ordinal  bool // suffix TH
}

// parseTimeFormat parses a format string for times, which may have more patterns than the timePatterns.
func parseTimeFormat(pattern string, more ...string) []formatElement {
	words := slices.Concat(timePatterns, more)
	var all []formatElement
	plain := false
	add := func(s string) {
		if n := len(all); n > 0 && all[n-1].word == "" {
			all[n-1].text += s
			return
		}
		all = append(all, formatElement{text: s})
	}
	for len(pattern) > 0 {
		upper := strings.ToUpper(pattern[:min(len(pattern), 6)])
		if strings.HasPrefix(upper, "FM") || strings.HasPrefix(upper, "FX") || strings.HasPrefix(upper, "TMMON") ||
			strings.HasPrefix(upper, "TMDAY") || strings.HasPrefix(upper, "TMDY") { // TM selects the locale's names, without padding.
			plain = plain || upper[1] == 'M'
			pattern = pattern[2:]
			continue
		}
		if pattern[0] == '"' {
			end := strings.IndexByte(pattern[1:], '"')
			if end < 0 {
				end = len(pattern) - 1
			}
			add(pattern[1 : end+1])
			pattern = pattern[min(end+2, len(pattern)):]
			continue
		}
		best := ""
		for _, w := range words {
			if strings.HasPrefix(upper, w) && len(w) > len(best) {
				best = w
			}
		}
		if best == "" {
			add(pattern[:1])
			pattern = pattern[1:]
			continue
		}
		f := formatElement{word: best, written: pattern[:len(best)], fillMode: plain}
		pattern = pattern[len(best):]
		plain = false
		if len(pattern) > 1 && strings.EqualFold(pattern[:2], "th") && !strings.HasPrefix(best, "TZ") {
			f.ordinal = true
			f.text = pattern[:2]
			pattern = pattern[2:]
		}
		all = append(all, f)
	}
	return all
}

// localJulian replaces the pattern J, which in revision 0 is the day in UTC, rounded towards 1970.
const localJulian = "local J"

// revisedTimeFormat parses a format of to_char for a type, in the current revision.
func revisedTimeFormat(pattern string, of table.Kind) []formatElement {
	all := parseTimeFormat(pattern, eraPatterns...)
	for i, f := range all {
		if f.word == "J" {
			all[i].word = localJulian
		} else if f.word == "TZ" && of == table.Timestamp {
			all[i] = formatElement{}
		}
	}
	return all
}

// toChar implements to_char.
func toChar(e *Call) (Kernel, error) {
	pattern := e.Args[1].Value.Texts[0]
	switch from := e.Args[0].Type(); from.Kind {
	case table.Decimal, table.Float64:
		f, err := parseNumberFormat(pattern)
		if err != nil {
			return nil, parse.Errorf(e.Args[1].At(), pattern, "%v", err)
		}
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			var n table.Number
			if from.Kind == table.Float64 {
				n, err = numberOfFloat(a[0].Floats[i], from.Kind)
			} else {
				n = a[0].Numbers[i]
			}
			if err == nil {
				to.Texts[i], err = f.write(n)
			}
			return err
		}, nil
	case table.Interval:
		return intervalToChar(e.Args[1])
	}
	forms, known := parseTimeFormat(pattern), zones{}
	if e.Revised {
		forms = revisedTimeFormat(pattern, e.Args[0].Type().Kind)
	}
	writer := newTimeWriter(forms)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		t := time.UnixMicro(a[0].Integers[i]).UTC()
		if len(a) > 2 { // The optimizer has added the session's time zone.
			l, err := known.find(a[2].Texts[i])
			if err != nil {
				return err
			}
			t = t.In(l)
		}
		to.Texts[i] = writer.write(t, e.Strings)
		return nil
	}, nil
}

// number formats n with leading zeros.
func (f *formatElement) number(n int64, width int) string {
	s := strconv.FormatInt(n, 10)
	if !f.fillMode && len(s) < width {
		s = fmt.Sprintf("%0*d", width, n)
	}
	if !f.ordinal {
		return s
	}
	end := "th"
	if n%100 < 11 || n%100 > 13 {
		end = [10]string{"th", "st", "nd", "rd", "th", "th", "th", "th", "th", "th"}[max(n%10, 0)]
	}
	if f.text == "TH" {
		end = strings.ToUpper(end)
	}
	return s + end
}

// name formats s in the case of the pattern, with trailing spaces.
func (f *formatElement) name(s string, width int) string {
	switch {
	case f.written == strings.ToUpper(f.written):
		s = strings.ToUpper(s)
	case f.written == strings.ToLower(f.written):
		s = strings.ToLower(s)
	}
	if f.fillMode {
		return s
	}
	return fmt.Sprintf("%-*s", width, s)
}

func (f *formatElement) write(t time.Time) string {
	if f.word == "" {
		return f.text
	}
	hour, year := t.Hour(), t.Year()
	isoYear, week := t.ISOWeek()
	number := func(n, width int) string { return f.number(int64(n), width) }
	switch f.word {
	case "HH24":
		return number(hour, 2)
	case "HH12", "HH":
		return number((hour+11)%12+1, 2)
	case "MI":
		return number(t.Minute(), 2)
	case "SS":
		return number(t.Second(), 2)
	case "SSSS", "SSSSS":
		return number((hour*60+t.Minute())*60+t.Second(), 1)
	case "MS":
		return number(t.Nanosecond()/1_000_000, 3)
	case "US":
		return number(t.Nanosecond()/1000, 6)
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		return fmt.Sprintf("%06d", t.Nanosecond()/1000)[:f.word[2]-'0']
	case "AM", "PM", "A.M.", "P.M.":
		s := "AM"
		if hour >= 12 {
			s = "PM"
		}
		if len(f.word) > 2 {
			s = s[:1] + "." + s[1:] + "."
		}
		return f.name(s, 0)
	case "AD", "BC":
		return f.name("AD", 0)
	case "A.D.", "B.C.":
		return f.name("A.D.", 0)
	case "Y,YYY":
		return fmt.Sprintf("%d,%03d", year/1000, year%1000)
	case "YYYY":
		return number(year, 4)
	case "YYY", "YY", "Y":
		return number(year%[4]int{1, 10, 100, 1000}[len(f.word)], len(f.word))
	case "IYYY":
		return number(isoYear, 4)
	case "IYY", "IY", "I":
		return number(isoYear%[4]int{1, 10, 100, 1000}[len(f.word)], len(f.word))
	case "MONTH":
		return f.name(t.Month().String(), 9)
	case "MON":
		return f.name(t.Month().String()[:3], 0)
	case "MM":
		return number(int(t.Month()), 2)
	case "DAY":
		return f.name(t.Weekday().String(), 9)
	case "DY":
		return f.name(t.Weekday().String()[:3], 0)
	case "DDD":
		return number(t.YearDay(), 3)
	case "DD":
		return number(t.Day(), 2)
	case "D":
		return number(int(t.Weekday())+1, 1)
	case "ID":
		return number((int(t.Weekday())+6)%7+1, 1)
	case "IDDD":
		return number((week-1)*7+(int(t.Weekday())+6)%7+1, 3)
	case "WW":
		return number((t.YearDay()-1)/7+1, 2)
	case "IW":
		return number(week, 2)
	case "W":
		return number((t.Day()-1)/7+1, 1)
	case "CC":
		return number((year+99)/100, 2)
	case "J":
		return number(int(t.Unix()/86400)+2440588, 1)
	case localJulian:
		_, offset := t.Zone()
		return f.number(FloorDiv(t.Unix()+int64(offset), 86400)+2440588, 1)
	case "Q":
		return number((int(t.Month())+2)/3, 1)
	case "RM":
		return f.name([]string{"I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"}[t.Month()-1], 4)
	case "OF":
		return strings.TrimSuffix(t.Format("-07:00"), ":00")
	case "TZH":
		return t.Format("-07")
	case "TZM":
		return t.Format("-07:00")[len("-07:"):]
	}
	return f.name(t.Format("MST"), 0) // TZ
}

// parseInputFormat is like parseTimeFormat, but also accepts Java's patterns.
func parseInputFormat(pattern string) []formatElement {
	if strings.Contains(pattern, "MM") && strings.Contains(pattern, "mm") { // In PostgreSQL, both would be the month.
		pattern = strings.NewReplacer("mm", "MI", "HH24", "HH24", "HH", "HH24", "SSSSSS", "US", "SSS", "MS", "MMMM", "Month", "MMM", "Mon",
			" a", " AM", "XXX", "TZH:TZM", "'", `"`).Replace(pattern)
	}
	return slices.DeleteFunc(parseTimeFormat(pattern), func(f formatElement) bool { return f == formatElement{} })
}

// fromChar implements to_date and to_timestamp with a format string.
func fromChar(e *Call) Kernel {
	forms := parseInputFormat(e.Args[1].Value.Texts[0])
	return func(a []*table.Vector, to *table.Vector, i int) error {
		at, err := parseByFormat(forms, a[0].Texts[i])
		to.Integers[i] = at
		if e.DataType.Kind == table.Date {
			to.Integers[i] = FloorDiv(at, day)
		}
		return err
	}
}

// parseByFormat parses s by a format string, and returns microseconds since 1970. A separator in the format matches any
// separator in s.
func parseByFormat(forms []formatElement, s string) (int64, error) {
	whole := s
	year := 1
	month := 1
	dayOf := 1
	yearDay := 0
	hour := 0
	minute := 0
	sec := 0
	micros := 0
	offset := 0
	afternoon, half := false, false
	s = strings.TrimLeft(s, " ")
	for _, f := range forms {
		if f.word == "" {
			for range len(f.text) {
				if s != "" && (s[0]|0x20 < 'a' || s[0]|0x20 > 'z') && (s[0] < '0' || s[0] > '9') &&
					!(s[0] == '-' && strings.TrimSpace(f.text) == "") {
					s = s[1:]
				} else if s != "" && strings.ContainsRune(f.text, rune(s[0])) && s[0]|0x20 >= 'a' {
					s = s[1:]
				}
			}
			continue
		}
		s = strings.TrimLeft(s, " ")
		if s == "" {
			break
		}
		number := func(width int) (int, error) {
			end := 0
			for end < len(s) && end < width && s[end] >= '0' && s[end] <= '9' {
				end++
			}
			n, err := strconv.Atoi(s[:end])
			if err != nil {
				return 0, fmt.Errorf("%.40q has no number where the pattern has %s", whole, f.written)
			}
			s = s[end:]
			return n, nil
		}
		named := func(names func(int) string, n, length int) (int, error) {
			for i := range n {
				name := names(i)
				if length > 0 {
					name = name[:length]
				}
				if len(s) >= len(name) && strings.EqualFold(s[:len(name)], name) {
					s = s[len(name):]
					return i, nil
				}
			}
			return 0, fmt.Errorf("%.40q has no name where the pattern has %s", whole, f.written)
		}
		monthName := func(i int) string { return time.Month(i + 1).String() }
		dayName := func(i int) string { return time.Weekday(i).String() }
		var err error
		switch f.word {
		case "HH24", "HH12", "HH":
			half = half || f.word != "HH24"
			hour, err = number(2)
		case "MI":
			minute, err = number(2)
		case "SS":
			sec, err = number(2)
		case "MS", "US", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
			before := len(s)
			width := 6
			if f.word == "MS" {
				width = 3
			}
			micros, err = number(width)
			for range 6 - (before - len(s)) {
				micros *= 10
			}
		case "AM", "PM", "A.M.", "P.M.":
			half, afternoon = true, s[0]|0x20 == 'p'
			s = s[min(len(f.word), len(s)):]
		case "YYYY", "IYYY":
			year, err = number(4)
		case "YYY", "YY", "Y":
			if year, err = number(len(f.word)); year < 70 {
				year += 2000
			} else if year < 1000 {
				year += 1900
			}
		case "MONTH":
			month, err = named(monthName, 12, 0)
			month++
		case "MON":
			month, err = named(monthName, 12, 3)
			month++
		case "MM":
			month, err = number(2)
		case "DAY":
			_, err = named(dayName, 7, 0)
		case "DY":
			_, err = named(dayName, 7, 3)
		case "DD":
			dayOf, err = number(2)
		case "DDD":
			yearDay, err = number(3)
		case "TZH", "OF":
			sign := 1
			if s[0] == '-' || s[0] == '+' {
				sign = map[byte]int{'-': -1, '+': 1}[s[0]]
				s = s[1:]
			}
			offset, err = number(2)
			offset *= sign * 60
		case "TZM":
			minutes, mErr := number(2)
			if offset < 0 {
				minutes = -minutes
			}
			offset += minutes
			err = mErr
		default:
			err = fmt.Errorf("the pattern %s is not supported for parsing", f.written)
		}
		if err != nil {
			return 0, err
		}
	}
	if half {
		if hour < 1 || hour > 12 {
			return 0, fmt.Errorf("%.40q has the hour %d, which is invalid on a 12-hour clock", whole, hour)
		}
		hour %= 12
		if afternoon {
			hour += 12
		}
	}
	if yearDay > 0 {
		month, dayOf = 1, yearDay
	}
	t := time.Date(year, time.Month(month), dayOf, hour, minute, sec, micros*1000, time.UTC)
	if month < 1 || month > 12 || dayOf < 1 || yearDay == 0 && t.Month() != time.Month(month) || hour > 23 || minute > 59 || sec > 59 {
		return 0, fmt.Errorf("%.40q is not a valid time", whole)
	}
	return t.UnixMicro() - int64(offset)*60*second, nil
}
