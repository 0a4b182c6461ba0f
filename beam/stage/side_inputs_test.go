package stage

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

// sideRig is a stage with side inputs, each downstream of its sideLog, and its output.
type sideRig struct {
	t      *rapid.T
	main   *translate.Collection
	ports  []*sidePort
	stage  *stage
	logs   []*sideLog
	stores []*memory.Store // of the stage, and of the logs
	passed map[string]int  // elements by value
	at     []window.Time   // how far each input is, the main one first
	has    []map[string][]string
	top    flow.Time // the watermark that was passed on
}

// start starts all operators, with what their stores have.
func (r *sideRig) start(epoch flow.Epoch) {
	w := &stageSpec{opt: &Options{}, step: &translate.Step{Name: "stage"}, from: r.main, sides: r.ports}
	w.opt.EnsureDefaults()
	r.stage = newStage(w)
	r.stage.Context = r.context(r.stage, r.stores[0], epoch)
	r.stage.sides.next = r.pass
	r.try(r.stage.sides.open(r.stage.Context))
	r.logs = nil
	later := window.Time(0)
	for _, p := range r.ports {
		later = max(later, p.strategy.Fn.Size)
	}
	for i, p := range r.ports {
		l := newSideLog(p, later)
		r.try(l.out.Attach(r.stage.Inlet(flow.Port(i + 1))))
		r.try(l.Open(r.context(l, r.stores[i+1], epoch)))
		r.logs = append(r.logs, l)
	}
	for _, l := range r.logs {
		r.try(l.ProcessingTime(0))
	}
}

// sideTask notes the watermark.
type sideTask struct {
	task
	r *sideRig
}

func (t *sideTask) Advance(_ operator.Operator, at flow.Time) error {
	t.r.top = max(t.r.top, at)
	return nil
}

func (r *sideRig) context(_ operator.Operator, s *memory.Store, epoch flow.Epoch) *operator.Context {
	c := opContext(nil)
	c.State, c.Restored, c.Task = s, epoch, &sideTask{r: r}
	return c
}

func (r *sideRig) try(err error) {
	if err != nil {
		r.t.Fatal(err)
	}
}

// pass notes elements that a worker would get, and looks up what they would.
func (r *sideRig) pass(c Chunk) error {
	for _, s := range shownElements(r.t, r.main, c.Data) {
		r.passed[s.value] += len(s.windows)
		if s.at.Time() < r.top {
			r.t.Fatalf("%s at %v leaves behind the watermark %v", s.value, s.at, r.top)
		}
		for _, w := range s.windows {
			for i, in := range r.stage.sides.inputs {
				v, err := in.strategy.Fn.SideWindow(w)
				if err != nil {
					r.t.Fatal(err)
				}
				got := r.ask(i, v)
				want := r.has[i][v.String()]
				slices.Sort(got)
				slices.Sort(want)
				if !slices.Equal(got, want) {
					r.t.Fatalf("%s in %v sees %q in %v of side input %d, not %q", s.value, w, got, v, i, want)
				}
			}
		}
	}
	return nil
}

// ask reads a window of a side input as a worker does.
func (r *sideRig) ask(input int, w window.Window) (values []string) {
	in := r.stage.sides.inputs[input]
	for token, first := []byte(nil), true; first || len(token) > 0; first = false {
		data, next, err := in.in(appendWindow(nil, w)).all.page(token)
		if err != nil {
			r.t.Fatal(err)
		}
		for len(data) > 0 {
			_, v, n, err := in.from.Value.Split(data)
			if err != nil {
				r.t.Fatal(err)
			}
			values, data = append(values, string(v)), data[n:]
		}
		token = next
	}
	return values
}

// shownElement is an element as tests look at it.
type shownElement struct {
	value   string
	at      window.Time
	windows []window.Window
}

