package stage

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// bundle is a bundle across all its attempts.
//
// A bundle is atomic. Its input is retained, and its output, state changes and timers are buffered until an attempt
// succeeds, so a failed attempt leaves no trace and the retry sees the same input and state. If the buffers exceed
// Options.Output they are flushed early. The bundle can then no longer be retried, and its failure restarts the job
// from the last checkpoint, which preserves exactly-once results. A DoFn's external side effects may be repeated in
// either case.
type bundle struct {
	spec *stageSpec
	// input is retained for retries.
	input    []piece
	elements int
	bytes    int
	started  flow.Time
	attempts int // including the current one
	attempt  *bundleAttempt
	// buffered is the output that has not been emitted, and bufferedBytes its size. flushedEarly says that output or
	// state changes were applied before the bundle ended, so it cannot be retried.
	buffered      []bufferedChunk
	bufferedBytes int
	flushedEarly  bool
}

// piece is a run of whole elements or timers for one input of a bundle.
type piece struct {
	shard int
	input int // index in the descriptor's inputs
	data  []byte
}

// bufferedChunk is a chunk of buffered output.
type bufferedChunk struct {
	outlet int
	chunk  Chunk
}

// begin opens a bundle.
func (o *stage) begin(of *stageSpec) error {
	r := &bundle{spec: of, started: o.Task.Now()}
	if err := o.startAttempt(r); err != nil {
		return err
	}
	o.open = r
	o.Task.WakeAt(o, r.started.Add(o.opt.BundleAge))
	return nil
}

// startAttempt starts an attempt of the bundle on a connected worker.
func (o *stage) startAttempt(r *bundle) error {
	d, err := r.spec.descriptor()
	if err != nil {
		return err
	}
	for {
		w, err := o.worker()
		if err != nil {
			if cause := o.Task.Context().Err(); cause != nil {
				return err // the task was cancelled, which is not a worker failure
			}
			return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err,
				Message: fmt.Sprintf("stage %q has no worker: %v", o.step.Name, err)}
		}
		t := &bundleAttempt{o: o, spec: r.spec, w: w, shards: make([]*shard, o.shards)}
		if err := t.begin(0, w, d); err == nil {
			r.attempts++
			r.attempt = t
			for _, p := range o.features {
				p.begin(t)
			}
			return nil
		}
		// The worker has ended since it was picked. Its pool soon replaces it, and limits the number of restarts.
	}
}

// worker returns a connected worker. A stateful stage prefers its previous worker, if that is idle, because it may have
// cached the state.
func (o *stage) worker() (*fnapi.Worker, error) {
	if o.keys != nil && o.keys.cacheTokens[0].worker != nil {
		w := o.keys.cacheTokens[0].worker
		if n, _ := w.Bundles(); n == 0 && w.Err() == nil {
			return w, nil
		}
	}
	return o.opt.Workers.get(o.Task.Context(), o.step.Stage.Environment, o.env)
}

// send sends input, and waits while the worker applies backpressure.
func (o *stage) send(t *bundleAttempt, p piece) error {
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

// wait runs the task's mailbox until done returns true.
func (o *stage) wait(done func() bool) error {
	was := o.busy
	o.busy = true
	defer func() { o.busy = was }()
	return o.Task.Yield(done)
}

// finish ends the open bundle, if any, and then runs bundles for the work that the stage's features have due. Then it
// advances the watermark.
func (o *stage) finish() error {
	if err := o.end(); err != nil {
		return err
	}
	for {
		for _, p := range o.features {
			if err := p.feed(o.inputWatermark, o.Task.Now()); err != nil {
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
	return o.afterBundle()
}

// afterBundle schedules the next wake-up and advances the watermark. No bundle is open.
func (o *stage) afterBundle() error {
	if at := o.next(); at != flow.MaxTime {
		o.Task.WakeAt(o, at)
	}
	if o.ended && o.batchMode && o.next() == flow.MaxTime {
		// Batch mode has no checkpoints, and the output is retained for downstream stages, so the end of the stage is
		// its commit.
		o.finalizations.barrier(flow.Barrier{Kind: flow.BarrierFinal})
		o.finalize(0)
	}
	return o.advanceWatermark()
}

// end ends the open bundle, if any, retries it if necessary, and emits its output.
func (o *stage) end() error {
	r := o.open
	if r == nil {
		return nil
	}
	o.busy = true
	defer func() { o.busy = false }()
	for {
		t := r.attempt
		for _, s := range t.shards {
			if s != nil {
				s.b.CloseInput()
			}
		}
		if err := o.await(t); err != nil {
			return err
		}
		if t.err == nil {
			return o.commit(r)
		}
		if err := o.retry(r); err != nil {
			return err
		}
	}
}

// await waits for the end of an attempt whose input is closed.
func (o *stage) await(t *bundleAttempt) error {
	if o.splittable != nil {
		return o.splittable.await(t)
	}
	return o.wait(func() bool { return t.done })
}

// commit emits the output and applies the state changes of a bundle that has succeeded.
func (o *stage) commit(r *bundle) error {
	if err := o.flushOutput(r); err != nil {
		return err
	}
	for _, p := range o.features {
		if err := p.end(r.attempt); err != nil {
			return err
		}
	}
	for _, s := range r.attempt.shards {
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

// retry starts the next attempt of a failed bundle and resends all its input, or fails the task if it cannot.
func (o *stage) retry(r *bundle) error {
	err := r.attempt.err
	what := fmt.Sprintf("stage %q: a bundle of %d elements", o.step.Name, r.elements)
	if r.flushedEarly {
		return &flow.Failure{Domain: o.failureDomain(err), Retryable: true, Cause: err,
			Message: fmt.Sprintf("%s failed after %d bytes of its output had been sent downstream; the job resumes from its last checkpoint: %v", what, o.opt.Output, err)}
	}
	if r.attempts >= o.opt.Tries {
		return &flow.Failure{Domain: flow.DomainUser, Cause: errors.Join(err, operator.ErrUser),
			Message: fmt.Sprintf("%s failed %d times; the last error: %v", what, r.attempts, err)}
	}
	o.Log.Warn("a bundle failed; retrying", "stage", o.step.Name, "elements", r.elements, "try", r.attempts, "error", err)
	o.Metrics.Retries.Add(1)
	r.buffered = nil
	r.bufferedBytes = 0
	if o.keys != nil {
		o.keys.dropCacheTokens()
	}
	if err := o.startAttempt(r); err != nil {
		return err
	}
	for i := range r.input {
		if err := o.send(r.attempt, r.input[i]); err != nil || r.attempt.done {
			return err
		}
	}
	return nil
}

// failureDomain attributes a bundle failure to the user's code, unless the worker was lost and the cause is unknown.
func (o *stage) failureDomain(err error) flow.Domain {
	var e *fnapi.Error
	if errors.As(err, &e) && e.Lost {
		return flow.DomainExternal
	}
	return flow.DomainUser
}
