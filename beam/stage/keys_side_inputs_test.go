package stage

import (
	"errors"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// errBegins is how a bundle begins in a stage that withSide has made.
var errBegins = errors.New("a bundle begins")

// withSide is a stage that reads a side input, both in windows of a second: by key, or one that can be
// split.
func withSide(t *testing.T, store state.Store, restored flow.Epoch, splits bool) *stage {
	t.Helper()
	in := pairs(t, fixed)
	st, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	w := &stageSpec{opt: opt, step: &translate.Step{Name: "stage", Stage: &translate.Stage{Keyed: !splits, Timers: []translate.Timer{
		{Family: "clock", Coder: timerCoder(t), Domain: pipepb.TimeDomain_PROCESSING_TIME}}}},
		from: in, strategy: st, splits: splits, bundle: &translate.Bundle{}, shards: 1, sides: []*sidePort{{from: in, strategy: st, whole: true}}, err: errBegins}
	w.once.Do(func() {})
	if splits {
		w.strategy = nil
	}
	o := newStage(w)
	o.Context = opContext(t)
	o.Task, o.State, o.Restored = &task{wake: flow.MaxTime}, store, restored
	o.KeyGroups, o.MaxParallelism = store.KeyGroups(), store.MaxParallelism()
	if splits {
		err = o.splittable.open(o.Context)
	} else {
		err = o.keys.open(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := o.sides.open(o.Context); err != nil {
		t.Fatal(err)
	}
	return o
}

// ready has a bundle open whose worker takes anything.
func ready(o *stage) *bundle {
	o.open = &bundle{attempt: &bundleAttempt{done: true, shards: make([]*shard, o.shards)}}
	return o.open
}

// An element that has waited for a side input is not late, however far its own input has come.
func TestKeysWaitForSides(t *testing.T) {
	o := withSide(t, memory.New(memory.Options{}), 0, false)
	e, err := firstKeyed(o.from.Windowed, o.from.Name, string(element(o.strategy, 100, "k", "v")))
	if err == nil {
		err = o.keys.Receive(&flow.Batch[Keyed]{Values: []Keyed{e}})
	}
	if err != nil {
		t.Fatal(err)
	}
	at := window.Time(2000)
	if got, err := o.Watermark(at.Time()); err != nil || got != window.Time(100).Time() {
		t.Fatalf("the watermark goes on up to %v, %v", got, err)
	}
	b := ready(o)
	if err := o.AsideWatermark(1, at.Time()); err != nil {
		t.Fatal(err)
	}
	if late := o.Metrics.Late.Load(); b.elements != 1 || late != 0 {
		t.Errorf("%d elements are in the bundle, %d late", b.elements, late)
	}
	if o.keys.input != at || o.outputWatermark != at.Time() {
		t.Errorf("then timers are at %v, the watermark at %v", o.keys.input, o.outputWatermark)
	}
}

// After a restart, timers and what is left to split wait until the side input is there again. They do
// not keep the task busy meanwhile.
func TestRestoredWaitsForSides(t *testing.T) {
	for _, splits := range []bool{false, true} {
		store := memory.New(memory.Options{})
		o := withSide(t, store, 0, splits)
		due := window.Time(5).Time()
		if splits {
			o.splittable.residuals.add(residual{Data: element(o.sides.inputs[0].strategy, 100, "k", "v"), Count: 1, Hold: window.Time(100).Time()}, due)
		} else {
			timer := coder.Timer{Key: coder.AppendBytes(nil, []byte("k")), Windows: appendWindow(nil, window.Span(0, 1000)), Count: 1,
				Fire: 5, Hold: 100, Pane: coder.NoPane}
			ready(o)
			o.keys.addTimerWrites(0, coder.AppendTimer(nil, &timer))
			if err := o.keys.end(nil); err != nil {
				t.Fatal(err)
			}
		}
		o = withSide(t, reopen(t, store), 1, splits)
		k := o.Task.(*task)
		k.now = due
		if err := o.ProcessingTime(k.now); err != nil {
			t.Errorf("splits %t: before the side input is there: %v", splits, err)
		}
		if k.wake != flow.MaxTime {
			t.Errorf("splits %t: to be woken at %v", splits, k.wake)
		}
		err := o.AsideWatermark(1, window.Time(2000).Time())
		if err == nil && k.wake == due {
			err = o.ProcessingTime(k.now)
		}
		if !errors.Is(err, errBegins) {
			t.Errorf("splits %t: then: %v", splits, err)
		}
	}
}
