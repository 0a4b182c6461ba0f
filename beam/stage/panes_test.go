package stage

import (
	"slices"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/memory"
)

// A side input in the global window that fires every two elements is there with its first firing,
// and then is what the latest one was; also when a log says it again.
func TestSidePanes(t *testing.T) {
	for _, mode := range []pipepb.AccumulationMode_Enum{pipepb.AccumulationMode_DISCARDING, pipepb.AccumulationMode_ACCUMULATING} {
		s := strategy(urn.GlobalWindows, nil, &pipepb.Trigger{Trigger: &pipepb.Trigger_Repeat_{Repeat: &pipepb.Trigger_Repeat{
			Subtrigger: &pipepb.Trigger{Trigger: &pipepb.Trigger_ElementCount_{ElementCount: &pipepb.Trigger_ElementCount{ElementCount: 2}}}}}})
		s.AccumulationMode = mode
		c := pairs(t, s)
		st, err := window.Compile(s)
		if err != nil {
			t.Fatal(err)
		}
		p := &sidePort{from: c, strategy: st, whole: true, panes: st.Early()}
		opt := &Options{}
		opt.EnsureDefaults()
		o := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "stage"}, from: c, sides: []*sidePort{p}})
		o.Context = opContext(t)
		o.Context.State, o.Context.Task = memory.New(memory.Options{}), &task{}
		if err := o.sides.open(o.Context); err != nil {
			t.Fatal(err)
		}
		passed := 0
		o.sides.next = func(c Chunk) error { passed += int(c.Count); return nil }
		group := newGrouper(&groupSpec{opt: opt, step: &translate.Step{Name: "panes"}, from: c, strategy: st})
		log := newSideLog(p, 0)
		var said []Chunk
		open(t, log, memory.New(memory.Options{}), func(c Chunk) { said = append(said, c) })
		open(t, group, memory.New(memory.Options{}), func(c Chunk) {
			if err := log.Receive(&flow.Batch[Chunk]{Values: []Chunk{c}}); err != nil {
				t.Fatal(err)
			}
		})
		one := &keyless{from: c}
		one.Context = opContext(t)
		if err := one.out.Attach(group); err != nil {
			t.Fatal(err)
		}
		if c, err := o.sides.admit(Chunk{Data: element(st, 7, "k", "main"), Count: 1}); err != nil || c.Count != 0 {
			t.Fatalf("%d elements pass before there is a pane, %v", c.Count, err)
		}
		see := func(want ...string) {
			t.Helper()
			for _, c := range said {
				if err := o.sides.inputs[0].Receive(&flow.Batch[Chunk]{Values: []Chunk{c}}); err != nil {
					t.Fatal(err)
				}
			}
			data, _, err := o.sides.inputs[0].in(nil).all.page(nil)
			var got []string
			for err == nil && len(data) > 0 {
				var v []byte
				var n int
				if _, v, n, err = c.Value.Split(data); err == nil {
					got, data = append(got, string(v)), data[n:]
				}
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%v: %q, want %q, %v", mode, got, want, err)
			}
		}
		send := func(v string) {
			t.Helper()
			if err := one.Receive(&flow.Batch[Chunk]{Values: []Chunk{{Data: element(st, 7, "k", v), Count: 1}}}); err != nil {
				t.Fatal(err)
			}
		}
		send("a")
		see()
		send("b")
		if passed != 0 {
			t.Error("what waits has passed before it can see anything")
		}
		see("\x01a", "\x01b")
		if passed != 1 {
			t.Errorf("%d elements have passed with the first pane", passed)
		}
		send("c")
		send("d")
		want := []string{"\x01c", "\x01d"}
		if mode == pipepb.AccumulationMode_ACCUMULATING {
			want = []string{"\x01a", "\x01b", "\x01c", "\x01d"}
		}
		see(want...)
		// After a restart the log says the latest pane, and only that.
		said = nil
		log.replay = true
		if err := log.ProcessingTime(0); err != nil || len(said) != 1 {
			t.Errorf("%d chunks are said again, %v", len(said), err)
		}
		see(want...)
		if at, err := group.Watermark(window.MaxTime.Time()); err != nil || at != flow.MaxTime || coder.MillisOf(at) != window.MaxTime {
			t.Errorf("watermark %v, %v", at, err)
		}
	}
}
