package accumulator

import (
	"math"
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// folded has one value of the argument's type for each group, which it combines with each new value.
type folded[T any] struct {
	counts
	values   []T
	function *eval.AggregateFunction
	// valuesOf returns the values of a flat vector.
	valuesOf func(*table.Vector) []T
	combine  func(current, x T) T
	// partial returns a value as a partial stores it.
	partial func(T) eval.Partial
}

// newExtremes returns the array of a minimum or a maximum, or nil if its type has none.
func newExtremes(f *eval.AggregateFunction) array {
	greatest := f.Name == "max" || f.Name == "bool_or"
	switch f.Store {
	case table.InIntegers:
		return &extremeIntegers{foldedIntegers(f, nil), greatest}
	case table.InBools:
		return &folded[bool]{function: f, valuesOf: func(v *table.Vector) []bool { return v.Bools }, partial: boolPartial,
			combine: func(current, x bool) bool { return current && x || greatest && current != x }}
	case table.InFloats:
		return &extremeFloats{folded[float64]{function: f, valuesOf: func(v *table.Vector) []float64 { return v.Floats },
			partial: func(x float64) eval.Partial { return eval.Partial{Float: x} }}, greatest}
	case table.InNumbers:
		a := &extremeNumbers{greatest: greatest}
		a.folded = folded[table.Number]{function: f, valuesOf: func(v *table.Vector) []table.Number { return v.Numbers },
			partial: func(x table.Number) eval.Partial { return eval.Partial{Number: x} }, combine: a.better}
		return a
	case table.InTexts:
		if f.ArgType.Kind != table.Array {
			return &extremeTexts{greatest: greatest}
		}
	}
	return nil
}

func boolPartial(x bool) (p eval.Partial) {
	if x {
		p.Number.Low = 1
	}
	return p
}

func foldedIntegers(f *eval.AggregateFunction, combine func(current, x int64) int64) folded[int64] {
	return folded[int64]{function: f, valuesOf: func(v *table.Vector) []int64 { return v.Integers }, combine: combine,
		partial: func(x int64) eval.Partial { return eval.Partial{Number: table.Number{Low: uint64(x)}} }}
}

func newBitwise(f *eval.AggregateFunction) array {
	a := foldedIntegers(f, func(current, x int64) int64 { return current ^ x })
	switch f.Name {
	case "bit_and":
		a.combine = func(current, x int64) int64 { return current & x }
	case "bit_or":
		a.combine = func(current, x int64) int64 { return current | x }
	}
	return &a
}

func (a *folded[T]) resize(groups int) {
	a.counts.resize(groups)
	a.values = resized(a.values, groups)
}

func (a *folded[T]) bytes() int64 {
	var value T
	return a.counts.bytes() + int64(len(a.values))*int64(unsafe.Sizeof(value))
}

func (a *folded[T]) update(args []*table.Vector, s *selection) error {
	values := a.valuesOf(args[0])
	for i, row := range s.rows {
		id := s.ids[i]
		if a.rows[id] == 0 {
			a.values[id] = values[row]
		} else {
			a.values[id] = a.combine(a.values[id], values[row])
		}
		a.rows[id] += s.weight(row)
	}
	return nil
}

func (a *folded[T]) stateTypes() []table.Type { return []table.Type{a.function.ArgType} }

func (a *folded[T]) states(ids []int32, to []output) {
	values := a.valuesOf(to[0].flat(a.function.Store, len(ids)))
	clear(values)
	for i, id := range ids {
		if a.rows[id] != 0 {
			values[i] = a.values[id]
		}
	}
}

func (a *folded[T]) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *folded[T]) export(id int) (p eval.Partial) {
	if a.rows[id] != 0 {
		p = a.partial(a.values[id])
		p.Rows = a.rows[id]
	}
	return p
}

func (a *folded[T]) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{a.function.Best(p)}, s)
}

func (a *folded[T]) finish(_ *eval.AggregateFunction, from, n int, to *output) error {
	copy(a.valuesOf(to.flat(a.function.Store, n)), a.values[from:])
	a.markEmpty(from, n, to)
	return nil
}

// startWith is resize for an array whose new groups have a value that any other one replaces.
func (a *folded[T]) startWith(groups int, value T) {
	first := len(a.values)
	a.resize(groups)
	for id := first; id < groups; id++ {
		a.values[id] = value
	}
}

