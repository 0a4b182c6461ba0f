package optimize

import (
	"maps"
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// The selectivities of predicates about which statistics say nothing.
const (
	equalitySelectivity = 0.1
	rangeSelectivity    = 1.0 / 3
	unknownSelectivity  = 0.5
)

// filter predicts the effect of a conjunction.
//
// Bounds on the same column form one range. Different predicates are often correlated, so their selectivities are
// combined with exponential backoff: the most selective counts in full, the next with its square root, and so on.
// Underestimates are the costly error, because they put a large table on the build side.
func (s *estimator) filter(in estimate, conjuncts []logical.Expr) estimate {
	e := in
	e.columns = slices.Clone(in.columns)
	var all []float64
	ranges := map[int]valueRange{}
	for _, c := range conjuncts {
		column := -1
		if used := logical.ColumnsOf(c); len(used) == 1 && used[0] < len(e.columns) {
			column = used[0]
		}
		if r, ok := rangeOf(in, c); ok && column >= 0 {
			if before, ok := ranges[column]; ok {
				r = valueRange{max(r.from, before.from), min(r.to, before.to)}
			}
			ranges[column] = r
			continue
		}
		selectivity := s.selectivity(in, c)
		if column >= 0 {
			e.columns[column].narrow(selectivity)
		}
		if call, ok := c.(*logical.Call); ok && call.Name == logical.RuntimeFilter {
			e.rows *= selectivity // It stands for a predicate on another table.
			continue
		}
		all = append(all, selectivity)
	}
	for _, column := range slices.Sorted(maps.Keys(ranges)) {
		selectivity := ranges[column].selectivity(in.columns[column])
		e.columns[column].narrow(selectivity)
		all = append(all, selectivity)
	}
	slices.Sort(all)
	for i, selectivity := range all {
		e.rows *= math.Pow(selectivity, math.Ldexp(1, -i))
	}
	return e
}

func (c *columnEstimate) narrow(selectivity float64) {
	if c.distinct > 0 {
		c.distinct = max(c.distinct*selectivity, 1)
	}
}

// selectivity returns the share of the rows for which a predicate is true.
func (s *estimator) selectivity(in estimate, predicate logical.Expr) float64 {
	c, ok := predicate.(*logical.Call)
	if !ok || c.UDF != nil {
		return unknownSelectivity
	}
	switch c.Name {
	case logical.RuntimeFilter:
		return s.matchRate(in, c.Args, s.of(s.builds[c.Build].Input))
	case "and":
		return s.filter(in, logical.Conjuncts(c)).rows / in.rows
	case "or":
		a, b := s.selectivity(in, c.Args[0]), s.selectivity(in, c.Args[1])
		return a + b - a*b
	case "not":
		return max(1-s.selectivity(in, c.Args[0]), equalitySelectivity)
	case "=", "is not distinct from":
		return equality(in, c.Args[0], c.Args[1])
	case "<>", "is distinct from":
		return max(1-equality(in, c.Args[0], c.Args[1]), equalitySelectivity)
	case "in":
		if distinct := in.column(c.Args[0]).distinct; distinct > 0 {
			return min(float64(len(c.Args)-1)/distinct, 1)
		}
		return min(float64(len(c.Args)-1)*equalitySelectivity, unknownSelectivity)
	case "<", "<=", ">", ">=":
		if r, ok := rangeOf(in, c); ok {
			return r.selectivity(comparedColumn(in, c))
		}
		return rangeSelectivity
	case "is null", "like", "ilike":
		return equalitySelectivity
	}
	return unknownSelectivity
}

func equality(in estimate, a, b logical.Expr) float64 {
	if logical.IsConst(a) {
		a, b = b, a
	}
	if distinct := in.column(a).distinct; distinct > 0 {
		return 1 / max(distinct, in.column(b).distinct)
	}
	return equalitySelectivity
}

// valueRange is a part of a column's range of values, on a scale from 0 to 1.
type valueRange struct{ from, to float64 }

// rangeOf returns the range that a comparison of a column with a constant selects, assuming a uniform distribution.
func rangeOf(in estimate, predicate logical.Expr) (valueRange, bool) {
	c, ok := predicate.(*logical.Call)
	if !ok || !slices.Contains([]string{"<", "<=", ">", ">="}, c.Name) {
		return valueRange{}, false
	}
	bound, below := c.Args[1], c.Name[0] == '<'
	if logical.IsConst(c.Args[0]) {
		bound = c.Args[0]
		below = !below
	}
	column := comparedColumn(in, c)
	constant, ok := bound.(*logical.Const)
	if !ok || !column.bounded || column.low == column.high {
		return valueRange{}, false
	}
	value, ok := onScale(constant.Value.Value(constant.DataType, 0))
	at := min(max((value-column.low)/(column.high-column.low), 0), 1)
	if below {
		return valueRange{0, at}, ok
	}
	return valueRange{at, 1}, ok
}

// comparedColumn returns the side of a comparison that is not a constant.
func comparedColumn(in estimate, c *logical.Call) columnEstimate {
	if logical.IsConst(c.Args[0]) {
		return in.column(c.Args[1])
	}
	return in.column(c.Args[0])
}

// selectivity includes one value for the bounds, and is never 0: statistics may be out of date.
func (r valueRange) selectivity(of columnEstimate) float64 {
	one := 0.001
	if of.distinct > 0 {
		one = 1 / of.distinct
	}
	return min(max(r.to-r.from, 0)+one, 1)
}
