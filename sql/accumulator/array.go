package accumulator

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// array has the accumulators of one aggregate. Its methods receive flat vectors or narrow decimals, and at least one row.
type array interface {
	// resize adds empty groups, or removes all groups if there are to be 0.
	resize(groups int)
	bytes() int64
	// update adds rows. An argument that is not packed is never NULL in them.
	update(args []*table.Vector, s *selection) error
	// load merges a partial that has rows into the one group of s, whose row is 0.
	load(p *eval.Partial, s *selection) error
	// finish replaces to with the results of n groups.
	finish(f *eval.AggregateFunction, from, n int, to *output) error
}

// mergeable is an array whose accumulators can be moved to another one. The first column of its states is the number of
// rows, which stateTypes and states omit.
type mergeable interface {
	array
	rowCounts() []int64
	stateTypes() []table.Type
	states(ids []int32, to []output)
	// merge adds states that have rows.
	merge(states []*table.Vector, s *selection) error
	// export returns the accumulator of a group. Its strings are lent.
	export(id int) eval.Partial
}

// newArray chooses the array of an aggregate.
func newArray(f *eval.AggregateFunction, o *Options) array {
	if f.UDF != nil {
		return &partials{function: f}
	}
	if Collects(f.AggregateCall) && o.Context != nil {
		return newCollection(f.AggregateCall, o)
	}
	var a array
	switch f.Name {
	case "count":
		a = &counts{}
	case "sum", "avg":
		a = newSums(f, o.Retracting)
	case "min", "max", "bool_and", "bool_or":
		a = newExtremes(f)
	case "bit_and", "bit_or", "bit_xor":
		a = newBitwise(f)
	case "var_samp", "var_pop", "stddev_samp", "stddev_pop":
		a = &variances{}
	case "corr", "covar_samp", "covar_pop":
		a = &covariances{}
	case "approx_percentile":
		a = &sketches{}
	case "any_value", "arg_min", "arg_max", "first_value", "last_value", "single":
		a = newExtremeRows(f.AggregateCall)
	default:
		a = newPhase(f)
	}
	if a == nil {
		return &partials{function: f, retracting: o.Retracting}
	}
	return a
}

// ranks reports whether an aggregate picks its result from the ordered values of a group.
func ranks(a *logical.AggregateCall) bool {
	return a.UDF == nil && (a.Name == "percentile_cont" || a.Name == "percentile_disc" || a.Name == "mode")
}

// Collects reports whether an aggregate needs all values of a group.
func Collects(a *logical.AggregateCall) bool {
	return ranks(a) || a.UDF == nil && (a.Name == "string_agg" || a.Name == "array_agg" || a.Name == "jsonb_agg" || a.Name == "jsonb_object_agg")
}

// selection has some rows of the input, and the group of each.
type selection struct {
	rows, ids []int32
	// single reports that all ids are 0.
	single bool
	// weights has, by row, the number of rows that it stands for: that of a state, or -1 for a retraction. nil means 1.
	weights []int64
	// histogram has the number of rows in each group, or is empty if no array has needed that yet.
	histogram []int64
}

func (s *selection) weight(row int32) int64 {
	if s.weights == nil {
		return 1
	}
	return s.weights[row]
}

// where makes s the rows of from, which may be s itself, whose flag has a value. With nil flags it returns from.
func (s *selection) where(from *selection, flags []bool, value bool) *selection {
	if flags == nil {
		return from
	}
	rows := eval.Sized(s.rows, len(from.rows))
	ids := eval.Sized(s.ids, len(from.rows))
	fromIDs := from.ids[:len(from.rows)]
	n := 0
	for i, row := range from.rows {
		rows[n] = row
		ids[n] = fromIDs[i]
		n += function.Bit(flags[row] == value)
	}
	if n == len(from.rows) {
		return from
	}
	*s = selection{rows: rows[:n], ids: ids[:n], single: from.single, weights: from.weights, histogram: s.histogram[:0]}
	return s
}

// counts is the array of count. The other arrays embed it, for the number of rows that each group has received.
type counts struct{ rows []int64 }

// rowsPerHistogramGroup is the number of rows for each group from which the arrays of a set share one histogram.
const rowsPerHistogramGroup = 8

func (c *counts) count(s *selection) {
	rows := c.rows
	switch {
	case s.weights != nil:
		for i, id := range s.ids {
			rows[id] += s.weights[s.rows[i]]
		}
	case s.single:
		rows[0] += int64(len(s.rows))
	case len(rows)*rowsPerHistogramGroup > len(s.rows):
		increment(rows, s.ids)
	default:
		if len(s.histogram) == 0 {
			s.histogram = resized(s.histogram, len(rows))
			increment(s.histogram, s.ids)
		}
		for id, n := range s.histogram {
			rows[id] += n
		}
	}
}

func increment(counts []int64, ids []int32) {
	for _, id := range ids {
		counts[id]++
	}
}

func (c *counts) resize(groups int)          { c.rows = resized(c.rows, groups) }
func (c *counts) bytes() int64               { return 8 * int64(len(c.rows)) }
func (c *counts) rowCounts() []int64         { return c.rows }
func (c *counts) stateTypes() []table.Type   { return nil }
func (c *counts) states([]int32, []output)   {}
func (c *counts) export(id int) eval.Partial { return eval.Partial{Rows: c.rows[id]} }

func (c *counts) update(_ []*table.Vector, s *selection) error {
	c.count(s)
	return nil
}

func (c *counts) merge(_ []*table.Vector, s *selection) error { return c.update(nil, s) }
func (c *counts) load(_ *eval.Partial, s *selection) error    { return c.update(nil, s) }

func (c *counts) finish(_ *eval.AggregateFunction, from, n int, to *output) error {
	copy(to.flat(table.InIntegers, n).Integers, c.rows[from:])
	return nil
}

// markEmpty makes the results of the groups without rows NULL.
func (c *counts) markEmpty(from, n int, to *output) {
	for i, rows := range c.rows[from : from+n] {
		if rows == 0 {
			to.setNull(i, n)
		}
	}
}

// finishEach computes results from exported accumulators.
func finishEach(a mergeable, f *eval.AggregateFunction, from, n int, to *output) error {
	v := to.flat(f.DataType.Kind.Store(), n)
	var p eval.Partial
	for i := range n {
		p = a.export(from + i)
		if err := f.Finish(&p, v, i); err != nil {
			return err
		}
	}
	v.Settle(n)
	return nil
}

// resized returns s with n elements, of which the new ones are zero.
func resized[T any](s []T, n int) []T {
	if n > cap(s) {
		return append(make([]T, 0, max(n, 2*cap(s))), s...)[:n]
	}
	if n > len(s) {
		clear(s[len(s):n])
	}
	return s[:n]
}

func gather[T any](to, from []T, ids []int32) {
	for i, id := range ids {
		to[i] = from[id]
	}
}
