package jsonrow

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/table"
)

// TimestampUnits are the values of the option that gives the unit of epoch numbers. The first is the default.
var TimestampUnits = []string{"auto", "seconds", "milliseconds", "microseconds", "nanoseconds"}

// ReadTimes makes the declared date and time columns, and arrays of them, also accept the spellings of [SetSpelledTime].
// Timestamps also accept numbers, which count one of the [TimestampUnits] since 1970. option names the option of the unit.
//
// [CastTo] accepts neither, because stored plans depend on its results.
func (d *Decoder) ReadTimes(unit, option string) {
	for i, f := range d.fields {
		if isTime(f.Type.Kind) {
			d.fields[i].set = anyTime(f.Type, unit, option)
		} else if f.Type.Kind == table.Array && isTime(f.Type.Element.Kind) {
			d.fields[i].set = ArrayOf(f.Type, anyTime(*f.Type.Element, unit, option))
		}
	}
}

func isTime(k table.Kind) bool { return k >= table.Date && k <= table.Instant }

func anyTime(t table.Type, unit, option string) Setter {
	var parser pgtime.Parser
	perSecond := map[string]int64{"seconds": 1, "milliseconds": 1e3, "microseconds": 1e6, "nanoseconds": 1e9}[unit]
	return timeOr(t, func(v *table.Vector, row int, value []byte, text string) (done bool, err error) {
		if !isNumber(value) {
			return SetSpelledTime(&parser, v, t.Kind, row, text), nil
		} else if t.Kind != table.Timestamp && t.Kind != table.Instant {
			return false, nil
		}
		v.Integers[row], done = epoch(text, perSecond)
		if !done && perSecond == 0 {
			err = fmt.Errorf("the unit of the epoch number %.40s cannot be detected; set '%s' to seconds, milliseconds, microseconds or nanoseconds", text, option)
		} else if !done {
			err = fmt.Errorf("%.40s %s since 1970 is not in the years 1 to 9999; check '%s'", text, unit, option)
		}
		return done, err
	})
}

// These bounds are in seconds since 1970. A unit is detected only for the years 1990 to 2099: the range is narrow, so
// that few numbers of one unit look like those of another.
const (
	firstDetected = 631_152_000
	endDetected   = 4_102_444_800
	firstEpoch    = -62_135_596_800
	endEpoch      = 253_402_300_800
)

// epoch returns the microseconds of a JSON number. If perSecond is 0, the unit is detected.
func epoch(number string, perSecond int64) (micros int64, ok bool) {
	f, _ := strconv.ParseFloat(number, 64) // A number that is too large is infinite.
	for unit := 1.0; perSecond == 0 && unit <= 1e9; unit *= 1000 {
		if f >= firstDetected*unit && f < endDetected*unit {
			perSecond = int64(unit)
		}
	}
	if perSecond == 0 || f < firstEpoch*float64(perSecond) || f >= endEpoch*float64(perSecond) {
		return 0, false
	}
	if !strings.ContainsAny(number, ".eE") { // A float may lack its last digits.
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)).UnixMicro(), true
		}
	}
	return int64(math.Round(f * (1e6 / float64(perSecond)))), true
}

// SetSpelledTime sets a row to a date or a time that p accepts, such as "5 Jan 2024 10:00 PM EST", and reports whether it
// has. A time with a zone is converted to UTC, whatever the kind.
func SetSpelledTime(p *pgtime.Parser, v *table.Vector, k table.Kind, row int, text string) bool {
	if k == table.TimeOfDay && strings.Contains(text, ":") { // A plain number may count seconds.
		clock, err := p.TimeOfDay(text)
		v.Integers[row] = clock
		return err == nil && !hasZoneAfterClock(text)
	} else if k == table.TimeOfDay || !isTime(k) {
		return false
	}
	t, err := p.Timestamp(text)
	v.Integers[row] = fromInstant(k, t.Local()-t.Offset)
	return err == nil
}

// hasZoneAfterClock reports whether more than seconds and AM or PM follow the hour. Without a date, no zone can be applied.
func hasZoneAfterClock(text string) bool {
	_, rest, _ := strings.Cut(text, ":")
	return strings.Trim(rest, "0123456789:. AMPamp") != ""
}
