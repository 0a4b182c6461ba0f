package stage

import (
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// How long a barrier waits for the end of a bundle before the worker is asked to split it. It
// is asked again after longer and longer, since it may be where it can't.
const (
	splitWait     = 100 * time.Millisecond
	splitWaitMost = 5 * time.Second
)

// splittable is the part of a stage whose first transform is a splittable function. An element
// of its input may take long, or for ever, and may go on later: such a stage waits for its
// worker at barriers only, and there asks it to give back what it has not done. All that is yet
// to be done, and input that comes while the worker is busy, is in residuals.
type splittable struct {
	o         *stage
	source    string // the transform that brings the input
	residuals residuals
	// stopping says that the job is to end: restrictions are truncated before they are
	// processed.
	stopping bool

	// Of the bundle that is open:
	closed   bool // it gets no more input
	last     bool // its restrictions end, as they are truncated
	asked    bool // the worker is to answer a split
	ended    *event
	returned returned
	later    []delayed // of a worker that has ended well
}

func (s *splittable) open(ctx *operator.Context) error { return s.residuals.open(ctx) }

// begin is of part.
func (s *splittable) begin(*try) {
	s.asked = false
	s.ended = nil
	s.returned = newReturned()
	s.later = nil
}

// answer is of part.
func (s *splittable) answer(*fnapi.StateCall) bool { return false }

// hold is of part.
func (s *splittable) hold() flow.Time { return s.residuals.holds.Bound(coder.MaxMillis).Time() }

// feed is of part. Nobody waits for the end of what is left: see tick.
func (s *splittable) feed(_, _ flow.Time) error { return nil }

// wake is of part.
func (s *splittable) wake() flow.Time {
	if at, ok := s.residuals.due.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// end is of part: it keeps what is left to do.
func (s *splittable) end(*try) error {
	for _, d := range s.later {
		s.residuals.add(d.residual, d.due)
	}
	s.closed = false
	s.later = nil
	return nil
}

// receive puts a chunk into the bundle, or keeps it until the worker has time. In batch mode it
// waits until then, as nobody waits for a barrier.
func (s *splittable) receive(c Chunk) error {
	o := s.o
	if o.open != nil && s.closed && o.batchMode {
		if err := o.finish(); err != nil {
			return err
		}
	}
	if !s.stopping && (o.open == nil || !s.closed) {
		return s.take(o.work, c)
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

// take puts a chunk into the bundle, and ends its input when it is full.
func (s *splittable) take(of *work, c Chunk) error {
	o := s.o
	if o.open == nil {
		s.last = s.stopping && of == o.work
		if err := o.begin(of); err != nil {
			return err
		}
	}
	r := o.open
	if err := o.put(piece{data: c.Data}, int(c.Count)); err != nil {
		return err
	}
	if r.try.done || r.elements >= o.opt.BundleElements || r.bytes >= o.opt.BundleBytes {
		s.close()
	}
	return s.step() // it may have ended while there was no room for more
}

// close ends the input of the bundle. That the worker has ended too comes by mail.
func (s *splittable) close() {
	if s.closed {
		return
	}
	s.closed = true
	for _, t := range s.o.open.try.shards {
		t.b.CloseInput()
	}
}

// step goes on when the worker has ended.
func (s *splittable) step() error {
	o := s.o
	for o.open != nil && o.open.try.done && !o.busy && !o.sending {
		r := o.open
		if r.try.err == nil {
			if err := o.endWell(r); err != nil {
				return err
			}
			return o.settle()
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

// tick begins a bundle of what has become due, or looks at the one that is open.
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
	if o.step.Stage.Unbounded && o.open.of == o.work {
		// What has come out is wanted, and the watermark.
		s.split()
		o.Task.WakeAt(o, now.Add(o.opt.BundleAge))
	}
	return nil
}

// resume begins a bundle of what is due, if anything is.
func (s *splittable) resume(now flow.Time) error {
	o := s.o
	for !s.closed && !o.sides.behind() {
		x, ok := s.residuals.next(now)
		if !ok {
			break
		}
		of := o.work
		if s.stopping && !x.Truncated {
			if of = s.truncate(&x); of == nil {
				continue
			}
		}
		if o.open != nil && o.open.of != of {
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
	return o.settle() // nothing may be left of what held the watermark
}

// split asks the worker to give back what it has not done.
func (s *splittable) split() {
	r := s.o.open
	t := r.try
	if s.asked || t.done {
		return
	}
	s.asked = true
	want := map[string]*fnpb.ProcessBundleSplitRequest_DesiredSplit{s.source: {EstimatedInputElements: int64(r.elements)}}
	t.shards[0].b.Split(want, func(r *fnpb.ProcessBundleSplitResponse, err error) {
		t.put(event{split: true, returned: r, err: err})
	})
}

// answered takes the answer to a split. The bundle may have ended before it came.
func (s *splittable) answered(r *bundle, t *try, e *event) {
	s.asked = false
	if e.err != nil {
		// It can't now. If it has failed, that comes with the end.
		s.o.Log.Debug("a worker could not split a bundle", "stage", s.o.step.Name, "error", e.err)
	} else if err := s.returned.split(e.returned, s.source); err != nil {
		t.fail(err)
	}
	if last := s.ended; last != nil {
		s.ended = nil
		s.o.handle(r, t, last)
	}
}

// check finds what is left to do after a bundle that has ended well.
func (s *splittable) check(r *bundle, res *fnapi.Result) (err error) {
	if r.of != s.o.work {
		return s.truncated(r, res)
	}
	if err := s.returned.ended(res, s.source); err != nil {
		return err
	}
	s.later, err = s.returned.residuals(r.input, s.o.from.Windowed, s.o.step.Stage.Splittable, s.o.Task.Now())
	for i := range s.later {
		s.later[i].Truncated = s.last
	}
	return err
}

// await waits for the end of the bundle, for a barrier.
func (s *splittable) await(t *try) error {
	o := s.o
	if o.batchMode || t.of != o.work {
		return o.wait(func() bool { return t.done })
	}
	for after := splitWait; !t.done; after = min(2*after, splitWaitMost) {
		late := false
		timer := time.AfterFunc(after, func() {
			o.Task.Mail(func() error { late = true; return nil })
		})
		err := o.wait(func() bool { return t.done || late && !s.asked })
		timer.Stop()
		if err != nil {
			return err
		}
		s.split()
	}
	return nil
}
