package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

// rank builds a Rank, a TopN or a WindowTopN.
func (b *build) rank(n *logical.Rank) ([]graph.Edge, error) {
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	op, states := b.op, []graph.State{valueState("rows", "[]string")}
	switch op.Kind {
	case physical.Rank:
		return b.keyed("rank", in, states, func() operator.Operator { return newRanker(n) }), nil
	case physical.WindowTopN:
		states = append(states, ends)
	}
	return b.keyed("rank", in, states, func() operator.Operator { return newStreamTopN(n, op) }), nil
}
