package stage

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/memory"
)

// timerCoder is that of timers of keys that are bytes, in intervals.
func timerCoder(t testing.TB) *coder.Coder {
	t.Helper()
	w := coder.NewWire(nil)
	c, err := w.Coder(w.Add("timer", urn.CoderTimer, w.Add("bytes", urn.CoderBytes), w.Add("interval", urn.CoderIntervalWindow)))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// modelTimer is a timer that is set, by key, family and tag.
type modelTimer struct {
	at, out window.Time
	clock   bool
}

// Timers fire once, when they are due and not before, those of a key in the order of their times;
// a replaced or cleared timer does not fire; the watermark passes none of their holds.
func TestTimers(t *testing.T) {
	from, c := pairs(t, fixed), timerCoder(t)
	st := &translate.Stage{Keyed: true, Timers: []translate.Timer{
		{Family: "event", Coder: c, Domain: pipepb.TimeDomain_EVENT_TIME}, {Family: "clock", Coder: c, Domain: pipepb.TimeDomain_PROCESSING_TIME},
	}}
	begin := coder.Millis(time.Now().UnixMilli()).Time() // workers have the clock of a machine
	win := appendWindow(nil, window.Span(0, 1000))
	rapid.Check(t, func(r *rapid.T) {
		store := memory.New(memory.Options{})
		k, clock := openKeys(t, store, from, st)
		set := map[string]modelTimer{}
		input, now := flow.MinTime, begin
		for range rapid.IntRange(1, 40).Draw(r, "steps") {
			clock.now = now
			key := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(r, "key")
			switch rapid.IntRange(0, 6).Draw(r, "what") {
			case 0:
				input = max(input, coder.Millis(rapid.IntRange(0, 1200).Draw(r, "input")).Time())
			case 1:
				now = now.Add(rapid.SampledFrom([]time.Duration{1, 50, 400}).Draw(r, "ms") * time.Millisecond)
			case 2:
				k.marks.Save(k.input.Time())
				store = reopen(t, store)
				k, clock = openKeys(t, store, from, st)
				clock.now = now
			default:
				f := rapid.IntRange(0, 1).Draw(r, "family")
				tag := rapid.SampledFrom([]string{"", "x"}).Draw(r, "tag")
				name := fmt.Sprintf("%s %d %s", key, f, tag)
				timer := coder.Timer{Key: coder.AppendBytes(nil, []byte(key)), Tag: []byte(tag), Windows: win, Count: 1, Pane: coder.NoPane}
				if timer.Clear = rapid.IntRange(0, 4).Draw(r, "clear") == 0; timer.Clear {
					delete(set, name)
				} else {
					timer.Fire = coder.Millis(rapid.IntRange(0, 999).Draw(r, "fire"))
					timer.Hold = min(timer.Fire, coder.Millis(rapid.IntRange(0, 999).Draw(r, "hold")))
					if f == 0 && rapid.IntRange(0, 4).Draw(r, "mute") == 0 {
						timer.Hold = coder.MaxMillis + 1
					}
					set[name] = modelTimer{at: timer.Fire, out: timer.Hold, clock: f == 1}
					if f == 1 {
						timer.Fire += coder.MillisOf(now)
						set[name] = modelTimer{at: timer.Fire, out: timer.Hold, clock: true}
					}
				}
				k.o.open = &bundle{}
				k.addTimerWrites(f, coder.AppendTimer(nil, &timer))
				if err := k.end(nil); err != nil {
					r.Fatal(err)
				}
			}
			fireTimers(r, k, set, input, now)
		}
		fireTimers(r, k, set, flow.MaxTime, flow.MaxTime)
		if len(set) > 0 || k.hold() != flow.MaxTime || k.wake() != flow.MaxTime || k.timers.set.Len() > 0 {
			r.Fatalf("%v are left, hold %v", set, k.hold())
		}
	})
}

// fireTimers has all fire that is due, and holds it against the model.
func fireTimers(r *rapid.T, k *keyedState, set map[string]modelTimer, input, now flow.Time) {
	last := map[string]modelTimer{}
	for {
		b := &bundle{attempt: &bundleAttempt{done: true, shards: make([]*shard, k.o.shards)}}
		k.o.open = b
		if err := k.feed(input, now); err != nil {
			r.Fatal(err)
		}
		if len(b.input) == 0 {
			break
		}
		seen := map[string]bool{}
		for _, p := range b.input {
			for data := p.data; len(data) > 0; {
				var t coder.Timer
				// The rig has no descriptor: both families have the same place.
				n, err := k.families[0].Coder.ReadTimer(data, &t)
				if err != nil {
					r.Fatal(err)
				}
				data = data[n:]
				key, _, err := coder.Bytes(t.Key)
				if err != nil {
					r.Fatal(err)
				}
				f := 0
				if t.Fire >= 1_000_000 {
					f = 1
				}
				name := fmt.Sprintf("%s %d %s", key, f, t.Tag)
				want, ok := set[name]
				if !ok || want.at != t.Fire || want.out != t.Hold || seen[string(key)] {
					r.Fatalf("%s fires at %v, %v; set is %v", name, t.Fire, t.Hold, set)
				}
				if was, ok := last[string(key)]; ok && was.clock == want.clock && was.at > want.at {
					r.Fatalf("%s fires at %v behind %v", name, want.at, was.at)
				}
				last[string(key)], seen[string(key)] = want, true
				delete(set, name)
			}
		}
	}
	hold := flow.MaxTime
	for name, t := range set {
		if due := t.at.Time(); !t.clock && due <= input || t.clock && due <= now {
			r.Fatalf("%s has not fired at %v, %v: %v", name, input, now, t)
		}
		if t.clock || t.out < t.at {
			hold = min(hold, t.out.Time())
		}
	}
	if k.hold() != hold {
		r.Fatalf("the hold is %v, not %v: %v", k.hold(), hold, slices.Sorted(maps.Keys(set)))
	}
}

// What a timer may look up at the end of its window is there until the watermark has passed it on.
func TestTimersSeeTheirSides(t *testing.T) {
	in := pairs(t, fixed)
	st, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	o := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "stateful", Stage: &translate.Stage{Keyed: true}}, from: in, strategy: st, shards: 1,
		sides: []*sidePort{{from: in, strategy: st, whole: true}}})
	side := o.sides.inputs[0]
	if err := side.add(string(appendWindow(nil, window.Span(0, 1000))), []byte("value")); err != nil {
		t.Fatal(err)
	}
	for _, passed := range []window.Time{0, 1000, 5000} {
		o.inputWatermark, o.outputWatermark = window.Time(5000).Time(), passed.Time()
		o.sides.sweep()
		if kept := len(side.windows) == 1; kept != (passed <= 999) {
			t.Errorf("the watermark has come to %v and was passed on up to %v: kept %t", o.inputWatermark, o.outputWatermark, kept)
		}
	}
}

// Workers count from the clock of their machine, also where a test stream has moved the job's by
// seconds only.
func TestPlayedClock(t *testing.T) {
	k, clock := openKeys(t, memory.New(memory.Options{}), pairs(t, fixed), &translate.Stage{Keyed: true})
	at := coder.Millis(time.Now().UnixMilli())
	clock.now = (at - 20_000).Time()
	if got := k.toTaskTime(at); got != at {
		t.Errorf("without a test stream %v becomes %v", at, got)
	}
	k.o.testClock = true
	if got := k.toTaskTime(at); got > at-20_000 {
		t.Errorf("with a test stream %v becomes %v", at, got)
	}
}
