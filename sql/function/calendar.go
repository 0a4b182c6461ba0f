package function

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// ZoneUse says how a call that takes or returns a timestamptz receives the session's time zone.
type ZoneUse uint8

// The ways to receive the time zone.
const (
	ZoneIgnored  ZoneUse = iota // the result is the same in every zone
	ZoneLocal                   // the call takes and returns local timestamps instead
	ZoneArgument                // the name of the zone is an additional last argument
)

// The operators that add an interval to a timestamptz, or subtract it, in the zone of their third argument.
const (
	AddInZone      = "add in zone"
	SubtractInZone = "subtract in zone"
)

// The operators that truncate a timestamptz to its hour, and that convert it or an array of them to JSON, in the zone of their
// second argument.
const (
	HourInZone = "hour in zone"
	JSONInZone = "to_jsonb in zone"
)

func inAnyZone(*Call) ZoneUse   { return ZoneIgnored }
func inLocalTime(*Call) ZoneUse { return ZoneLocal }
func takesZone(*Call) ZoneUse   { return ZoneArgument }

func localIf(local bool) ZoneUse {
	if local {
		return ZoneLocal
	}
	return ZoneIgnored
}

// unitOf returns the constant first argument of a call, in lower case and in the singular.
func unitOf(c *Call) string {
	return strings.TrimSuffix(strings.ToLower(c.Args[0].Value.Texts[0]), "s")
}

func localUnlessEpoch(c *Call) ZoneUse { return localIf(unitOf(c) != "epoch") }

func localForMonths(c *Call) ZoneUse { return localIf(SpanUnit(unitOf(c)).Months != 0) }

func localForDates(c *Call) ZoneUse {
	unit := unitOf(c)
	return localIf(unit != "hour" && unit != "minute" && !strings.HasSuffix(unit, "second"))
}

func localUnlessParsed(c *Call) ZoneUse {
	return localIf(len(c.Args) == 2 && !PatternHasZone(strings.ToLower(c.Args[1].Value.Texts[0])))
}

func takesZoneUnlessGiven(c *Call) ZoneUse {
	if len(c.Args) == 7 {
		return ZoneIgnored
	}
	return ZoneArgument
}

// shiftInZone implements [AddInZone] and [SubtractInZone].
func shiftInZone(e *Call) Kernel {
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		l, err := known.find(a[2].Texts[i])
		if err != nil {
			return err
		}
		s := a[1].Intervals[i]
		if e.Name == SubtractInZone {
			s = table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
		}
		at, ok := AddLocally(l, a[0].Integers[i], s)
		if !ok {
			return ErrTime
		}
		to.Integers[i] = at
		return nil
	}
}

// hourInZone implements [HourInZone]. The result keeps the offset of the argument, since a local hour may occur twice.
func hourInZone(*Call) Kernel {
	const hour = 3600 * second
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		l, err := known.find(a[1].Texts[i])
		if err == nil {
			offset := offsetIn(l, a[0].Integers[i])
			to.Integers[i] = FloorDiv(a[0].Integers[i]+offset, hour)*hour - offset
		}
		return err
	}
}

// jsonInZone implements [JSONInZone].
func jsonInZone(e *Call) Kernel {
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		l, err := known.find(a[1].Texts[i])
		if err != nil {
			return err
		} else if e.Args[0].Type().Kind == table.Instant {
			to.Texts[i] = instantAsJSON(l, a[0], i)
			return nil
		}
		v, all, err := rowenc.ElementVector(table.Instant.Of(), a[0].Texts[i])
		if err != nil {
			return err
		}
		parts := make([]string, len(all))
		for j := range all {
			parts[j] = instantAsJSON(l, &v, j)
		}
		to.Texts[i] = "[" + strings.Join(parts, ", ") + "]"
		return nil
	}
}

func instantAsJSON(l *time.Location, v *table.Vector, i int) string {
	if v.Null(i) {
		return "null"
	}
	return `"` + strings.TrimSuffix(time.UnixMicro(v.Integers[i]).In(l).Format("2006-01-02T15:04:05.999999-07:00:00"), ":00") + `"`
}

