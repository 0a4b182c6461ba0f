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

// work is what all subtasks of a stage share.
type work struct {
	opt        *Options
	id         flow.OperatorID
	step       *translate.Step
	bundle     *translate.Bundle
	env        *pipepb.Environment
	from       *translate.Collection // the input
	sides      []*sidePort
	lazyGroups bool           // large groups come without their values
	coders     []*coder.Coder // of whole elements, by outlet
	outlets    map[string]int // by the transform that stands for the runner
	shards     int            // of a try
	// strategy is that of the input's windows, of a stage with state or timers.
	strategy *window.Strategy
	// splits says that the first transform can be split; truncate is the work that ends what
	// it splits, nil where workers can't.
	splits   bool
	truncate *work
	// testClock says that a test stream drives the job's clock.
	testClock bool

	once sync.Once
	desc *fnapi.Descriptor
	err  error
}

// descriptor is what workers are told of the stage. It is made when it is first needed:
// where the services are is not known where a graph is only looked at.
func (w *work) descriptor() (*fnapi.Descriptor, error) {
	w.once.Do(func() {
		d := w.bundle.Descriptor(string(w.id), w.opt.Workers.services.Endpoint())
		w.desc, w.err = fnapi.NewDescriptor(w.step.Name, d)
	})
	return w.desc, w.err
}

// stage has workers run the user's code on what comes in, in bundles.
type stage struct {
	operator.Base
	*work
	outs  []operator.Output[Chunk]
	parts []part
	// sides, keys and sdf are among the parts: nil where there are no side inputs, where the
	// input does not come by key, and where nothing can be split.
	sides       *sideInputs
	largeGroups *largeGroups // a part as well, nil where groups come whole
	keys        *keys
	splittable  *splittable
	// open is the bundle under way, or nil.
	open *bundle
	// busy says that a call here waits for the worker: it is not to end the bundle.
	busy bool
	// passed is the watermark that was passed on, held the one that waits for the bundle.
	passed, held flow.Time
	ended        bool // all input has
	// stands says that a test stream drives the job's clock, and has not let it go: timers in processing time wait for it.
	// Its first barriers with a time come before the last one without.
	clockStands, clockStood bool
	// sending says that output is on its way to the operators behind: what comes from the
	// worker meanwhile stays where its bytes are counted.
	sending       bool
	mail          func() error
	batch         flow.Batch[Chunk]
	finalizations finalizations
	counts        epochMetrics
	// batchMode says that no epoch comes: the job is in batch mode.
	batchMode bool
}

func newStage(w *work) *stage {
	o := &stage{work: w, outs: make([]operator.Output[Chunk], len(w.coders)), passed: flow.MinTime, held: flow.MinTime, clockStands: w.testClock, counts: epochMetrics{all: w.opt.Metrics}}
	if w.strategy != nil {
		o.keys = newKeys(o)
		o.parts = append(o.parts, o.keys)
	}
	if w.splits {
		o.splittable = &splittable{o: o, source: w.bundle.Source}
		o.parts = append(o.parts, o.splittable)
	}
	if len(w.sides) > 0 {
		o.sides = newSides(o)
		o.parts = append(o.parts, o.sides)
	}
	if w.lazyGroups {
		o.largeGroups = &largeGroups{o: o}
		o.parts = append(o.parts, o.largeGroups)
	}
	return o
}

