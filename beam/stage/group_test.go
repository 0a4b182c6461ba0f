package stage

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

// ticking is a task whose clock advances on every read.
type ticking struct{ *task }

func (t ticking) Now() flow.Time {
	t.now += 1000
	return t.now
}

// A timer that becomes due while others fire waits for the next call: at this one the machine would
// set it again, without end.
func TestClockGoesOn(t *testing.T) {
	in := pairs(t, global)
	st, err := window.Compile(strategy(urn.GlobalWindows, nil, afterDelay(5)))
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	o := newGrouper(&groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st})
	var out []byte
	k := open(t, o, memory.New(memory.Options{}), func(c Chunk) { out = append(out, c.Data...) })
	for i, key := range []string{"a", "b"} {
		k.now = window.Time(i).Time()
		e, err := firstKeyed(in.Windowed, in.Name, string(element(st, 0, key, "v")))
		if err == nil {
			err = o.Receive(&flow.Batch[Keyed]{Values: []Keyed{e}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	o.Task = ticking{k}
	for i, want := range []string{"a", "b"} {
		k.now = window.Time(4 + i).Time() // the machine sees 1 ms more
		if err := o.ProcessingTime(k.now); err != nil {
			t.Fatal(err)
		}
		if got := shown(t, in, out); len(got) != 1 || got[0][:1] != want {
			t.Errorf("%q fires, not %q", got, want)
		}
		out = nil
	}
}

// Sessions that were grouped before are merged where they overlap, streamed or sorted, whatever the
// times of their elements are.
func TestSessionsOfGroups(t *testing.T) {
	in := pairs(t, sessions)
	st, err := window.Compile(sessions)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	g := &groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st}
	for _, o := range []operator.Operator{newGrouper(g), newSorter(g)} {
		var out []byte
		open(t, o, memory.New(memory.Options{}), func(c Chunk) { out = append(out, c.Data...) })
		var b flow.Batch[Keyed]
		for _, w := range []window.Window{window.Span(20, 30), window.Span(40, 50), window.Span(0, 100), window.Span(-9, 0)} {
			h := coder.Header{Time: w.Last(), Windows: appendWindow(nil, w), Count: 1, Pane: coder.NoPane}
			e := coder.AppendBytes(coder.AppendBytes(coder.AppendHeader(nil, &h), []byte("k")), []byte(w.String()))
			k, err := firstKeyed(in.Windowed, in.Name, string(e))
			if err != nil {
				t.Fatal(err)
			}
			b.Values = append(b.Values, k)
		}
		if err := o.Inlet(0).(operator.Receiver[Keyed]).Receive(&b); err != nil {
			t.Fatal(err)
		}
		if _, err := o.Watermark(flow.MaxTime); err != nil {
			t.Fatal(err)
		}
		want := []string{"k [-9,0) @-1 on time,true [-9,0)", "k [0,100) @99 on time,true [0,100) [20,30) [40,50)"}
		if got := shown(t, in, out); !slices.Equal(got, want) {
			t.Errorf("%T: %q, want %q", o, got, want)
		}
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	}
}
