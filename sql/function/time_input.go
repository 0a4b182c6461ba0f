package function

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/table"
)

// HasTimes reports whether a type is a date, a time or a timestamp, or an array of these.
func HasTimes(t table.Type) bool {
	k := elementOrText(t).Kind
	return k >= table.Date && k <= table.Instant
}

// TimeInput converts text to the types of [HasTimes], as PostgreSQL does in a session. It belongs to one goroutine.
type TimeInput struct {
	pgtime.Parser
	// Zone is that of a timestamptz that names none. Default: UTC.
	Zone *time.Location
}

// Set sets row i of a vector.
func (in *TimeInput) Set(v *table.Vector, t *table.Type, i int, s string) (err error) {
	if t.Kind == table.Array {
		if s, err = in.ISO(*t, s); err != nil {
			return err
		}
		return v.SetText(*t, i, s)
	}
	v.Integers[i], _, err = in.parse(t.Kind, s)
	return err
}

// ISO rewrites a value in ISO 8601. A timestamptz has no offset if neither the value nor the input has a zone.
func (in *TimeInput) ISO(t table.Type, s string) (string, error) {
	if t.Kind == table.Array {
		all, err := table.Elements(s)
		for i := 0; i < len(all) && err == nil; i++ {
			if !all[i].Null {
				all[i].Text, err = in.ISO(*t.Element, all[i].Text)
			}
		}
		return table.ArrayText(all), err
	}
	n, zoned, err := in.parse(t.Kind, s)
	if t.Kind == table.Instant && !zoned && in.Zone == nil {
		t.Kind = table.Timestamp
	}
	return (&table.Vector{Integers: []int64{n}}).Text(t, 0), err
}

// parse returns a value as a vector stores it. For a timestamptz, zoned reports whether the text has a zone.
func (in *TimeInput) parse(k table.Kind, s string) (n int64, zoned bool, err error) {
	// Package timetext neither rounds to microseconds nor ignores offsets.
	at, ok := timetext.Parse(s)
	ok = ok && at.Nanosecond()%1000 == 0
	zoned = ok && hasOffset(s)
	switch {
	case ok && k == table.Date && !zoned:
		n = FloorDiv(at.UnixMicro(), day)
	case ok && (k == table.Instant || k == table.Timestamp && !zoned):
		n = at.UnixMicro()
	default:
		n, zoned, err = in.parseAny(k, s)
	}
	if k == table.Instant && !zoned && in.Zone != nil && in.Zone != time.UTC {
		n = pgtime.ToInstant(in.Zone, n)
	}
	return n, zoned, err
}

// hasOffset is a faster [timetext.Zoned]. After its date, a text without a zone has only digits and separators.
func hasOffset(s string) bool {
	s = strings.TrimSpace(s)
	for i := len(s) - 1; i > len(time.DateOnly); i-- {
		if c := s[i]; c > ':' || c == '+' || c == '-' {
			return true
		}
	}
	return false
}

func (in *TimeInput) parseAny(k table.Kind, s string) (n int64, zoned bool, reason error) {
	var t pgtime.Time
	if k == table.TimeOfDay {
		t.Clock, reason = in.TimeOfDay(s)
	} else {
		t, reason = in.Timestamp(s)
	}
	switch {
	case reason != nil:
	case k == table.Date:
		return t.Days, false, nil
	case k == table.Instant:
		return t.Local() - t.Offset, t.Zoned, nil
	default:
		return t.Local(), false, nil
	}
	v := table.NewVector(table.InIntegers, 1)
	err := v.SetText(k.Of(), 0, s) // It accepts a few values that PostgreSQL does not, such as the year 0.
	switch {
	case err == nil, errors.Is(reason, pgtime.ErrSyntax):
	case errors.Is(reason, pgtime.ErrOrder):
		other := pgtime.MDY
		if in.Order == other {
			other = pgtime.DMY
		}
		err = fmt.Errorf("%w: %w in the order %s; for another order, run SET DateStyle = 'ISO, %s'", err, reason, in.Order, other)
	default:
		err = fmt.Errorf("%w: %w", err, reason)
	}
	return v.Integers[0], HasZone(s), err
}

// In revision 0, a cast from text reads only ISO 8601. The casts that read all spellings have their date order in their
// name, so that a stored plan keeps it. Their optional second argument is a time zone.

// DefaultTimeCast is the cast of the default DateStyle. It agrees with the cast of revision 0 on the values of ISO 8601.
const DefaultTimeCast = "cast mdy"

var dateOrders = []pgtime.Order{pgtime.MDY, pgtime.DMY, pgtime.YMD}

// TimeCast returns the name of "cast" or "try cast" in a date order.
func TimeCast(cast string, order pgtime.Order) string {
	return cast + " " + strings.ToLower(order.String())
}

// IsTimeCast reports whether a name is a result of [TimeCast].
func IsTimeCast(name string) bool {
	order, ok := strings.CutPrefix(strings.TrimPrefix(name, "try "), "cast ")
	return ok && (order == "mdy" || order == "dmy" || order == "ymd")
}

func castToTime(order pgtime.Order, try bool) func(*Call) (Kernel, error) {
	return func(e *Call) (Kernel, error) {
		in := &TimeInput{Parser: pgtime.Parser{Order: order}}
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			if len(a) > 1 && in.Zone == nil {
				if in.Zone, err = FindZone(a[1].Texts[i]); err != nil {
					return err
				}
			}
			err = in.Set(to, &e.DataType, i, a[0].Texts[i])
			if err != nil && try {
				setNull(to, i)
				return nil
			}
			return err
		}, nil
	}
}