// newBatchStage makes a stage of batch mode.
func newBatchStage(w *work) *stage {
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

// Aside says that side inputs stand aside.
func (o *stage) Aside(p flow.Port) bool { return p > 0 }

// AsideFirst has them read first in batch mode.
func (o *stage) AsideFirst() bool { return o.batchMode }

// AsideWatermark tells how far a side input has come.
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
	o.mail = func() error { return o.blamed(o.handleMail()) }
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

// handleMail takes what has come from a worker.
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
			if err := o.largeGroups.keep(c); err != nil {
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

// take puts a piece of so many elements into the bundle, and ends it if it is full.
func (o *stage) take(p piece, count int) error {
	if o.splittable != nil {
		return o.splittable.receive(Chunk{Data: p.data, Count: int32(count)})
	}
	if err := o.put(p, count); err != nil {
		return err
	}
	if r := o.open; r.try.done || r.elements >= o.opt.BundleElements || r.bytes >= o.opt.BundleBytes {
		return o.finish()
	}
	return nil
}

// put puts a piece into the bundle that is open, or begins one.
func (o *stage) put(p piece, count int) error {
	if o.open == nil {
		if err := o.begin(o.work); err != nil {
			return err
		}
	}
	r := o.open
	r.input = append(r.input, p)
	r.elements += count
	r.bytes += len(p.data)
	return o.send(r.try, p)
}

// Watermark holds t back while a bundle is open: what comes out of it may be before t.
func (o *stage) Watermark(t flow.Time) (flow.Time, error) {
	o.held = t
	if o.open != nil && (t != flow.MaxTime || o.splittable != nil) {
		return o.passed, nil
	}
	err := o.finish()
	return o.passed, err
}

// pass lets the watermark go on as far as the stage's parts allow. It never goes back.
func (o *stage) pass() error {
	t := o.held
	for _, p := range o.parts {
		t = min(t, p.hold())
	}
	if t <= o.passed {
		return nil
	}
	o.passed = t
	return o.Task.Advance(o, t)
}

// Holding reports whether a bundle is open.
func (o *stage) Holding() bool { return o.open != nil }

// Plans reports whether something is left to split, or, when all input has ended, whether
// anything will be due in processing time.
func (o *stage) Plans() bool {
	return o.splittable != nil && o.splittable.residuals.len() > 0 || o.ended && o.next() != flow.MaxTime
}

// Idle ends the bundle, since nothing more is there to be put into it.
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

// ProcessingTime ends a bundle that has become old, or holds up what is due.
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

// next is when the stage has something to do in processing time, flow.MaxTime if it has not.
func (o *stage) next() flow.Time {
	at := flow.MaxTime
	if o.open != nil {
		at = o.open.started.Add(o.opt.BundleAge)
	}
	if o.sides.behind() {
		return at // the rest waits for them
	}
	for _, p := range o.parts {
		at = min(at, p.wake())
	}
	return at
}

// Barrier ends the bundle, so that nothing is under way in any epoch's snapshot.
func (o *stage) Barrier(b flow.Barrier) ([]byte, error) {
	o.clockStood = o.clockStood || b.Clock != 0
	o.clockStands = o.testClock && (b.Clock != 0 || !o.clockStood)
	if err := o.finish(); err != nil {
		return nil, err
	}
	o.finalizations.barrier(b)
	if o.keys != nil {
		o.keys.marks.Save(o.keys.input.Time())
	}
	return o.counts.barrier()
}

// EndInput ends the last bundle, unless that may take long. Timers in processing time fire then; what is left
// undone until a time comes when that has come, see Plans.
func (o *stage) EndInput(p flow.Port) error {
	if p != 0 {
		return nil // of a side input
	}
	o.ended = true
	if o.open != nil && o.splittable != nil {
		return nil
	}
	return o.finish()
}

// Committed tells workers that what they have put out is safe.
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

// Close gives up the bundle that is open.
func (o *stage) Close() (err error) {
	if o.open != nil {
		err = o.open.try.abandon(fmt.Errorf("stage %q: its task has ended", o.step.Name))
		o.open = nil
	}
	if o.largeGroups != nil {
		err = errors.Join(err, o.largeGroups.close())
	}
	return err
}

// blamed says of an error that comes by mail whose it is: it does not come through the
// chain, so nobody else knows.
func (o *stage) blamed(err error) error {
	if err == nil {
		return nil
	}
	f := *flow.FailureOf(err)
	f.Operator = o.Operator
	f.Name = o.Name
	return &f
}
