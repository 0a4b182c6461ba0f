package window

import (
	"errors"
	"slices"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
)

func compileFor(t testing.TB, p *pipepb.WindowingStrategy) *Strategy {
	t.Helper()
	s, err := Compile(p)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTime(t *testing.T) {
	for _, c := range []struct {
		flow flow.Time
		beam Time
	}{{flow.MinTime, MinTime}, {flow.MaxTime, MaxTime}, {-1, -1}, {999, 0}, {1000, 1}, {-1000, -1}, {-1001, -2}} {
		if got := coder.MillisOf(c.flow); got != c.beam {
			t.Errorf("%d is %d, want %d", c.flow, got, c.beam)
		}
	}
	rapid.Check(t, func(rt *rapid.T) {
		at := Time(rapid.Int64Range(int64(MinTime), int64(MaxTime)).Draw(rt, "time"))
		if got := coder.MillisOf(at.Time()); got != at {
			rt.Fatalf("%d came back as %d", at, got)
		}
		d := Time(rapid.Int64().Draw(rt, "more"))
		if got := at.Plus(d); got < MinTime || got > MaxTime || at > MinTime && at < MaxTime && (d > 0 && got < at || d < 0 && got > at) {
			rt.Fatalf("%d + %d is %d", at, d, got)
		}
	})
}

// TestAssign compares with all windows there are.
func TestAssign(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		size, period, offset := rapid.Int64Range(1, 12).Draw(rt, "size"), rapid.Int64Range(1, 12).Draw(rt, "period"), rapid.Int64Range(-20, 20).Draw(rt, "offset")
		at := Time(rapid.Int64Range(-50, 50).Draw(rt, "time"))
		for _, fn := range []string{"fixed", "sliding"} {
			if fn == "fixed" {
				period = size
			}
			s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf(fn, size, period, offset, 0)})
			var want []Window
			for k := Time(100); k >= -100; k-- {
				if w := Span(k*Time(period)+Time(offset), k*Time(period)+Time(offset+size)); w.Start <= at && at < w.End {
					want = append(want, w)
				}
			}
			if got := s.Fn.Assign(nil, at); !slices.Equal(got, want) {
				rt.Fatalf("%s size %d period %d offset %d: %v in %v, want %v", fn, size, period, offset, at, got, want)
			}
		}
	})
}

// TestSideWindow has what the Go SDK's TestValidateWindowedSideInputs expects, and
// that the window is the earliest that has the main window's last instant.
func TestSideWindow(t *testing.T) {
	fn := func(name string, size, period int64) *Fn {
		return &compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf(name, size, period, 0, 10), MergeStatus: pipepb.MergeStatus_NON_MERGING}).Fn
	}
	for _, c := range []struct {
		fn   *Fn
		main Window
		want Window
	}{
		{fn("global", 0, 0), Span(3, 4), Window{}},
		{fn("fixed", 10, 0), Span(3, 4), Span(0, 10)},
		{fn("fixed", 1, 0), Span(0, 2), Span(1, 2)},
		{fn("sliding", 2, 1), Span(0, 1), Span(-1, 1)},
		{fn("sliding", 2, 1), Span(1, 2), Span(0, 2)},
		{fn("fixed", 10, 0), Custom("x", 21), Span(20, 30)},
	} {
		if got, err := c.fn.SideWindow(c.main); err != nil || got != c.want {
			t.Errorf("%s of %v is %v, %v, want %v", c.fn.URN, c.main, got, err, c.want)
		}
	}
	for _, c := range []struct {
		fn   *Fn
		main Window
	}{
		{fn("fixed", 10, 0), Window{}},
		{fn("sessions", 0, 0), Span(0, 1)},
		{fn("custom", 0, 0), Span(0, 1)},
		{fn("sliding", 1, 10), Span(0, 5)},
	} {
		if got, err := c.fn.SideWindow(c.main); !errors.Is(err, ErrNoMapping) {
			t.Errorf("%s of %v is %v, %v", c.fn.URN, c.main, got, err)
		}
	}
	rapid.Check(t, func(rt *rapid.T) {
		f := fn("sliding", rapid.Int64Range(1, 12).Draw(rt, "size"), rapid.Int64Range(1, 12).Draw(rt, "period"))
		main := Span(0, Time(rapid.IntRange(1, 30).Draw(rt, "end")))
		all := f.Assign(nil, main.Last())
		got, err := f.SideWindow(main)
		if len(all) == 0 != (err != nil) || err == nil && got != all[len(all)-1] {
			rt.Fatalf("%v, %v, want the last of %v", got, err, all)
		}
	})
}

func TestExpiry(t *testing.T) {
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("fixed", 10, 0, 0, 0), AllowedLateness: 5})
	w := Span(0, 10)
	if s.Expiry(w) != 14 || s.Expired(w, 14) || !s.Expired(w, 15) {
		t.Errorf("window %v expires at %v", w, s.Expiry(w))
	}
	if s.Expiry(Window{}) != EndOfGlobal {
		t.Errorf("the global window expires at %v", s.Expiry(Window{}))
	}
}

