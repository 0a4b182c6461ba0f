package batch

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// NewReduce returns the batch-mode implementation of a reduce, which emits the final result of each key once. f need
// not be associative, so there is no pre-aggregation before the exchange.
func NewReduce[K comparable, T any](key operator.Key[T, K], f func(acc, v T) T) *operator.BatchImpl {
	return folding(key, func(p *Part[T], fresh bool, v *T, t flow.Time) {
		p.At = stampOf(t)
		if fresh {
			p.Acc = *v
		} else {
			p.Acc = f(p.Acc, *v)
		}
	}, func(_ K, p *Part[T]) (T, flow.Time) { return p.Acc, timeOf(p.At) })
}

// folding is an operator that folds the records of each key in their order.
func folding[K comparable, In, A, Out any](key operator.Key[In, K], add func(acc *A, fresh bool, v *In, t flow.Time),
	result func(k K, acc *A) (Out, flow.Time)) *operator.BatchImpl {
	return &operator.BatchImpl{Steps: true, New: func() operator.Operator {
		return &folder[K, In, A, Out]{grouped: grouped[K, In, A, Out]{base: base[In, Out]{hash: key.Hash}, result: result}, key: key.Of, add: add}
	}}
}

type folder[K comparable, In, A, Out any] struct {
	grouped[K, In, A, Out]
	key    func(In) K
	add    func(acc *A, fresh bool, v *In, t flow.Time)
	groups *Folder[K, In, A]
}

func (o *folder[K, In, A, Out]) Inlet(flow.Port) any { return o }

// Open makes the groups.
func (o *folder[K, In, A, Out]) Open(ctx *operator.Context) (err error) {
	const what = "the folding of spilled records"
	o.open(ctx, func() error { return o.sendResults(what, o.groups.Emit) })
	o.step = func() error { return o.sendResults(what, o.groups.emitStep) }
	o.groups, err = NewFolder(FolderOptions[K, In, A]{Key: o.key, Add: o.add,
		Memory: ctx.Batch.Memory, FS: ctx.Batch.FS, Dir: ctx.Batch.Dir})
	return err
}

// Receive folds what it can, and keeps the rest.
func (o *folder[K, In, A, Out]) Receive(b *flow.Batch[In]) error {
	hashes := o.enter(b)
	ctx := o.Task.Context()
	for i := range b.Values {
		o.cursor.I = i
		if err := o.groups.Add(ctx, hashes[i], &b.Values[i], b.Time(i)); err != nil {
			return err
		}
	}
	o.cursor.Leave()
	return nil
}

// Close removes the files.
func (o *folder[K, In, A, Out]) Close() error {
	if o.groups == nil {
		return nil
	}
	return o.groups.Close()
}
