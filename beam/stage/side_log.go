package stage

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// sideLog stands in front of the broadcast of a side input, in jobs that go on from epochs. It
// keeps what it hands on, in keyed state, and says all of it again after a restart. So a side
// input is stored once, and only what is new of it at each epoch, however many subtasks read it;
// they themselves keep nothing of it, and may be more or fewer than before.
//
// What is on port 1 has no elements: it tells how far all inputs have come of the stage that reads the
// side input. Windows that nothing can look up any more are forgotten, at barriers, where all
// subtasks have heard the same: until then the stage may have elements that wait.
type sideLog struct {
	operator.Base
	from *sidePort
	// later is how long after its end a window may still be looked up: by elements that are late,
	// or wait for a window of another side input that ends later.
	later  window.Time
	out    operator.Output[Chunk]
	header coder.Header
	// chunks are what it has handed on, by the window that ends last in each.
	chunks windowBuffers
	replay bool
	// at is how far all inputs have come.
	at window.Time
}

func newSideLog(p *sidePort, later window.Time) *sideLog {
	return &sideLog{from: p, later: later, at: window.MinTime}
}

func (o *sideLog) Inlet(p flow.Port) any {
	if p == 0 {
		return o
	}
	return noElements{}
}

func (o *sideLog) Outlet(flow.Outlet) operator.Attacher { return &o.out }

// noElements is a port without elements.
type noElements struct{}

func (noElements) Receive(*flow.Batch[Chunk]) error { return nil }

func (o *sideLog) Open(ctx *operator.Context) error {
	o.Context = ctx
	o.out.Metrics = ctx.Metrics
	o.replay = ctx.Restored != 0
	return o.chunks.open(ctx, "side input")
}

