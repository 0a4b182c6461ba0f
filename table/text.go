package table

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Text formats the value of row i as PostgreSQL does, as in 2026-12-23 10:00:00+00 or 1 day 02:00:00. The value must
// not be NULL.
func (v *Vector) Text(t Type, i int) string {
	switch t.Kind {
	case Bool:
		return strconv.FormatBool(v.Bools[i])
	case Int16, Int32, Int64:
		return strconv.FormatInt(v.Integers[i], 10)
	case Float32:
		return floatText(v.Floats[i], 32)
	case Float64:
		return floatText(v.Floats[i], 64)
	case Decimal:
		return v.Numbers[i].String()
	case Text, JSON, Array:
		return v.Texts[i]
	case Bytes:
		return `\x` + hex.EncodeToString([]byte(v.Texts[i]))
	case UUID:
		s := hex.EncodeToString([]byte(v.Texts[i]))
		if len(s) != 32 {
			return s
		}
		return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
	case Date:
		return time.Unix(v.Integers[i]*secondsPerDay, 0).UTC().Format(time.DateOnly)
	case TimeOfDay:
		return clockText(v.Integers[i])
	case Timestamp:
		return time.UnixMicro(v.Integers[i]).UTC().Format(timestampForm)
	case Instant:
		return time.UnixMicro(v.Integers[i]).UTC().Format(timestampForm) + "+00"
	case Interval:
		return v.Intervals[i].String()
	}
	return ""
}

const (
	secondsPerDay = 24 * 60 * 60
	microsPerDay  = secondsPerDay * 1_000_000
	timestampForm = "2006-01-02 15:04:05.999999"
)

func floatText(f float64, bits int) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	most := 1e15
	if bits == 32 {
		most = 1e6
	}
	if size := math.Abs(f); size != 0 && (size < 1e-4 || size >= most) {
		return strconv.FormatFloat(f, 'e', -1, bits)
	}
	return strconv.FormatFloat(f, 'f', -1, bits)
}

func clockText(micros int64) string {
	s := fmt.Sprintf("%02d:%02d:%02d", micros/3_600_000_000, micros/60_000_000%60, micros/1_000_000%60)
	if part := micros % 1_000_000; part != 0 {
		s += strings.TrimRight(fmt.Sprintf(".%06d", part), "0")
	}
	return s
}

// String formats the interval, as in 1 year 2 mons 3 days 04:05:06.
func (s Span) String() string {
	var parts []string
	negative := false
	add := func(n int32, one, more string) {
		if n == 0 {
			return
		}
		sign := ""
		if negative && n > 0 {
			sign = "+"
		}
		if n != 1 {
			one = more
		}
		negative = n < 0
		parts = append(parts, fmt.Sprintf("%s%d %s", sign, n, one))
	}
	add(s.Months/12, "year", "years")
	add(s.Months%12, "mon", "mons")
	add(s.Days, "day", "days")
	if s.Micros != 0 || parts == nil {
		sign, size := "", s.Micros
		if size < 0 {
			sign = "-"
			size = -size
		} else if negative {
			sign = "+"
		}
		parts = append(parts, sign+clockText(size))
	}
	return strings.Join(parts, " ")
}

// SetText parses s as PostgreSQL does, and sets row i to the result.
func (v *Vector) SetText(t Type, i int, s string) error {
	bad := func() error { return fmt.Errorf("%.40q is not a valid %s", s, t) }
	trimmed := strings.TrimSpace(s)
	switch t.Kind {
	case Bool:
		switch strings.ToLower(trimmed) {
		case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
			v.Bools[i] = true
		case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
			v.Bools[i] = false
		default:
			return bad()
		}
	case Int16, Int32, Int64:
		n, err := strconv.ParseInt(trimmed, 10, map[Kind]int{Int16: 16, Int32: 32, Int64: 64}[t.Kind])
		v.Integers[i] = n
		if err != nil {
			if errors.Is(err, strconv.ErrRange) {
				return fmt.Errorf("%.40s is %w for type %s", trimmed, ErrRange, t)
			}
			return bad()
		}
	case Float32, Float64:
		bits := 64
		if t.Kind == Float32 {
			bits = 32
		}
		f, err := strconv.ParseFloat(trimmed, bits)
		v.Floats[i] = f
		if err != nil || strings.ContainsAny(trimmed, "_xX") {
			return bad()
		}
	case Decimal:
		n, err := ParseNumber(trimmed)
		if err == nil {
			n, err = n.Fit(t)
		}
		v.Numbers[i] = n
		return err
	case Text:
		v.Texts[i] = s
	case Array:
		return v.setArray(t, i, s)
	case JSON:
		v.Texts[i] = s
		if !json.Valid([]byte(s)) {
			return bad()
		}
	case Bytes:
		var ok bool
		if v.Texts[i], ok = bytesIn(s); !ok {
			return bad()
		}
	case UUID:
		b, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(trimmed, "{}"), "-", ""))
		v.Texts[i] = string(b)
		if err != nil || len(b) != 16 {
			return bad()
		}
	case Date, Timestamp, Instant:
		at, ok := timeIn(trimmed, t.Kind == Instant)
		if !ok {
			return bad()
		}
		v.Integers[i] = at.UnixMicro()
		if t.Kind == Date {
			v.Integers[i] = floor(at.Unix(), secondsPerDay)
		}
	case TimeOfDay:
		micros, ok := clockIn(trimmed)
		v.Integers[i] = micros
		if !ok || micros > microsPerDay {
			return bad()
		}
	case Interval:
		span, ok := ParseSpan(trimmed, "")
		v.Intervals[i] = span
		if !ok {
			return bad()
		}
	default:
		return fmt.Errorf("a string cannot be converted to %s", t)
	}
	return nil
}

