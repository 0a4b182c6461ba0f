package window

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"pgregory.net/rapid"
)

// drawTrigger is a tree of some depth; without busy ones it only waits for watermarks.
func drawTrigger(t *rapid.T, depth int, busy bool) string {
	leaves := []string{"default", "never", "end-of-window"}
	if busy {
		leaves = append(leaves, "always", "count(1)", "count(2)", "count(3)",
			"processing-time(delay 3)", "processing-time(align 5+2)", "synchronised-time")
	}
	n := len(leaves)
	if depth > 0 {
		n += 6
	}
	sub := func() string { return drawTrigger(t, depth-1, busy) }
	i := rapid.IntRange(0, n-1).Draw(t, "trigger")
	if i < len(leaves) {
		return leaves[i]
	}
	switch i - len(leaves) {
	case 0:
		return "end-of-window(" + sub() + " " + sub() + ")"
	case 1:
		return "all(" + sub() + " " + sub() + ")"
	case 2:
		return "any(" + sub() + " " + sub() + ")"
	case 3:
		return "each(" + sub() + " " + sub() + ")"
	case 4:
		return "or-finally(" + sub() + " " + sub() + ")"
	}
	return "repeat(" + sub() + ")"
}

type look struct {
	busy bool
	fns  []string
}

func drawStrategy(t *rapid.T, l look) *Strategy {
	fn := rapid.SampledFrom(l.fns).Draw(t, "fn")
	p := &pipepb.WindowingStrategy{
		WindowFn: fnOf(fn, rapid.Int64Range(1, 12).Draw(t, "size"), rapid.Int64Range(1, 7).Draw(t, "period"),
			rapid.Int64Range(-5, 5).Draw(t, "offset"), rapid.Int64Range(1, 8).Draw(t, "gap")),
		AllowedLateness: rapid.SampledFrom([]int64{0, 0, 3, 20, 1 << 60}).Draw(t, "lateness"),
		MergeStatus:     pipepb.MergeStatus_NON_MERGING,
		AccumulationMode: rapid.SampledFrom([]pipepb.AccumulationMode_Enum{
			pipepb.AccumulationMode_DISCARDING, pipepb.AccumulationMode_ACCUMULATING}).Draw(t, "mode"),
		OutputTime: rapid.SampledFrom([]pipepb.OutputTime_Enum{pipepb.OutputTime_END_OF_WINDOW, pipepb.OutputTime_END_OF_WINDOW,
			pipepb.OutputTime_EARLIEST_IN_PANE, pipepb.OutputTime_LATEST_IN_PANE}).Draw(t, "output"),
		ClosingBehavior: pipepb.ClosingBehavior_Enum(rapid.Int32Range(1, 2).Draw(t, "closing")),
		OnTimeBehavior:  pipepb.OnTimeBehavior_Enum(rapid.Int32Range(1, 2).Draw(t, "on time")),
	}
	if fn == "sessions" || fn == "merging-custom" {
		p.MergeStatus = pipepb.MergeStatus_NEEDS_MERGE
	}
	text := drawTrigger(t, rapid.IntRange(0, 3).Draw(t, "depth"), l.busy)
	var err error
	if p.Trigger, err = parseTrigger(text); err != nil {
		t.Fatal(err)
	}
	s, err := Compile(p)
	if err != nil {
		t.Fatal(err)
	}
	if s.Trigger.String() != text {
		t.Fatalf("trigger %s was compiled to %s", text, s.Trigger)
	}
	return s
}

// step is one thing that happens.
type step struct {
	key   string
	es    []Element
	soon  bool // the watermark goes to in before them, and its timers fire after them
	wm    bool // or the watermark goes to in
	in    Time
	clock Time // or the clock
	sync  Time
}

