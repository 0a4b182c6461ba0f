package operator

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// ScanState is the state name of NewScan. It is persisted in checkpoints.
const ScanState = "scan"

// NewScan returns a stateful map operator, which calls f for each record with the state of its key. f modifies the
// state, reads the record and writes the result, all in place, and returns false if there is no result. The state
// starts as the zero value; the result initially holds leftovers from an earlier call.
func NewScan[K comparable, S, In, Out any](key Key[In, K], f func(s *S, in *In, out *Out) bool) Operator {
	return &scanner[K, S, In, Out]{hasher: hasher[In, K]{key: key}, f: f}
}

type scanner[K comparable, S, In, Out any] struct {
	one[In, Out]
	hasher[In, K]
	f     func(*S, *In, *Out) bool
	cells *state.Cells[K, struct{}, S]
	batch flow.Batch[Out]
}

func (o *scanner[K, S, In, Out]) Inlet(flow.Port) any { return o }

func (o *scanner[K, S, In, Out]) Open(ctx *Context) (err error) {
	if err := o.one.Open(ctx); err != nil {
		return err
	}
	o.cells, err = state.NewCells[K, struct{}, S](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: ScanState})
	return err
}

func (o *scanner[K, S, In, Out]) Receive(b *flow.Batch[In]) error {
	o.enter(b)
	in := b.Values
	hashes := o.hashes(b)[:len(in)]
	picked := pickInto(&o.batch, b.Times, len(in))
	of := o.key.Of
	f := o.f
	cells := o.cells
	for i := range in {
		o.cursor.I = i
		s, _ := cells.Next(i, hashes, of(in[i]), struct{}{})
		if f(s, &in[i], picked.next()) {
			picked.take(i)
		}
	}
	o.cursor.Leave()
	if !picked.done() {
		return nil
	}
	return o.out.Send(&o.batch)
}
