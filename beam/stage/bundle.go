package stage

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// bundle is one bundle's life, over all tries.
type bundle struct {
	of *work
	// input is kept for another try.
	input    []piece
	elements int
	bytes    int
	started  flow.Time
	tries    int // with the one under way
	try      *try
	// kept is the output that has not left, and keptBytes how much that is. early says that
	// output has left before the end: the bundle cannot be tried again.
	kept      []kept
	keptBytes int
	early     bool
}

// piece is some whole elements, or timers, for one input of a bundle.
type piece struct {
	shard int
	input int // its place among the descriptor's
	data  []byte
}

// kept is a piece of output.
type kept struct {
	outlet int
	chunk  Chunk
}

// begin opens a bundle.
func (o *stage) begin(of *work) error {
	r := &bundle{of: of, started: o.Task.Now()}
	if err := o.startTry(r); err != nil {
		return err
	}
	o.open = r
	o.Task.WakeAt(o, r.started.Add(o.opt.BundleAge))
	return nil
}

// startTry begins a try of the bundle with a worker that is up.
func (o *stage) startTry(r *bundle) error {
	d, err := r.of.descriptor()
	if err != nil {
		return err
	}
	for {
		w, err := o.worker()
		if err != nil {
			if cause := o.Task.Context().Err(); cause != nil {
				return err // the task has ended, and not the worker's luck
			}
			return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err,
				Message: fmt.Sprintf("stage %q has no worker: %v", o.step.Name, err)}
		}
		t := &try{o: o, of: r.of, w: w, shards: make([]*shard, o.shards)}
		if err := t.begin(0, w, d); err == nil {
			r.tries++
			r.try = t
			for _, p := range o.parts {
				p.begin(t)
			}
			return nil
		}
		// It has ended since it was picked. Its environment notices soon, and bounds how
		// many may follow.
	}
}

// worker is one that is up: the last one where keys have state, which may have cached that, if
// it has nothing else to do.
func (o *stage) worker() (*fnapi.Worker, error) {
	if o.keys != nil && o.keys.cacheTokens[0].worker != nil {
		w := o.keys.cacheTokens[0].worker
		if n, _ := w.Bundles(); n == 0 && w.Err() == nil {
			return w, nil
		}
	}
	return o.opt.Workers.get(o.Task.Context(), o.step.Stage.Environment, o.env)
}

// send sends input, and waits while there is too much under way.
func (o *stage) send(t *try, p piece) error {
	s := t.shard(p.shard)
	if s == nil {
		return nil
	}
	s.full = false
	if s.b.SendTo(p.input, p.data) {
		return nil
	}
	s.full = true
	s.b.Flush()
	return o.wait(func() bool { return !s.full || t.done })
}

// wait runs mail until done.
func (o *stage) wait(done func() bool) error {
	was := o.busy
	o.busy = true
	defer func() { o.busy = was }()
	return o.Task.Yield(done)
}

// finish ends the bundle that is open, if there is one, and then those that the stage's
// parts have input for. Then the watermark goes on.
func (o *stage) finish() error {
	if err := o.end(); err != nil {
		return err
	}
	for {
		for _, p := range o.parts {
			if err := p.feed(o.held, o.Task.Now()); err != nil {
				return err
			}
		}
		if o.open == nil {
			break
		}
		if err := o.end(); err != nil {
			return err
		}
	}
	return o.settle()
}

// settle goes on between two bundles.
func (o *stage) settle() error {
	if at := o.next(); at != flow.MaxTime {
		o.Task.WakeAt(o, at)
	}
	if o.ended && o.batchMode && o.next() == flow.MaxTime {
		// In batch mode that is the commit as well: what has been put out is kept for those
		// behind, and no epoch says more.
		o.finalizations.barrier(flow.Barrier{Kind: flow.BarrierFinal})
		o.finalize(0)
	}
	return o.pass()
}

// end ends the bundle that is open, if there is one, and sends on what came out.
func (o *stage) end() error {
	r := o.open
	if r == nil {
		return nil
	}
	o.busy = true
	defer func() { o.busy = false }()
	for {
		t := r.try
		for _, s := range t.shards {
			if s != nil {
				s.b.CloseInput()
			}
		}
		if err := o.await(t); err != nil {
			return err
		}
		if t.err == nil {
			return o.endWell(r)
		}
		if err := o.retry(r); err != nil {
			return err
		}
	}
}

// await waits for the end of a try that has all its input.
func (o *stage) await(t *try) error {
	if o.splittable != nil {
		return o.splittable.await(t)
	}
	return o.wait(func() bool { return t.done })
}

// endWell ends a bundle that its worker has ended well.
func (o *stage) endWell(r *bundle) error {
	if err := o.flushKept(r); err != nil {
		return err
	}
	for _, p := range o.parts {
		if err := p.end(r.try); err != nil {
			return err
		}
	}
	for _, s := range r.try.shards {
		if s == nil {
			continue
		}
		if s.result.Finalize {
			o.finalizations.add(s.b, o.Log)
		}
		o.counts.add(append(s.result.Metrics, s.dropped()...))
	}
	o.open = nil
	return nil
}

// retry begins the next try of a bundle that has failed, with all of its input.
func (o *stage) retry(r *bundle) error {
	err := r.try.err
	what := fmt.Sprintf("stage %q: a bundle of %d elements", o.step.Name, r.elements)
	if r.early {
		return &flow.Failure{Domain: o.fault(err), Retryable: true, Cause: err,
			Message: fmt.Sprintf("%s failed after %d bytes of its output had been sent downstream; the job resumes from its last checkpoint: %v", what, o.opt.Output, err)}
	}
	if r.tries >= o.opt.Tries {
		return &flow.Failure{Domain: flow.DomainUser, Cause: errors.Join(err, operator.ErrUser),
			Message: fmt.Sprintf("%s failed %d times; the last error: %v", what, r.tries, err)}
	}
	o.Log.Warn("a bundle failed; retrying", "stage", o.step.Name, "elements", r.elements, "try", r.tries, "error", err)
	o.Metrics.Retries.Add(1)
	r.kept = nil
	r.keptBytes = 0
	if o.keys != nil {
		o.keys.dropCacheTokens()
	}
	if err := o.startTry(r); err != nil {
		return err
	}
	for i := range r.input {
		if err := o.send(r.try, r.input[i]); err != nil || r.try.done {
			return err
		}
	}
	return nil
}

// fault is whose fault a bundle's failure is: of a worker that is gone nobody knows.
func (o *stage) fault(err error) flow.Domain {
	var e *fnapi.Error
	if errors.As(err, &e) && e.Lost {
		return flow.DomainExternal
	}
	return flow.DomainUser
}
