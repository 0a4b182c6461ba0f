package stage

import (
	"errors"
	"fmt"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// stageSpec is the configuration that all subtasks of a stage share.
type stageSpec struct {
	opt        *Options
	id         flow.OperatorID
	step       *translate.Step
	bundle     *translate.Bundle
	env        *pipepb.Environment
	from       *translate.Collection // the main input
	sides      []*sidePort
	lazyGroups bool           // large groups arrive as state-backed iterables
	coders     []*coder.Coder // the windowed value coders, by outlet
	outlets    map[string]int // by data sink transform id
	shards     int            // per attempt
	// strategy is the input's windowing strategy. It is set only for a keyed stage.
	strategy *window.Strategy
	// splits says that the first transform is a splittable DoFn. truncate is the spec of the bundle that truncates its
	// restrictions, or nil if the SDK cannot truncate.
	splits   bool
	truncate *stageSpec
	// testClock says that a TestStream drives the job's clock.
	testClock bool

	once sync.Once
	desc *fnapi.Descriptor
	err  error
}

// descriptor returns the stage's bundle descriptor. It is built lazily, because the services' address is not known when
// a graph is only inspected.
func (w *stageSpec) descriptor() (*fnapi.Descriptor, error) {
	w.once.Do(func() {
		d := w.bundle.Descriptor(string(w.id), w.opt.Workers.services.Endpoint())
		w.desc, w.err = fnapi.NewDescriptor(w.step.Name, d)
	})
	return w.desc, w.err
}

// stage is the operator that runs a fused stage: it sends its input to SDK workers in bundles.
//
// It has at most one open bundle, and ends that bundle before each barrier. A checkpoint therefore covers only whole
// bundles, and never needs state from a worker. The output watermark is held while a bundle is open, so that the
// bundle's output does not become late. See bundle for retries.
type stage struct {
	operator.Base
	*stageSpec
	outs     []operator.Output[Chunk]
	features []feature
	// sides, keys and splittable are also in features. Each is nil if the stage lacks that feature.
	sides       *sideInputs
	largeGroups *largeGroups // also a feature; nil if groups arrive whole
	keys        *keyedState
	splittable  *splittable
	// open is the open bundle, or nil.
	open *bundle
	// busy says that a call is waiting for the worker, so nested calls from the mailbox must not end the bundle.
	busy bool
	// outputWatermark is the last emitted watermark. inputWatermark may be ahead of it while a bundle is open.
	outputWatermark, inputWatermark flow.Time
	ended                           bool // all input has ended
	// clockFrozen says that a TestStream drives the job's clock and has not released it, so processing-time timers wait
	// for it. clockSeen says that a barrier has carried the TestStream's time; the next barrier without a time releases
	// the clock.
	clockFrozen, clockSeen bool
	// sending says that output is being sent downstream. Meanwhile the worker's events stay in the queue, where their
	// bytes count against its budget.
	sending       bool
	mail          func() error
	batch         flow.Batch[Chunk]
	finalizations finalizations
	counts        epochMetrics
	// batchMode says that the job runs in batch mode, without checkpoints.
	batchMode bool
}

func newStage(w *stageSpec) *stage {
	o := &stage{stageSpec: w, outs: make([]operator.Output[Chunk], len(w.coders)), outputWatermark: flow.MinTime, inputWatermark: flow.MinTime, clockFrozen: w.testClock, counts: epochMetrics{all: w.opt.Metrics}}
	if w.strategy != nil {
		o.keys = newKeyedState(o)
		o.features = append(o.features, o.keys)
	}
	if w.splits {
		o.splittable = &splittable{o: o, source: w.bundle.Source}
		o.features = append(o.features, o.splittable)
	}
	if len(w.sides) > 0 {
		o.sides = newSides(o)
		o.features = append(o.features, o.sides)
	}
	if w.lazyGroups {
		o.largeGroups = &largeGroups{o: o}
		o.features = append(o.features, o.largeGroups)
	}
	return o
}

// newBatchStage returns a stage for batch mode.
func newBatchStage(w *stageSpec) *stage {
	o := newStage(w)
	o.batchMode = true
	return o
}

func (o *stage) Inlet(p flow.Port) any {
	switch {
	case p == 0 && o.keys != nil:
		return o.keys
	case p == 0:
		return o
	case o.sides != nil && int(p) <= len(o.sides.inputs):
		return o.sides.inputs[p-1]
	}
	return nil
}

// Aside reports whether p is a side input port.
func (o *stage) Aside(p flow.Port) bool { return p > 0 }

// AsideFirst makes the task read side inputs first in batch mode.
func (o *stage) AsideFirst() bool { return o.batchMode }

// AsideWatermark receives the watermark of a side input.
func (o *stage) AsideWatermark(p flow.Port, t flow.Time) error { return o.sides.advance(p, t) }

func (o *stage) Outlet(p flow.Outlet) operator.Attacher {
	if int(p) >= len(o.outs) {
		return nil
	}
	return &o.outs[p]
}

func (o *stage) Open(ctx *operator.Context) error {
	d, err := o.descriptor()
	if err != nil {
		return err
	}
	for i := range o.outs {
		o.outs[i].Metrics = ctx.Metrics
	}
	o.mail = func() error { return o.attribute(o.handleMail()) }
	if err := o.Base.Open(ctx); err != nil {
		return err
	}
	if o.keys != nil {
		if err := o.keys.open(d.Inputs()); err != nil {
			return err
		}
	}
	if o.splittable != nil {
		if err := o.splittable.open(ctx); err != nil {
			return err
		}
	}
	if o.sides != nil {
		return o.sides.open(ctx)
	}
	return nil
}

// handleMail handles the queued events from the worker.
func (o *stage) handleMail() error {
	if err := o.drain(); err != nil || o.splittable == nil {
		return err
	}
	return o.splittable.step()
}

// Receive puts chunks into the bundle.
func (o *stage) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		c := b.Values[i]
		if c.Values {
			if err := o.largeGroups.store(c); err != nil {
				return err
			}
			continue
		}
		if c.Rest != "" {
			o.largeGroups.used = append(o.largeGroups.used, c.Rest)
		}
		if o.sides != nil {
			var err error
			if c, err = o.sides.admit(c); err != nil {
				return err
			}
			if c.Count == 0 {
				continue
			}
		}
		if err := o.take(piece{data: c.Data}, int(c.Count)); err != nil {
			return err
		}
	}
	return nil
}