func floor(n, by int64) int64 { return (n - (n%by+by)%by) / by }

// timeIn reads a day with a time, if there is one, and a zone, which counts only for instants. Without one it is in UTC.
func timeIn(s string, zoned bool) (time.Time, bool) {
	if !utf8.ValidString(s) || len(s) < len("2006-1-2") {
		return time.Time{}, false
	}
	if digits := strings.IndexByte(s[:7], '-'); digits > 4 { // Package time reads four digits. The calendar repeats every 400 years.
		const lastYear, cycle = 294_246, 400
		year, err := strconv.Atoi(s[:digits])
		if err != nil || year < 10_000 || year > lastYear {
			return time.Time{}, false
		}
		early := 2000 + year%cycle
		t, ok := timeIn(strconv.Itoa(early)+s[digits:], zoned)
		return t.AddDate(year-early, 0, 0), ok
	}
	day, layout := s[:min(len(s), 10)], "2006-1-2"
	if end := strings.IndexAny(day, " T"); end >= 0 {
		day = day[:end]
	}
	if s[4] == '/' {
		layout = "2006/1/2"
	}
	clock := strings.TrimLeft(s[len(day):], " ")
	if clock != "" {
		clock = strings.TrimPrefix(clock, "T")
	}
	t, err := time.Parse(layout, day)
	if err != nil || clock == "" {
		return t, err == nil && len(s) == len(day)
	}
	zone := ""
	if i := strings.IndexAny(clock, "+-Zz"); i >= 0 {
		clock, zone = strings.TrimRight(clock[:i], " "), clock[i:]
	} else if rest, ok := strings.CutSuffix(clock, " UTC"); ok {
		clock = rest
	}
	micros, ok := clockIn(clock)
	if !ok || micros > microsPerDay {
		return t, false
	}
	t = t.Add(time.Duration(micros) * time.Microsecond)
	if zone == "" || zone == "Z" || zone == "z" {
		return t, true
	}
	offset, ok := clockIn(zone[1:])
	if len(zone) == 3 {
		hours, err := strconv.Atoi(zone[1:])
		offset = int64(hours) * 3_600_000_000
		ok = err == nil
	}
	if !ok || offset > 16*3_600_000_000 {
		return t, false
	}
	if !zoned {
		return t, true
	}
	if zone[0] == '+' {
		offset = -offset
	}
	return t.Add(time.Duration(offset) * time.Microsecond), true
}

// clockIn reads 10:20, 10:20:30 or 10:20:30.5 as microseconds.
func clockIn(s string) (int64, bool) {
	parts := strings.Split(s, ":")
	if len(parts) < 2 || len(parts) > 3 {
		return 0, false
	}
	total := int64(0)
	for i, part := range parts {
		part, fraction, pointed := strings.Cut(part, ".")
		n, err := strconv.ParseUint(part, 10, 31)
		if err != nil || i > 0 && (n > 59 || len(part) != 2) || pointed && (i != 2 || strings.Trim(fraction, "0123456789") != "") {
			return 0, false
		}
		total += int64(n) * [3]int64{3_600_000_000, 60_000_000, 1_000_000}[i]
		if pointed {
			digits, _ := strconv.Atoi((fraction + "000000")[:6])
			if rest := strings.TrimRight(fraction[min(len(fraction), 6):], "0"); rest > "5" || rest == "5" && digits%2 == 1 { // to the nearest, or the even one
				digits++
			}
			total += int64(digits)
		}
	}
	return total, true
}

