package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// expand emits each row once for each grouping set.
//
// The group of an empty set exists even without input, so the operator also emits one seed row for it, which no
// aggregate counts. Keyed state makes one subtask do that exactly once, across restarts and rescaling.
type expand struct {
	base.Operator[table.Chunk]
	node   *logical.Expand
	keys   []eval.Program
	seeded *state.Cells[string, struct{}, bool]
}

// seededKey is the key under which the state records that the seed rows have been emitted.
const seededKey = "sent"

func newExpand(n *logical.Expand) (*expand, error) {
	e := &expand{node: n}
	for _, k := range n.Keys {
		p, err := eval.Compile(k.Expr, true)
		if err != nil {
			return nil, err
		}
		e.keys = append(e.keys, p)
	}
	return e, nil
}

func (e *expand) Open(ctx *operator.Context) (err error) {
	if err := e.Operator.Open(ctx); err != nil {
		return err
	}
	if e.node.InitialRow {
		e.Task.WakeAt(e, e.Task.Now())
	}
	e.seeded, err = state.NewCells[string, struct{}, bool](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "sent"})
	return err
}

func (e *expand) Inlet(flow.Port) any { return e }

func (e *expand) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		e.Count(c)
		keys, err := eval.EvaluateAll(e.keys, c)
		if err != nil {
			return err
		}
		for set := range e.node.Sets {
			out := *c
			out.Columns = slices.Concat(c.Columns, e.addedColumns(keys, set, c.Rows, true))
			if err := e.Send(out); err != nil {
				return err
			}
		}
	}
	return nil
}

// addedColumns returns the keys of a set, its number, and whether the rows are input rows rather than seed rows.
func (e *expand) addedColumns(keys []*table.Vector, set, rows int, input bool) []table.Vector {
	columns := make([]table.Vector, len(e.keys), len(e.keys)+2)
	for i, k := range e.node.Keys {
		if slices.Contains(e.node.Sets[set], i) {
			columns[i] = *keys[i]
		} else {
			columns[i] = eval.NullVector(k.Type(), rows)
		}
	}
	numbers := table.NewVector(table.InIntegers, rows)
	flags := table.NewVector(table.InBools, rows)
	for i := range rows {
		numbers.Integers[i] = int64(set)
		flags.Bools[i] = input
	}
	return append(columns, numbers, flags)
}

// ProcessingTime emits the seed rows when a streaming job starts.
func (e *expand) ProcessingTime(flow.Time) error {
	if !e.node.InitialRow {
		return nil
	}
	return e.seed()
}

// EndInput emits the seed rows if that has not happened yet. A bounded job that is stopped emits them when it resumes.
func (e *expand) EndInput(flow.Port) error {
	if e.Stopped {
		return nil
	}
	return e.seed()
}

func (e *expand) seed() error {
	h := base.HashKey(seededKey)
	if !e.KeyGroups.Contains(flow.KeyGroupOf(h, e.MaxParallelism)) {
		return nil
	}
	seeded, fresh := e.seeded.Ref(h, seededKey, struct{}{})
	if !fresh {
		return nil
	}
	*seeded = true
	for set, keys := range e.node.Sets {
		if len(keys) > 0 {
			continue
		}
		out := table.Chunk{Rows: 1}
		for _, c := range e.node.Input.Columns() {
			out.Columns = append(out.Columns, eval.NullVector(c.Type, 1))
		}
		out.Columns = append(out.Columns, e.addedColumns(nil, set, 1, false)...)
		if err := e.Send(out); err != nil {
			return err
		}
	}
	return nil
}
