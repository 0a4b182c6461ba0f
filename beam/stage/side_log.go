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

// sideLog is upstream of the broadcast of a side input in a checkpointed job. It stores what it forwards in keyed
// state, and replays it after a restart. A side input is thus checkpointed once and incrementally, however many
// subtasks read it. The readers checkpoint none of it, and can be rescaled freely.
//
// Port 1 carries no elements, only the minimum watermark of all inputs of the reading stage. Windows that can no longer
// be read are evicted at barriers, where all subtasks have seen the same watermarks; before that, the stage may still
// have pushed-back elements.
type sideLog struct {
	operator.Base
	from *sidePort
	// retention is how long after its end a window may still be read: by late elements, or by elements that wait for a
	// later window of another side input.
	retention window.Time
	out       operator.Output[Chunk]
	header    coder.Header
	// chunks stores the forwarded chunks, each under the end of its latest window.
	chunks windowBuffers
	replay bool
	// watermark is the watermark of port 1.
	watermark window.Time
}

func newSideLog(p *sidePort, later window.Time) *sideLog {
	return &sideLog{from: p, retention: later, watermark: window.MinTime}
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

// ProcessingTime replays the log. It is called once after a restore, before any input.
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

// Receive stores chunks and forwards them.
func (o *sideLog) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, c := range b.Values {
		if o.from.panes {
			if err := o.storePanes(c.Data); err != nil {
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

// storePanes stores the latest pane of each window.
func (o *sideLog) storePanes(data []byte) error {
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

// last returns the largest maximum timestamp of the windows in a chunk.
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

// Aside implements operator.Sided.
func (o *sideLog) Aside(p flow.Port) bool { return p == 1 }

// AsideFirst implements operator.Sided.
func (o *sideLog) AsideFirst() bool { return false }

// AsideWatermark records the watermark of the reading stage's inputs.
func (o *sideLog) AsideWatermark(_ flow.Port, t flow.Time) error {
	o.watermark = coder.MillisOf(t)
	return nil
}

// Barrier evicts the windows that can no longer be read.
func (o *sideLog) Barrier(flow.Barrier) ([]byte, error) {
	for _, w := range o.chunks.windows(func(w window.Window) bool { return w.Last().Plus(o.retention) < o.watermark }) {
		o.chunks.drop(w)
	}
	return nil, nil
}

// clock forwards a collection's watermark, but none of its elements. For the global window it forwards only the final
// watermark.
type clock struct {
	operator.Base
	global bool
	out    operator.Output[Chunk]
}

// Watermark implements operator.Operator.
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

// addSideLogs routes a stage's side inputs through a sideLog each. ins are all its input ports, the main input first.
func (b *builder) addSideLogs(s *translate.Step, ports []*sidePort, ins []graph.Input) {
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
				b.logs[p.from.ID] = from // this log never evicts, so all readers can share it
			}
		}
		ins[i+1].Edges = []graph.Edge{{From: from, Exchange: graph.Exchange{Kind: graph.Broadcast}}}
	}
}

// clock returns an edge that broadcasts the watermark of collection c, which is read from in.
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