func shownElements(t rapid.TB, c *translate.Collection, data []byte) (all []shownElement) {
	for len(data) > 0 {
		var h coder.Header
		n, err := c.Windowed.ReadHeader(data, &h)
		if err != nil {
			t.Fatal(err)
		}
		_, v, l, err := c.Value.Split(data[n:])
		if err != nil {
			t.Fatal(err)
		}
		data = data[n+l:]
		s := shownElement{value: string(v), at: h.Time}
		for range h.Count {
			w, n, err := windowOf(c.Windowed.Part(1), h.Windows)
			if err != nil {
				t.Fatal(err)
			}
			s.windows, h.Windows = append(s.windows, w), h.Windows[n:]
		}
		all = append(all, s)
	}
	return all
}

// Each element of the main input passes once, sees all that there is of its side inputs, and is
// not before the watermark; whatever comes first, and wherever the job starts again.
func TestSidesWait(t *testing.T) {
	strategies := []*pipepb.WindowingStrategy{global, fixed, sliding,
		strategy(urn.FixedWindows, &pipepb.FixedWindowsPayload{Size: durationpb.New(3e9)}, nil)}
	rapid.Check(t, func(t *rapid.T) {
		draw := func(what string) (*translate.Collection, *window.Strategy) {
			s := rapid.SampledFrom(strategies).Draw(t, what)
			st, err := window.Compile(s)
			if err != nil {
				t.Fatal(err)
			}
			return pairs(t, s), st
		}
		r := &sideRig{t: t, passed: map[string]int{}, top: flow.MinTime}
		var by []*window.Strategy
		var st *window.Strategy
		r.main, st = draw("main")
		by = append(by, st)
		r.stores, r.at = append(r.stores, memory.New(memory.Options{})), append(r.at, -5000)
		for range rapid.IntRange(1, 3).Draw(t, "sides") {
			c, st := draw("side")
			if st.Fn.URN != urn.GlobalWindows && by[0].Fn.URN == urn.GlobalWindows {
				continue // there is no window for it
			}
			by = append(by, st)
			r.ports = append(r.ports, &sidePort{from: c, strategy: st, whole: true})
			r.stores, r.at = append(r.stores, memory.New(memory.Options{})), append(r.at, -5000)
			r.has = append(r.has, map[string][]string{})
		}
		if len(r.ports) == 0 {
			return
		}
		r.start(0)
		sent := map[string]int{}
		for i := range rapid.IntRange(0, 60).Draw(t, "steps") {
			in := rapid.IntRange(0, len(r.ports)).Draw(t, "input")
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0:
				for _, l := range r.logs {
					_, err := l.Barrier(flow.Barrier{Epoch: 1})
					r.try(err)
				}
				for i := range r.stores {
					r.stores[i] = reopen(t, r.stores[i])
				}
				r.start(1)
				r.clocks()
			case 1, 2, 3:
				r.at[in] += window.Time(rapid.IntRange(0, 3000).Draw(t, "later"))
				r.clocks()
			default:
				at := r.at[in] + window.Time(rapid.IntRange(0, 3000).Draw(t, "at"))
				name := fmt.Sprint(i)
				e := Chunk{Data: element(by[in], at, "k", name), Count: 1}
				name = string(coder.AppendBytes(nil, []byte(name)))
				b := &flow.Batch[Chunk]{Values: []Chunk{e}}
				if in == 0 {
					sent[name] = len(by[0].Fn.Assign(nil, at))
					c, err := r.stage.sides.admit(e)
					r.try(err)
					if c.Count > 0 {
						r.try(r.pass(c))
					}
					continue
				}
				for _, w := range by[in].Fn.Assign(nil, at) {
					r.has[in-1][w.String()] = append(r.has[in-1][w.String()], name)
				}
				r.try(r.logs[in-1].Receive(b))
			}
		}
		for i := range r.at {
			r.at[i] = window.MaxTime
		}
		r.clocks()
		if fmt.Sprint(sent) != fmt.Sprint(r.passed) {
			t.Fatalf("sent %v, passed %v", sent, r.passed)
		}
		if r.top != flow.MaxTime || r.stage.sides.pushedBack.pages.Len() > 0 {
			t.Fatalf("in the end the watermark is %v, and %d pages are left", r.top, r.stage.sides.pushedBack.pages.Len())
		}
	})
}

