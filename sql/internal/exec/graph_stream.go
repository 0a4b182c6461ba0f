package exec

import (
	"fmt"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
)

// more builds the nodes that a query has seldom.
func (b *build) more(n logical.Node) (out []graph.Edge, err error) {
	switch n := n.(type) {
	case *logical.Expand:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		_, o, err := inChain(b, "sets", "", in, func() (*sets, error) { return newSets(n) })
		if err != nil {
			return nil, err
		}
		o.States = []graph.State{{Name: "sent", Kind: "value", Key: "string", Value: "bool"}}
		return []graph.Edge{{From: b.named(o, b.streams.Name(n)).ID}}, nil
	case *logical.ProjectSet:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "each", "", in, func() (*projectSet, error) { return newProjectSet(n) })
		return out, err
	case *logical.ExtremumFilter:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "leaders", n.Value.String(), in, func() (*leaders, error) { return newLeaders(n) })
		return out, err
	case *logical.TemporalJoin:
		return b.temporal(n)
	case *logical.Over:
		return b.over(n)
	}
	return nil, fmt.Errorf("exec: %T within a query cannot be run", n)
}

func (b *build) over(n *logical.Over) ([]graph.Edge, error) {
	packed, err := b.partitions(n.Input, n.Partition)
	if err != nil {
		return nil, err
	}
	o := &graph.Operator{Name: "over", Kind: "over", Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: packed}},
		States: []graph.State{{Name: "rows", Kind: "value", Key: "string", Value: "[]string"}},
		Impl:   &operator.Impl{New: func() operator.Operator { return newWindower(n) }}}
	if s := b.streams; s.Of(n).Unbounded {
		o.States, o.Impl = append(o.States, ends), &operator.Impl{New: func() operator.Operator { return newComplete(n, s) }}
	}
	return b.add(b.named(o, b.streams.Name(n)), chunks), nil
}