// take puts a piece of count elements into the bundle, and ends the bundle if it is full.
func (o *stage) take(p piece, count int) error {
	if o.splittable != nil {
		return o.splittable.receive(Chunk{Data: p.data, Count: int32(count)})
	}
	if err := o.put(p, count); err != nil {
		return err
	}
	if r := o.open; r.attempt.done || r.elements >= o.opt.BundleElements || r.bytes >= o.opt.BundleBytes {
		return o.finish()
	}
	return nil
}

// put puts a piece into the open bundle, and opens one if necessary.
func (o *stage) put(p piece, count int) error {
	if o.open == nil {
		if err := o.begin(o.stageSpec); err != nil {
			return err
		}
	}
	r := o.open
	r.input = append(r.input, p)
	r.elements += count
	r.bytes += len(p.data)
	return o.send(r.attempt, p)
}

// Watermark holds t back while a bundle is open, because the bundle's output may be earlier than t.
func (o *stage) Watermark(t flow.Time) (flow.Time, error) {
	o.inputWatermark = t
	if o.open != nil && (t != flow.MaxTime || o.splittable != nil) {
		return o.outputWatermark, nil
	}
	err := o.finish()
	return o.outputWatermark, err
}

// advanceWatermark advances the output watermark as far as the features' holds allow. It never decreases.
func (o *stage) advanceWatermark() error {
	t := o.inputWatermark
	for _, p := range o.features {
		t = min(t, p.hold())
	}
	if t <= o.outputWatermark {
		return nil
	}
	o.outputWatermark = t
	return o.Task.Advance(o, t)
}

// Holding reports whether a bundle is open.
func (o *stage) Holding() bool { return o.open != nil }

// Plans reports whether the stage has residuals or, after all input has ended, pending processing-time work.
func (o *stage) Plans() bool {
	return o.splittable != nil && o.splittable.residuals.len() > 0 || o.ended && o.next() != flow.MaxTime
}

// Idle ends the bundle, because no more input is available.
func (o *stage) Idle() error {
	if o.open == nil || o.busy || o.sending {
		return nil
	}
	if o.splittable != nil {
		o.splittable.close()
		return nil
	}
	return o.finish()
}

// ProcessingTime ends a bundle that has reached Options.BundleAge, or that delays due timers.
func (o *stage) ProcessingTime(now flow.Time) error {
	if o.splittable != nil {
		return o.splittable.tick(now)
	}
	if next := o.next(); now < next {
		o.Task.WakeAt(o, next)
		return nil
	}
	return o.finish()
}

// next returns the processing time at which the stage next has work, or flow.MaxTime.
func (o *stage) next() flow.Time {
	at := flow.MaxTime
	if o.open != nil {
		at = o.open.started.Add(o.opt.BundleAge)
	}
	if o.sides.replaying() {
		return at // timers and residuals wait for the replay
	}
	for _, p := range o.features {
		at = min(at, p.wake())
	}
	return at
}

// Barrier ends the bundle, so that nothing is in flight in a checkpoint.
func (o *stage) Barrier(b flow.Barrier) ([]byte, error) {
	o.clockSeen = o.clockSeen || b.Clock != 0
	o.clockFrozen = o.testClock && (b.Clock != 0 || !o.clockSeen)
	if err := o.finish(); err != nil {
		return nil, err
	}
	o.finalizations.barrier(b)
	if o.keys != nil {
		o.keys.marks.Save(o.keys.input.Time())
	}
	return o.counts.barrier()
}

// EndInput ends the last bundle, unless the stage is splittable, whose bundle may take long. Processing-time timers
// then fire. Work that is scheduled for later runs at its time: see Plans.
func (o *stage) EndInput(p flow.Port) error {
	if p != 0 {
		return nil // a side input has ended
	}
	o.ended = true
	if o.open != nil && o.splittable != nil {
		return nil
	}
	return o.finish()
}

// Committed finalises the bundles of a completed checkpoint.
func (o *stage) Committed(e flow.Epoch) error {
	o.finalize(e)
	return nil
}

func (o *stage) finalize(e flow.Epoch) {
	o.finalizations.committed(o.Task.Context(), e, func(err error) {
		if err != nil {
			o.Log.Warn("a worker could not finalise a bundle", "stage", o.step.Name, "error", err)
		}
	})
}

// Close abandons the open bundle.
func (o *stage) Close() (err error) {
	if o.open != nil {
		err = o.open.attempt.abandon(fmt.Errorf("stage %q: its task has ended", o.step.Name))
		o.open = nil
	}
	if o.largeGroups != nil {
		err = errors.Join(err, o.largeGroups.close())
	}
	return err
}

// attribute adds this operator to an error from the mailbox. Such an error does not pass through the operator chain,
// which would otherwise do so.
func (o *stage) attribute(err error) error {
	if err == nil {
		return nil
	}
	f := *flow.FailureOf(err)
	f.Operator = o.Operator
	f.Name = o.Name
	return &f
}
