package stage

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/statetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pairs is a collection of KV<bytes, bytes> with a windowing strategy.
func pairs(t rapid.TB, s *pipepb.WindowingStrategy) *translate.Collection {
	t.Helper()
	w := coder.NewWire(nil)
	b := w.Add("bytes", urn.CoderBytes)
	in := w.Add("global", urn.CoderGlobalWindow)
	if s.GetWindowFn().GetUrn() != urn.GlobalWindows {
		in = w.Add("interval", urn.CoderIntervalWindow)
	}
	id, err := w.Windowed(w.Add("pair", urn.CoderKV, b, b), in)
	if err != nil {
		t.Fatal(err)
	}
	c := &translate.Collection{ID: "pairs", Name: "pairs", Windowing: s}
	if c.Windowed, err = w.Coder(id); err != nil {
		t.Fatal(err)
	}
	c.Value = c.Windowed.Part(0)
	return c
}

func strategy(fn string, payload proto.Message, trigger *pipepb.Trigger) *pipepb.WindowingStrategy {
	s := &pipepb.WindowingStrategy{WindowFn: &pipepb.FunctionSpec{Urn: fn}, Trigger: trigger,
		MergeStatus: pipepb.MergeStatus_NON_MERGING, OnTimeBehavior: pipepb.OnTimeBehavior_FIRE_IF_NONEMPTY}
	if fn == urn.SessionWindows {
		s.MergeStatus = pipepb.MergeStatus_NEEDS_MERGE
	}
	if payload != nil {
		s.WindowFn.Payload, _ = proto.Marshal(payload)
	}
	return s
}

var (
	global   = strategy(urn.GlobalWindows, nil, nil)
	fixed    = strategy(urn.FixedWindows, &pipepb.FixedWindowsPayload{Size: durationpb.New(1e9)}, nil)
	sliding  = strategy(urn.SlidingWindows, &pipepb.SlidingWindowsPayload{Size: durationpb.New(2e9), Period: durationpb.New(1e9)}, nil)
	sessions = strategy(urn.SessionWindows, &pipepb.SessionWindowsPayload{GapSize: durationpb.New(1e9)}, nil)
)

// element encodes one of pairs.
func element(st *window.Strategy, at window.Time, key, value string) []byte {
	ws := st.Fn.Assign(nil, at)
	var in []byte
	for _, w := range ws {
		in = appendWindow(in, w)
	}
	h := coder.Header{Time: at, Windows: in, Count: len(ws), Pane: coder.NoPane}
	return coder.AppendBytes(coder.AppendBytes(coder.AppendHeader(nil, &h), []byte(key)), []byte(value))
}

// task is a task without mail.
type task struct {
	operator.Task
	now, wake flow.Time
}

func (t *task) Context() context.Context                   { return context.Background() }
func (t *task) Now() flow.Time                             { return t.now }
func (t *task) WakeAt(_ operator.Operator, at flow.Time)   { t.wake = min(t.wake, at) }
func (t *task) Advance(operator.Operator, flow.Time) error { return nil }
func (t *task) Yield(func() bool) error                    { return nil }

type receiver[T any] func(b *flow.Batch[T]) error

func (r receiver[T]) Receive(b *flow.Batch[T]) error { return r(b) }

// opContext is what an operator of a test works with.
func opContext(testing.TB) *operator.Context {
	return &operator.Context{Operator: "op", Name: "op", Parallelism: 3, BatchSize: 128, Metrics: &obs.Operator{},
		Log: slog.New(slog.DiscardHandler)}
}

// open opens an operator, whose chunks go to f.
func open(t testing.TB, o operator.Operator, store state.Store, f func(Chunk)) *task {
	t.Helper()
	return openWith(t, o, store, batch.MinMemory, f)
}

