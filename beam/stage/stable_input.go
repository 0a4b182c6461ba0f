package stage

import (
	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// stableInput implements RequiresStableInput, for a DoFn with external side effects that must see exactly the same
// elements when it is retried. It runs upstream of the stage, and buffers elements in keyed state until the checkpoint
// that contains them has completed. Its output is therefore the same after any failure.
type stableInput struct {
	operator.Base
	out    operator.Output[Chunk]
	chunks windowBuffers
	// uncommitted has the buffers of checkpoints that have not completed. open is the number of the current buffer.
	uncommitted []epochBuffer
	open        int64
	// input and output are the watermarks.
	input, output flow.Time
}

type epochBuffer struct {
	epoch flow.Epoch
	w     window.Window
}

// epochWindow returns the window under which buffer n is stored.
func epochWindow(n int64) window.Window { return window.Span(window.Time(n), window.Time(n+1)) }

// stableInput routes a collection through a stableInput operator for one stage.
func (b *builder) stableInput(s *translate.Step, c *translate.Collection) *translate.Collection {
	o := b.add(&graph.Operator{
		Name: s.Name + "/stable input", Kind: "stable input", Inputs: []graph.Input{b.input(c)}, Outputs: []graph.Output{chunks(c.Name)},
		NoChain: true, // see builder.run
		Impl:    &operator.Impl{New: func() operator.Operator { return &stableInput{input: flow.MinTime, output: flow.MinTime} }},
	})
	held := *c
	held.ID = c.ID + "/stable for " + s.Name
	b.setProducer(o, []string{held.ID}, graph.Forward)
	return &held
}

func (o *stableInput) Inlet(flow.Port) any { return o }

func (o *stableInput) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *stableInput) Open(ctx *operator.Context) error {
	o.Context = ctx
	o.out.Metrics = ctx.Metrics
	if err := o.chunks.open(ctx, "stable input"); err != nil {
		return err
	}
	for _, w := range o.chunks.windows(func(window.Window) bool { return true }) {
		o.uncommitted = append(o.uncommitted, epochBuffer{ctx.Restored, w}) // they were restored from a completed checkpoint
		o.open = max(o.open, int64(w.Start)+1)
	}
	if len(o.uncommitted) > 0 {
		ctx.Task.WakeAt(o, ctx.Task.Now())
	}
	return nil
}

// ProcessingTime releases the restored buffers. It is called once, after a restore that found any.
func (o *stableInput) ProcessingTime(flow.Time) error { return o.Committed(o.Restored) }

// Receive buffers chunks, with a hold at the input watermark: only late elements are earlier.
func (o *stableInput) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, c := range b.Values {
		o.chunks.add(o.chunks.first, epochWindow(o.open), c.Data, c.Count, coder.MillisOf(o.input))
	}
	return nil
}

// Watermark holds the watermark back for buffered elements.
func (o *stableInput) Watermark(t flow.Time) (flow.Time, error) {
	o.input = t
	return o.outputWatermark(), nil
}

func (o *stableInput) outputWatermark() flow.Time {
	o.output = max(o.output, min(o.input, o.chunks.hold().Time()))
	return o.output
}

// Barrier assigns the current buffer to the barrier's checkpoint.
func (o *stableInput) Barrier(b flow.Barrier) ([]byte, error) {
	if w := epochWindow(o.open); o.chunks.buffers[w] != nil {
		o.uncommitted = append(o.uncommitted, epochBuffer{b.Epoch, w})
		o.open++
	}
	return nil, nil
}

// Committed emits the buffers of all checkpoints up to e.
func (o *stableInput) Committed(e flow.Epoch) error {
	done := 0
	var b flow.Batch[Chunk]
	for _, p := range o.uncommitted {
		if p.epoch > e {
			break
		}
		err := o.chunks.read(p.w, func(c Chunk) error {
			b.Values = append(b.Values[:0], c)
			return o.out.Send(&b)
		})
		if err != nil {
			return err
		}
		o.chunks.drop(p.w)
		done++
	}
	if done == 0 {
		return nil
	}
	o.uncommitted = append(o.uncommitted[:0], o.uncommitted[done:]...)
	return o.Task.Advance(o, o.outputWatermark())
}

// Holding reports whether elements await a checkpoint, in which case the task must not finish.
func (o *stableInput) Holding() bool { return len(o.chunks.buffers) > 0 }
