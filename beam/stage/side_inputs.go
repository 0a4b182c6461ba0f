package stage

import (
	"bytes"
	"fmt"
	"slices"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// sidePort is a collection that a stage reads beside its input: on port 1 and following.
type sidePort struct {
	from     *translate.Collection
	strategy *window.Strategy
	names    []sideName
	// whole and byKey say how it is read, panes that it comes as panes.
	whole, byKey, panes bool
}

// sideName is how workers call a side input.
type sideName struct{ transform, local string }

func (p *sidePort) global() bool { return p.strategy.Fn.URN == urn.GlobalWindows }

// sidePorts are those of a stage. A collection that is read several times comes once.
func sidePorts(plan *translate.Plan, s *translate.Step) (ports []*sidePort, err error) {
	for _, side := range s.Stage.Sides {
		at := slices.IndexFunc(ports, func(p *sidePort) bool { return p.from.ID == side.Collection })
		if at < 0 {
			c := plan.Collections[side.Collection]
			st, err := strategyOf(c)
			if err != nil {
				return nil, refuse(s, c.Windowing.GetWindowFn().GetUrn(), "its side input %q: %v", side.Local, err)
			}
			if u := st.Fn.URN; !c.Bounded && (!st.Fn.Native() || u == urn.SessionWindows) {
				return nil, refuse(s, u, "its side input %q is unbounded, and the runner cannot map an element to one of its windows: "+
					"give the side input global, fixed or sliding windows", side.Local)
			}
			at = len(ports)
			ports = append(ports, &sidePort{from: c, strategy: st, panes: st.Early()})
		}
		p := ports[at]
		p.names = append(p.names, sideName{side.Transform, side.Local})
		p.whole = p.whole || side.Access == urn.SideInputIterable
		p.byKey = p.byKey || side.Access == urn.SideInputMultimap
	}
	return ports, nil
}

// sideSource is where a side input comes from, by the exchange that its producers have.
func (b *builder) sideSource(s *translate.Step, p *sidePort) graph.Input {
	in := b.input(p.from)
	if p.panes {
		in.Edges = []graph.Edge{b.panes(s, p)}
	}
	return in
}

// side is a port that has all subtasks read a collection.
func (b *builder) side(s *translate.Step, p *sidePort) graph.Input {
	in := b.sideSource(s, p)
	in.Name = "side " + in.Name
	for i := range in.Edges {
		in.Edges[i].Exchange = graph.Exchange{Kind: graph.Broadcast}
	}
	return in
}

// sideInputs are the side inputs of a stage: a part of it.
//
// Elements of the main input wait until those windows of the side inputs are whole that
// belong to their own. The main input itself goes on, as it may have the source that the side
// input has. In batch mode nothing waits: side inputs are read first.
type sideInputs struct {
	o *stage
	// next takes elements that need not wait any more.
	next    func(Chunk) error
	inputs  []*sideInput
	by      map[sideName]*sideInput
	waiting windowBuffers
	header  coder.Header
	// readyWindows are windows, as elements have them, for which all is there, if readyKnown says so. It
	// spares a look for each element.
	readyWindows []byte
	readyKnown   bool
	// swept is the watermark up to which windows were forgotten, lateness how long elements of
	// the main input may still need one.
	swept, lateness window.Time
	// restored says that the job has started again, see behind.
	restored bool
}

// sideInput is one of them, the receiver of its port.
type sideInput struct {
	*sidePort
	sideContent
	s *sideInputs
	// at is how far it has come.
	at     window.Time
	header coder.Header
}

func newSides(o *stage) *sideInputs {
	s := &sideInputs{o: o, by: map[sideName]*sideInput{}, swept: window.MinTime, lateness: window.Time(o.from.Windowing.GetAllowedLateness())}
	s.next = func(c Chunk) error { return o.take(piece{data: c.Data}, int(c.Count)) }
	if o.keys != nil {
		s.next = o.keys.ready
	}
	for _, p := range o.work.sides {
		in := &sideInput{sidePort: p, s: s, at: window.MinTime, sideContent: sideContent{name: p.from.Name, whole: p.whole, windows: map[string]*windowContent{}}}
		if p.byKey {
			in.values = p.from.Value
		}
		for _, n := range p.names {
			s.by[n] = in
		}
		s.inputs = append(s.inputs, in)
	}
	return s
}

func (s *sideInputs) open(ctx *operator.Context) error {
	if s.o.batchMode {
		return nil
	}
	s.restored = ctx.Restored != 0
	return s.waiting.open(ctx, "waiting")
}

// behind reports whether a side input is yet to come again after a restart: its log says all that it
// had before it tells the time. Until then timers wait, and what is left of a splittable function's
// input. They may look up what was there before the restart.
func (s *sideInputs) behind() bool {
	if s == nil || !s.restored {
		return false
	}
	s.restored = slices.ContainsFunc(s.inputs, func(in *sideInput) bool {
		return in.at == window.MinTime && !(in.panes && len(in.windows) > 0)
	})
	return s.restored
}

// has reports whether there is something of a window.
func (in *sideInput) has(w window.Window) bool {
	return in.windows[string(appendWindow(nil, w))] != nil
}

// Receive takes elements of a side input.
func (in *sideInput) Receive(b *flow.Batch[Chunk]) error {
	in.s.o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		take := in.take
		if in.panes {
			take = in.takePanes
		}
		if err := take(b.Values[i].Data); err != nil {
			return err
		}
	}
	return nil
}

