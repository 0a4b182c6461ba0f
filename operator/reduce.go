package operator

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// The state names of running reduces and aggregates. They are persisted in checkpoints.
const (
	ReduceState    = "reduce"
	AggregateState = "aggregate"
)

// NewReduce returns an operator that folds the records of each key into one and emits the running result after each
// record. f is called with the previous result and the new record.
func NewReduce[K comparable, T any](key Key[T, K], f func(acc, v T) T) Operator {
	return &reducer[K, T]{hasher: hasher[T, K]{key: key}, f: f}
}

type reducer[K comparable, T any] struct {
	one[T, T]
	hasher[T, K]
	f     func(acc, v T) T
	cells *state.Cells[K, struct{}, T]
	batch flow.Batch[T]
}

func (r *reducer[K, T]) Inlet(flow.Port) any { return r }

func (r *reducer[K, T]) Open(ctx *Context) (err error) {
	if err := r.one.Open(ctx); err != nil {
		return err
	}
	r.cells, err = state.NewCells[K, struct{}, T](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: ReduceState})
	return err
}

func (r *reducer[K, T]) Receive(b *flow.Batch[T]) error {
	r.enter(b)
	vals := b.Values
	hashes := r.hashes(b)[:len(vals)]
	out := column(&r.batch, len(vals))[:len(vals)]
	of := r.key.Of
	f := r.f
	cells := r.cells
	for i := range vals {
		r.cursor.I = i
		acc, fresh := cells.Next(i, hashes, of(vals[i]), struct{}{})
		if fresh {
			*acc = vals[i]
		} else {
			*acc = f(*acc, vals[i])
		}
		out[i] = *acc
	}
	r.cursor.Leave()
	r.batch.Times = b.Times
	return r.out.Send(&r.batch)
}

// column makes the values of an operator's own batch n long, for it to write each
// of them. What was in them stays until then.
func column[T any](b *flow.Batch[T], n int) []T {
	if cap(b.Values) < n {
		b.Values = make([]T, n)
	}
	b.Values = b.Values[:n]
	return b.Values
}

// NewRunning returns an operator that adds each record to the accumulator of its key and emits the key with the running
// result after each record.
func NewRunning[K comparable, In, Acc, Out any](key Key[In, K], a Aggregator[In, Acc, Out]) Operator {
	return &running[K, In, Acc, Out]{hasher: hasher[In, K]{key: key}, a: a}
}

type running[K comparable, In, Acc, Out any] struct {
	one[In, KeyValue[K, Out]]
	hasher[In, K]
	a     Aggregator[In, Acc, Out]
	cells *state.Cells[K, struct{}, Acc]
	batch flow.Batch[KeyValue[K, Out]]
}

func (r *running[K, In, Acc, Out]) Inlet(flow.Port) any { return r }

func (r *running[K, In, Acc, Out]) Open(ctx *Context) (err error) {
	if err := r.one.Open(ctx); err != nil {
		return err
	}
	r.cells, err = state.NewCells[K, struct{}, Acc](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: AggregateState})
	return err
}

func (r *running[K, In, Acc, Out]) Receive(b *flow.Batch[In]) error {
	r.enter(b)
	vals := b.Values
	hashes := r.hashes(b)[:len(vals)]
	out := column(&r.batch, len(vals))[:len(vals)]
	of := r.key.Of
	add := r.a.Add
	result := r.a.Result
	cells := r.cells
	for i := range vals {
		r.cursor.I = i
		k := of(vals[i])
		acc, fresh := cells.Next(i, hashes, k, struct{}{})
		if fresh && r.a.New != nil {
			*acc = r.a.New()
		}
		add(acc, vals[i])
		out[i] = KeyValue[K, Out]{k, result(acc)}
	}
	r.cursor.Leave()
	r.batch.Times = b.Times
	return r.out.Send(&r.batch)
}
