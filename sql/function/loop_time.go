package function

import (
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// dayOf is FloorDiv(at, day).
func dayOf(at int64) int64 { return int64(uint64(at^at>>63)/uint64(day)) ^ at>>63 }

// dayCache remembers a value for each day. Most tables span few days, and a calendar costs far more than a look-up.
type dayCache[V any] struct {
	// entries is indexed by the low bits of a day. It grows with the number of misses.
	entries []dayEntry[V]
	misses  int
}

type dayEntry[V any] struct {
	day   int64
	value V
}

// maxCachedDays is about 45 years.
const maxCachedDays = 1 << 14

func (c *dayCache[V]) get(day int64, compute func(day int64) V) V {
	if e := c.find(day); e != nil {
		return e.value
	}
	if c.misses >= len(c.entries) && len(c.entries) < maxCachedDays {
		c.entries = make([]dayEntry[V], max(4, 8*len(c.entries)))
		c.entries[0].day = 1 // No empty entry may have a day that belongs in it.
		c.misses = 0
	}
	c.misses++
	e := dayEntry[V]{day, compute(day)}
	c.entries[int(day)&(len(c.entries)-1)] = e
	return e.value
}

func (c *dayCache[V]) find(day int64) *dayEntry[V] {
	if i := uint(day) & uint(len(c.entries)-1); i < uint(len(c.entries)) && c.entries[i].day == day {
		return &c.entries[i]
	}
	return nil
}

// byDay vectorises a function of a timestamp that depends only on its date.
func byDay(f func(at int64) int64) func(times, to []int64) {
	var known dayCache[int64]
	compute := func(days int64) int64 { return f(days * day) }
	return func(times, to []int64) {
		for i, at := range times {
			if e := known.find(dayOf(at)); e != nil {
				to[i] = e.value
			} else {
				to[i] = known.get(dayOf(at), compute)
			}
		}
	}
}

// maxLoopTime bounds the timestamps and intervals of loops, so that their sums cannot overflow. It is about 70,000 years.
const maxLoopTime = 1 << 61

// timeLoop makes a loop of a function from the timestamps in an argument to integers.
func timeLoop(arg int, f func(times, to []int64)) Loop {
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		times := a[arg].Integers[:n]
		if !within(times, -maxLoopTime, maxLoopTime) {
			return nil
		}
		to := out.Reset(table.InIntegers, n)
		f(times, to.Integers)
		return to
	}
}

func truncationLoop(unit string) Loop {
	length := unitLength(unit)
	if length == 0 {
		return timeLoop(1, byDay(func(at int64) int64 { return truncateTime(unit, at) }))
	}
	d := newDivisor(length)
	return timeLoop(1, func(times, to []int64) {
		for i, at := range times {
			to[i] = d.floor(at) * length
		}
	})
}

// fieldLoop returns the loop of a function that extracts a field from the timestamp in its last argument.
func fieldLoop(unit string, e *Call) Loop {
	last := len(e.Args) - 1
	if e.Args[last].Type().Kind == table.Interval {
		return nil
	}
	units := timeLoop(last, fieldUnits(unit))
	scale := extractFromTime(unit, 0).Scale
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		to := units(a, n, out)
		switch {
		case to == nil:
		case e.DataType.Kind == table.Float64:
			return floatsOf(to.Integers, scale, out)
		case e.DataType.Kind == table.Decimal:
			to.Form = vector.Form{Narrow: true, Scale: scale}
		}
		return to
	}
}

// fieldUnits returns the function that computes the unscaled values of a field.
func fieldUnits(unit string) func(times, to []int64) {
	cycle := func(length, count int64) func(times, to []int64) {
		inner, outer := newDivisor(length), newDivisor(count)
		return func(times, to []int64) {
			for i, at := range times {
				units := inner.floor(at)
				to[i] = units - outer.floor(units)*count
			}
		}
	}
	switch unit {
	case "microsecond", "millisecond", "second":
		return cycle(1, 60*second)
	case "minute":
		return cycle(60*second, 60)
	case "hour":
		return cycle(3600*second, 24)
	case "epoch":
		return func(times, to []int64) { copy(to, times) }
	}
	return byDay(func(at int64) int64 { return int64(extractFromTime(unit, at).Low) })
}

// shiftLoop returns the loop that adds a constant interval to timestamps, or subtracts it.
func shiftLoop(op byte, interval Argument) Loop {
	if interval.Value == nil || interval.Null() {
		return nil
	}
	s := interval.Value.Intervals[0]
	if (31*math.Abs(float64(s.Months))+math.Abs(float64(s.Days)))*float64(day)+math.Abs(float64(s.Micros)) > maxLoopTime {
		return nil
	}
	if op == '-' {
		s = table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
	}
	if s.Months == 0 {
		return timeLoop(0, func(times, to []int64) { kernel.MultiplyAdd(to, times, 1, s.Order()) })
	}
	distances := byDay(func(at int64) int64 {
		shifted, _ := s.Add(at) // It is in range.
		return shifted - at
	})
	return timeLoop(0, func(times, to []int64) {
		distances(times, to)
		kernel.Add(to, to, times)
	})
}

// boundariesLoop returns the loop of [crossedBoundaries].
func boundariesLoop(unit table.Span) Loop {
	number := byDay(func(at int64) int64 { return FloorDiv(monthNumber(at), int64(unit.Months)) })
	if unit.Months == 0 {
		d := newDivisor(min(unit.Micros, day))
		number = func(times, to []int64) {
			for i, at := range times {
				to[i] = d.floor(at)
			}
		}
	}
	var numbers [2][]int64
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		for i := range numbers {
			times, _ := unitsOf(a[i+1], n)
			if !within(times, -maxLoopTime, maxLoopTime) {
				return nil
			}
			numbers[i] = slices.Grow(numbers[i][:0], len(times))[:len(times)]
			number(times, numbers[i])
		}
		to := out.Reset(table.InIntegers, n)
		ok := computeIntegers('-', numbers[1], numbers[0], to.Integers)
		if unit.Micros > day {
			newDivisor(unit.Micros/day).divideAll(to.Integers, to.Integers, false)
		}
		return provided(ok, to)
	}
}