func openWith(t testing.TB, o operator.Operator, store state.Store, memory int, f func(Chunk)) *task {
	t.Helper()
	err := o.Outlet(0).Attach(receiver[Chunk](func(b *flow.Batch[Chunk]) error {
		for _, c := range b.Values {
			f(c)
		}
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	k := &task{wake: flow.MaxTime}
	ctx := opContext(t)
	ctx.Task, ctx.State, ctx.Batch.Memory = k, store, memory
	if err := o.Open(ctx); err != nil {
		t.Fatal(err)
	}
	return k
}

// A stream is cut between elements, however it comes in pieces.
func TestCut(t *testing.T) {
	c := pairs(t, sliding).Windowed
	st, err := window.Compile(sliding)
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		var all []byte
		n := rapid.IntRange(0, 12).Draw(t, "elements")
		for i := range n {
			all = append(all, element(st, window.Time(i*700), "k", strings.Repeat("v", rapid.SampledFrom([]int{0, 1, 200, 70_000}).Draw(t, "size")))...)
		}
		cuts := chunker{coder: c}
		var got []byte
		count, rest := 0, bytes.Clone(all)
		for len(rest) > 0 {
			k := rapid.IntRange(1, min(len(rest), 100_000)).Draw(t, "piece")
			piece := slices.Clip(bytes.Clone(rest[:k]))
			err := cuts.add(piece, func(c Chunk) {
				got = append(got, c.Data...)
				count += int(c.Count)
				if c.Count > chunkCount {
					t.Fatalf("a chunk of %d elements", c.Count)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			rest = rest[k:]
		}
		if err := cuts.end(); err != nil || !bytes.Equal(got, all) || count != n {
			t.Fatalf("%d bytes of %d, %d elements of %d, %v", len(got), len(all), count, n, err)
		}
		if len(all) > 0 {
			if err := cuts.add(all[:len(all)-1], func(Chunk) {}); err != nil || cuts.end() == nil {
				t.Fatalf("an element is cut off: %v", err)
			}
		}
	})
}

// Elements by key are those of the chunks, and chunks that are cut small have all elements.
func TestSpread(t *testing.T) {
	c := pairs(t, fixed)
	st, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	var in Chunk
	for i := range 100 {
		in.Data = append(in.Data, element(st, window.Time(i*100), fmt.Sprint("key", i%7), fmt.Sprint(i))...)
		in.Count++
	}
	var keys, want []string
	var back []byte
	by := &toKeyed{coder: c.Windowed, name: c.Name}
	join := &toChunks{}
	open(t, join, nil, func(c Chunk) { back = append(back, c.Data...) })
	by.Context = opContext(t)
	by.BatchSize = 9
	err = by.out.Attach(receiver[Keyed](func(b *flow.Batch[Keyed]) error {
		for _, k := range b.Values {
			keys = append(keys, k.Key())
		}
		return join.Receive(b)
	}))
	if err == nil {
		err = by.Receive(&flow.Batch[Chunk]{Values: []Chunk{in}})
	}
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		want = append(want, "\x04key"+fmt.Sprint(i%7))
	}
	if !slices.Equal(keys, want) || !bytes.Equal(back, in.Data) {
		t.Errorf("keys %q, %d bytes of %d", keys, len(back), len(in.Data))
	}
	cut := &scatter{coder: c.Windowed, name: c.Name}
	parts, n, back2 := 0, 0, []byte(nil)
	open(t, cut, nil, func(c Chunk) { parts++; n += int(c.Count); back2 = append(back2, c.Data...) })
	if err := cut.Receive(&flow.Batch[Chunk]{Values: []Chunk{in}}); err != nil {
		t.Fatal(err)
	}
	if parts < 6 || n != 100 || !bytes.Equal(back2, in.Data) {
		t.Errorf("%d parts of %d elements", parts, n)
	}
	if err := by.Receive(&flow.Batch[Chunk]{Values: []Chunk{{Data: in.Data[:50], Count: 1}}}); err == nil || !strings.Contains(err.Error(), `"pairs"`) {
		t.Errorf("half an element: %v", err)
	}
}

// shown is a group as text, its values in order.
func shown(t testing.TB, c *translate.Collection, b []byte) (groups []string) {
	t.Helper()
	for len(b) > 0 {
		var h coder.Header
		n, err := c.Windowed.ReadHeader(b, &h)
		if err != nil {
			t.Fatal(err)
		}
		w, _, err := windowOf(c.Windowed.Part(1), h.Windows)
		if err != nil {
			t.Fatal(err)
		}
		key, l, err := coder.Bytes(b[n:])
		if err != nil {
			t.Fatal(err)
		}
		b = b[n+l:]
		many := int(b[2])<<8 | int(b[3])
		b = b[4:]
		var values []string
		for range many {
			v, l, err := coder.Bytes(b)
			if err != nil {
				t.Fatal(err)
			}
			values = append(values, string(v))
			b = b[l:]
		}
		slices.Sort(values)
		groups = append(groups, fmt.Sprintf("%s %v @%d %v,%v %s", key, w, h.Time, h.Pane.Timing, h.Pane.Last, strings.Join(values, " ")))
	}
	slices.Sort(groups)
	return groups
}

// reopen is a store with what another one holds.
func reopen(t rapid.TB, s *memory.Store) *memory.Store {
	t.Helper()
	saved, err := statetest.Save(s, state.FormPortable)
	n := memory.New(memory.Options{})
	if err == nil {
		err = n.Restore(context.Background(), []state.Saved{saved})
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Groups of a stream, cut into batches and by restarts, are those of the sorted input; with
// values that fill many pages.
func TestGroups(t *testing.T) {
	for name, s := range map[string]*pipepb.WindowingStrategy{"global": global, "fixed": fixed, "sliding": sliding, "sessions": sessions} {
		t.Run(name, func(t *testing.T) {
			in := pairs(t, s)
			st, err := window.Compile(s)
			if err != nil {
				t.Fatal(err)
			}
			opt := &Options{}
			opt.EnsureDefaults()
			g := &groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st}
			rapid.Check(t, func(r *rapid.T) {
				var streamed, sorted []byte
				store := memory.New(memory.Options{})
				stream := newGrouper(g)
				toStream := func(c Chunk) { streamed = append(streamed, c.Data...) }
				open(t, stream, store, toStream)
				sorter := newSorter(g)
				open(t, sorter, memory.New(memory.Options{}), func(c Chunk) { sorted = append(sorted, c.Data...) })
				defer func() { _ = sorter.Close() }()
				for range rapid.IntRange(0, 10).Draw(r, "batches") {
					if rapid.IntRange(0, 5).Draw(r, "restart") == 0 {
						if _, err := stream.Barrier(flow.Barrier{Epoch: 1}); err != nil {
							r.Fatal(err)
						}
						store = reopen(t, store)
						stream = newGrouper(g)
						open(t, stream, store, toStream)
					}
					var b flow.Batch[Keyed]
					for range rapid.IntRange(0, 8).Draw(r, "elements") {
						key := rapid.SampledFrom([]string{"a", "b", ""}).Draw(r, "key")
						e := element(st, window.Time(rapid.IntRange(-3000, 9000).Draw(r, "at")), key,
							strings.Repeat("x", rapid.SampledFrom([]int{0, 1, 3000, pageBytes, pageBytes + 1}).Draw(r, "size")))
						var h coder.Header
						n, err := in.Windowed.ReadHeader(e, &h)
						if err != nil {
							r.Fatal(err)
						}
						b.Values = append(b.Values, Keyed{Value: string(e), From: uint32(n), To: uint32(n + 1 + len(key))})
					}
					for _, o := range []operator.Receiver[Keyed]{stream, sorter} {
						if err := o.Receive(&b); err != nil {
							r.Fatal(err)
						}
					}
				}
				for _, o := range []operator.Operator{stream, sorter} {
					if got, err := o.Watermark(flow.MaxTime); err != nil || got != flow.MaxTime {
						r.Fatalf("watermark %v, %v", got, err)
					}
				}
				if a, b := shown(t, in, streamed), shown(t, in, sorted); !slices.Equal(a, b) {
					r.Fatalf("streamed %d groups, sorted %d:\n%.2000s\n\n%.2000s", len(a), len(b), strings.Join(a, "\n"), strings.Join(b, "\n"))
				}
				if n := stream.state.slots.Len() + stream.state.pages.Len() + stream.state.windows.Len() + stream.state.event.Len(); n > 0 {
					r.Fatalf("%d entries are left", n)
				}
			})
		})
	}
}

// A group that is too large is refused, whether it is streamed or sorted.
func TestGroupTooLarge(t *testing.T) {
	in := pairs(t, global)
	st, err := window.Compile(global)
	if err != nil {
		t.Fatal(err)
	}
	g := &groupSpec{opt: &Options{Group: 100}, step: &translate.Step{Name: "my group"}, from: in, strategy: st}
	for _, o := range []operator.Operator{newGrouper(g), newSorter(g)} {
		open(t, o, memory.New(memory.Options{}), func(Chunk) { t.Error("a chunk leaves") })
		e := element(st, 0, "k", strings.Repeat("v", 40))
		b := flow.Batch[Keyed]{Values: []Keyed{{Value: string(e), From: 13, To: 15}}}
		for range 3 {
			if err := o.Inlet(0).(operator.Receiver[Keyed]).Receive(&b); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := o.Watermark(flow.MaxTime); err == nil || !strings.Contains(err.Error(), `"my group"`) || !strings.Contains(err.Error(), "the limit is 100") {
			t.Errorf("%T: %v", o, err)
		}
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	}
}

// afterDelay is a trigger so many milliseconds after the first element.
func afterDelay(ms int64) *pipepb.Trigger {
	return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterProcessingTime_{AfterProcessingTime: &pipepb.Trigger_AfterProcessingTime{
		TimestampTransforms: []*pipepb.TimestampTransform{{TimestampTransform: &pipepb.TimestampTransform_Delay_{
			Delay: &pipepb.TimestampTransform_Delay{DelayMillis: ms}}}}}}}
}

// Panes leave as triggers say, holds keep the watermark back, also after a restart, and the
// watermark does not go back.
func TestTriggers(t *testing.T) {
	s := strategy(urn.FixedWindows, &pipepb.FixedWindowsPayload{Size: durationpb.New(1e9)},
		&pipepb.Trigger{Trigger: &pipepb.Trigger_AfterEndOfWindow_{AfterEndOfWindow: &pipepb.Trigger_AfterEndOfWindow{
			EarlyFirings: afterDelay(5)}}})
	s.OutputTime = pipepb.OutputTime_EARLIEST_IN_PANE
	in := pairs(t, s)
	st, err := window.Compile(s)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	g := &groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st}
	var out []byte
	leaves := func(want ...string) {
		t.Helper()
		if got := shown(t, in, out); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		out = nil
	}
	store := memory.New(memory.Options{})
	var o *grouper
	var k *task
	start := func() {
		o = newGrouper(g)
		k = open(t, o, store, func(c Chunk) { out = append(out, c.Data...) })
	}
	send := func(at window.Time, v string) {
		t.Helper()
		e := element(st, at, "k", v)
		var h coder.Header
		n, err := in.Windowed.ReadHeader(e, &h)
		if err == nil {
			err = o.Receive(&flow.Batch[Keyed]{Values: []Keyed{{Value: string(e), From: uint32(n), To: uint32(n + 2)}}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	watermark := func(at, want window.Time) {
		t.Helper()
		if got, err := o.Watermark(at.Time()); err != nil || got != want.Time() {
			t.Errorf("watermark %v: %v, %v, want %v", at, got, err, want)
		}
	}
	start()
	send(300, "a")
	watermark(500, 300)
	leaves()
	if k.wake != window.Time(5).Time() {
		t.Errorf("to be woken at %v", k.wake)
	}
	if _, err := o.Barrier(flow.Barrier{Epoch: 1}); err != nil {
		t.Fatal(err)
	}
	store = reopen(t, store)
	start()
	watermark(100, 100) // the first watermark after a restart is lower
	watermark(600, 300)
	if k.wake != window.Time(5).Time() {
		t.Errorf("to be woken at %v after the restart", k.wake)
	}
	k.now = window.Time(5).Time()
	if err := o.ProcessingTime(k.now); err != nil {
		t.Fatal(err)
	}
	leaves("k [0,1000) @300 early,false a")
	watermark(700, 700)
	send(800, "b")
	watermark(1000, 1000)
	leaves("k [0,1000) @800 on time,true b")
	send(900, "late")
	watermark(window.MaxTime, window.MaxTime)
	leaves()
	if n := o.Metrics.Late.Load(); n != 1 {
		t.Errorf("%d are late", n)
	}
}
