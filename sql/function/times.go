package function

import (
	"errors"
	"math"
	"time"

	"github.com/weirflow/weir/table"
)

const (
	second = int64(1_000_000)
	day    = 24 * 60 * 60 * second
)

// FloorDiv divides by a positive number, and rounds down.
func FloorDiv(n, by int64) int64 { return n/by + (n%by)>>63 }

var ErrTime = errors.New("a time is out of range")

// timeArithmetic returns the kernel of arithmetic on dates, times and intervals.
func timeArithmetic(e *Call) Kernel {
	left, right, sign := e.Args[0].Type().Kind, e.Args[1].Type().Kind, int64(1)
	if e.Name == "-" {
		sign = -1
	}
	switch {
	case left == table.Interval && right == table.Float64:
		return scaleInterval(e.Name == "/", e.Revised)
	case left == table.TimeOfDay && right == table.Interval: // months and days are ignored
		return func(a []*table.Vector, to *table.Vector, i int) error {
			at := a[0].Integers[i] + sign*(a[1].Intervals[i].Micros%day)
			to.Integers[i] = at - FloorDiv(at, day)*day
			return nil
		}
	case left == table.TimeOfDay:
		return func(a []*table.Vector, to *table.Vector, i int) error {
			to.Intervals[i] = table.Span{Micros: a[0].Integers[i] - a[1].Integers[i]}
			return nil
		}
	case right == table.Interval && left == table.Interval:
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			to.Intervals[i], err = AddIntervals(a[0].Intervals[i], a[1].Intervals[i], sign)
			return err
		}
	case right == table.Interval:
		return func(a []*table.Vector, to *table.Vector, i int) error {
			s := a[1].Intervals[i]
			if sign < 0 {
				s = table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
			}
			at, ok := s.Add(a[0].Integers[i])
			to.Integers[i] = at
			if !ok {
				return ErrTime
			}
			return nil
		}
	case e.DataType.Kind == table.Interval: // the difference of two timestamps has no months
		return func(a []*table.Vector, to *table.Vector, i int) error {
			d, ok, _ := IntegerOf("-", a[0].Integers[i], a[1].Integers[i])
			if !ok {
				return ErrTime
			}
			to.Intervals[i] = table.Span{Days: int32(d / day), Micros: d % day}
			return nil
		}
	}
	return func(a []*table.Vector, to *table.Vector, i int) error { // days
		d := a[0].Integers[i] + sign*a[1].Integers[i]
		to.Integers[i] = d
		if d != int64(int32(d)) {
			return ErrTime
		}
		return nil
	}
}

// AddIntervals returns x + y, or x - y if sign is -1.
func AddIntervals(x, y table.Span, sign int64) (table.Span, error) {
	months := int64(x.Months) + sign*int64(y.Months)
	days := int64(x.Days) + sign*int64(y.Days)
	if months != int64(int32(months)) || days != int64(int32(days)) || math.Abs(float64(x.Micros)+float64(sign)*float64(y.Micros)) > 9.2e18 {
		return x, OutOfRange(table.Interval)
	}
	return table.Span{Months: int32(months), Days: int32(days), Micros: x.Micros + sign*y.Micros}, nil
}

func scaleInterval(divides, carries bool) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		to.Intervals[i], err = ScaleInterval(a[0].Intervals[i], a[1].Floats[i], divides, carries)
		return err
	}
}

// ScaleInterval multiplies or divides an interval. A fraction of a month counts 30 days, and a fraction of a day 24
// hours. With carries, fractions that add up to a day become one, which they do not in revision 0.
func ScaleInterval(s table.Span, by float64, divides, carries bool) (table.Span, error) {
	if divides && by == 0 {
		return s, table.ErrZero
	}
	scaled := func(x float64) float64 {
		if divides {
			return x / by
		}
		return x * by
	}
	exact := func(x float64) float64 { return math.RoundToEven(x*1e6) / 1e6 } // removes floating-point noise
	months, part := math.Modf(scaled(float64(s.Months)))
	more, rest := math.Modf(exact(30 * part))
	days, part := math.Modf(scaled(float64(s.Days)))
	days += more
	const secondsPerDay = 24 * 60 * 60
	seconds := exact((part + rest) * 24 * 60 * 60)
	if carries {
		whole := math.Trunc(seconds / secondsPerDay)
		days += whole
		seconds -= whole * secondsPerDay
	}
	micros := math.RoundToEven(scaled(float64(s.Micros)) + seconds*1e6)
	if !(math.Abs(months) < math.MaxInt32 && math.Abs(days) < math.MaxInt32 && math.Abs(micros) < 9e18) {
		return s, OutOfRange(table.Interval)
	}
	return table.Span{Months: int32(months), Days: int32(days), Micros: int64(micros)}, nil
}

