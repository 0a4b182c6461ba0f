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

// maxShards is how many shards a try has where keys have state. Twice as many save a
// twentieth, and the worker has functions of its own for each, which users set up.
const maxShards = 32

// shard is one bundle of a worker. A try has several of them where keys have state, each with
// keys of its own: a function waits for answers about state most of the time, and an answer
// costs a fraction when many are on their way. It is the fnapi.Sink of its bundle.
type shard struct {
	t *try
	b *fnapi.Bundle

	// The task's.
	chunkers []chunker // by outlet; those of timers are behind them
	full     bool      // too much input is under way
	result   *fnapi.Result
}

// shardOf is the shard of a key, of so many. The upper half of a hash says what task has the key.
func shardOf(h flow.Hash, n int) int { return int(uint32(h) % uint32(n)) }

// begin begins a shard with a worker. If the worker has ended the error says why.
func (t *try) begin(i int, w *fnapi.Worker, d *fnapi.Descriptor) error {
	s := &shard{t: t}
	for _, c := range t.of.coders {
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

// shard is the shard i of a try, begun if it is not there. It is nil when the try has ended.
func (t *try) shard(i int) *shard {
	if s := t.shards[i]; s != nil || t.done {
		return s
	}
	d, err := t.of.descriptor()
	if err == nil {
		err = t.begin(i, t.w, d)
	}
	if err != nil {
		t.fail(err)
		return nil
	}
	return t.shards[i]
}

// fail ends all shards, since one has failed.
func (t *try) fail(err error) {
	t.done = t.running == 0
	if t.err != nil {
		return
	}
	t.err = err
	for _, s := range t.shards {
		if s != nil && s.result == nil {
			s.b.Abandon(errOther)
		}
	}
}

// errOther is why a shard ends with another one.
var errOther = errors.New("another part of the bundle has failed")

// ended takes the end of a shard.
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
	case errors.Is(err, errOther):
		t.done = t.running == 0
	default:
		t.fail(err)
	}
}

// check looks at the end of a shard that has ended well, as far as the worker knows.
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

// dropped are metrics of the elements in no window that a shard has put out, which ended well.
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

// Output is of fnapi.Sink.
func (s *shard) Output(transform string, c *fnapi.Chunk) {
	outlet, ok := s.t.of.outlets[transform]
	if !ok {
		panic(fmt.Sprintf("stage: output of %q, which is not in the descriptor", transform))
	}
	s.t.put(event{shard: s, outlet: outlet, chunk: c})
}

// Timers is of fnapi.Sink.
func (s *shard) Timers(transform, family string, c *fnapi.Chunk) {
	for i, f := range s.t.o.step.Stage.Timers {
		if f.Transform == transform && f.Family == family {
			s.t.put(event{shard: s, outlet: len(s.t.o.coders) + i, chunk: c})
			return
		}
	}
	panic(fmt.Sprintf("stage: timers of %q/%q, which are not in the descriptor", transform, family))
}

// maxQuiet is how many bytes of changes of state may wait for the task though the worker has
// its answer.
const maxQuiet = 1 << 20

// State is of fnapi.Sink. A change of state is answered at once, and waits for the next
// event to be looked at: its worker can't do anything before it has the answer, and what it
// asks then comes behind it.
func (s *shard) State(q *fnapi.StateCall) {
	e := event{shard: s, asked: q}
	switch r := q.Request; {
	case r.GetAppend() != nil:
		e.quiet = len(r.GetAppend().GetData()) + 256
	case r.GetClear() != nil:
		e.quiet = 256
	}
	if s.t.put(e) && e.quiet > 0 {
		if q.Request.GetClear() != nil {
			q.Reply(cleared)
		} else {
			q.Reply(appended)
		}
	}
}

// Room is of fnapi.Sink.
func (s *shard) Room() { s.t.put(event{shard: s, room: true}) }

// Aside is of fnapi.Sink.
func (s *shard) Aside() { s.t.putAside() }

// Done is of fnapi.Sink.
func (s *shard) Done(r *fnapi.Result, err error) {
	s.t.put(event{shard: s, done: true, result: r, err: err})
}
