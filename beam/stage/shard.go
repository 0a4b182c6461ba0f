package stage

import (
	"errors"
	"fmt"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
)

// maxShards is the number of shards in an attempt of a stateful stage. Twice as many would save only 5%, and the worker
// sets up separate DoFn instances for each.
const maxShards = 32

// shard is one Fn API bundle, and its fnapi.Sink. An attempt of a stateful stage has several shards with disjoint keys,
// because a DoFn spends most of its time waiting for state responses, and concurrent requests are much cheaper than
// sequential ones.
type shard struct {
	t *bundleAttempt
	b *fnapi.Bundle

	// These fields belong to the task's goroutine.
	chunkers []chunker // by outlet, followed by those of the timer families
	full     bool      // the worker is applying backpressure
	result   *fnapi.Result
}

// shardOf returns a key's shard out of n. It uses the lower half of the hash, because the upper half selects the task.
func shardOf(h flow.Hash, n int) int { return int(uint32(h) % uint32(n)) }

// begin starts shard i on a worker. It fails if the worker has ended.
func (t *bundleAttempt) begin(i int, w *fnapi.Worker, d *fnapi.Descriptor) error {
	s := &shard{t: t}
	for _, c := range t.spec.coders {
		s.chunkers = append(s.chunkers, chunker{coder: c})
	}
	for _, f := range t.o.step.Stage.Timers {
		s.chunkers = append(s.chunkers, chunker{coder: f.Coder})
	}
	var err error
	var o fnapi.BundleOptions
	if t.o.keys != nil {
		o.CacheTokens = t.o.keys.cacheTokensFor(i, w)
	}
	if s.b, err = w.Begin(d, o, s); err != nil {
		return err
	}
	t.shards[i] = s
	t.running++
	return nil
}

// shard returns shard i, and starts it if necessary. It returns nil if the attempt has ended without that shard.
func (t *bundleAttempt) shard(i int) *shard {
	if s := t.shards[i]; s != nil || t.done {
		return s
	}
	d, err := t.spec.descriptor()
	if err == nil {
		err = t.begin(i, t.w, d)
	}
	if err != nil {
		t.fail(err)
		return nil
	}
	return t.shards[i]
}

// fail fails the attempt, and abandons all its running shards.
func (t *bundleAttempt) fail(err error) {
	t.done = t.running == 0
	if t.err != nil {
		return
	}
	t.err = err
	for _, s := range t.shards {
		if s != nil && s.result == nil {
			s.b.Abandon(errSiblingFailed)
		}
	}
}

// errSiblingFailed is the cause when a shard is abandoned because another has failed.
var errSiblingFailed = errors.New("another part of the bundle has failed")

// ended handles the end of a shard.
func (s *shard) ended(r *fnapi.Result, err error) {
	t := s.t
	t.running--
	s.result = r
	if err == nil {
		err = s.check()
	}
	switch {
	case err == nil:
		t.done = t.running == 0
	case errors.Is(err, errSiblingFailed):
		t.done = t.running == 0
	default:
		t.fail(err)
	}
}

// check validates the output of a shard for which the worker reported success.
func (s *shard) check() error {
	for i := range s.chunkers {
		if err := s.chunkers[i].end(); err != nil {
			return fmt.Errorf("output for %s: %w", s.t.outlet(i), err)
		}
	}
	if sdf := s.t.o.splittable; sdf != nil {
		return sdf.check(s.t.o.open, s.result)
	}
	if n := len(s.result.Residuals); n > 0 {
		return fmt.Errorf("the worker returned %d residual elements, but none of the stage's transforms is splittable", n)
	}
	return nil
}

// dropped returns the metric of a successful shard's output elements that were in no window.
func (s *shard) dropped() []*pipepb.MonitoringInfo {
	var n int64
	for i := range s.chunkers {
		n += s.chunkers[i].dropped
	}
	if n == 0 {
		return nil
	}
	o := s.t.o
	if text := "elements that belong to no window are dropped: the window function leaves gaps"; o.Metrics.Remark("no window", text) {
		o.Log.Warn(text, "stage", o.step.Name)
	}
	return []*pipepb.MonitoringInfo{{Urn: urn.MetricUserSumInt64, Type: urn.TypeSumInt64, Payload: coder.AppendVarint(nil, n),
		Labels: map[string]string{"NAMESPACE": "weir", "NAME": "dropped_in_no_window", "PTRANSFORM": o.step.Name}}}
}

// Output implements fnapi.Sink.
func (s *shard) Output(transform string, c *fnapi.Chunk) {
	outlet, ok := s.t.spec.outlets[transform]
	if !ok {
		panic(fmt.Sprintf("stage: output of %q, which is not in the descriptor", transform))
	}
	s.t.put(event{shard: s, outlet: outlet, chunk: c})
}

// Timers implements fnapi.Sink.
func (s *shard) Timers(transform, family string, c *fnapi.Chunk) {
	for i, f := range s.t.o.step.Stage.Timers {
		if f.Transform == transform && f.Family == family {
			s.t.put(event{shard: s, outlet: len(s.t.o.coders) + i, chunk: c})
			return
		}
	}
	panic(fmt.Sprintf("stage: timers of %q/%q, which are not in the descriptor", transform, family))
}

// maxDeferredWrites limits the bytes of state writes that are acknowledged before the task has handled them.
const maxDeferredWrites = 1 << 20

// State implements fnapi.Sink. A write is acknowledged immediately, and handled with the next event, because the worker
// blocks until it has the response. This is safe because the worker's later requests are queued after the write.
func (s *shard) State(q *fnapi.StateCall) {
	e := event{shard: s, request: q}
	switch r := q.Request; {
	case r.GetAppend() != nil:
		e.deferredBytes = len(r.GetAppend().GetData()) + 256
	case r.GetClear() != nil:
		e.deferredBytes = 256
	}
	if s.t.put(e) && e.deferredBytes > 0 {
		if q.Request.GetClear() != nil {
			q.Reply(cleared)
		} else {
			q.Reply(appended)
		}
	}
}

// Resume implements fnapi.Sink.
func (s *shard) Resume() { s.t.put(event{shard: s, resume: true}) }

// Spill implements fnapi.Sink.
func (s *shard) Spill() { s.t.spillQueue() }

// Done implements fnapi.Sink.
func (s *shard) Done(r *fnapi.Result, err error) {
	s.t.put(event{shard: s, done: true, result: r, err: err})
}
