// Package pgtime parses dates and times in the spellings that PostgreSQL accepts.
//
// A text is cut into tokens by their characters. The meaning of a token then depends on the fields that earlier tokens
// have set, and no field may be set twice. Package timetext is faster for ISO 8601, so callers try that first.
//
// Stored plans call this package, and must always compute the same values. To accept another spelling, or to read one
// differently, therefore needs a new revision of the SQL semantics.
package pgtime

import (
	"errors"
	"strings"
	"time"
)

// Order is the order of the fields in a date such as 1/2/3: the input part of DateStyle.
type Order uint8

const (
	// Unambiguous accepts only the dates that need no guess: those with a full year that either comes first or goes with
	// the name of a month.
	Unambiguous Order = iota
	MDY
	DMY
	YMD
)

// String returns the name that the order has in DateStyle, or "" for [Unambiguous].
func (o Order) String() string { return [...]string{"", "MDY", "DMY", "YMD"}[o] }

// Styles describes the values that [ParseStyle] accepts.
const Styles = "'ISO, MDY', 'ISO, DMY' or 'ISO, YMD', because dates are always written in ISO 8601"

var orders = map[string]Order{"mdy": MDY, "us": MDY, "noneuro": MDY, "noneuropean": MDY, "dmy": DMY, "euro": DMY, "european": DMY, "ymd": YMD}

// ParseStyle returns the order of a value of DateStyle, or current if the value names none.
func ParseStyle(style string, current Order) (_ Order, ok bool) {
	named := false
	for word := range strings.SplitSeq(strings.ToLower(style), ",") {
		word = strings.TrimSpace(word)
		if word == "iso" {
			continue
		}
		if orders[word] == Unambiguous || named && orders[word] != current {
			return current, false
		}
		current = orders[word]
		named = true
	}
	return current, true
}

// The errors of a [Parser]. All but ErrSyntax explain why a text is not valid.
var (
	ErrSyntax   = errors.New("the syntax is invalid")
	ErrOrder    = errors.New("its day or month is out of range")
	errRelative = errors.New("it depends on the current time; use now() or current_date")
	errYear     = errors.New("the supported years are 1 to 294246 AD, without infinity")
	errZone     = errors.New("its time zone is not known")
)

// Times count microseconds.
const (
	second = 1_000_000
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

const lastYear = 294_246

// Time is a date and a time of day, as they were written.
type Time struct {
	// Days counts from 1970-01-01. Clock counts microseconds from midnight, and may be a whole day.
	Days, Clock int64
	// Zoned indicates that the text has a time zone, which is Offset microseconds ahead of UTC.
	Zoned  bool
	Offset int64
}

// Local returns the microseconds since 1970 on the clock of the time's own zone.
func (t Time) Local() int64 { return t.Days*day + t.Clock }

// Parser reads dates and times. It caches time zones, and so belongs to one goroutine.
type Parser struct {
	Order Order
	// Now gives now, today, tomorrow and yesterday their meaning. If it is zero, they are rejected.
	Now   time.Time
	zones map[string]*time.Location
}

// Timestamp parses a date, with or without a time of day and a time zone.
func (p *Parser) Timestamp(s string) (Time, error) {
	d := decoder{parser: p}
	if err := d.decode(s); err != nil {
		return Time{}, err
	}
	return d.result()
}

// TimeOfDay parses a time of day, and ignores a date and a time zone beside it.
func (p *Parser) TimeOfDay(s string) (int64, error) {
	d := decoder{parser: p, has: hasDate, year: 1970, month: 1, day: 1} // After a date, all numbers are times.
	if d.decode(s) != nil {
		d = decoder{parser: p}
		if err := d.decode(s); err != nil {
			return 0, err
		}
	}
	if d.has&hasClock == 0 {
		return 0, ErrSyntax
	}
	t, err := d.result()
	return t.Clock, err
}

// ToInstant returns the instant at which the clocks of a zone show a time. As in PostgreSQL, a repeated time is the later
// instant, and a skipped one has the offset before the transition.
func ToInstant(zone *time.Location, local int64) int64 {
	offsetAt := func(at int64) int64 {
		_, seconds := time.UnixMicro(at).In(zone).Zone()
		return int64(seconds) * second
	}
	if after := offsetAt(local + day); offsetAt(local-after) == after {
		return local - after
	}
	return local - offsetAt(local-day)
}
