package exec

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// more builds the nodes that a query has seldom.
func (b *build) more(n plan.Node) (out []graph.Edge, err error) {
	switch n := n.(type) {
	case *plan.Sets:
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
	case *plan.Each:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "each", "", in, func() (*eacher, error) { return newEacher(n) })
		return out, err
	case *plan.Leaders:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "leaders", n.Value.String(), in, func() (*leaders, error) { return newLeaders(n) })
		return out, err
	case *plan.Temporal:
		return b.temporal(n)
	case *plan.Over:
		return b.over(n)
	}
	return nil, fmt.Errorf("exec: %T within a query cannot be run", n)
}

func (b *build) over(n *plan.Over) ([]graph.Edge, error) {
	packed, err := b.partitions(n.Input, n.Partition)
	if err != nil {
		return nil, err
	}
	o := &graph.Operator{Name: "over", Kind: "over", Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: packed}},
		States: []graph.State{{Name: "rows", Kind: "value", Key: "string", Value: "[]string"}},
		Impl:   &operator.Impl{New: func() operator.Operator { return newWindower(n) }}}
	if s := b.streams; s.Of(n).Endless {
		o.States, o.Impl = append(o.States, ends), &operator.Impl{New: func() operator.Operator { return newComplete(n, s) }}
	}
	return b.add(b.named(o, b.streams.Name(n)), chunks), nil
}

// sets gives each row once for each of some sets of keys.
type sets struct {
	step[table.Chunk]
	of    *plan.Sets
	keys  []program
	input []table.Type
	sent  *state.Cells[string, struct{}, bool] // whether EndInput has sent its rows
}

func newSets(n *plan.Sets) (*sets, error) {
	s := &sets{of: n, input: typesOf(n.Input.Columns())}
	var err error
	for _, k := range n.Keys {
		p, kErr := compile(k.Expr, true)
		if s.keys = append(s.keys, p); kErr != nil {
			err = kErr
		}
	}
	return s, err
}

func (s *sets) Open(ctx *operator.Context) (err error) {
	if err := s.step.Open(ctx); err != nil {
		return err
	}
	s.sent, err = state.NewCells[string, struct{}, bool](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "sent"})
	return err
}

func (s *sets) Inlet(flow.Port) any { return s }

func (s *sets) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		s.count(c)
		keys := make([]table.Vector, len(s.keys))
		for j, k := range s.keys {
			v, err := k(c, c.Chosen)
			if err != nil {
				return err
			}
			keys[j] = *v
		}
		for number := range s.of.Of {
			out := *c
			out.Columns = append(append([]table.Vector(nil), c.Columns...), s.behind(keys, number, c.Rows, true)...)
			if err := s.send(out); err != nil {
				return err
			}
		}
	}
	return nil
}

// behind are the columns that a set adds.
func (s *sets) behind(keys []table.Vector, number, rows int, there bool) []table.Vector {
	all := make([]table.Vector, len(keys), len(keys)+2)
	for i, k := range s.of.Keys {
		all[i] = nulls(k.Type(), rows)
	}
	for _, k := range s.of.Of[number] {
		all[k] = keys[k]
	}
	set, is := table.NewVector(table.InIntegers, rows), table.NewVector(table.InBools, rows)
	for i := range rows {
		set.Integers[i], is.Bools[i] = int64(number), there
	}
	return append(all, set, is)
}

// nulls is a vector without a value.
func nulls(t table.Type, rows int) table.Vector {
	v := table.NewVector(t.Kind.Store(), rows)
	v.Nulls = make([]bool, rows)
	for i := range v.Nulls {
		v.Nulls[i] = true
	}
	return v
}

// EndInput sends a row that counts nowhere for each set without keys. One task does, and once: a job that goes on behind this end has sent their groups already.
func (s *sets) EndInput(flow.Port) error {
	h := hashText(theOnly)
	if !s.KeyGroups.Contains(flow.KeyGroupOf(h, s.MaxParallelism)) {
		return nil
	}
	sent, fresh := s.sent.Ref(h, theOnly, struct{}{})
	if !fresh {
		return nil
	}
	*sent = true
	for number, set := range s.of.Of {
		if len(set) > 0 {
			continue
		}
		out := table.Chunk{Rows: 1}
		for _, t := range s.input {
			out.Columns = append(out.Columns, nulls(t, 1))
		}
		out.Columns = append(out.Columns, s.behind(make([]table.Vector, len(s.keys)), number, 1, false)...)
		if err := s.send(out); err != nil {
			return err
		}
	}
	return nil
}