func (in *sideInput) take(data []byte) error {
	c := in.from.Windowed
	for len(data) > 0 {
		head, err := c.ReadHeader(data, &in.header)
		if err != nil {
			return fmt.Errorf("side input %q: header of an element: %w", in.name, err)
		}
		n, err := in.from.Value.Skip(data[head:])
		if err != nil {
			return fmt.Errorf("side input %q: an element: %w", in.name, err)
		}
		value := data[head : head+n]
		data = data[head+n:]
		windows := in.header.Windows
		for range in.header.Count {
			w, n, err := windowOf(c.Part(1), windows)
			if err != nil {
				return fmt.Errorf("side input %q: window of an element: %w", in.name, err)
			}
			if in.at > w.Last() {
				// Late: a bundle that is open may have read the window.
				if err := in.s.o.finish(); err != nil {
					return err
				}
			}
			if err := in.add(string(windows[:n]), value); err != nil {
				return err
			}
			windows = windows[n:]
		}
	}
	return nil
}

// advance tells how far a side input has come. What has waited for that goes on.
func (s *sideInputs) advance(p flow.Port, t flow.Time) error {
	s.inputs[p-1].at = coder.MillisOf(t)
	return s.release()
}

// release has those elements go on that need not wait any more.
func (s *sideInputs) release() error {
	if s.o.batchMode {
		return nil
	}
	for _, w := range s.waiting.windows(s.ready) {
		// They hold the watermark, and what they look up, until the last one is in a bundle.
		if err := s.waiting.read(w, s.next); err != nil {
			return err
		}
		s.waiting.drop(w)
	}
	if s.o.open == nil {
		s.sweep()
		return s.o.finish() // timers have waited as well
	}
	return nil
}

// ready reports whether all is there that elements of a window may look up.
func (s *sideInputs) ready(w window.Window) bool {
	for _, in := range s.inputs {
		if in.at == window.MaxTime {
			continue
		}
		// Where Beam defines no window the worker says so when it looks.
		v, err := in.strategy.Fn.SideWindow(w)
		if err != nil || in.at <= v.Last() && !(in.panes && in.has(v)) {
			return false
		}
	}
	return true
}

// gone reports whether something was forgotten that elements of a window may look up.
func (s *sideInputs) gone(w window.Window) bool {
	for _, in := range s.inputs {
		if in.global() {
			continue
		}
		if v, err := in.strategy.Fn.SideWindow(w); err == nil && v.Last().Plus(s.lateness) < s.swept {
			return true
		}
	}
	return false
}

// whole reports whether all is there that elements of any window may look up.
func (s *sideInputs) whole() bool {
	return s.o.batchMode || !slices.ContainsFunc(s.inputs, func(in *sideInput) bool { return in.at < window.MaxTime || !in.global() })
}

// admit returns those elements of a chunk that need not wait, and has the others wait.
func (s *sideInputs) admit(c Chunk) (Chunk, error) {
	if s.whole() {
		return c, nil
	}
	main := s.o.from.Windowed
	out := Chunk{}
	for at := 0; at < len(c.Data); {
		head, err := main.ReadHeader(c.Data[at:], &s.header)
		n := 0
		if err == nil {
			n, err = main.Part(0).Skip(c.Data[at+head:])
		}
		if err != nil {
			return out, fmt.Errorf("collection %q: an element: %w", s.o.from.Name, err)
		}
		e := c.Data[at : at+head+n]
		from := at
		at += head + n
		if s.readyKnown && bytes.Equal(s.header.Windows, s.readyWindows) {
			out = out.with(c, from, at)
			continue
		}
		ready, err := s.sort(e, head)
		if err != nil {
			return out, err
		}
		if ready {
			s.readyWindows = append(s.readyWindows[:0], s.header.Windows...)
			s.readyKnown = true
			out = out.with(c, from, at)
		}
	}
	return out, nil
}

// with adds the element c.Data[from:to] to a chunk that is made of c. Nothing is copied while
// all of c is taken.
func (out Chunk) with(c Chunk, from, to int) Chunk {
	if len(out.Data) == from {
		out.Data = c.Data[:to:to]
	} else {
		out.Data = append(out.Data, c.Data[from:to]...)
	}
	out.Count++
	return out
}

