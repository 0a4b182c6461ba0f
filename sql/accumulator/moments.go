package accumulator

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// variances is the array of variances and standard deviations.
type variances struct {
	counts
	spreads []eval.Spread
}

func (a *variances) resize(groups int) {
	a.counts.resize(groups)
	a.spreads = resized(a.spreads, groups)
}

func (a *variances) bytes() int64 { return 3 * a.counts.bytes() }

func (a *variances) update(args []*table.Vector, s *selection) error {
	values := args[0].Floats
	for i, row := range s.rows {
		id := s.ids[i]
		a.spreads[id] = a.spreads[id].With(a.rows[id], values[row])
		a.rows[id]++
	}
	return nil
}

func floatTypes(n int) []table.Type { return slices.Repeat([]table.Type{table.Float64.Of()}, n) }

func (a *variances) stateTypes() []table.Type { return floatTypes(2) }

func (a *variances) states(ids []int32, to []output) {
	means := to[0].flat(table.InFloats, len(ids)).Floats
	squares := to[1].flat(table.InFloats, len(ids)).Floats
	for i, id := range ids {
		means[i] = a.spreads[id].Mean
		squares[i] = a.spreads[id].Squares
	}
}

func (a *variances) add(id int32, other eval.Spread, rows int64) {
	a.spreads[id] = a.spreads[id].Merged(a.rows[id], other, rows)
	a.rows[id] += rows
}

func (a *variances) merge(states []*table.Vector, s *selection) error {
	for i, row := range s.rows {
		a.add(s.ids[i], eval.Spread{Mean: states[0].Floats[row], Squares: states[1].Floats[row]}, s.weights[row])
	}
	return nil
}

func (a *variances) export(id int) eval.Partial { return a.spreads[id].Partial(a.rows[id]) }

func (a *variances) load(p *eval.Partial, s *selection) error {
	a.add(s.ids[0], eval.SpreadOf(p), p.Rows)
	return nil
}

func (a *variances) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	return finishEach(a, f, from, n, to)
}

// covariances is the array of covariances and correlations.
type covariances struct {
	counts
	moments []eval.Moments
	encoded []byte
}

func (a *covariances) resize(groups int) {
	a.counts.resize(groups)
	a.moments = resized(a.moments, groups)
}

func (a *covariances) bytes() int64 { return (1 + eval.MomentFields) * a.counts.bytes() }

func (a *covariances) add(id int32, other *eval.Moments, rows int64) {
	a.moments[id].Merge(a.rows[id], other, rows)
	a.rows[id] += rows
}

func (a *covariances) update(args []*table.Vector, s *selection) error {
	x, y := args[0], args[1]
	for i, row := range s.rows {
		if !x.Null(int(row)) && !y.Null(int(row)) {
			a.add(s.ids[i], &eval.Moments{X: x.Floats[row], Y: y.Floats[row]}, 1)
		}
	}
	return nil
}

func (a *covariances) stateTypes() []table.Type { return floatTypes(eval.MomentFields) }

func (a *covariances) states(ids []int32, to []output) {
	for j := range to {
		to[j].flat(table.InFloats, len(ids))
	}
	for i, id := range ids {
		for j, field := range a.moments[id].Fields() {
			to[j].Floats[i] = *field
		}
	}
}

func (a *covariances) merge(states []*table.Vector, s *selection) error {
	var other eval.Moments
	for i, row := range s.rows {
		for j, field := range other.Fields() {
			*field = states[j].Floats[row]
		}
		a.add(s.ids[i], &other, s.weights[row])
	}
	return nil
}

func (a *covariances) export(id int) eval.Partial {
	if a.rows[id] == 0 {
		return eval.Partial{}
	}
	a.encoded = a.moments[id].Append(a.encoded[:0])
	return eval.Partial{Rows: a.rows[id], Text: rowenc.Lent(a.encoded)}
}

func (a *covariances) load(p *eval.Partial, s *selection) error {
	other := eval.MomentsOf(p)
	a.add(s.ids[0], &other, p.Rows)
	return nil
}

func (a *covariances) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	return finishEach(a, f, from, n, to)
}
