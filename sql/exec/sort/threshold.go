package sort

import (
	"cmp"
	"math"
	"sync/atomic"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// Threshold is a value of the first key of a sort with a limit, beyond which no row can be in the result. The tasks of a
// process share it, because the rows of any one of them prove it.
type Threshold struct {
	key   Key
	value atomic.Pointer[table.Vector] // one immutable value, or nil
}

// tighten offers a value.
func (t *Threshold) tighten(value *table.Vector) {
	compare := t.key.Comparator()
	for {
		old := t.value.Load()
		if old != nil && compare(old, 0, value, 0) <= 0 || t.value.CompareAndSwap(old, value) {
			return
		}
	}
}

// conditions returns what the statistics of a column must allow. NULL and NaN satisfy no comparison, so there is no
// condition if they sort first.
func (t *Threshold) conditions(column table.Column) []table.Condition {
	v := t.value.Load()
	if v == nil || t.key.NullsFirst && column.Optional {
		return nil
	}
	value := v.Value(column.Type, 0)
	switch x, isFloat := value.(float64); {
	case value == nil || isFloat && (t.key.Descending || math.IsNaN(x)):
		return nil
	case t.key.Descending:
		return []table.Condition{table.AtLeast(column.Name, value)}
	}
	return []table.Condition{table.AtMost(column.Name, value)}
}

// thresholdFilter applies a threshold in one task.
type thresholdFilter struct {
	*Threshold
	compare  function.Comparator
	applied  *table.Vector
	verdicts vector.Memo // for the entries of a dictionary: 1 if it is beyond the threshold, otherwise 2
	selected []int32
}

func (t *Threshold) newFilter() *thresholdFilter {
	return &thresholdFilter{Threshold: t, compare: t.key.Comparator()}
}

// within returns the rows whose values are not beyond the threshold. They are valid until the next call.
func (f *thresholdFilter) within(v *table.Vector, rows []int32) []int32 {
	bound := f.value.Load()
	if bound == nil || len(rows) == 0 {
		return rows
	}
	if bound != f.applied {
		f.applied = bound
		f.verdicts.Forget()
	}
	f.selected = grown(f.selected, len(rows))
	switch store := f.key.Type.Kind.Store(); {
	case bound.Null(0) || f.key.encoded:
	case v.Form.Dictionary != nil:
		return f.codesWithin(v, rows)
	case store == table.InIntegers:
		return f.integersWithin(v, rows, bound.Integers[0])
	case store == table.InFloats:
		return valuesWithin(f, v.Floats, v.Nulls, rows, bound.Floats[0])
	case f.key.isString():
		return valuesWithin(f, v.Texts, v.Nulls, rows, bound.Texts[0])
	case v.Form.Narrow && bound.Numbers[0] == vector.Number(int64(bound.Numbers[0].Low), v.Form.Scale):
		return f.integersWithin(v, rows, int64(bound.Numbers[0].Low))
	}
	n := 0
	for _, row := range rows {
		f.selected[n] = row
		n += function.Bit(f.compare(v, int(row), bound, 0) <= 0)
	}
	return f.selected[:n]
}

func (f *thresholdFilter) integersWithin(v *table.Vector, rows []int32, bound int64) []int32 {
	switch n := len(rows); {
	case v.Nulls != nil || int(rows[n-1]) != n-1:
		return valuesWithin(f, v.Integers, v.Nulls, rows, bound)
	case f.key.Descending:
		return f.selected[:kernel.SelectRange(f.selected, v.Integers[:n], bound, math.MaxInt64)]
	default:
		return f.selected[:kernel.SelectRange(f.selected, v.Integers[:n], math.MinInt64, bound)]
	}
}

// valuesWithin lets every comparison with NaN pass.
func valuesWithin[T cmp.Ordered](f *thresholdFilter, values []T, nulls []bool, rows []int32, bound T) []int32 {
	selected := f.selected[:0]
	descending := f.key.Descending
	for _, row := range rows {
		var beyond bool
		switch {
		case nulls != nil && nulls[row]:
			beyond = !f.key.NullsFirst
		case descending:
			beyond = values[row] < bound
		default:
			beyond = values[row] > bound
		}
		if !beyond {
			selected = append(selected, row)
		}
	}
	return selected
}

func (f *thresholdFilter) codesWithin(v *table.Vector, rows []int32) []int32 {
	verdicts, _ := f.verdicts.Slots(v.Form.Dictionary)
	n := 0
	for _, row := range rows {
		f.selected[n] = row
		if v.Null(int(row)) {
			n += function.Bit(f.key.NullsFirst)
			continue
		}
		verdict := &verdicts[v.Form.Codes[row]]
		if *verdict == 0 {
			*verdict = 1 + int32(function.Bit(f.compare(v, int(row), f.applied, 0) <= 0))
		}
		n += int(*verdict - 1)
	}
	return f.selected[:n]
}

// Thresholds has the thresholds of the sorts in a plan.
type Thresholds map[*physical.Operator]*Threshold

// of returns the threshold of an operator, or nil if it has none.
func (all Thresholds) of(o *physical.Operator) *Threshold {
	if all[o] == nil && isGlobal(o) {
		if spec := sortSpecOf(o.Node); spec.limit != noLimit && len(spec.keys) > 0 {
			all[o] = &Threshold{key: spec.keys[0]}
		}
	}
	return all[o]
}

// restrictable is a reader that can skip rows by a condition which becomes stricter while it reads.
type restrictable interface {
	Restrict(column string, conditions func() []table.Condition, filter table.RowFilter)
}

// Offer returns a function that offers a threshold to each reader of the scan b.Op. It returns nil unless the rows pass
// only through filters and projections to a sort whose first key is one of their columns.
func (all Thresholds) Offer(b *opgraph.Builder) func(operator.Reader[table.Chunk]) {
	if scan, ok := b.Op.Node.(*logical.Scan); !ok || scan.Limit > 0 {
		return nil
	}
	o := b.Op
	for o == b.Op || o.Kind == physical.Filter || o.Kind == physical.Project {
		if len(b.Consumers(o)) != 1 {
			return nil
		}
		o = b.Consumers(o)[0]
	}
	t := all.of(o)
	if t == nil || t.key.encoded {
		return nil
	}
	index := t.key.Index
	for o = o.Inputs[0].From; o != b.Op; o = o.Inputs[0].From {
		if project, ok := o.Node.(*logical.Project); ok {
			plain, ok := project.Items[index].Expr.(*logical.Column)
			if !ok {
				return nil
			}
			index = plain.Index
		}
	}
	column := b.Op.Columns()[index]
	return func(reader operator.Reader[table.Chunk]) {
		if r, ok := reader.(restrictable); ok {
			f := t.newFilter()
			r.Restrict(column.Name, func() []table.Condition { return t.conditions(column) },
				func(c *table.Chunk) ([]int32, error) { return f.within(&c.Columns[0], eval.Selection(c)), nil })
		}
	}
}
