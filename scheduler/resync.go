package scheduler

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// readsSnapshots reports whether an operator has an unbounded source upstream, and every such source begins with a
// snapshot of its table.
func readsSnapshots(g *graph.Graph, op flow.OperatorID) bool {
	found := false
	seen := map[flow.OperatorID]bool{op: true}
	for queue := []flow.OperatorID{op}; len(queue) > 0; queue = queue[1:] {
		o := g.Operator(queue[0])
		if o.Unbounded {
			if impl, err := implOf(o); err != nil || impl.Source == nil || !impl.Source.Snapshot {
				return false
			}
			found = true
		}
		for _, in := range o.Inputs {
			for _, e := range in.Edges {
				if !seen[e.From] {
					seen[e.From] = true
					queue = append(queue, e.From)
				}
			}
		}
	}
	return found
}

// addedOperators returns the operators of g that the previous graph lacks. It returns none if last is nil.
func addedOperators(g, last *graph.Graph) map[flow.OperatorID]bool {
	if last == nil {
		return nil
	}
	added := map[flow.OperatorID]bool{}
	for _, o := range g.Operators {
		added[o.ID] = last.Operator(o.ID) == nil
	}
	return added
}

// resyncs returns the sinks that need their whole result, because they are new or the job starts from an older savepoint.
func (c *publisher) resyncs() (sinks []string) {
	for _, o := range c.opt.Plan.Graph.Operators {
		k, ok := c.open[o.ID].(operator.Resyncer)
		if ok && (c.savepoint != nil || c.added[o.ID]) && c.contexts[o.ID].CanResync && k.NeedsResync() {
			sinks = append(sinks, string(o.ID))
		}
	}
	return sinks
}
