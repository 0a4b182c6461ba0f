package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// union forwards the rows of all its inputs.
type union struct{ base.Operator[table.Chunk] }

func newUnion() (*union, error) { return &union{}, nil }

func (u *union) Inlet(flow.Port) any { return u }

func (u *union) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		u.Count(&b.Values[i])
		if err := u.Send(b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// chunkMap applies a filter or a projection to each chunk.
type chunkMap struct {
	base.Operator[table.Chunk]
	apply eval.ChunkFunc
}

func newFilter(n *logical.Filter) (*chunkMap, error) {
	p, err := eval.CompilePredicate(n.Predicate)
	return &chunkMap{apply: eval.Filter(p)}, err
}

func newProject(n *logical.Project) (*chunkMap, error) {
	apply, err := Computed(n)
	return &chunkMap{apply: apply}, err
}

func (m *chunkMap) Inlet(flow.Port) any { return m }

func (m *chunkMap) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		m.Count(&b.Values[i])
		out, err := m.apply(&b.Values[i])
		if err != nil {
			return err
		}
		if err := m.Send(out); err != nil {
			return err
		}
	}
	return nil
}

// Computed returns a function that applies a projection to a chunk. Each task needs its own.
func Computed(n *logical.Project) (eval.ChunkFunc, error) { return eval.CompileProjection(n.Items) }
