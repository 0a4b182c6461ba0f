package operator

import "github.com/weirflow/weir/flow"

// NewUpdate returns an operator that modifies each record in place. It is a faster alternative to [NewMap] for large
// records: only the batch as a whole is copied, whereas a function from T to T copies each record with more than four
// fields twice.
func NewUpdate[T any](f func(*T)) Operator { return &updater[T]{f: f} }

type updater[T any] struct {
	one[T, T]
	f     func(*T)
	batch flow.Batch[T]
}

func (u *updater[T]) Inlet(flow.Port) any { return u }

func (u *updater[T]) Receive(b *flow.Batch[T]) error {
	u.enter(b)
	// The batch is lent, and others may be reading it.
	u.batch.Values = append(u.batch.Values[:0], b.Values...)
	out, f := u.batch.Values, u.f
	for i := range out {
		u.cursor.I = i
		f(&out[i])
	}
	u.cursor.Leave()
	u.batch.Times = b.Times
	return u.out.Send(&u.batch)
}