func drawSteps(t *rapid.T, s *Strategy, timersFirst ...bool) []step {
	var steps []step
	in, clock, n := Time(0), Time(0), 0
	for range rapid.IntRange(1, 40).Draw(t, "steps") {
		switch rapid.IntRange(0, 9).Draw(t, "step") {
		case 0, 1:
			in += Time(rapid.IntRange(0, 9).Draw(t, "watermark"))
			steps = append(steps, step{wm: true, in: in})
		case 2:
			clock += Time(rapid.IntRange(0, 5).Draw(t, "clock"))
			steps = append(steps, step{clock: clock, sync: max(0, clock-Time(rapid.IntRange(0, 4).Draw(t, "behind")))})
		default:
			st := step{key: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key")}
			for range rapid.IntRange(1, 3).Draw(t, "together") {
				at := max(in+Time(rapid.IntRange(-15, 25).Draw(t, "time")), -20)
				n++
				value := fmt.Sprintf("%d", n)
				if s.Fn.Native() {
					for _, w := range s.Fn.Assign(nil, at) {
						st.es = append(st.es, Element{Window: w, Time: at, Value: []byte(value)})
					}
					continue
				}
				name := rapid.StringMatching("[xy][1-4]").Draw(t, "window")
				last := at + Time(rapid.IntRange(0, 9).Draw(t, "last"))
				st.es = append(st.es, Element{Window: Custom(name, last), Time: at, Value: []byte(value)})
			}
			if len(timersFirst) == 0 && rapid.IntRange(0, 9).Draw(t, "timers after") == 0 {
				in += 4
				st.soon, st.in = true, in
			}
			steps = append(steps, st)
		}
	}
	return append(steps, step{wm: true, in: MaxTime})
}

type took struct {
	late bool // before the input watermark
	n    int  // windows
}

// play runs the steps and checks at each that no hold was passed.
func play(t *rapid.T, tb testing.TB, s *Strategy, steps []step, restarts ...bool) (*driver, map[string]took) {
	d := newDriver(tb, s)
	all := map[string]took{}
	for _, st := range steps {
		if len(restarts) > 0 {
			d.restart(tb)
		}
		switch {
		case st.es != nil:
			if st.soon {
				d.in = max(d.in, st.in)
				d.m.Advance(d.in, d.out)
			}
			for _, e := range st.es {
				k := all[string(e.Value)]
				all[string(e.Value)] = took{late: e.Time < d.in, n: k.n + 1}
			}
			d.add(tb, st.key, st.es...)
			if st.soon {
				d.advance(tb, d.in)
			}
		case st.wm:
			out := d.out
			d.advance(tb, st.in)
			if d.out < out {
				t.Fatalf("the output watermark went from %v to %v", out, d.out)
			}
		default:
			d.clock(tb, st.clock, st.sync)
		}
	}
	return d, all
}

// TestPanes has what is true of all strategies: no element is lost or twice, panes
// count up, none is before the output watermark that was not late before, and nothing
// is kept.
func TestPanes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStrategy(rt, look{busy: true, fns: []string{"global", "fixed", "sliding", "sessions", "custom", "merging-custom"}})
		steps := drawSteps(rt, s)
		d, all := play(rt, t, s, steps)
		if kept := d.st.kept(); kept != " nothing" {
			rt.Fatalf("kept at the end:%s", kept)
		}
		if d.out != MaxTime {
			rt.Fatalf("output watermark %v at the end", d.out)
		}
		type pw struct {
			key string
			w   Window
		}
		last := map[pw]group{}
		seen := map[string]int{}
		for _, g := range d.groups {
			fresh := g.values
			k := pw{g.key, g.o.Window}
			prev, was := last[k]
			last[k] = g
			p := g.o.Pane
			if p.First {
				was = false
			}
			switch {
			case !was && !p.First && !s.Merging, prev.o.Pane.Last && !s.Merging:
				rt.Fatalf("%v after %v", g, prev)
			case p.First && (p.Index != 0 || p.NonSpeculative > 0), (p.Timing == Early) != (p.NonSpeculative < 0):
				rt.Fatalf("indexes of %v", g)
			case was && (p.Index != prev.o.Pane.Index+1 || p.Timing < prev.o.Pane.Timing || p.Timing == OnTime && prev.o.Pane.Timing == OnTime):
				rt.Fatalf("%v after %v", g, prev)
			case was && p.Timing != Early && p.NonSpeculative != prev.o.Pane.NonSpeculative+1:
				rt.Fatalf("%v after %v", g, prev)
			case s.OutputTime == EndOfWindow && g.o.Time != g.o.Window.Last():
				rt.Fatalf("not at the end of its window: %v", g)
			case g.o.Time > g.o.Window.Last():
				rt.Fatalf("after its window: %v", g)
			case p.Timing == OnTime && (g.in <= g.o.Window.Last() || g.out > g.o.Window.Last()):
				rt.Fatalf("on time at %v, %v: %v", g.in, g.out, g)
			}
			if s.Accumulating && was {
				if len(g.values) < len(prev.values) {
					rt.Fatalf("less than before: %v after %v", g, prev)
				}
				fresh = g.values[len(prev.values):]
				if !slices.Equal(g.values[:len(prev.values)], prev.values) && !s.Merging {
					rt.Fatalf("other elements than before: %v after %v", g, prev)
				}
			}
			if !s.Accumulating || !s.Merging {
				onTime := false
				for _, v := range fresh {
					seen[v]++
					onTime = onTime || !all[v].late
				}
				if onTime && g.o.Time < g.out {
					rt.Fatalf("behind the output watermark %v: %v", g.out, g)
				}
			}
		}
		if s.Accumulating && s.Merging {
			return // whose elements are new is not to be seen
		}
		total, found := 0, 0
		for v, k := range all {
			total += k.n
			found += seen[v]
			if seen[v] > k.n {
				rt.Fatalf("%s is in %d panes for %d windows", v, seen[v], k.n)
			}
		}
		n := d.m.Dropped()
		if total != found+int(n.Late+n.Closed) {
			rt.Fatalf("%d elements, %d in panes, dropped %+v", total, found, n)
		}
		if s.neverCloses && n.Closed > 0 {
			rt.Fatalf("an open strategy has closed %d", n.Closed)
		}
	})
}

