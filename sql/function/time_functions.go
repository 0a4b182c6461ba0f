package function

import (
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var timeFunctions = []Function{
	{Name: "now", Aliases: "current_timestamp transaction_timestamp statement_timestamp", Signatures: "→ timestamptz", Typing: Clock,
		Volatile: true, Zone: inAnyZone, Kernel: wallClock},
	{Name: "localtimestamp", Signatures: "→ timestamp", Typing: Clock, Volatile: true},
	{Name: "current_date", Signatures: "→ date", Typing: Clock, Volatile: true},
	{Name: "localtime", Aliases: "current_time", Signatures: "→ time", Typing: Clock, Volatile: true},
	{Name: "proctime", Signatures: "→ timestamptz", Volatile: true, Zone: inAnyZone, Kernel: wallClock},
	{Name: "date_trunc", Signatures: "text timestamp → timestamp; text timestamptz → timestamptz",
		Zone: localForDates, PrefersInstant: true, Check: checkUnit, New: infallible(unitKernel)},
	{Name: "date_part", Signatures: "text timestamp → double; text timestamptz → double; text interval → double",
		Zone: localUnlessEpoch, Revision: julianDates, Check: checkUnit, New: infallible(unitKernel)},
	{Name: "extract", Signatures: "text timestamp → numeric; text timestamptz → numeric; text interval → numeric",
		Zone: localUnlessEpoch, Revision: julianDates, Check: checkUnit, New: infallible(unitKernel)},
	{Name: "date_bin", Signatures: "interval timestamp timestamp → timestamp; interval timestamptz timestamptz → timestamptz",
		Zone: inAnyZone, PrefersInstant: true, Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			s := a[0].Intervals[i]
			at := a[1].Integers[i]
			from := a[2].Integers[i]
			size := int64(s.Days)*day + s.Micros
			if s.Months != 0 || size <= 0 {
				return errors.New("the stride of date_bin must be greater than zero, and must not contain months")
			}
			to.Integers[i] = from + FloorDiv(at-from, size)*size
			return nil
		}},
	{Name: "date_format", Signatures: "timestamp text → text; timestamptz text → text",
		Zone: inLocalTime, Check: constantPattern, New: dateFormat},
	{Name: "age", Signatures: "timestamp timestamp → interval; timestamptz timestamptz → interval",
		Zone: inLocalTime, PrefersInstant: true, Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			to.Intervals[i] = age(a[0].Integers[i], a[1].Integers[i])
			return nil
		}},
	{Name: "justify_hours", Signatures: "interval → interval", Kernel: justifyKernel(true, false)},
	{Name: "justify_days", Signatures: "interval → interval", Revision: allCalls, New: infallible(justifyDays)},
	{Name: "justify_interval", Signatures: "interval → interval", Kernel: justifyKernel(true, true)},
	{Name: "make_date", Signatures: "integer integer integer → date", Kernel: func(a []*table.Vector, to *table.Vector, i int) (err error) {
		at, err := makeTimestamp(a, i, 0, 0, 0)
		to.Integers[i] = FloorDiv(at, day)
		return err
	}},
	{Name: "make_time", Signatures: "integer integer double → time", Kernel: func(a []*table.Vector, to *table.Vector, i int) (err error) {
		to.Integers[i], err = makeTime(a[0].Integers[i], a[1].Integers[i], a[2].Floats[i])
		return err
	}},
	{Name: "make_timestamp", Signatures: "integer integer integer integer integer double → timestamp",
		Kernel: func(a []*table.Vector, to *table.Vector, i int) (err error) {
			to.Integers[i], err = makeTimestamp(a, i, a[3].Integers[i], a[4].Integers[i], a[5].Floats[i])
			return err
		}},
	{Name: "make_timestamptz", Signatures: "integer integer integer integer integer double ?text → timestamptz",
		Zone: takesZoneUnlessGiven, Revision: isoOffsets, New: infallible(makeInstant)},
	{Name: "to_timestamp", Signatures: "double → timestamptz; text text → timestamptz",
		Zone: localUnlessParsed, Check: constantPattern, New: toTimestamp},
	{Name: "to_date", Signatures: "text text → date", Macros: []string{"s: s::date"},
		Check: constantPattern, New: infallible(fromChar)},
	{Name: "to_char", Signatures: "timestamp text → text; timestamptz text → text; " +
		"numeric text → text; double text → text; interval text → text",
		Zone: takesZone, PrefersInstant: true, Revision: revisedPatterns, Check: constantPattern, New: toChar},
	{Name: "timezone", Signatures: "text timestamp → timestamptz; text timestamptz → timestamp",
		Zone: inAnyZone, PrefersInstant: true, New: infallible(func(e *Call) Kernel { return atTimeZone(e.Args[1].Type().Kind) })},
	timeField("year"),
	timeField("month"),
	timeField("day"),
	timeField("hour"),
	timeField("minute"),
	timeField("second"),
}

func wallClock(_ []*table.Vector, to *table.Vector, i int) error {
	to.Integers[i] = time.Now().UnixMicro()
	return nil
}

// timeField returns Flink's function that extracts one field of a timestamp.
func timeField(unit string) Function {
	return Function{Name: unit, Signatures: "timestamp → bigint; timestamptz → bigint",
		Zone: func(*Call) ZoneUse { return localIf(unit != "second") },
		Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			n, _ := extractFromTime(unit, a[0].Integers[i]).Truncate(0)
			to.Integers[i], _ = n.Integer()
			return nil
		}}
}

func toTimestamp(e *Call) (Kernel, error) {
	if len(e.Args) == 2 {
		return fromChar(e), nil
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		micros := math.RoundToEven(a[0].Floats[i] * 1e6)
		to.Integers[i] = int64(micros)
		if !(math.Abs(micros) < 9e18) {
			return OutOfRange(table.Instant)
		}
		return nil
	}, nil
}

// The units of date_trunc, and the fields that extract knows of a timestamp and of an interval.
var (
	truncUnits     = strings.Fields("microseconds milliseconds second minute hour day week month quarter year decade century millennium")
	timeFields     = slices.Concat(truncUnits, strings.Fields("dow isodow doy epoch isoyear julian"))
	intervalFields = strings.Fields("microseconds milliseconds second minute hour day month quarter year epoch decade century millennium")
)

func checkUnit(e *Call) error {
	units, of := timeFields, e.Name
	switch {
	case e.Name == "date_trunc":
		units = truncUnits
	case e.Args[1].Type().Kind == table.Interval:
		units = intervalFields
		of = "an interval"
	}
	u := e.Args[0]
	if u.Value == nil || u.Null() {
		return parse.Errorf(u.Place, "", "the unit of %s must be a string constant", e.Name)
	}
	if unit := strings.ToLower(u.Value.Texts[0]); !slices.Contains(units, unit) && !slices.Contains(units, strings.TrimSuffix(unit, "s")) {
		return parse.Errorf(u.Place, unit, "is not a unit of %s", of).Instead("use one of %s", strings.Join(units, ", "))
	}
	return nil
}

func constantPattern(e *Call) error {
	if len(e.Args) > 1 && (e.Args[1].Value == nil || e.Args[1].Null()) {
		return parse.Errorf(e.Args[1].Place, "", "the pattern of %s must be a string constant", e.Name)
	}
	return nil
}