// AddLocally adds the months and then the days of an interval to the local date of an instant, and the rest as elapsed
// time. It reports whether the result is in range.
func AddLocally(l *time.Location, at int64, s table.Span) (int64, bool) {
	for _, part := range [...]table.Span{{Months: s.Months}, {Days: s.Days}} {
		if part == (table.Span{}) { // A conversion would move the first of two equal local times.
			continue
		}
		local, ok := part.Add(at + offsetIn(l, at))
		if !ok {
			return 0, false
		}
		at = pgtime.ToInstant(l, local)
	}
	return table.Span{Micros: s.Micros}.Add(at)
}

// OffsetSpread returns the greatest difference between two offsets of a zone, in microseconds. Days in that zone differ
// from as many periods of 24 hours by no more than that.
func OffsetSpread(l *time.Location) int64 {
	const lastYear = 2036 // Later transitions repeat the offsets of earlier ones.
	least := offsetIn(l, 0)
	most := least
	for at := time.Date(lastYear, time.June, 1, 0, 0, 0, 0, l); ; {
		offset := offsetIn(l, at.UnixMicro())
		least = min(least, offset)
		most = max(most, offset)
		start, _ := at.ZoneBounds()
		if !start.After(time.Time{}) {
			return most - least
		}
		at = start.Add(-time.Second)
	}
}

// castArrayInZone casts from or to an array of timestamptz. The other type is an array, or the text of one.
func castArrayInZone(e *Call, try bool) Kernel {
	from := elementOrText(e.Args[0].Type())
	target := elementOrText(e.DataType)
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		l, err := known.find(a[1].Texts[i])
		if err != nil {
			return err
		}
		text, err := elementsInZone(l, a[0].Texts[i], from, target)
		if err == nil {
			err = to.SetText(e.DataType, i, text)
		}
		if err != nil && try {
			setNull(to, i)
			return nil
		}
		return err
	}
}

func elementOrText(t table.Type) table.Type {
	if t.Kind == table.Array {
		return *t.Element
	}
	return t
}

// elementsInZone returns the text of an array whose elements are converted from or to timestamptz.
func elementsInZone(l *time.Location, array string, from, to table.Type) (string, error) {
	v, all, err := rowenc.ElementVector(table.Instant.Of(), array)
	if err != nil {
		return "", err
	}
	vectors := []*table.Vector{&v}
	fromLocal := castKernel(table.Timestamp.Of(), to)
	for j, element := range all {
		switch at := v.Integers[j]; {
		case element.Null:
		case to.Kind == table.Text:
			all[j].Text = FormatInZone(l, at)
		case from.Kind == table.Instant:
			v.Integers[j] = at + offsetIn(l, at)
			if err := fromLocal(vectors, &v, j); err != nil {
				return "", err
			}
			all[j].Text = v.ElementText(to, j)
		case !HasZone(element.Text):
			v.Integers[j] = pgtime.ToInstant(l, at)
			all[j].Text = v.ElementText(to, j)
		}
	}
	return table.ArrayText(all), nil
}

// makeInstant implements make_timestamptz. In revision 0, and for the session's zone, an offset has the sign of POSIX.
func makeInstant(e *Call) Kernel {
	known := zones{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		at, err := makeTimestamp(a, i, a[3].Integers[i], a[4].Integers[i], a[5].Floats[i])
		to.Integers[i] = at
		if err != nil || len(a) < 7 {
			return err
		}
		zone := a[6].Texts[i]
		if e.Revised && hasSign(zone) {
			offset, err := parseISOOffset(zone)
			to.Integers[i] -= offset
			return err
		}
		l, err := known.find(zone)
		if err == nil {
			to.Integers[i] = pgtime.ToInstant(l, at)
		}
		return err
	}
}

func hasSign(s string) bool { return strings.HasPrefix(s, "+") || strings.HasPrefix(s, "-") }

var isoOffset = lazyregexp.New(`^[+-](0?\d|1[0-5])(?:([0-5]\d)|:([0-5]?\d)(?::([0-5]?\d))?)?$`)

// parseISOOffset returns an offset such as +02, +0530 or -03:30 in microseconds. East is positive.
func parseISOOffset(s string) (int64, error) {
	m := isoOffset.FindStringSubmatch(s)
	if m == nil {
		return 0, fmt.Errorf("%.40q is not a valid time zone offset: use one from -15:59 to +15:59", s)
	}
	var seconds int64
	for _, field := range []string{m[1], m[2] + m[3], m[4]} {
		n, _ := strconv.ParseInt(field, 10, 64) // An omitted field is 0.
		seconds = 60*seconds + n
	}
	if s[0] == '-' {
		seconds = -seconds
	}
	return seconds * second, nil
}
