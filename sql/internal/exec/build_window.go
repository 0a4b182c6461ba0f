package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

func (b *build) over(n *logical.Over) ([]graph.Edge, error) {
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	op, states := b.op, []graph.State{valueState("rows", "[]string")}
	if op.Transient {
		return b.keyed("over", in, nil, func() operator.Operator { return newSortedOver(n) }), nil
	}
	if op.Kind == physical.Over {
		return b.keyed("over", in, states, func() operator.Operator { return newWindower(n) }), nil
	}
	return b.keyed("over", in, append(states, ends), func() operator.Operator { return newWindowOver(n, op) }), nil
}

func (b *build) sessionWindow(n *logical.SessionWindow) ([]graph.Edge, error) {
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	return b.keyed("session", in, []graph.State{valueState("open", "[]exec.session"), ends}, func() operator.Operator {
		return &sessionWindow{of: n, hash: packedHash, types: typesOf(n.Input.Columns()), build: newChanges(typesOf(n.Columns()))}
	}), nil
}