// clocks tells all watermarks.
func (r *sideRig) clocks() {
	t, err := r.stage.Watermark(r.at[0].Time())
	r.try(err)
	r.top = max(r.top, t)
	all := window.MaxTime
	for i, at := range r.at {
		c := r.main
		if i > 0 {
			c = r.ports[i-1].from
		}
		o := &clock{global: c.Windowing.GetWindowFn().GetUrn() == urn.GlobalWindows}
		t, err := o.Watermark(at.Time())
		r.try(err)
		all = min(all, coder.MillisOf(t))
	}
	for i, l := range r.logs {
		r.try(l.AsideWatermark(1, all.Time()))
		r.try(r.stage.AsideWatermark(flow.Port(i+1), r.at[i+1].Time()))
	}
}

// Workers read side inputs whole, by key, and their keys, in answers of whole elements.
func TestSideAnswers(t *testing.T) {
	c := pairs(t, fixed)
	st, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	p := &sidePort{from: c, strategy: st, names: []sideName{{"t", "in"}, {"u", "in"}}, whole: true, byKey: true}
	w := &stageSpec{opt: &Options{}, step: &translate.Step{Name: "stage"}, from: c, sides: []*sidePort{p}}
	o := newBatchStage(w)
	o.Context = opContext(t)
	in := o.sides.inputs[0]
	big := strings.Repeat("v", responseBytes/2-10)
	for i := range 9 {
		if err := in.take(element(st, window.Time(i/8*1000), fmt.Sprint(i%3), big)); err != nil {
			t.Fatal(err)
		}
	}
	first := appendWindow(nil, window.Span(0, 1000))
	read := func(k *fnpb.StateKey) (n int) {
		t.Helper()
		for token, more := []byte(nil), true; more; {
			r := o.sides.reply(&fnpb.StateRequest{StateKey: k, Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{ContinuationToken: token}}})
			if r.GetError() != "" {
				t.Fatal(r.GetError())
			}
			n += len(r.GetGet().GetData())
			if len(r.GetGet().GetData()) > responseBytes {
				t.Errorf("an answer of %d bytes", len(r.GetGet().GetData()))
			}
			token = r.GetGet().GetContinuationToken()
			more = len(token) > 0
		}
		return n
	}
	all := &fnpb.StateKey{Type: &fnpb.StateKey_IterableSideInput_{IterableSideInput: &fnpb.StateKey_IterableSideInput{TransformId: "u", SideInputId: "in", Window: first}}}
	if n, want := read(all), 8*(len(big)+5); n != want {
		t.Errorf("%d bytes, want %d", n, want)
	}
	key := &fnpb.StateKey_MultimapSideInput{TransformId: "t", SideInputId: "in", Window: first, Key: []byte("\x011")}
	if n, want := read(&fnpb.StateKey{Type: &fnpb.StateKey_MultimapSideInput_{MultimapSideInput: key}}), 3*(len(big)+3); n != want {
		t.Errorf("%d bytes of a key, want %d", n, want)
	}
	keys := &fnpb.StateKey_MultimapKeysSideInput{TransformId: "t", SideInputId: "in", Window: first}
	if n := read(&fnpb.StateKey{Type: &fnpb.StateKey_MultimapKeysSideInput_{MultimapKeysSideInput: keys}}); n != 6 {
		t.Errorf("%d bytes of keys, want 6", n)
	}
	for _, r := range []*fnpb.StateRequest{
		{StateKey: all, Request: &fnpb.StateRequest_Clear{Clear: &fnpb.StateClearRequest{}}},
		{StateKey: all, Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{ContinuationToken: []byte("x\xff")}}},
		{StateKey: &fnpb.StateKey{Type: &fnpb.StateKey_IterableSideInput_{IterableSideInput: &fnpb.StateKey_IterableSideInput{TransformId: "v"}}}},
	} {
		if a := o.sides.reply(r); a.GetError() == "" {
			t.Errorf("%v is answered", r)
		}
	}
	if o.sides.reply(&fnpb.StateRequest{StateKey: &fnpb.StateKey{Type: &fnpb.StateKey_Runner_{}}}) != nil {
		t.Error("what is for somebody else is answered")
	}
}