// ProcessingTime comes once after a restore, before anything else.
func (o *sideLog) ProcessingTime(flow.Time) error {
	if !o.replay {
		return nil
	}
	o.replay = false
	var b flow.Batch[Chunk]
	for _, w := range o.chunks.windows(func(window.Window) bool { return true }) {
		err := o.chunks.read(w, func(c Chunk) error {
			b.Values = append(b.Values[:0], c)
			return o.out.Send(&b)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Receive keeps chunks and hands them on.
func (o *sideLog) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, c := range b.Values {
		if o.from.panes {
			if err := o.keepPanes(c.Data); err != nil {
				return err
			}
			continue
		}
		last, err := o.last(c)
		if err != nil {
			return err
		}
		o.chunks.add(o.chunks.first, window.Span(last, last+1), c.Data, c.Count, last)
	}
	return o.out.Send(b)
}

// keepPanes keeps of each window the latest pane.
func (o *sideLog) keepPanes(data []byte) error {
	for len(data) > 0 {
		x, n, err := o.from.readPane(data, &o.header)
		if err != nil {
			return err
		}
		o.chunks.drop(x.window)
		o.chunks.add(o.chunks.first, x.window, data[:n], 1, x.window.Last())
		data = data[n:]
	}
	return nil
}

// last is the end of the window that ends last in a chunk.
func (o *sideLog) last(c Chunk) (last window.Time, err error) {
	if o.from.global() {
		return window.EndOfGlobal, nil
	}
	last = window.MinTime
	in := o.from.from.Windowed
	for at := 0; at < len(c.Data); {
		head, err := in.ReadHeader(c.Data[at:], &o.header)
		n := 0
		if err == nil {
			n, err = in.Part(0).Skip(c.Data[at+head:])
		}
		windows := o.header.Windows
		for i := 0; i < o.header.Count && err == nil; i++ {
			var w window.Window
			l := 0
			if w, l, err = windowOf(in.Part(1), windows); err == nil {
				last = max(last, w.Last())
				windows = windows[l:]
			}
		}
		if err != nil {
			return last, fmt.Errorf("side input %q: an element: %w", o.from.from.Name, err)
		}
		at += head + n
	}
	return last, nil
}

// Aside is of operator.Sided.
func (o *sideLog) Aside(p flow.Port) bool { return p == 1 }

// AsideFirst is of operator.Sided.
func (o *sideLog) AsideFirst() bool { return false }

// AsideWatermark notes how far all inputs are.
func (o *sideLog) AsideWatermark(_ flow.Port, t flow.Time) error {
	o.at = coder.MillisOf(t)
	return nil
}

// Barrier forgets what nobody can look up any more.
func (o *sideLog) Barrier(flow.Barrier) ([]byte, error) {
	for _, w := range o.chunks.windows(func(w window.Window) bool { return w.Last().Plus(o.later) < o.at }) {
		o.chunks.drop(w)
	}
	return nil, nil
}

// clock hands on the time of a collection, and no chunk. In the global window time does not go by,
// but comes to its end.
type clock struct {
	operator.Base
	global bool
	out    operator.Output[Chunk]
}

// Watermark is of operator.Operator.
func (o *clock) Watermark(t flow.Time) (flow.Time, error) {
	if o.global && t < flow.MaxTime {
		return flow.MinTime, nil
	}
	return t, nil
}

func (o *clock) Inlet(flow.Port) any                  { return o }
func (o *clock) Outlet(flow.Outlet) operator.Attacher { return &o.out }
func (o *clock) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return nil
}

// logged has the side inputs of a stage come from logs; ins are all its ports, the main one first.
func (b *builder) logged(s *translate.Step, ports []*sidePort, ins []graph.Input) {
	main := b.plan.Collections[s.Inputs[0]]
	var clocks []graph.Edge
	later := window.Time(0)
	if slices.ContainsFunc(ports, func(p *sidePort) bool { return !p.global() }) {
		clocks = append(clocks, b.clock(main.ID, b.input(main), main))
		for _, p := range ports {
			later = max(later, p.strategy.Fn.Size)
			switch {
			case p.panes:
				clocks = append(clocks, b.clock(p.from.ID+"/panes", b.sideSource(s, p), p.from))
			case p.from.ID != main.ID:
				clocks = append(clocks, b.clock(p.from.ID, b.input(p.from), p.from))
			}
		}
	}
	later = later.Plus(window.Time(main.Windowing.GetAllowedLateness()))
	for i, p := range ports {
		from, known := b.logs[p.from.ID]
		if !known {
			log := &graph.Operator{
				Name: p.from.Name + "/kept", Kind: "side input", Inputs: []graph.Input{b.sideSource(s, p)}, Outputs: []graph.Output{chunks(p.from.Name)},
				Impl: &operator.Impl{New: func() operator.Operator { return newSideLog(p, later) }},
			}
			if !p.global() {
				log.Name += " for " + s.Name
				log.Inputs = append(log.Inputs, graph.Input{Name: "clock", Type: chunkType, Edges: clocks})
			}
			from = b.add(log).ID
			if p.global() {
				b.logs[p.from.ID] = from // which forgets nothing, whoever reads
			}
		}
		ins[i+1].Edges = []graph.Edge{{From: from, Exchange: graph.Exchange{Kind: graph.Broadcast}}}
	}
}

// clock tells the time of a collection, which comes from in, to all subtasks.
func (b *builder) clock(id string, in graph.Input, c *translate.Collection) graph.Edge {
	at, ok := b.clocks[id]
	if !ok {
		at = b.add(&graph.Operator{
			Name: c.Name + "/clock", Kind: "clock", Inputs: []graph.Input{in}, Outputs: []graph.Output{chunks(c.Name)},
			Impl: &operator.Impl{New: func() operator.Operator {
				return &clock{global: c.Windowing.GetWindowFn().GetUrn() == urn.GlobalWindows}
			}},
		}).ID
		b.clocks[id] = at
	}
	return graph.Edge{From: at, Exchange: graph.Exchange{Kind: graph.Broadcast}}
}
