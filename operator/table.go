package operator

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// TableState is the state name of NewTable and NewTableOfRows. It is persisted in checkpoints.
const TableState = "row"

// NewTable returns an operator that normalises a changelog stream. It stores the latest row of each key and emits
// changes with the complete old row, even if the input carries only its key. Deletes of rows that do not exist are
// dropped.
func NewTable[K comparable, T any](key Key[flow.Change[T], K]) Operator {
	return &table[K, flow.Change[T], T]{hasher: hasher[flow.Change[T], K]{key: key},
		row: func(in *flow.Change[T]) (*T, flow.ChangeKind) { return &in.Row, in.Kind }}
}

// NewTableOfRows is like NewTable, for an upsert stream in which each row replaces the row with the same key.
func NewTableOfRows[K comparable, T any](key Key[T, K]) Operator {
	return &table[K, T, T]{hasher: hasher[T, K]{key: key}, row: func(in *T) (*T, flow.ChangeKind) { return in, flow.Inserted }}
}

type table[K comparable, In, T any] struct {
	one[In, flow.Change[T]]
	hasher[In, K]
	row   func(*In) (*T, flow.ChangeKind)
	cells *state.Cells[K, struct{}, T]
	batch flow.Batch[flow.Change[T]]
}

func (o *table[K, In, T]) Inlet(flow.Port) any { return o }

func (o *table[K, In, T]) Open(ctx *Context) (err error) {
	if err := o.one.Open(ctx); err != nil {
		return err
	}
	o.cells, err = state.NewCells[K, struct{}, T](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: TableState})
	return err
}

func (o *table[K, In, T]) Receive(b *flow.Batch[In]) error {
	o.enter(b)
	hashes := o.hashes(b)[:len(b.Values)]
	o.batch.Truncate()
	for i := range b.Values {
		o.cursor.I = i
		row, kind := o.row(&b.Values[i])
		k, t := o.key.Of(b.Values[i]), b.Time(i)
		if !kind.There() {
			if old := o.cells.Find(hashes[i], k, struct{}{}); old != nil {
				o.batch.Append(flow.Change[T]{Row: *old, Kind: kind}, t)
				o.cells.Delete(hashes[i], k, struct{}{})
			}
			continue
		}
		kept, fresh := o.cells.Ref(hashes[i], k, struct{}{})
		if !fresh {
			o.batch.Append(flow.Change[T]{Row: *kept, Kind: flow.UpdatedFrom}, t)
			kind = flow.UpdatedTo
		}
		*kept = *row
		o.batch.Append(flow.Change[T]{Row: *row, Kind: kind}, t)
	}
	o.cursor.Leave()
	if len(o.batch.Values) == 0 {
		return nil
	}
	return o.out.Send(&o.batch)
}
