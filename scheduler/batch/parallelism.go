package batch

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/shuffle/spill"
)

// findSizingGroups finds the chains with adaptive parallelism. A group consists of a chain that reads a hash exchange
// and all chains connected to it by forward exchanges, and has no operator with an explicit parallelism. Only that one
// chain may have inputs from outside the group, because the parallelism is fixed before the others' input sizes are
// known.
func (m *Machine) findSizingGroups(p *graph.Plan) {
	seen := map[*chain]bool{}
	for _, c := range m.chains {
		if seen[c] {
			continue
		}
		all := []*chain{c}
		seen[c] = true
		join := func(x *chain, forward bool) {
			if forward && !seen[x] {
				seen[x] = true
				all = append(all, x)
			}
		}
		for i := 0; i < len(all); i++ {
			for _, in := range all[i].inputs {
				join(in.from, in.forward)
			}
			for _, k := range all[i].consumers {
				join(k.to, k.forward)
			}
		}
		var head *chain
		free := true
		for _, x := range all {
			outside := len(x.inputs) == 0 || slices.ContainsFunc(x.inputs, func(in input) bool { return !in.forward })
			if outside {
				free = free && head == nil
				head = x
			}
			for _, o := range p.Chain(x.id).Operators {
				free = free && o.Parallelism == 0
			}
		}
		if !free || head == nil || !slices.ContainsFunc(head.inputs, func(in input) bool { return in.kind == graph.Hash }) {
			continue
		}
		head.sizingGroup = append([]*chain{head}, slices.DeleteFunc(all, func(x *chain) bool { return x == head })...)
	}
}

// chooseParallelism chooses the parallelism of each adaptive chain whose input is complete.
func (m *Machine) chooseParallelism() {
	for _, c := range m.chains {
		if c.sizingGroup == nil || c.ranges != nil || !c.ready() {
			continue
		}
		sizes, bytes := c.sizes()
		if len(sizes) == 0 {
			c.sizingGroup = nil // no sizes were reported: keep the planned parallelism
			continue
		}
		ranges := spill.Split(sizes, m.opt.Target, c.planned)
		c.setRanges(ranges)
		m.emit(Sized{c.id, len(ranges), c.planned, bytes, ranges})
	}
}

// sizes sums the sub-partition sizes over all hash exchanges that a chain reads. These exchanges have the same key
// groups and consumers, so they are partitioned alike. Broadcast and rebalance inputs do not count.
func (c *chain) sizes() (sizes []int64, bytes int64) {
	for i := range c.inputs {
		in := &c.inputs[i]
		for _, p := range in.from.units {
			for _, w := range p.written {
				if w.Edge != in.edge || in.kind != graph.Hash {
					continue
				}
				for len(sizes) < len(w.Sizes) {
					sizes = append(sizes, 0)
				}
				for n, b := range w.Sizes {
					sizes[n] += b
					bytes += b
				}
			}
		}
	}
	return sizes, bytes
}

// setRanges gives each chain of the sizing group one unit per range. None of the units may have run.
func (c *chain) setRanges(ranges []spill.Range) {
	c.ranges = ranges
	for _, x := range c.sizingGroup {
		x.units = x.units[:len(ranges)]
		x.idle = len(ranges)
	}
	for i := range c.inputs {
		for _, p := range c.inputs[i].from.units {
			p.written = p.unsized(p.written)
		}
	}
}

// unsized returns the output sizes that are still needed to choose a consumer's parallelism.
func (u *unit) unsized(written []Written) []Written {
	var left []Written
	for _, w := range written {
		for _, k := range u.chain.consumers {
			if k.edge == w.Edge && k.to.sizingGroup != nil && k.to.ranges == nil {
				left = append(left, w)
			}
		}
	}
	return left
}

// part returns the sub-partitions of an input that a subtask reads, or an empty range if they are as planned.
func (c *chain) part(in *input, subtask int) spill.Range {
	if c.ranges == nil {
		return spill.Range{}
	}
	switch in.kind {
	case graph.Hash:
		return c.ranges[subtask]
	case graph.Rebalance:
		// There is one sub-partition per planned consumer, and any unit may read any of them.
		r := flow.RangeOf(c.planned, len(c.units), subtask)
		return spill.Range{First: int(r.First), End: int(r.End)}
	case graph.Forward, graph.Broadcast:
	}
	return spill.Range{}
}
