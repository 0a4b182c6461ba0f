package exec

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

// partitionedOperator adds b.op as one keyed operator after the exchange of its only input. It creates one instance at
// once, so that an invalid expression is reported before the job starts.
func partitionedOperator[O operator.Operator](
	b *build, kind string, instance func() (O, error), states ...graph.State,
) ([]graph.Edge, error) {
	if _, err := instance(); err != nil {
		return nil, err
	}
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	return b.keyed(kind, in, states, func() operator.Operator { return eval.Must(instance()) }), nil
}

func (b *build) temporalFilter(n *logical.TemporalFilter) ([]graph.Edge, error) {
	bounded := readsBoundedTables(b.op)
	out, err := partitionedOperator(b, "temporal filter", func() (*temporalFilter, error) { return newTemporalFilter(n, bounded) },
		counted("pending"), graph.State{Name: "thresholds", Kind: "timers", Key: "string"})
	if err == nil {
		b.byID[out[0].From].Impl.(*operator.Impl).Stops = bounded
	}
	return out, err
}

// readsBoundedTables reports whether all sources upstream of an operator end.
func readsBoundedTables(o *physical.Operator) bool {
	if len(o.Inputs) == 0 || !o.Unbounded {
		return !o.Unbounded
	}
	return !slices.ContainsFunc(o.Inputs, func(in physical.Input) bool { return !readsBoundedTables(in.From) })
}

func (b *build) materializeExprs(n *logical.MaterializeExprs) ([]graph.Edge, error) {
	return partitionedOperator(b, "materialize", func() (*materializeExprs, error) { return newMaterializeExprs(n) },
		graph.State{Name: "materialized", Kind: "map", Key: "string", Value: "string to string"})
}

func (b *build) deduplicate(n *logical.Rank) ([]graph.Edge, error) {
	return partitionedOperator(b, "deduplicate", func() (*deduplicate, error) { return newDeduplicate(n), nil },
		valueState("counts", "int64"))
}

func (b *build) windowOrder(n *logical.WindowOrder) ([]graph.Edge, error) {
	return partitionedOperator(b, "window order", func() (*windowOrder, error) { return newWindowOrder(n), nil },
		valueState("buffered", "[]uint8"), ends)
}
