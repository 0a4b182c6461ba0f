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

// sidePort is a collection that a stage reads as a side input, on port 1 or higher.
type sidePort struct {
	from     *translate.Collection
	strategy *window.Strategy
	names    []sideName
	// whole and byKey are the access patterns (iterable, multimap). panes says that the input arrives as triggered panes.
	whole, byKey, panes bool
}

// sideName identifies a side input in state requests.
type sideName struct{ transform, local string }

func (p *sidePort) global() bool { return p.strategy.Fn.URN == urn.GlobalWindows }

// sidePorts returns the side input ports of a stage. A collection that is read several times gets one port.
func sidePorts(plan *translate.Plan, s *translate.Step) (ports []*sidePort, err error) {
	for _, side := range s.Stage.Sides {
		at := slices.IndexFunc(ports, func(p *sidePort) bool { return p.from.ID == side.Collection })
		if at < 0 {
			c := plan.Collections[side.Collection]
			st, err := strategyOf(c)
			if err != nil {
				return nil, reject(s, c.Windowing.GetWindowFn().GetUrn(), "its side input %q: %v", side.Local, err)
			}
			if u := st.Fn.URN; !c.Bounded && (!st.Fn.Native() || u == urn.SessionWindows) {
				return nil, reject(s, u, "its side input %q is unbounded, and the runner cannot map an element to one of its windows: "+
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

// sideSource returns the input port for a side input, with its producers' default exchange.
func (b *builder) sideSource(s *translate.Step, p *sidePort) graph.Input {
	in := b.input(p.from)
	if p.panes {
		in.Edges = []graph.Edge{b.panes(s, p)}
	}
	return in
}

// side returns an input port that broadcasts a side input to all subtasks.
func (b *builder) side(s *translate.Step, p *sidePort) graph.Input {
	in := b.sideSource(s, p)
	in.Name = "side " + in.Name
	for i := range in.Edges {
		in.Edges[i].Exchange = graph.Exchange{Kind: graph.Broadcast}
	}
	return in
}

// sideInputs is the stage feature that provides side inputs.
//
// A main input element is pushed back until its side input windows are ready. The main input itself is never blocked,
// because it may share a source with the side input. In batch mode nothing is pushed back, because side inputs are read
// first.
type sideInputs struct {
	o *stage
	// next receives the elements whose side inputs are ready.
	next       func(Chunk) error
	inputs     []*sideInput
	by         map[sideName]*sideInput
	pushedBack windowBuffers
	header     coder.Header
	// readyWindows caches the encoded windows of the last ready element, if readyKnown is set. It saves a check for
	// each element.
	readyWindows []byte
	readyKnown   bool
	// swept is the watermark up to which side input windows have been evicted. lateness is the main input's allowed
	// lateness, for which they are retained.
	swept, lateness window.Time
	// restored says that the job was restored from a checkpoint: see replaying.
	restored bool
}

// sideInput is one side input, and the receiver of its port.
type sideInput struct {
	*sidePort
	sideContent
	s *sideInputs
	// watermark is the side input's watermark.
	watermark window.Time
	header    coder.Header
}

func newSides(o *stage) *sideInputs {
	s := &sideInputs{o: o, by: map[sideName]*sideInput{}, swept: window.MinTime, lateness: window.Time(o.from.Windowing.GetAllowedLateness())}
	s.next = func(c Chunk) error { return o.take(piece{data: c.Data}, int(c.Count)) }
	if o.keys != nil {
		s.next = o.keys.ready
	}
	for _, p := range o.stageSpec.sides {
		in := &sideInput{sidePort: p, s: s, watermark: window.MinTime, sideContent: sideContent{name: p.from.Name, whole: p.whole, windows: map[string]*windowContent{}}}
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
	return s.pushedBack.open(ctx, "waiting")
}

// replaying reports whether a side input is still being replayed after a restart. Its sideLog sends all stored elements
// before the first watermark. Until then timers and residuals must wait, because they may read content from before the
// restart.
func (s *sideInputs) replaying() bool {
	if s == nil || !s.restored {
		return false
	}
	s.restored = slices.ContainsFunc(s.inputs, func(in *sideInput) bool {
		return in.watermark == window.MinTime && !(in.panes && len(in.windows) > 0)
	})
	return s.restored
}

// has reports whether the side input has content in window w.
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
			if in.watermark > w.Last() {
				// The element is late, and the open bundle may already have read the window.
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

// advance sets a side input's watermark, and releases the elements that waited for it.
func (s *sideInputs) advance(p flow.Port, t flow.Time) error {
	s.inputs[p-1].watermark = coder.MillisOf(t)
	return s.release()
}

// release processes the pushed-back elements whose side inputs are now ready.
func (s *sideInputs) release() error {
	if s.o.batchMode {
		return nil
	}
	for _, w := range s.pushedBack.windows(s.ready) {
		// Drop the buffer last: it holds the watermark, and so the side input windows, until all its elements are in a
		// bundle.
		if err := s.pushedBack.read(w, s.next); err != nil {
			return err
		}
		s.pushedBack.drop(w)
	}
	if s.o.open == nil {
		s.sweep()
		return s.o.finish() // timers may have been waiting too
	}
	return nil
}

// ready reports whether all side inputs are ready for the main input window w.
func (s *sideInputs) ready(w window.Window) bool {
	for _, in := range s.inputs {
		if in.watermark == window.MaxTime {
			continue
		}
		// If Beam defines no side input window, wait for the side input to end. The worker reports the error on access.
		v, err := in.strategy.Fn.SideWindow(w)
		if err != nil || in.watermark <= v.Last() && !(in.panes && in.has(v)) {
			return false
		}
	}
	return true
}

// evicted reports whether a side input window that the main input window w needs has been evicted.
func (s *sideInputs) evicted(w window.Window) bool {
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

// allReady reports whether all side inputs are ready for every window.
func (s *sideInputs) allReady() bool {
	return s.o.batchMode || !slices.ContainsFunc(s.inputs, func(in *sideInput) bool { return in.watermark < window.MaxTime || !in.global() })
}

// admit returns the elements of a chunk whose side inputs are ready, and pushes back the others.
func (s *sideInputs) admit(c Chunk) (Chunk, error) {
	if s.allReady() {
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
		ready, err := s.admitElement(e, head)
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

// with appends the element c.Data[from:to] to out, which is a selection from c. It does not copy while out is a prefix
// of c.
func (out Chunk) with(c Chunk, from, to int) Chunk {
	if len(out.Data) == from {
		out.Data = c.Data[:to:to]
	} else {
		out.Data = append(out.Data, c.Data[from:to]...)
	}
	out.Count++
	return out
}

// admitElement reports whether an element is ready in all its windows. Otherwise it explodes the windows, and
// processes, pushes back or drops the element separately in each.
func (s *sideInputs) admitElement(e []byte, head int) (ready bool, err error) {
	own := s.o.from.Windowed.Part(1)
	windows := s.header.Windows
	ready = true
	for range s.header.Count {
		w, n, err := windowOf(own, windows)
		if err != nil {
			return false, fmt.Errorf("collection %q: window of an element: %w", s.o.from.Name, err)
		}
		windows = windows[n:]
		ready = ready && s.ready(w) && !s.evicted(w)
	}
	if ready {
		return true, nil
	}
	group := s.pushedBack.first
	if s.o.keys != nil {
		// Buffer the element in its key's key group, so that it follows the key on rescaling.
		key, _, _, err := s.o.from.Value.Split(e[head:])
		if err != nil {
			return false, fmt.Errorf("collection %q: key of an element: %w", s.o.from.Name, err)
		}
		group = flow.KeyGroupOf(keyHash(string(key)), s.pushedBack.groups.total)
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
		case s.evicted(w):
			s.o.Metrics.Late.Add(1)
		case s.ready(w):
			err = s.next(Chunk{Data: alone, Count: 1})
		default:
			s.pushedBack.add(group, w, alone, 1, h.Time)
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// sweep evicts the side input windows that no future or pushed-back element can read.
func (s *sideInputs) sweep() {
	now := min(coder.MillisOf(s.o.inputWatermark), s.pushedBack.hold())
	if s.o.splittable != nil {
		now = min(now, coder.MillisOf(s.o.splittable.hold())) // residuals still read their side inputs
	}
	if s.o.keys != nil {
		now = min(now, coder.MillisOf(s.o.outputWatermark)) // so do timers, which fire before the output watermark advances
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

// begin implements feature.
func (s *sideInputs) begin(*bundleAttempt) {}

// end implements feature.
func (s *sideInputs) end(*bundleAttempt) error { s.sweep(); return nil }

// hold implements feature.
func (s *sideInputs) hold() flow.Time { return s.pushedBack.hold().Time() }

// feed implements feature.
func (s *sideInputs) feed(_, _ flow.Time) error { return nil }

// wake implements feature.
func (s *sideInputs) wake() flow.Time { return flow.MaxTime }

// serve implements feature.
func (s *sideInputs) serve(q *fnapi.StateCall) bool {
	r := s.reply(q.Request)
	if r != nil {
		q.Reply(r)
	}
	return r != nil
}

// reply returns the response to a side input request, or nil for any other request.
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