// bytesIn reads bytes in either of PostgreSQL's forms: \x and pairs of digits, or as they are, with \\ and \ooo in octal.
func bytesIn(s string) (string, bool) {
	if digits, ok := strings.CutPrefix(s, `\x`); ok {
		var all []byte
		for pairs := range strings.FieldsSeq(digits) {
			var err error
			if all, err = hex.AppendDecode(all, []byte(pairs)); err != nil {
				return "", false
			}
		}
		return string(all), true
	}
	var all []byte
	for {
		plain, rest, more := strings.Cut(s, `\`)
		all = append(all, plain...)
		if !more {
			return string(all), true
		}
		if strings.HasPrefix(rest, `\`) {
			all = append(all, '\\')
			s = rest[1:]
			continue
		}
		n, err := strconv.ParseUint(rest[:min(len(rest), 3)], 8, 8)
		if err != nil || len(rest) < 3 {
			return "", false
		}
		all = append(all, byte(n))
		s = rest[3:]
	}
}

// ParseSpan parses an interval, such as 1 day 2 hours or 10:20:30. Bare numbers are interpreted in the given unit.
func ParseSpan(s, unit string) (Span, bool) {
	var months, days, micros float64
	var exact int64 // the microseconds that are written as a clock time, which a float64 would round
	words := strings.Fields(strings.ToLower(s))
	if len(words) == 0 {
		return Span{}, false
	}
	for i := 0; i < len(words); i++ {
		w := words[i]
		if strings.Contains(w, ":") {
			sign := int64(1)
			if w[0] == '-' || w[0] == '+' {
				if w[0] == '-' {
					sign = -1
				}
				w = w[1:]
			}
			clock, ok := clockIn(w)
			if !ok || math.Abs(float64(exact)+float64(sign*clock)) > 1<<62 {
				return Span{}, false
			}
			exact += sign * clock
			continue
		}
		letters := strings.IndexFunc(w, func(r rune) bool { return r >= 'a' && r <= 'z' })
		of := unit
		switch {
		case letters > 0:
			w, of = w[:letters], w[letters:]
		case i+1 < len(words) && unit == "":
			i++
			of = words[i]
		case unit == "":
			of = "second"
		}
		n, err := strconv.ParseFloat(w, 64)
		if err != nil || math.Abs(n) > 1e15 || n != n {
			return Span{}, false
		}
		switch of {
		case "year", "years", "y":
			months += 12 * n
		case "month", "months", "mon", "mons":
			months += n
		case "week", "weeks", "w":
			days += 7 * n
		case "day", "days", "d":
			days += n
		case "hour", "hours", "h":
			micros += 3_600_000_000 * n
		case "minute", "minutes", "min", "mins", "m":
			micros += 60_000_000 * n
		case "second", "seconds", "sec", "secs", "s":
			micros += 1_000_000 * n
		case "millisecond", "milliseconds", "ms":
			micros += 1000 * n
		case "microsecond", "microseconds", "us":
			micros += n
		default:
			return Span{}, false
		}
	}
	// Parts of a month are days of 30, and those of a day hours of 24.
	whole, part := math.Modf(months)
	days += 30 * part
	wholeDays, part := math.Modf(days)
	micros = math.Round(micros + part*microsPerDay)
	if math.Abs(whole) > math.MaxInt32 || math.Abs(wholeDays) > math.MaxInt32 || math.Abs(micros+float64(exact)) > 1<<62 {
		return Span{}, false
	}
	return Span{Months: int32(whole), Days: int32(wholeDays), Micros: int64(micros) + exact}, true
}

// Add adds the interval to a time in microseconds. If the day does not exist in the resulting month, the last day of
// that month is used. It returns false if the result is out of range.
func (s Span) Add(at int64) (int64, bool) {
	if s.Months != 0 {
		t := time.UnixMicro(at).UTC()
		year, month, day := t.Date()
		first := time.Date(year, month+time.Month(s.Months), 1, 0, 0, 0, 0, time.UTC)
		last := first.AddDate(0, 1, -1).Day()
		clock := at - floor(at, microsPerDay)*microsPerDay
		at = first.AddDate(0, 0, min(day, last)-1).UnixMicro() + clock
	}
	far := float64(at) + float64(s.Days)*microsPerDay + float64(s.Micros)
	return at + int64(s.Days)*microsPerDay + s.Micros, math.Abs(far) < 9.2e18
}

// Order returns the length by which intervals are compared, counting a month as 30 days and a day as 24 hours.
func (s Span) Order() int64 {
	return (int64(s.Months)*30+int64(s.Days))*microsPerDay + s.Micros
}
