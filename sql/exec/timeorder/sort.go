package timeorder

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
)

// BuildSort builds a TimeSort.
func BuildSort(b *opgraph.Builder, n *logical.TimeSort) ([]graph.Edge, error) {
	spec := Spec{Place: n.Place, Order: logical.EventTime, Keys: n.Keys}
	return Build(b, "time sort", spec, func() (Processor, error) { return &passThrough{}, nil })
}

// passThrough emits its rows unchanged, and has no state.
type passThrough struct{ out *Output }

func (p *passThrough) Open(_ *operator.Context, out *Output) error {
	p.out = out
	return nil
}

func (p *passThrough) Add(peers []string, _ flow.Time) error {
	for _, row := range peers {
		p.out.Read(row, 0, len(p.out.Types))
		if err := p.out.Emit(); err != nil {
			return err
		}
	}
	return nil
}

func (*passThrough) Load(flow.Hash, string, string)     {}
func (*passThrough) Advance(flow.Time) error            { return nil }
func (*passThrough) Store(b []byte) ([]byte, flow.Time) { return b, NoWake }
func (*passThrough) Clear()                             {}
