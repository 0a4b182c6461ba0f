package operator

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// The state names of NewDistinct and NewTopN. They are persisted in checkpoints.
const (
	DistinctState = "seen"
	TopNState     = "top"
)

// NewDistinct returns an operator that emits only the first record of each key.
func NewDistinct[K comparable, T any](key Key[T, K]) Operator {
	return &distinct[K, T]{hasher: hasher[T, K]{key: key}}
}

type distinct[K comparable, T any] struct {
	one[T, T]
	hasher[T, K]
	cells *state.Cells[K, struct{}, bool]
	batch flow.Batch[T]
}

func (d *distinct[K, T]) Inlet(flow.Port) any { return d }

func (d *distinct[K, T]) Open(ctx *Context) (err error) {
	if err := d.one.Open(ctx); err != nil {
		return err
	}
	d.cells, err = state.NewCells[K, struct{}, bool](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: DistinctState})
	return err
}

func (d *distinct[K, T]) Receive(b *flow.Batch[T]) error {
	d.enter(b)
	hashes := d.hashes(b)[:len(b.Values)]
	d.batch.Truncate()
	for i := range b.Values {
		d.cursor.I = i
		if seen, fresh := d.cells.Next(i, hashes, d.key.Of(b.Values[i]), struct{}{}); fresh {
			*seen = true
			d.batch.Append(b.Values[i], b.Time(i))
		}
	}
	d.cursor.Leave()
	if len(d.batch.Values) == 0 {
		return nil
	}
	return d.out.Send(&d.batch)
}

// Ranking holds the top records of a key, best first.
type Ranking[K, T any] struct {
	Key K
	Top []T
}

// NewTopN returns an operator that maintains the top n records of each key, and emits all of them whenever a record
// enters the ranking. less(a, b) reports whether a ranks before b; among equal records, the earlier one ranks first. n
// must be at least 1.
func NewTopN[K comparable, T any](key Key[T, K], n int, less func(a, b T) bool) Operator {
	return &topN[K, T]{hasher: hasher[T, K]{key: key}, n: n, less: less}
}

type topN[K comparable, T any] struct {
	one[T, Ranking[K, T]]
	hasher[T, K]
	n     int
	less  func(a, b T) bool
	cells *state.Cells[K, struct{}, []T]
	batch flow.Batch[Ranking[K, T]]
}

func (o *topN[K, T]) Inlet(flow.Port) any { return o }

func (o *topN[K, T]) Open(ctx *Context) (err error) {
	if err := o.one.Open(ctx); err != nil {
		return err
	}
	o.cells, err = state.NewCells[K, struct{}, []T](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: TopNState})
	return err
}

func (o *topN[K, T]) Receive(b *flow.Batch[T]) error {
	o.enter(b)
	hashes := o.hashes(b)[:len(b.Values)]
	o.batch.Truncate()
	for i := range b.Values {
		o.cursor.I = i
		k := o.key.Of(b.Values[i])
		top, _ := o.cells.Ref(hashes[i], k, struct{}{})
		if Rank(top, o.n, b.Values[i], o.less) >= 0 {
			// Whoever receives the ranking may keep it, so it gets its own copy.
			o.batch.Append(Ranking[K, T]{k, append([]T(nil), *top...)}, b.Time(i))
		}
	}
	o.cursor.Leave()
	if len(o.batch.Values) == 0 {
		return nil
	}
	err := o.out.Send(&o.batch)
	o.batch.Reset()
	return err
}