// extremeIntegers has minima or maxima of integers, which it finds without branches.
type extremeIntegers struct {
	folded[int64]
	greatest bool
}

func (a *extremeIntegers) resize(groups int) {
	if a.greatest {
		a.startWith(groups, math.MinInt64)
	} else {
		a.startWith(groups, math.MaxInt64)
	}
}

func (a *extremeIntegers) update(args []*table.Vector, s *selection) error {
	a.count(s)
	values := args[0].Integers
	best := a.values
	ids := s.ids[:len(s.rows)]
	switch {
	case s.single:
		best[0] = extremeOf(best[0], values, s.rows, a.greatest)
	case a.greatest:
		for i, row := range s.rows {
			best[ids[i]] = max(best[ids[i]], values[row])
		}
	default:
		for i, row := range s.rows {
			best[ids[i]] = min(best[ids[i]], values[row])
		}
	}
	return nil
}

func extremeOf(best int64, values []int64, rows []int32, greatest bool) int64 {
	if greatest {
		for _, row := range rows {
			best = max(best, values[row])
		}
		return best
	}
	for _, row := range rows {
		best = min(best, values[row])
	}
	return best
}

func (a *extremeIntegers) merge(states []*table.Vector, s *selection) error {
	return a.update(states, s)
}

func (a *extremeIntegers) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{a.function.Best(p)}, s)
}

// extremeFloats has minima or maxima of floats. NaN is the greatest value, and the first of 0 and -0 stays.
type extremeFloats struct {
	folded[float64]
	greatest bool
}

func (a *extremeFloats) resize(groups int) {
	if a.greatest {
		a.startWith(groups, math.Inf(-1))
	} else {
		a.startWith(groups, math.NaN())
	}
}

func (a *extremeFloats) update(args []*table.Vector, s *selection) error {
	a.count(s)
	values := args[0].Floats
	best := a.values
	ids := s.ids[:len(s.rows)]
	if a.greatest {
		for i, row := range s.rows {
			if x := values[row]; !(x <= best[ids[i]]) && !math.IsNaN(best[ids[i]]) {
				best[ids[i]] = x
			}
		}
		return nil
	}
	for i, row := range s.rows {
		if x := values[row]; !(x >= best[ids[i]]) && !math.IsNaN(x) {
			best[ids[i]] = x
		}
	}
	return nil
}

func (a *extremeFloats) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *extremeFloats) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{a.function.Best(p)}, s)
}

// extremeNumbers has minima or maxima of decimals. The first of 1.0 and 1.00 stays.
type extremeNumbers struct {
	folded[table.Number]
	greatest bool
}

func (a *extremeNumbers) better(current, x table.Number) table.Number {
	if order := x.Compare(current); order != 0 && (order > 0) == a.greatest {
		return x
	}
	return current
}

func (a *extremeNumbers) update(args []*table.Vector, s *selection) error {
	values, scale, narrow := unitsOf(args[0])
	if !narrow {
		return a.folded.update(args, s)
	}
	if s.single {
		best := vector.Number(extremeOf(values[s.rows[0]], values, s.rows, a.greatest), scale)
		if a.rows[0] != 0 {
			best = a.better(a.values[0], best)
		}
		a.values[0] = best
		a.count(s)
		return nil
	}
	for i, row := range s.rows {
		id := s.ids[i]
		x := values[row]
		switch best := &a.values[id]; {
		case a.rows[id] == 0:
			*best = vector.Number(x, scale)
		case !isNarrow(best, scale):
			*best = a.better(*best, vector.Number(x, scale))
		case (x > int64(best.Low)) == a.greatest:
			*best = vector.Number(x, scale)
		}
		a.rows[id] += s.weight(row)
	}
	return nil
}

func (a *extremeNumbers) merge(states []*table.Vector, s *selection) error {
	return a.update(states, s)
}

func (a *extremeNumbers) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	scale := a.values[from].Scale
	units := to.flat(table.InIntegers, n).Integers
	for i := range units {
		x := &a.values[from+i]
		if !isNarrow(x, scale) && a.rows[from+i] != 0 {
			return a.folded.finish(f, from, n, to)
		}
		units[i] = int64(x.Low)
	}
	to.asDecimals(scale)
	a.markEmpty(from, n, to)
	return nil
}
