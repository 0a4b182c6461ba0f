package operator

import "github.com/weirflow/weir/flow"

// NewFilterMap returns an operator that transforms each record into one record or drops it. f reads the input and
// writes the output in place in their batches; the output initially holds leftovers from an earlier call. Unlike
// [NewFlatMap], it does not copy records with more than four fields.
func NewFilterMap[In, Out any](f func(in *In, out *Out) bool) Operator {
	return &filterMapper[In, Out]{f: f}
}

type filterMapper[In, Out any] struct {
	one[In, Out]
	f     func(*In, *Out) bool
	batch flow.Batch[Out]
}

func (o *filterMapper[In, Out]) Inlet(flow.Port) any { return o }

func (o *filterMapper[In, Out]) Receive(b *flow.Batch[In]) error {
	o.enter(b)
	in, f := b.Values, o.f
	picked := pickInto(&o.batch, b.Times, len(in))
	for i := range in {
		o.cursor.I = i
		if f(&in[i], picked.next()) {
			picked.take(i)
		}
	}
	o.cursor.Leave()
	if !picked.done() {
		return nil
	}
	return o.out.Send(&o.batch)
}

// picks fills an operator's own batch with records that are made in place of others, not
// of all.
type picks[T any] struct {
	batch *flow.Batch[T]
	vals  []T
	times []flow.Time // of the others
	n     int
}

// pickInto begins a batch of at most most records.
func pickInto[T any](b *flow.Batch[T], times []flow.Time, most int) picks[T] {
	b.Times = b.Times[:0]
	return picks[T]{batch: b, vals: column(b, most), times: times}
}

// next is where the next record is made.
func (p *picks[T]) next() *T { return &p.vals[p.n] }

// take keeps it, with the time of record i of the others.
func (p *picks[T]) take(i int) {
	p.n++
	if len(p.times) > 0 {
		p.batch.Times = append(p.batch.Times, p.times[i])
	}
}

// done ends the batch, and reports whether there is anything in it.
func (p *picks[T]) done() bool {
	p.batch.Values = p.vals[:p.n]
	return p.n > 0
}