// TestRestart has a machine that remembers nothing between two steps: all that counts
// is in the state.
func TestRestart(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStrategy(rt, look{busy: true, fns: []string{"fixed", "sliding", "sessions", "merging-custom"}})
		steps := drawSteps(rt, s)
		one, _ := play(rt, t, s, steps)
		many, _ := play(rt, t, s, steps, true)
		if a, b := lines(one.groups), lines(many.groups); !slices.Equal(a, b) || one.m.Dropped() != many.m.Dropped() {
			rt.Fatalf("%s\none:\n%s\n%+v\nmany:\n%s\n%+v", s.Trigger, strings.Join(a, "\n"), one.m.Dropped(), strings.Join(b, "\n"), many.m.Dropped())
		}
	})
}

// TestDirect holds the short way of elements on time against the long one.
func TestDirect(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStrategy(rt, look{fns: []string{"global", "fixed", "sliding", "sessions", "custom", "merging-custom"}})
		if !s.fastPath {
			rt.Skip("not a strategy that has it")
		}
		steps := drawSteps(rt, s)
		short, _ := play(rt, t, s, steps)
		slow := *s
		slow.fastPath = false
		long, _ := play(rt, t, &slow, steps)
		show := func(gs []group) string { return strings.Join(lines(gs), "\n") }
		if a, b := show(short.groups), show(long.groups); a != b || short.m.Dropped() != long.m.Dropped() {
			rt.Fatalf("%s\ndirect:\n%s\n%+v\nother:\n%s\n%+v", s.Trigger, a, short.m.Dropped(), b, long.m.Dropped())
		}
	})
}

func lines(gs []group) []string {
	var l []string
	for _, g := range gs {
		l = append(l, g.String())
	}
	return l
}

// TestDefaultModel holds the default trigger without merging against what it says: a
// pane at the end, one for each late element, nothing after the expiry.
func TestDefaultModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStrategy(rt, look{fns: []string{"global", "fixed", "sliding"}})
		s.Trigger, _ = compileTrigger(nil)
		s.neverCloses, s.fastPath = false, s.OutputTime == EndOfWindow && !s.Accumulating && rapid.Bool().Draw(rt, "direct")
		s.CloseAlways = false
		steps := drawSteps(rt, s, true)
		d, _ := play(rt, t, s, steps)

		type kw struct {
			key string
			w   Window
		}
		bags, fired := map[kw][]string{}, map[kw]bool{}
		var want []string
		late, in := int64(0), MinTime
		pane := func(k kw) {
			want = append(want, fmt.Sprintf("%s %v %v", k.key, k.w, bags[k]))
			fired[k] = true
			if !s.Accumulating {
				bags[k] = nil
			}
		}
		for _, st := range steps {
			if st.wm {
				in = max(in, st.in)
				for _, k := range slices.SortedFunc(maps.Keys(bags), func(a, b kw) int {
					return cmp.Or(cmp.Compare(a.w.Last(), b.w.Last()), strings.Compare(a.key, b.key), cmp.Compare(a.w.Start, b.w.Start))
				}) {
					if k.w.Last() < in && !fired[k] {
						pane(k)
					}
				}
			}
			for _, e := range st.es {
				k := kw{st.key, e.Window}
				switch {
				case s.Expired(e.Window, in):
					late++
				case e.Window.Last() < in:
					bags[k] = append(bags[k], string(e.Value))
					pane(k)
				default:
					bags[k] = append(bags[k], string(e.Value))
				}
			}
		}
		var got []string
		for _, g := range d.groups {
			got = append(got, fmt.Sprintf("%s %v %v", g.key, g.o.Window, g.values))
		}
		if !slices.Equal(got, want) {
			rt.Fatalf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if n := d.m.Dropped(); n.Late != late || n.Closed != 0 {
			rt.Fatalf("dropped %+v, %d were late", n, late)
		}
	})
}

