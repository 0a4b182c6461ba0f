package exec

import (
	"errors"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

var errStep = errors.New("the step must not be zero")

// seriesOf implements generate_series and range.
func seriesOf(s *logical.TableFunction) setFunction {
	open := s.Name == "range" // It excludes its end.
	switch s.Columns[0].Type.Kind {
	case table.Decimal:
		return &steppedSeries{begin: decimalSeries(open)}
	case table.Timestamp, table.Instant:
		return &steppedSeries{begin: timeSeries(time.UTC, open)}
	}
	return &integerSeries{open: open}
}

type integerSeries struct {
	open       bool
	next, step int64
	empty      bool
	further    uint64 // the number of values after next, since that of all values may be 2⁶⁴
}

func (s *integerSeries) start(a []*table.Vector, i int) error {
	step := int64(1)
	if len(a) > 2 {
		step = a[2].Integers[i]
	}
	if step == 0 {
		return errStep
	}
	s.reset(a[0].Integers[i], a[1].Integers[i], step)
	return nil
}

func (s *integerSeries) reset(first, last, step int64) {
	s.next = first
	s.step = step
	if step < 0 {
		first, last = last, first
		step = -step
	}
	s.empty = first > last || s.open && first == last
	s.further = (uint64(last-first) - uint64(function.Bit(s.open))) / uint64(step)
}

func (s *integerSeries) fill(to []table.Vector, at, room int) (int, error) {
	if s.empty {
		return 0, nil
	}
	n := int(min(s.further, uint64(room-1))) + 1
	setSeries(to[0].Integers[at:at+n], s.next, s.step)
	s.next += int64(n) * s.step
	s.empty = s.further < uint64(n)
	s.further -= uint64(n)
	return n, nil
}

func setSeries(to []int64, next, step int64) {
	for i := range to {
		to[i] = next
		next += step
	}
}

// subscripts implements generate_subscripts.
type subscripts struct {
	integerSeries
	elements []table.Element
}

func (s *subscripts) start(a []*table.Vector, i int) (err error) {
	s.elements, err = arraytext.Parse(s.elements, a[0].Texts[i])
	switch n := int64(len(s.elements)); {
	case a[1].Integers[i] != 1: // Arrays have one dimension.
		s.empty = true
	case len(a) > 2 && a[2].Bools[i]:
		s.reset(n, 1, -1)
	default:
		s.reset(1, n, 1)
	}
	return err
}

// steppedSeries is a series in which each value is computed from the previous one.
type steppedSeries struct {
	begin seriesStart
	next  seriesStep
}

// seriesStart begins a series for row i of its arguments.
type seriesStart func(args []*table.Vector, i int) (seriesStep, error)

// seriesStep writes the next value of a series to a row, or reports false if there is none.
type seriesStep func(to []table.Vector, at int) (bool, error)

func (s *steppedSeries) start(args []*table.Vector, i int) (err error) {
	s.next, err = s.begin(args, i)
	return err
}

func (s *steppedSeries) fill(to []table.Vector, at, room int) (int, error) {
	for n := range room {
		if found, err := s.next(to, at+n); !found || err != nil {
			return n, err
		}
	}
	return room, nil
}

func decimalSeries(open bool) seriesStart {
	return func(a []*table.Vector, i int) (seriesStep, error) {
		n, last, step := a[0].Numbers[i], a[1].Numbers[i], table.NumberOf(1)
		if len(a) > 2 {
			step = a[2].Numbers[i]
		}
		if step.Sign() == 0 {
			return nil, errStep
		}
		return func(to []table.Vector, at int) (bool, error) {
			if order := n.Compare(last) * step.Sign(); order > 0 || open && order == 0 {
				return false, nil
			}
			to[0].Numbers[at] = n
			var err error
			n, err = n.Add(step)
			return true, err
		}, nil
	}
}

// seriesInZone is a series of timestamptz whose fourth argument is the session's time zone.
func seriesInZone(open bool) seriesStart {
	var series seriesStart
	return func(a []*table.Vector, i int) (seriesStep, error) {
		if series == nil {
			zone, err := function.FindZone(strings.Clone(a[3].Texts[i]))
			if err != nil {
				return nil, err
			}
			series = timeSeries(zone, open)
		}
		return series(a, i)
	}
}

func timeSeries(zone *time.Location, open bool) seriesStart {
	return func(a []*table.Vector, i int) (seriesStep, error) {
		n := a[0].Integers[i]
		last := a[1].Integers[i]
		step := a[2].Intervals[i]
		order := step.Order()
		if order == 0 {
			return nil, errStep
		}
		return func(to []table.Vector, at int) (bool, error) {
			if order > 0 && n > last || order < 0 && n < last || open && n == last {
				return false, nil
			}
			to[0].Integers[at] = n
			next, ok := function.AddLocally(zone, n, step)
			if !ok {
				return true, function.ErrTime
			}
			if (next-n > 0) != (order > 0) {
				return true, errStep
			}
			n = next
			return true, nil
		}, nil
	}
}