// TestCompile has what a script cannot say.
func TestCompile(t *testing.T) {
	fixed := func(p *pipepb.FixedWindowsPayload) *pipepb.FunctionSpec {
		b, err := proto.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		return &pipepb.FunctionSpec{Urn: urn.FixedWindows, Payload: b}
	}
	deep := &pipepb.Trigger{}
	for range 2 * maxTriggerDepth {
		deep = &pipepb.Trigger{Trigger: &pipepb.Trigger_Repeat_{Repeat: &pipepb.Trigger_Repeat{Subtrigger: deep}}}
	}
	for name, p := range map[string]*pipepb.WindowingStrategy{
		"no window function":  {},
		"no URN":              {WindowFn: &pipepb.FunctionSpec{}},
		"no size":             {WindowFn: fixed(&pipepb.FixedWindowsPayload{})},
		"no message":          {WindowFn: &pipepb.FunctionSpec{Urn: urn.FixedWindows, Payload: []byte{0xff}}},
		"fixed that merge":    {WindowFn: fnOf("fixed", 10, 0, 0, 0), MergeStatus: pipepb.MergeStatus_NEEDS_MERGE},
		"custom, unspecified": {WindowFn: fnOf("custom", 0, 0, 0, 0)},
		"deep":                {WindowFn: fnOf("global", 0, 0, 0, 0), Trigger: deep},
		"no such mode":        {WindowFn: fnOf("global", 0, 0, 0, 0), AccumulationMode: 77},
		"no such output time": {WindowFn: fnOf("global", 0, 0, 0, 0), OutputTime: 77},
		"no such closing":     {WindowFn: fnOf("global", 0, 0, 0, 0), ClosingBehavior: 77},
		"no such on-time":     {WindowFn: fnOf("global", 0, 0, 0, 0), OnTimeBehavior: 77},
		"no such merging":     {WindowFn: fnOf("global", 0, 0, 0, 0), MergeStatus: 77},
	} {
		if s, err := Compile(p); !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
	merged := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("sessions", 0, 0, 0, 5), MergeStatus: pipepb.MergeStatus_ALREADY_MERGED})
	if merged.Merging {
		t.Errorf("already merged: %+v", merged)
	}
	custom := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("custom", 0, 0, 0, 0), MergeStatus: pipepb.MergeStatus_NEEDS_MERGE})
	if _, err := New(Config{Strategy: custom}); !errors.Is(err, ErrUnsupported) {
		t.Errorf("a machine without a merger: %v", err)
	}
}

// TestMergerErrors has answers of an SDK that make no sense.
func TestMergerErrors(t *testing.T) {
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("custom", 0, 0, 0, 0), MergeStatus: pipepb.MergeStatus_NEEDS_MERGE})
	a, b := Custom("a", 5), Custom("b", 5)
	for name, merged := range map[string][]Merged{
		"unknown": {{Into: a, From: []Window{a, Custom("c", 5)}}},
		"twice":   {{Into: a, From: []Window{a, b}}, {Into: b, From: []Window{b}}},
		"result":  {{Into: a, From: []Window{a}}, {Into: a, From: []Window{b}}},
	} {
		m, err := New(Config{Strategy: s, State: newMemory(), Merger: answer(merged)})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Elements([]Element{{Window: a, Time: 1}, {Window: b, Time: 1}}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type answer []Merged

func (a answer) Merge([]Window) ([]Merged, error) { return a, nil }

// TestNoSession has windows that a worker should not have sent.
func TestNoSession(t *testing.T) {
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("sessions", 0, 0, 0, 5)})
	m, err := New(Config{Strategy: s, State: newMemory()})
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range []Window{{}, Span(5, 5), Span(5, 4), Custom("a", 5)} {
		if err := m.Element(w, 5, nil); !errors.Is(err, ErrInvalid) {
			t.Errorf("%v: %v", w, err)
		}
	}
}

// TestCorruptState checks that corrupt state is reported.
func TestCorruptState(t *testing.T) {
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("sessions", 0, 0, 0, 5)})
	st := newMemory()
	m, err := New(Config{Strategy: s, State: st})
	if err != nil {
		t.Fatal(err)
	}
	st.sets[""] = []byte{0xff}
	if err := m.Element(Span(0, 5), 0, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("windows: %v", err)
	}
	delete(st.sets, "")
	st.notes[st.at(slotName(0))] = []byte{0xff}
	if err := m.Element(Span(0, 5), 0, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("note: %v", err)
	}
}

// TestWatermarkGoesBack breaks the caller's first promise, as a restore might: no
// element is lost for it.
func TestWatermarkGoesBack(t *testing.T) {
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("fixed", 10, 0, 0, 0), AllowedLateness: 100,
		OnTimeBehavior: pipepb.OnTimeBehavior_FIRE_IF_NONEMPTY})
	if !s.fastPath {
		t.Fatal("not the short way")
	}
	d := newDriver(t, s)
	d.add(t, "k", Element{Window: Span(0, 10), Time: 1, Value: []byte("a")})
	d.advance(t, 20)
	d.in, d.out = MinTime, MinTime
	d.m.Advance(d.in, d.out)
	d.add(t, "k", Element{Window: Span(0, 10), Time: 1, Value: []byte("b")})
	d.advance(t, MaxTime)
	want := []string{"k [0,10) at 9, ON_TIME 0,0 first: a", "k [0,10) at 9, LATE 1,1 last: b"}
	if got := lines(d.groups); !slices.Equal(got, want) || d.st.kept() != " nothing" {
		t.Errorf("%q, want %q, kept%s", got, want, d.st.kept())
	}
}
