package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// expand emits each row once for each grouping set. It copies no values: the columns that it adds are keys or constants.
//
// The group of an empty set exists even without input, so the operator also emits one seed row for it, which no
// aggregate counts. Keyed state makes one subtask do that exactly once, across restarts and rescaling.
type expand struct {
	base.Operator[table.Chunk]
	node   *logical.Expand
	keys   []eval.Program
	seeded *state.Cells[string, struct{}, bool]
	// numbers has the number of each set, and isInput and isSeed have true and false.
	numbers         []*vector.Dictionary
	isInput, isSeed *vector.Dictionary
	columns         []table.Vector
}

// seededKey is the key under which the state records that the seed rows have been emitted.
const seededKey = "sent"

func newExpand(n *logical.Expand) (*expand, error) {
	e := &expand{node: n, isInput: vector.NewDictionary(table.Vector{Bools: []bool{true}}, 1),
		isSeed: vector.NewDictionary(table.Vector{Bools: []bool{false}}, 1)}
	for set := range n.Sets {
		e.numbers = append(e.numbers, vector.NewDictionary(table.Vector{Integers: []int64{int64(set)}}, 1))
	}
	for _, k := range n.Keys {
		p, err := eval.CompileEncoded(k.Expr)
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

// Borrows implements [base.Borrower].
func (e *expand) Borrows() bool { return true }

func (e *expand) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		e.Count(c)
		keys, err := eval.EvaluateAll(e.keys, c)
		if err != nil {
			return err
		}
		for set := range e.node.Sets {
			if err := e.emit(*c, keys, set, e.isInput); err != nil {
				return err
			}
		}
	}
	return nil
}

// emit sends a chunk with the keys of a set, its number, and whether the rows are input rows rather than seed rows.
func (e *expand) emit(c table.Chunk, keys []*table.Vector, set int, origin *vector.Dictionary) error {
	e.columns = append(e.columns[:0], c.Columns...)
	for i, k := range e.node.Keys {
		if slices.Contains(e.node.Sets[set], i) {
			e.columns = append(e.columns, *keys[i])
		} else {
			e.columns = append(e.columns, vector.Null(k.Type().Kind.Store(), c.Rows))
		}
	}
	e.columns = append(e.columns, vector.Constant(e.numbers[set], c.Rows), vector.Constant(origin, c.Rows))
	c.Columns = e.columns
	return e.Lend(c)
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
		if err := e.emit(out, nil, set, e.isSeed); err != nil {
			return err
		}
	}
	return nil
}