// unitKernel returns the kernel of a function whose first argument is a constant unit.
func unitKernel(e *Call) Kernel {
	unit := unitOf(e)
	if e.Name == "date_trunc" {
		return func(a []*table.Vector, to *table.Vector, i int) error {
			to.Integers[i] = truncateTime(unit, a[1].Integers[i])
			return nil
		}
	}
	interval := e.Args[1].Type().Kind == table.Interval
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		var n table.Number
		if interval {
			n = extractFromInterval(unit, a[1].Intervals[i])
		} else {
			n = extractFromTime(unit, a[1].Integers[i])
		}
		if e.Revised {
			n = withFractionOfDay(n, a[1].Integers[i])
		}
		if e.DataType.Kind == table.Float64 {
			to.Floats[i] = n.Float()
		} else {
			to.Numbers[i] = n
		}
		return nil
	}
}

// withFractionOfDay adds the time of day to a Julian date.
func withFractionOfDay(date table.Number, at int64) table.Number {
	// Neither result is out of range.
	fraction, _ := table.NumberOf(at - FloorDiv(at, day)*day).DivideRounded(table.NumberOf(day))
	sum, _ := date.AddRounded(fraction)
	return sum
}

// unitLength returns the length of a unit of at most a day in microseconds, and 0 for any other unit.
func unitLength(unit string) int64 {
	if length := spanUnits[unit].Micros; length <= day {
		return length
	}
	return 0
}

func truncateTime(unit string, at int64) int64 {
	if n := unitLength(unit); n > 0 {
		return FloorDiv(at, n) * n
	}
	t := time.UnixMicro(at).UTC()
	year, month, today := t.Date()
	switch unit {
	case "week": // a week starts on Monday
		today -= (int(t.Weekday()) + 6) % 7
	case "month":
		today = 1
	case "quarter":
		month = (month-1)/3*3 + 1
		today = 1
	case "decade":
		year = year - (year%10+10)%10
		month = 1
		today = 1
	case "century", "centurie":
		year = (year-1)/100*100 + 1
		month = 1
		today = 1
	case "millennium":
		year = (year-1)/1000*1000 + 1
		month = 1
		today = 1
	default:
		month = 1
		today = 1
	}
	return time.Date(year, month, today, 0, 0, 0, 0, time.UTC).UnixMicro()
}

func decimalOf(n int64, scale int32) table.Number {
	d := table.NumberOf(n)
	d.Scale = scale
	return d
}

func extractFromTime(unit string, at int64) table.Number {
	clock := at - FloorDiv(at, day)*day
	switch unit {
	case "microsecond":
		return table.NumberOf(clock % (60 * second))
	case "millisecond":
		return decimalOf(clock%(60*second), 3)
	case "second":
		return decimalOf(clock%(60*second), 6)
	case "minute":
		return table.NumberOf(clock / (60 * second) % 60)
	case "hour":
		return table.NumberOf(clock / (3600 * second))
	case "epoch":
		return decimalOf(at, 6)
	}
	t := time.UnixMicro(at).UTC()
	n := t.Year()
	switch unit {
	case "day":
		n = t.Day()
	case "month":
		n = int(t.Month())
	case "quarter":
		n = (int(t.Month()) + 2) / 3
	case "week":
		_, n = t.ISOWeek()
	case "dow":
		n = int(t.Weekday())
	case "isodow":
		n = (int(t.Weekday())+6)%7 + 1
	case "doy":
		n = t.YearDay()
	case "decade":
		n /= 10
	case "century", "centurie":
		n = (n + 99) / 100
	case "millennium":
		n = (n + 999) / 1000
	case "isoyear":
		n, _ = t.ISOWeek()
	case "julian":
		return table.NumberOf(FloorDiv(at, day) + 2440588)
	}
	return table.NumberOf(int64(n))
}

func extractFromInterval(unit string, s table.Span) table.Number {
	switch unit {
	case "microsecond":
		return table.NumberOf(s.Micros % (60 * second))
	case "millisecond":
		return decimalOf(s.Micros%(60*second), 3)
	case "quarter":
		return table.NumberOf(int64(s.Months%12/3) + 1)
	case "year":
		return table.NumberOf(int64(s.Months / 12))
	case "decade":
		return table.NumberOf(int64(s.Months / 120))
	case "century", "centurie":
		return table.NumberOf(int64(s.Months / 1200))
	case "millennium":
		return table.NumberOf(int64(s.Months / 12000))
	case "month":
		return table.NumberOf(int64(s.Months % 12))
	case "day":
		return table.NumberOf(int64(s.Days))
	case "hour":
		return table.NumberOf(s.Micros / (3600 * second))
	case "minute":
		return table.NumberOf(s.Micros / (60 * second) % 60)
	case "second":
		return decimalOf(s.Micros%(60*second), 6)
	case "epoch": // PostgreSQL counts 365.25 days to a year
		seconds := int64(s.Months/12)*1461*(day/second)/4 + (int64(s.Months%12)*30+int64(s.Days))*(day/second)
		epoch, _ := table.NumberOf(seconds).Add(decimalOf(s.Micros, 6)) // It has at most 23 digits.
		return epoch
	}
	return table.NumberOf(0)
}
