package task

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// sideInput is a side input port of the head operator; see operator.Sided.
type sideInput struct {
	port     flow.Port
	frontier *flow.Frontier
	time     flow.Time // the last watermark that the operator has received
}

// initSideInputs gives each side input its own frontier, in which the channels of all other inputs count as ended.
func (t *Task) initSideInputs() {
	s, ok := t.nodes[0].op.(operator.Sided)
	if !ok {
		return
	}
	ports := map[flow.Port]*sideInput{}
	for i := range t.gates {
		g := &t.gates[i]
		if !s.Aside(g.Port) {
			continue
		}
		if ports[g.Port] == nil {
			ports[g.Port] = &sideInput{port: g.Port, frontier: t.newFrontier(), time: flow.MinTime}
		}
		g.sideInput = ports[g.Port]
		t.sideOpen += g.open
	}
	if len(ports) == 0 {
		return
	}
	t.sided, t.sideFirst = s, s.AsideFirst()
	for _, g := range t.gates {
		for c := g.first; c < g.first+g.Gate.Channels(); c++ {
			for _, a := range ports {
				if a != g.sideInput {
					endChannel(a.frontier, c)
				}
			}
			if g.sideInput != nil {
				endChannel(t.frontier, c)
			}
		}
	}
}

// endChannel makes a frontier ignore a channel.
func endChannel(f *flow.Frontier, i int) {
	f.Watermark(i, flow.MaxTime)
	f.End(i)
}

// newFrontier creates a frontier over all channels.
func (t *Task) newFrontier() *flow.Frontier {
	f := flow.NewFrontier(t.open)
	for i, g := range t.gates {
		f.Siblings(i+1, g.first, g.first+g.Gate.Channels())
		if g.Group == 0 {
			continue
		}
		f.Apart(g.Group, g.first, g.first+g.Gate.Channels())
		for _, other := range g.After {
			f.After(g.Group, other)
		}
	}
	return f
}

// frontierOf returns the frontier that tracks a gate's channels.
func (t *Task) frontierOf(g *gate) *flow.Frontier {
	if g.sideInput != nil {
		return g.sideInput.frontier
	}
	return t.frontier
}

// gateMoved propagates a change of a gate's frontier.
func (t *Task) gateMoved(g *gate) error {
	a := g.sideInput
	if a == nil {
		return t.frontierMoved()
	}
	w := a.frontier.Time()
	if w <= a.time {
		return nil
	}
	a.time = w
	t.enter(t.nodes[0])
	if err := t.sided.AsideWatermark(a.port, w); err != nil {
		return t.failure(t.nodes[0], err)
	}
	return nil
}

// mustWait reports whether a gate is blocked until the side inputs have ended.
func (t *Task) mustWait(g *gate) bool { return t.sideFirst && t.sideOpen > 0 && g.sideInput == nil }
