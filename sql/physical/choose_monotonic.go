package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// isMonotonic reports whether every retraction in the input of a Top-N is followed by a row of the same partition that
// sorts earlier. That holds for the groups of an append-only stream if they are ordered by count(*) in descending order:
// a group is never deleted, and each update increases its count.
func isMonotonic(n *logical.Rank, input *Operator) bool {
	if n.Limit == 0 || len(n.Keys) == 0 || !n.Keys[0].Descending {
		return false
	}
	columns := append([]int{n.Keys[0].Column}, n.Partition...)
	for ; input.Kind == Project; input = input.Inputs[0].From {
		for i, c := range columns {
			column, ok := input.Node.(*logical.Project).Items[c].Expr.(*logical.Column)
			if !ok {
				return false
			}
			columns[i] = column.Index
		}
	}
	if input.Kind != GroupAggregate || input.Inputs[0].From.Retracting() {
		return false
	}
	aggregate := input.Node.(*logical.Aggregate)
	isAggregate := func(column int) bool { return column >= len(aggregate.Keys) }
	if !isAggregate(columns[0]) || slices.ContainsFunc(columns[1:], isAggregate) {
		return false
	}
	// Another count may stay the same while other aggregates change, which can reorder ties.
	call := aggregate.Aggregates[columns[0]-len(aggregate.Keys)]
	countsAllRows := call.Arg == nil && call.Filter == nil
	return call.Name == "count" && call.UDF == nil && (countsAllRows || len(aggregate.Aggregates) == 1)
}
