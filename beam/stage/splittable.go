package stage

import (
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// The range of the delay before a barrier asks the worker to split the open bundle. The request is repeated with
// backoff, because the worker may be at a point where it cannot split.
const (
	splitWait    = 100 * time.Millisecond
	maxSplitWait = 5 * time.Second
)

// splittable is the feature of a stage whose first transform is a splittable DoFn.
//
// An element may take long or never finish, so the stage does not block on its worker except at a barrier. There it
// asks the worker to checkpoint the bundle with a split. All remaining work, including input that arrives while the
// worker is busy, is stored in residuals.
//
// Every restriction is therefore processed exactly once: a bundle's output and its residuals are committed together
// when it succeeds, a failed attempt's splits are discarded and its whole input retried, and a checkpoint contains the
// residuals of exactly the bundles whose output precedes the barrier. Each residual holds the watermark until it has
// been processed.
type splittable struct {
	o         *stage
	source    string // the id of the data source transform
	residuals residuals
	// draining says that the job is being drained, so restrictions are truncated before they are processed.
	draining bool

	// The state of the open bundle:
	closed           bool // its input is closed
	inputTruncated   bool // its restrictions have been truncated
	splitPending     bool // a split request is outstanding
	ended            *event
	splits           splitResults
	pendingResiduals []delayed // the residuals of a successful attempt
}

func (s *splittable) open(ctx *operator.Context) error { return s.residuals.open(ctx) }

// begin implements feature.
func (s *splittable) begin(*bundleAttempt) {
	s.splitPending = false
	s.ended = nil
	s.splits = newSplitResults()
	s.pendingResiduals = nil
}

// serve implements feature.
func (s *splittable) serve(*fnapi.StateCall) bool { return false }

// hold implements feature.
func (s *splittable) hold() flow.Time { return s.residuals.holds.Bound(coder.MaxMillis).Time() }

// feed implements feature. It adds nothing, because finish must not wait for residuals: tick resumes them.
func (s *splittable) feed(_, _ flow.Time) error { return nil }

// wake implements feature.
func (s *splittable) wake() flow.Time {
	if at, ok := s.residuals.due.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// end stores the bundle's residuals.
func (s *splittable) end(*bundleAttempt) error {
	for _, d := range s.pendingResiduals {
		s.residuals.add(d.residual, d.due)
	}
	s.closed = false
	s.pendingResiduals = nil
	return nil
}

// receive puts a chunk into the bundle, or stores it as a residual while the worker is busy. In batch mode it blocks
// instead, because there is no barrier to delay.
func (s *splittable) receive(c Chunk) error {
	o := s.o
	if o.open != nil && s.closed && o.batchMode {
		if err := o.finish(); err != nil {
			return err
		}
	}
	if !s.draining && (o.open == nil || !s.closed) {
		return s.take(o.stageSpec, c)
	}
	_, hold, err := earliest(o.from.Windowed, c.Data)
	if err != nil {
		return err
	}
	now := o.Task.Now()
	s.residuals.add(residual{Data: c.Data, Count: c.Count, Hold: hold}, now)
	o.Task.WakeAt(o, now)
	return nil
}

// take puts a chunk into the bundle, and closes the bundle's input when it is full.
func (s *splittable) take(of *stageSpec, c Chunk) error {
	o := s.o
	if o.open == nil {
		s.inputTruncated = s.draining && of == o.stageSpec
		if err := o.begin(of); err != nil {
			return err
		}
	}
	r := o.open
	if err := o.put(piece{data: c.Data}, int(c.Count)); err != nil {
		return err
	}
	if r.attempt.done || r.elements >= o.opt.BundleElements || r.bytes >= o.opt.BundleBytes {
		s.close()
	}
	return s.step() // the attempt may have ended during backpressure
}

// close closes the bundle's input. The worker's completion arrives through the mailbox.
func (s *splittable) close() {
	if s.closed {
		return
	}
	s.closed = true
	for _, t := range s.o.open.attempt.shards {
		t.b.CloseInput()
	}
}

// step commits or retries the open bundle if its attempt has ended.
func (s *splittable) step() error {
	o := s.o
	for o.open != nil && o.open.attempt.done && !o.busy && !o.sending {
		r := o.open
		if r.attempt.err == nil {
			if err := o.commit(r); err != nil {
				return err
			}
			return o.afterBundle()
		}
		o.busy = true
		err := o.retry(r)
		o.busy = false
		if err != nil {
			return err
		}
		if s.closed {
			s.closed = false
			s.close()
		}
	}
	return nil
}

// tick starts a bundle of due residuals, or closes the open bundle once it reaches Options.BundleAge.
func (s *splittable) tick(now flow.Time) error {
	o := s.o
	if o.open == nil {
		return s.resume(now)
	}
	if due := o.open.started.Add(o.opt.BundleAge); now < due {
		o.Task.WakeAt(o, due)
		return nil
	}
	s.close()
	if o.step.Stage.Unbounded && o.open.spec == o.stageSpec {
		// Checkpoint the bundle, to emit its output and advance the watermark.
		s.split()
		o.Task.WakeAt(o, now.Add(o.opt.BundleAge))
	}
	return nil
}

// resume starts a bundle of the due residuals, if there are any.
func (s *splittable) resume(now flow.Time) error {
	o := s.o
	for !s.closed && !o.sides.replaying() {
		x, ok := s.residuals.next(now)
		if !ok {
			break
		}
		of := o.stageSpec
		if s.draining && !x.Truncated {
			if of = s.truncate(&x); of == nil {
				continue
			}
		}
		if o.open != nil && o.open.spec != of {
			s.residuals.add(x, now)
			break
		}
		if err := s.take(of, Chunk{Data: x.Data, Count: x.Count}); err != nil {
			return err
		}
	}
	if o.open != nil {
		return nil
	}
	return o.afterBundle() // the residuals that held the watermark may be gone
}

// split asks the worker to checkpoint: to return all unprocessed work.
func (s *splittable) split() {
	r := s.o.open
	t := r.attempt
	if s.splitPending || t.done {
		return
	}
	s.splitPending = true
	want := map[string]*fnpb.ProcessBundleSplitRequest_DesiredSplit{s.source: {EstimatedInputElements: int64(r.elements)}}
	t.shards[0].b.Split(want, func(r *fnpb.ProcessBundleSplitResponse, err error) {
		t.put(event{split: true, splitResponse: r, err: err})
	})
}

// onSplitResponse handles a split response. The bundle may have ended before it arrived.
func (s *splittable) onSplitResponse(r *bundle, t *bundleAttempt, e *event) {
	s.splitPending = false
	if e.err != nil {
		// The worker cannot split now. If the bundle has failed, its final response says so.
		s.o.Log.Debug("a worker could not split a bundle", "stage", s.o.step.Name, "error", e.err)
	} else if err := s.splits.split(e.splitResponse, s.source); err != nil {
		t.fail(err)
	}
	if last := s.ended; last != nil {
		s.ended = nil
		s.o.handle(r, t, last)
	}
}

// check computes the residuals of a successful attempt.
func (s *splittable) check(r *bundle, res *fnapi.Result) (err error) {
	if r.spec != s.o.stageSpec {
		return s.truncated(r, res)
	}
	if err := s.splits.ended(res, s.source); err != nil {
		return err
	}
	s.pendingResiduals, err = s.splits.residuals(r.input, s.o.from.Windowed, s.o.step.Stage.Splittable, s.o.Task.Now())
	for i := range s.pendingResiduals {
		s.pendingResiduals[i].Truncated = s.inputTruncated
	}
	return err
}

// await waits for the bundle to end, as a barrier requires, and requests splits until it does.
func (s *splittable) await(t *bundleAttempt) error {
	o := s.o
	if o.batchMode || t.spec != o.stageSpec {
		return o.wait(func() bool { return t.done })
	}
	for after := splitWait; !t.done; after = min(2*after, maxSplitWait) {
		late := false
		timer := time.AfterFunc(after, func() {
			o.Task.Mail(func() error { late = true; return nil })
		})
		err := o.wait(func() bool { return t.done || late && !s.splitPending })
		timer.Stop()
		if err != nil {
			return err
		}
		s.split()
	}
	return nil
}
