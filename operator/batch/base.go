package batch

import (
	"context"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle/spill"
)

// base is what the operators here share: they take records of In at port 0, and send Out
// when all of them have come.
type base[In, Out any] struct {
	operator.Base
	out    operator.Output[Out]
	cursor operator.Cursor
	hash   operator.HashFunc[In]
	hashes []flow.Hash
	batch  flow.Batch[Out]
	// finish sends the results; it is called once. step, where set, may send those of keys of which
	// no more comes.
	finish   func() error
	step     func() error
	finished bool
}

func (b *base[In, Out]) open(ctx *operator.Context, finish func() error) {
	b.Context = ctx
	b.finish = finish
	b.out.Metrics = ctx.Metrics
}

// Outlet returns the results.
func (b *base[In, Out]) Outlet(o flow.Outlet) operator.Attacher {
	if o == 0 {
		return &b.out
	}
	return nil
}

// enter begins a batch.
func (b *base[In, Out]) enter(in *flow.Batch[In]) []flow.Hash {
	b.Metrics.RecordsIn.Add(int64(len(in.Values)))
	b.hashes = b.hashes[:0]
	hashes := operator.HashesOf(in, b.hash, b.hashes)
	if len(in.Hashes) != len(in.Values) {
		b.hashes = hashes
	}
	operator.Enter(&b.cursor, in)
	return hashes
}

// Failing tells the record in hand.
func (b *base[In, Out]) Failing() string { return b.cursor.Failing() }

// Watermark sends the results at the end of time. Until then event time stands still
// for the operators behind, as what they are sent may have any.
func (b *base[In, Out]) Watermark(t flow.Time) (flow.Time, error) {
	if t < flow.MaxTime {
		if b.step != nil && spill.IsStep(t) {
			return flow.MinTime, b.step()
		}
		return flow.MinTime, nil
	}
	return t, b.end()
}

// EndInput sends the results of an input that was ended before its time.
func (b *base[In, Out]) EndInput(flow.Port) error { return b.end() }

func (b *base[In, Out]) end() error {
	if b.finished {
		return nil
	}
	b.finished = true
	return b.finish()
}

// note describes what is done with records that are not in hand any more.
func note(what string) func() string { return func() string { return what } }

// grouped is the base of an operator that holds an accumulator for each key, and sends one result for each.
type grouped[K comparable, In, A, Out any] struct {
	base[In, Out]
	result  func(k K, acc *A) (Out, flow.Time)
	results operator.Cursor
}

// sendResults sends the results of the groups that emit passes on. what describes the work that emit does in between.
func (g *grouped[K, In, A, Out]) sendResults(what string, emit func(context.Context, func(*flow.Batch[operator.KeyValue[K, A]]) error) error) error {
	g.cursor.EnterNote(note(what))
	err := emit(g.Task.Context(), func(b *flow.Batch[operator.KeyValue[K, A]]) error {
		g.batch.Truncate()
		operator.Enter(&g.results, b)
		for i := range b.Values {
			g.results.I = i
			out, t := g.result(b.Values[i].Key, &b.Values[i].Value)
			g.batch.Append(out, t)
		}
		g.results.Leave()
		err := g.out.Send(&g.batch)
		g.batch.Reset()
		return err
	})
	g.cursor.LeaveNote()
	return err
}

// Failing describes the current group or record.
func (g *grouped[K, In, A, Out]) Failing() string {
	if s := g.results.Failing(); s != "" {
		return s
	}
	return g.cursor.Failing()
}
