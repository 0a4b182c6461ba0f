package exec

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

func (b *build) temporalFilter(n *logical.TemporalFilter) ([]graph.Edge, error) {
	bounded := readsBoundedTables(b.Op)
	out, err := opgraph.PartitionedOperator(b.Builder, "temporal filter",
		func() (*temporalFilter, error) { return newTemporalFilter(n, bounded) },
		opgraph.MultisetState("pending"), graph.State{Name: "thresholds", Kind: "timers", Key: "string"})
	if err == nil {
		b.Producer(out[0]).Impl.(*operator.Impl).Stops = bounded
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
	return opgraph.PartitionedOperator(b.Builder, "materialize", func() (*materializeExprs, error) { return newMaterializeExprs(n) },
		graph.State{Name: "materialized", Kind: "map", Key: "string", Value: "string to string"})
}
