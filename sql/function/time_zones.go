package function

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/table"
)

func makeTime(hour, minute int64, seconds float64) (int64, error) {
	if hour < 0 || hour > 24 || minute < 0 || minute > 59 || !(seconds >= 0 && seconds < 61) || hour == 24 && (minute > 0 || seconds > 0) {
		return 0, fmt.Errorf("%d:%02d:%v is not a valid time", hour, minute, seconds)
	}
	return (hour*60+minute)*60*second + int64(math.Round(seconds*1e6)), nil
}

func makeTimestamp(a []*table.Vector, i int, hour, minute int64, seconds float64) (int64, error) {
	year, month, d := a[0].Integers[i], a[1].Integers[i], a[2].Integers[i]
	t := time.Date(int(year), time.Month(month), int(d), 0, 0, 0, 0, time.UTC)
	if year < 1 || year > 200_000 || int64(t.Month()) != month || int64(t.Day()) != d {
		return 0, fmt.Errorf("%04d-%02d-%02d is not a valid date", year, month, d)
	}
	at, err := makeTime(hour, minute, seconds)
	return t.UnixMicro() + at, err
}

// age returns at minus from in years, months, days and time, as age does.
func age(at, from int64) table.Span {
	if at < from {
		s := age(from, at)
		return table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
	}
	a, f := time.UnixMicro(at).UTC(), time.UnixMicro(from).UTC()
	months := (a.Year()-f.Year())*12 + int(a.Month()) - int(f.Month())
	days := a.Day() - f.Day()
	micros := (at - FloorDiv(at, day)*day) - (from - FloorDiv(from, day)*day)
	if micros < 0 {
		micros += day
		days--
	}
	if days < 0 { // borrow the length of the first month
		days += time.Date(f.Year(), f.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
		months--
	}
	return table.Span{Months: int32(months), Days: int32(days), Micros: micros}
}

// justifyKernel returns a kernel that converts 24 hours to a day, 30 days to a month, or both.
func justifyKernel(hours, days bool) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		s := a[0].Intervals[i]
		if hours {
			s.Days = s.Days + int32(s.Micros/day)
			s.Micros = s.Micros % day
		}
		if days {
			s.Months, s.Days = s.Months+s.Days/30, s.Days%30
		}
		// All fields must have the same sign.
		if days && s.Months > 0 && (s.Days < 0 || s.Days == 0 && s.Micros < 0) {
			s.Months, s.Days = s.Months-1, s.Days+30
		} else if days && s.Months < 0 && (s.Days > 0 || s.Days == 0 && s.Micros > 0) {
			s.Months, s.Days = s.Months+1, s.Days-30
		}
		if hours && s.Days > 0 && s.Micros < 0 {
			s.Days--
			s.Micros += day
		} else if hours && s.Days < 0 && s.Micros > 0 {
			s.Days++
			s.Micros -= day
		}
		to.Intervals[i] = s
		return nil
	}
}

// justifyDays implements justify_days. Only in revision 0 does the sign of the time affect the months.
func justifyDays(e *Call) Kernel {
	justify := justifyKernel(false, true)
	if !e.Revised {
		return justify
	}
	date := []*table.Vector{nil}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		s := a[0].Intervals[i]
		to.Intervals[i] = table.Span{Months: s.Months, Days: s.Days}
		date[0] = to
		err := justify(date, to, i)
		to.Intervals[i].Micros = s.Micros
		return err
	}
}

// posixZone matches an abbreviation with an offset, such as GMT-02:00 or <+02>-02.
var posixZone = lazyregexp.New(`^(?:[A-Za-z]{3,}|<[^>]+>)([+-]\d\d?(?::\d\d)?)$`)

// IsOffset reports whether the name of a time zone has an offset, whose sign is as in POSIX.
func IsOffset(name string) bool {
	_, err := time.LoadLocation(name)
	return strings.HasPrefix(name, "+") || strings.HasPrefix(name, "-") || err != nil && posixZone.MatchString(name)
}

// zones caches time zones for one task.
type zones map[string]*time.Location

// find returns the time zone that has a name or an offset, such as +02:00.
func (z zones) find(name string) (*time.Location, error) {
	if l := z[name]; l != nil {
		return l, nil
	}
	name = strings.Clone(name)
	l, err := time.LoadLocation(name)
	for _, other := range []string{strings.ToUpper(name), initcap(name)} { // utc, europe/berlin
		if err != nil {
			l, err = time.LoadLocation(other)
		}
	}
	if posix := posixZone.FindStringSubmatch(name); err != nil && posix != nil || name != "" && (name[0] == '+' || name[0] == '-') {
		signed := name
		if posix != nil {
			signed = posix[1]
		}
		hours, minutes, _ := strings.Cut(signed[1:], ":")
		h, hErr := strconv.Atoi(hours)
		m, _ := strconv.Atoi(minutes)
		offset := (h*60 + m) * 60
		if signed[0] == '+' { // PostgreSQL follows POSIX, where west is positive
			offset = -offset
		}
		l = time.FixedZone(name, offset)
		err = hErr
	}
	if err != nil || name == "" || strings.EqualFold(name, "local") {
		return nil, fmt.Errorf("%q is not a known time zone: use a name such as 'Europe/Berlin' or 'UTC'", name)
	}
	z[name] = l
	return l, nil
}

// atTimeZone implements AT TIME ZONE.
func atTimeZone(from table.Kind) Kernel {
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		l, err := known.find(a[0].Texts[i])
		if err != nil {
			return err
		}
		at := a[1].Integers[i]
		if from == table.Instant { // to local time
			to.Integers[i] = at + offsetIn(l, at)
		} else {
			to.Integers[i] = pgtime.ToInstant(l, at)
		}
		return nil
	}
}

// offsetIn returns the offset of a zone from UTC at an instant, in microseconds.
func offsetIn(l *time.Location, at int64) int64 {
	_, offset := time.UnixMicro(at).In(l).Zone()
	return int64(offset) * second
}