// TestOrder merges sessions whatever the order and the batches in which elements come,
// and gives what Runs gives for sorted times. So do other strategies with one pane.
func TestOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStrategy(rt, look{fns: []string{"global", "fixed", "sliding", "sessions"}})
		if !s.OnePane() {
			rt.Fatalf("%s has not one pane", s.Trigger)
		}
		var es []Element
		times := rapid.SliceOfN(rapid.IntRange(-30, 60), 1, 25).Draw(rt, "times")
		for i, at := range times {
			for _, w := range s.Fn.Assign(nil, Time(at)) {
				es = append(es, Element{Window: w, Time: Time(at), Value: []byte(fmt.Sprint(i))})
			}
		}
		want := onePanes(s, es)
		for range 2 {
			d := newDriver(t, s)
			rest := rapid.Permutation(es).Draw(rt, "order")
			for len(rest) > 0 {
				n := rapid.IntRange(1, len(rest)).Draw(rt, "together")
				d.add(t, "k", rest[:n]...)
				rest = rest[n:]
			}
			d.advance(t, MaxTime)
			var got []string
			for _, g := range d.groups {
				slices.Sort(g.values)
				got = append(got, g.String())
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				rt.Fatalf("%s: got\n%s\nwant\n%s", s.Trigger, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
	})
}

// onePanes groups elements by sorting.
func onePanes(s *Strategy, es []Element) []string {
	es = slices.Clone(es)
	slices.SortStableFunc(es, func(a, b Element) int {
		return cmp.Or(cmp.Compare(a.Window.Start, b.Window.Start), cmp.Compare(a.Time, b.Time))
	})
	var want []string
	var g group
	var first, last Time
	end := func(w Window, ok bool) {
		if !ok {
			return
		}
		slices.Sort(g.values)
		g.key, g.o = "k", Output{Window: w, Time: s.PaneTime(w, first, last), Pane: OnlyPane}
		want = append(want, g.String())
		g = group{}
	}
	var runs Runs
	var cur Window
	for i, e := range es {
		switch {
		case s.Merging:
			end(runs.Add(e.Window))
		case i > 0 && e.Window != cur:
			end(cur, true)
		}
		cur = e.Window
		if len(g.values) == 0 {
			first, last = e.Time, e.Time
		}
		first, last = min(first, e.Time), max(last, e.Time)
		g.values = append(g.values, string(e.Value))
	}
	if s.Merging {
		end(runs.End())
	} else {
		end(cur, len(es) > 0)
	}
	slices.Sort(want)
	return want
}

// TestHolds compares with all holds in a slice.
func TestHolds(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var h Holds
		var all []Time
		for range rapid.IntRange(0, 60).Draw(rt, "steps") {
			if len(all) > 0 && rapid.Bool().Draw(rt, "remove") {
				i := rapid.IntRange(0, len(all)-1).Draw(rt, "which")
				h.Remove(all[i])
				all = slices.Delete(all, i, i+1)
			} else {
				all = append(all, Time(rapid.IntRange(-5, 5).Draw(rt, "hold")))
				h.Add(all[len(all)-1])
			}
			if want := slices.Min(append([]Time{3}, all...)); h.Bound(3) != want {
				rt.Fatalf("bound %v, want %v of %v", h.Bound(3), want, all)
			}
		}
	})
}

// Runs splits the sorted timestamps of a key into sessions.
type Runs struct {
	open bool
	w    Window
}

// Add adds the window of the next element in timestamp order. If the window starts a new session, Add returns the
// completed one.
func (r *Runs) Add(w Window) (over Window, ok bool) {
	if r.open && w.Start < r.w.End {
		r.w.End = max(r.w.End, w.End)
		return Window{}, false
	}
	over = r.w
	ok = r.open
	r.w = w
	r.open = true
	return over, ok
}

// End returns the last session, if any, and resets r.
func (r *Runs) End() (over Window, ok bool) {
	over = r.w
	ok = r.open
	*r = Runs{}
	return over, ok
}