// sort reports whether an element goes on in all of its windows. Otherwise it waits in each of
// them, or goes on from there at once, alone.
func (s *sideInputs) sort(e []byte, head int) (ready bool, err error) {
	own := s.o.from.Windowed.Part(1)
	windows := s.header.Windows
	ready = true
	for range s.header.Count {
		w, n, err := windowOf(own, windows)
		if err != nil {
			return false, fmt.Errorf("collection %q: window of an element: %w", s.o.from.Name, err)
		}
		windows = windows[n:]
		ready = ready && s.ready(w) && !s.gone(w)
	}
	if ready {
		return true, nil
	}
	group := s.waiting.first
	if s.o.keys != nil {
		// What a key has is with its key group, also after rescaling.
		key, _, _, err := s.o.from.Value.Split(e[head:])
		if err != nil {
			return false, fmt.Errorf("collection %q: key of an element: %w", s.o.from.Name, err)
		}
		group = flow.KeyGroupOf(keyHash(string(key)), s.waiting.groups.many)
	}
	h := s.header
	h.Count = 1
	windows = s.header.Windows
	for range s.header.Count {
		w, n, err := windowOf(own, windows)
		if err != nil {
			return false, err
		}
		h.Windows, windows = windows[:n], windows[n:]
		alone := append(coder.AppendHeader(nil, &h), e[head:]...)
		switch {
		case s.gone(w):
			s.o.Metrics.Late.Add(1)
		case s.ready(w):
			err = s.next(Chunk{Data: alone, Count: 1})
		default:
			s.waiting.add(group, w, alone, 1, h.Time)
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// sweep forgets windows that no element can look up any more: those of all that is to come, or
// that waits, end later.
func (s *sideInputs) sweep() {
	now := min(coder.MillisOf(s.o.held), s.waiting.hold())
	if s.o.splittable != nil {
		now = min(now, coder.MillisOf(s.o.splittable.hold())) // what is left has yet to look up its own
	}
	if s.o.keys != nil {
		now = min(now, coder.MillisOf(s.o.passed)) // and so have timers, which fire before the watermark goes on
	}
	if s.o.batchMode || now <= s.swept {
		return
	}
	s.swept = now
	s.readyKnown = false
	for _, in := range s.inputs {
		if in.global() {
			continue
		}
		for raw := range in.windows {
			w, _, err := windowOf(in.from.Windowed.Part(1), []byte(raw))
			if err == nil && w.Last().Plus(s.lateness) < now {
				delete(in.windows, raw)
			}
		}
	}
}

// begin is of part.
func (s *sideInputs) begin(*try) {}

// end is of part.
func (s *sideInputs) end(*try) error { s.sweep(); return nil }

// hold is of part.
func (s *sideInputs) hold() flow.Time { return s.waiting.hold().Time() }

// feed is of part.
func (s *sideInputs) feed(_, _ flow.Time) error { return nil }

// wake is of part.
func (s *sideInputs) wake() flow.Time { return flow.MaxTime }

// answer is of part.
func (s *sideInputs) answer(q *fnapi.StateCall) bool {
	r := s.reply(q.Request)
	if r != nil {
		q.Reply(r)
	}
	return r != nil
}

// reply is the answer to a question, nil if it is not about side inputs.
func (s *sideInputs) reply(q *fnpb.StateRequest) *fnpb.StateResponse {
	var of interface {
		GetTransformId() string
		GetSideInputId() string
		GetWindow() []byte
	}
	read := func(c *windowContent) *pages { return &c.all }
	switch k := q.GetStateKey().GetType().(type) {
	case *fnpb.StateKey_IterableSideInput_:
		of = k.IterableSideInput
	case *fnpb.StateKey_MultimapSideInput_:
		of = k.MultimapSideInput
		read = func(c *windowContent) *pages { return c.of(k.MultimapSideInput.GetKey()) }
	case *fnpb.StateKey_MultimapKeysSideInput_:
		of = k.MultimapKeysSideInput
		read = func(c *windowContent) *pages { return &c.keys }
	default:
		return nil
	}
	fail := func(why string) *fnpb.StateResponse {
		return &fnpb.StateResponse{Error: fmt.Sprintf("stage %q: side input %q of transform %q %s", s.o.step.Name, of.GetSideInputId(), of.GetTransformId(), why)}
	}
	in := s.by[sideName{of.GetTransformId(), of.GetSideInputId()}]
	switch {
	case in == nil:
		return fail("does not exist")
	case q.GetGet() == nil:
		return fail("is read-only")
	}
	data, next, err := read(in.in(of.GetWindow())).page(q.GetGet().GetContinuationToken())
	if err != nil {
		return fail("cannot be read: " + err.Error())
	}
	return &fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: data, ContinuationToken: next}}}
}
