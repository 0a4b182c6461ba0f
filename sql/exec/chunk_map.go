package exec

import (
	"slices"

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

// Borrows implements [base.Borrower].
func (u *union) Borrows() bool { return u.Borrowed() }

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
	// lend is like apply, but its result is lent. If it is nil, the operator neither borrows nor lends.
	lend eval.ChunkFunc
	// prefersEncoded reports that encoded input is worth a copy of the result.
	prefersEncoded bool
}

func newFilter(n *logical.Filter, bounded bool) (*chunkMap, error) {
	p, err := eval.CompilePredicate(n.Predicate)
	return &chunkMap{apply: eval.Filter(p), lend: eval.LendingFilter(p), prefersEncoded: bounded}, err
}

func newProject(n *logical.Project, bounded bool) (*chunkMap, error) {
	apply, err := Computed(n)
	if err != nil {
		return nil, err
	}
	computes := slices.ContainsFunc(n.Items, func(item logical.Item) bool {
		_, isColumn := item.Expr.(*logical.Column)
		return !isColumn
	})
	lend, err := eval.CompileLendingProjection(n.Items)
	return &chunkMap{apply: apply, lend: lend, prefersEncoded: bounded && computes}, err
}

// Borrows implements [base.Borrower]. If the result must be copied, an upstream operator can often avoid the copy by
// computing into fresh memory.
func (m *chunkMap) Borrows() bool { return m.lend != nil && (m.prefersEncoded || m.Borrowed()) }

func (m *chunkMap) Inlet(flow.Port) any { return m }

func (m *chunkMap) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		m.Count(&b.Values[i])
		apply := m.apply
		if m.lend != nil && (b.Values[i].Lent || m.Borrowed()) {
			apply = m.lend
		}
		out, err := apply(&b.Values[i])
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
