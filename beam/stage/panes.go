package stage

import (
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// A side input whose trigger fires before the end of its windows shows its latest firing. It is therefore grouped under
// a single key with its own windowing strategy, and each pane replaces the previous one. In batch mode there is one
// pane with all elements.

// keyless gives all elements the same empty key.
type keyless struct {
	operator.Base
	from  *translate.Collection
	out   operator.Output[Keyed]
	batch flow.Batch[Keyed]
}

func (o *keyless) Inlet(flow.Port) any { return o }

func (o *keyless) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *keyless) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	return o.Base.Open(ctx)
}

func (o *keyless) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		for all := asString(b.Values[i].Data); len(all) > 0; {
			var h coder.Header
			head, err := o.from.Windowed.ReadHeader(asBytes(all), &h)
			n := 0
			if err == nil {
				n, err = o.from.Value.Skip(asBytes(all[head:]))
			}
			if err != nil {
				return fmt.Errorf("side input %q: an element: %w", o.from.Name, err)
			}
			o.batch.Values = append(o.batch.Values, Keyed{Value: all[:head+n], From: uint32(head), To: uint32(head)})
			all = all[head+n:]
		}
	}
	return sendBatch(&o.out, &o.batch)
}

// panes adds the operators that group a side input, and returns the edge that delivers its panes.
func (b *builder) panes(s *translate.Step, p *sidePort) graph.Edge {
	e, ok := b.views[p.from.ID]
	if ok {
		return e
	}
	in := b.input(p.from)
	one := b.add(&graph.Operator{
		Name: p.from.Name + "/view", Kind: "view", Inputs: []graph.Input{in},
		Outputs: []graph.Output{{Name: in.Name, Type: keyedType, Impl: operator.EdgeOf[Keyed]()}},
		Impl:    &operator.Impl{New: func() operator.Operator { return &keyless{from: p.from} }},
	})
	g := &groupSpec{opt: b.opt, step: s, from: p.from, strategy: p.strategy}
	group := b.add(&graph.Operator{
		Name: p.from.Name + "/panes", Kind: "group",
		Inputs: []graph.Input{{Name: in.Name, Type: keyedType,
			Edges: []graph.Edge{{From: one.ID, Exchange: graph.Exchange{Kind: graph.Hash, Key: "key", Impl: keyOf.Hash}}}}},
		Outputs: []graph.Output{chunks(in.Name)},
		Impl: &operator.Impl{New: func() operator.Operator { return newGrouper(g) },
			Batch: &operator.BatchImpl{New: func() operator.Operator { return newSorter(g) }}},
		States: []graph.State{{Name: "window", Kind: "window", Key: "key", Value: p.strategy.StateForm()}},
	})
	e = graph.Edge{From: group.ID}
	b.views[p.from.ID] = e
	return e
}

// pane is the content of a side input's window at one firing.
type pane struct {
	window window.Window
	raw    []byte // the encoded window
	index  int64
	count  int
	values []byte
}

// readPane decodes the pane at the start of data: a group with an empty key.
func (p *sidePort) readPane(data []byte, h *coder.Header) (x pane, n int, err error) {
	bad := func(err error) (pane, int, error) {
		return x, 0, fmt.Errorf("side input %q: a pane: %w", p.from.Name, err)
	}
	if n, err = p.from.Windowed.ReadHeader(data, h); err != nil {
		return bad(err)
	}
	if x.window, _, err = windowOf(p.from.Windowed.Part(1), h.Windows); err != nil {
		return bad(err)
	}
	if len(data) < n+4 {
		return bad(coder.ErrMalformed)
	}
	x.raw = h.Windows
	x.index = h.Pane.Index
	x.count = int(binary.BigEndian.Uint32(data[n:]))
	n += 4
	from := n
	for range x.count {
		l, err := p.from.Value.Skip(data[n:])
		if err != nil {
			return bad(err)
		}
		n += l
	}
	x.values = data[from:n]
	return x, n, nil
}

// takePanes replaces the content of each window with its new pane.
func (in *sideInput) takePanes(data []byte) error {
	for len(data) > 0 {
		x, n, err := in.readPane(data, &in.header)
		if err != nil {
			return err
		}
		data = data[n:]
		old := in.windows[string(x.raw)]
		if old != nil && old.pane > x.index {
			continue // an older pane that the sideLog has replayed
		}
		if old != nil {
			// The open bundle may have read the old pane.
			if err := in.s.o.finish(); err != nil {
				return err
			}
		}
		in.windows[string(x.raw)] = &windowContent{byKey: map[string]*pages{}, pane: x.index}
		for rest := x.values; len(rest) > 0; {
			l, err := in.from.Value.Skip(rest)
			if err == nil {
				err = in.add(string(x.raw), rest[:l])
			}
			if err != nil {
				return err
			}
			rest = rest[l:]
		}
	}
	return in.s.release()
}
