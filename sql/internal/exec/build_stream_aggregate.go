package exec

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
)

// streamAggregate builds a GroupAggregate or a WindowAggregate.
func (b *build) streamAggregate(n *logical.Aggregate) ([]graph.Edge, error) {
	r, columns := runningOf(n, b.op), n.Columns()
	local, err := chained(b, "combine", localAggregate, b.input(0), func() (*runningCombiner, error) { return newRunningCombiner(r) })
	if err != nil {
		return nil, err
	}
	states := []graph.State{valueState("running", "exec.runningGroup")}
	if slices.Contains(r.kept, true) {
		states = append(states, counted("values"))
	}
	if len(r.closings) > 0 {
		states = append(states, ends)
	}
	return b.keyed("group", b.byKey(local), states, func() operator.Operator { return newRunningGrouper(r, columns) }), nil
}
