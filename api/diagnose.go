package api

import (
	"cmp"
	"math"
	"slices"
)

// Thresholds, as shares of a task's time.
const (
	// strained is the backpressure from which a task counts as waiting for its consumers.
	strained = 0.1
	// busy is the load from which a task can be the cause of backpressure.
	busy = 0.5
	// saturated is the load from which a task is a bottleneck even without backpressure. A chain that begins with a
	// source has no upstream task that could be backpressured.
	saturated = 0.9
)

// Diagnose marks the bottlenecks in a job's statistics, and the sources that hold back the watermarks of downstream
// operators.
func (g *JobGraph) Diagnose(s *JobStats) {
	d := &diagnosis{graph: g, at: make(map[string]*OperatorStats, len(s.Operators)), chain: map[string]*GraphChain{},
		held: map[string]held{}, causes: map[string]bool{}, feeds: map[string]bool{}}
	s.Mode = g.Mode
	for i := range s.Operators {
		d.at[s.Operators[i].ID] = &s.Operators[i]
	}
	for i := range g.Chains {
		c := &g.Chains[i]
		d.chain[c.ID] = c
		for _, o := range c.Operators {
			if of := d.at[o.ID]; of != nil {
				of.Chain, of.Kind = c.ID, o.Kind
			}
		}
	}
	for _, x := range g.Exchanges {
		d.blame(x.FromChain)
	}
	for i := range g.Chains {
		d.mark(&g.Chains[i])
		d.hold(&g.Chains[i])
	}
}

type diagnosis struct {
	graph *JobGraph
	at    map[string]*OperatorStats
	chain map[string]*GraphChain
	// By chain: the source that holds its watermark back, whether it causes backpressure, and whether it feeds a
	// saturated chain.
	held   map[string]held
	causes map[string]bool
	feeds  map[string]bool
}

// of returns the statistics of a chain's first operator, which has the load of the whole chain.
func (d *diagnosis) of(chain string) *OperatorStats {
	c := d.chain[chain]
	if c == nil || len(c.Operators) == 0 {
		return nil
	}
	return d.at[c.Operators[0].ID]
}

func waits(o *OperatorStats) bool { return o != nil && o.Backpressured >= strained }

func isSaturated(o *OperatorStats) bool { return o != nil && o.Busiest >= saturated }

// blame finds the cause of a chain's backpressure: the busiest of its consumers that are not backpressured themselves.
// If that consumer has little to do, it is waiting for another of its inputs, and the search continues there.
func (d *diagnosis) blame(chain string) {
	if !waits(d.of(chain)) {
		return
	}
	var worst *OperatorStats
	for _, x := range d.graph.Exchanges {
		if o := d.of(x.ToChain); x.FromChain == chain && o != nil && !waits(o) {
			worst = busier(worst, d.late(o, map[string]bool{chain: true}))
		}
	}
	if worst != nil {
		d.causes[worst.Chain] = true
	}
}

// mark marks the operator that uses most of a chain's time, if the chain is a bottleneck.
func (d *diagnosis) mark(c *GraphChain) {
	head := d.of(c.ID)
	// A task that runs out of credit in the middle of a batch counts as busy, so a saturated consumer takes precedence.
	if !d.causes[c.ID] && !isSaturated(head) || d.feedsSaturated(c.ID) {
		return
	}
	var all []*OperatorStats
	for _, o := range c.Operators {
		if of := d.at[o.ID]; of != nil {
			all = append(all, of)
		}
	}
	// Programs built with older releases report no self time. The whole chain is marked then.
	if top := slices.MaxFunc(all, func(a, b *OperatorStats) int { return cmp.Compare(a.SelfBusy, b.SelfBusy) }); top.SelfBusy > 0 {
		all = []*OperatorStats{top}
	}
	// A source that sleeps to limit its rate, or blocks until there is input, looks as busy as one that cannot keep up.
	isSource := !slices.ContainsFunc(d.graph.Exchanges, func(x GraphExchange) bool { return x.ToChain == c.ID })
	if isSource && !d.causes[c.ID] && len(all) == 1 && all[0] == head {
		return
	}
	for _, o := range all {
		o.Bottleneck = true
	}
}

// feedsSaturated reports whether a chain sends records to a saturated chain, directly or through others.
func (d *diagnosis) feedsSaturated(chain string) bool {
	if feeds, known := d.feeds[chain]; known {
		return feeds
	}
	d.feeds[chain] = false // ends a cycle, should there be one
	d.feeds[chain] = slices.ContainsFunc(d.graph.Exchanges, func(x GraphExchange) bool {
		return x.FromChain == chain && (isSaturated(d.of(x.ToChain)) || d.feedsSaturated(x.ToChain))
	})
	return d.feeds[chain]
}

// late returns o if it is busy, and otherwise the busiest of o and its upstream chains.
func (d *diagnosis) late(o *OperatorStats, seen map[string]bool) *OperatorStats {
	seen[o.Chain] = true
	if o.Busiest >= busy {
		return o
	}
	worst := o
	for _, x := range d.graph.Exchanges {
		if from := d.of(x.FromChain); x.ToChain == o.Chain && from != nil && !waits(from) && !seen[x.FromChain] {
			worst = busier(worst, d.late(from, seen))
		}
	}
	return worst
}

func busier(a, b *OperatorStats) *OperatorStats {
	if a == nil || b.Busiest > a.Busiest {
		return b
	}
	return a
}

// hold sets HeldBy for the operators of a chain that several sources feed.
func (d *diagnosis) hold(c *GraphChain) {
	h := d.holder(c.ID)
	if !h.several {
		return
	}
	for _, o := range c.Operators {
		if of := d.at[o.ID]; of != nil {
			of.HeldBy = h.least.ID
		}
	}
}

// held is the source with the lowest watermark among those upstream of a chain, and whether there are others.
type held struct {
	least   *OperatorStats
	several bool
}

// holder finds the source that holds back a chain's watermark.
func (d *diagnosis) holder(chain string) held {
	if h, known := d.held[chain]; known {
		return h
	}
	d.held[chain] = held{} // should there be a cycle, it ends here
	var h held
	fed := false
	for _, x := range d.graph.Exchanges {
		if x.ToChain != chain {
			continue
		}
		fed = true
		from := d.holder(x.FromChain)
		if from.least == nil {
			continue
		}
		h.several = h.several || from.several || h.least != nil && h.least != from.least
		if h.least == nil || timeOf(from.least) < timeOf(h.least) {
			h.least = from.least
		}
	}
	if !fed {
		h.least = d.of(chain)
	}
	d.held[chain] = h
	return h
}

// timeOf returns an operator's watermark. An operator without one holds back all others.
func timeOf(o *OperatorStats) int64 {
	if o.Watermark == nil {
		return math.MinInt64
	}
	return *o.Watermark
}
