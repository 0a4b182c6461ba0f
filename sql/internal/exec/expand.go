package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// sets gives each row once for each of some sets of keys.
type sets struct {
	step[table.Chunk]
	of    *logical.Expand
	keys  []eval.Program
	input []table.Type
	sent  *state.Cells[string, struct{}, bool] // whether EndInput has sent its rows
}

func newSets(n *logical.Expand) (*sets, error) {
	s := &sets{of: n, input: typesOf(n.Input.Columns())}
	var err error
	for _, k := range n.Keys {
		p, kErr := eval.Compile(k.Expr, true)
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
		for number := range s.of.Sets {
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
	for _, k := range s.of.Sets[number] {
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
	for number, set := range s.of.Sets {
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
