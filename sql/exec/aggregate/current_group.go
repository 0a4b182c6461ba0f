package aggregate

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// currentGroup has the decoded accumulators of the group on which a [streamAggregate] or a [sliceAggregate] works.
type currentGroup struct {
	spec       *streamAggregateSpec
	aggregates []*eval.AggregateFunction // of spec.calls
	// By aggregate: its index in runningGroup.Own or -1, and the results of the spec's methods of these names.
	ownIndex                                []int
	storesValues, ordersValues, sumsExactly []bool
	owned                                   int // the length of runningGroup.Own
	keyTypes                                []table.Type

	group *runningGroup
	// displayKey is the key as it is emitted, or "" if equal keys have only one representation.
	displayKey   string
	accumulators []eval.Partial

	// Scratch memory.
	incoming  eval.Partial
	distincts distinctDecoder
	sum       eval.ExactSum
	sumBytes  [][]byte // by aggregate: the bytes of its accumulator's Text
	value     table.Vector
}

func newCurrentGroup(spec *streamAggregateSpec) currentGroup {
	g := currentGroup{spec: spec, keyTypes: logical.ColumnTypes(spec.Columns())[:len(spec.Keys)],
		distincts:    distinctDecoder{sets: distinctSets(spec.calls)},
		accumulators: make([]eval.Partial, len(spec.calls)), sumBytes: make([][]byte, len(spec.calls))}
	for _, call := range spec.calls {
		a := eval.AggregateOf(call)
		ownIndex := -1
		if a.Own != nil {
			ownIndex = g.owned
			g.owned++
		}
		g.aggregates = append(g.aggregates, a)
		g.ownIndex = append(g.ownIndex, ownIndex)
		g.storesValues = append(g.storesValues, spec.storesValues(call))
		g.sumsExactly = append(g.sumsExactly, spec.sumsExactly(call))
		g.ordersValues = append(g.ordersValues, spec.ordersValues(call))
	}
	return g
}

// mergeIncoming adds g.incoming to the accumulator of aggregate j, which does not store its values.
func (g *currentGroup) mergeIncoming(j int) error {
	switch {
	case g.sumsExactly[j]:
		g.sum.Load(&g.incoming)
		g.addSum(j, g.incoming.Rows)
		return nil
	case g.spec.retracting:
		return g.aggregates[j].MergeChanges(g.accumulator(j), &g.incoming)
	}
	return g.aggregates[j].Merge(g.accumulator(j), &g.incoming)
}

// accumulator returns the current group's accumulator of aggregate j.
func (g *currentGroup) accumulator(j int) *eval.Partial {
	if own := g.ownIndex[j]; own >= 0 {
		return &g.group.Own[own]
	}
	return &g.accumulators[j]
}

// change inserts (sign 1) or retracts (sign -1) the first value of v in the reversible aggregate j.
func (g *currentGroup) change(j int, v *table.Vector, sign int64) error {
	if !g.sumsExactly[j] {
		return g.aggregates[j].Change(g.accumulator(j), v, 0, sign < 0)
	}
	g.sum.Change(v.Floats[0], sign)
	g.addSum(j, sign)
	return nil
}

// addSum moves g.sum, which is the sum of a number of rows, into the accumulator of aggregate j.
func (g *currentGroup) addSum(j int, rows int64) {
	p := g.accumulator(j)
	p.Rows += rows
	g.sum.Load(p)
	g.sumBytes[j] = g.sum.Store(p, g.sumBytes[j][:0])
}

// exists reports whether the current group belongs in the result. A global aggregate always has a row.
func (g *currentGroup) exists() bool {
	return len(g.keyTypes) == 0 || !g.spec.retracting || g.accumulators[len(g.accumulators)-1].Rows > 0
}

// rowsIn returns the number of input rows that were combined into a record. A record that an earlier release wrote
// into a checkpoint may lack the count, and the changes of a retracting input may cancel out: these count as one.
func (g *currentGroup) rowsIn(partials string) int64 {
	for range g.spec.rowCount + 1 {
		if partials == "" {
			return 1
		}
		partials = g.incoming.Read(partials)
	}
	return max(1, g.incoming.Rows, -g.incoming.Rows)
}

// decodeValue decodes an argument of aggregate j into a vector that is valid until the next call.
func (g *currentGroup) decodeValue(j int, encoded string) *table.Vector {
	v, store := &g.value, g.aggregates[j].Store
	rowenc.Empty(v)
	rowenc.ReadValue(encoded, store, v, v.Grow(store))
	return v
}
