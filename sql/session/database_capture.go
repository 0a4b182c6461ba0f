package session

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Capture belongs to a materialized query that copies one table of its job's shared CDC source.
type Capture struct {
	// Supervisor may be nil.
	Supervisor sharedsource.Supervisor
	// Reload asks for all rows of the table.
	Reload bool

	// [Session.PrepareMaterializations] sets the other fields.

	// Loads indicates that the source emits all rows of the table, to operators that start empty.
	Loads bool
	// Direct indicates that the sink receives exactly the chunks of the scan, in their order.
	Direct bool
	// Edited indicates that the job lacks operators of its checkpoint.
	Edited bool
}

// reloadsOf returns the value of [evolve.Options.Reloads].
func reloadsOf(all []MaterializedQuery) map[string]bool {
	if all[0].Capture == nil {
		return nil
	}
	reloads := map[string]bool{}
	for _, m := range all {
		if m.Capture.Reload {
			reloads[relationSink+m.Name] = true
		}
	}
	return reloads
}

// planCaptures completes the captures, and returns their supervisors by scan. edit is nil if the job starts with empty state.
func planCaptures(all []MaterializedQuery, p *physical.Plan, edit *evolve.Result) map[*physical.Operator]sharedsource.Supervisor {
	supervisors := map[*physical.Operator]sharedsource.Supervisor{}
	for i, sink := range p.Sinks() {
		c := all[i].Capture
		if c == nil {
			continue
		}
		c.Loads = edit == nil || edit.Reloaded[sink.Identity]
		c.Edited = edit != nil && len(edit.Dropped) > 0
		c.Direct = true
		o := sink
		for ; len(o.Inputs) > 0; o = o.Inputs[0].From {
			c.Direct = c.Direct && o.Inputs[0].Exchange != physical.Hash && (o == sink || selectsColumns(o))
		}
		supervisors[o] = c.Supervisor
	}
	return supervisors
}

// selectsColumns reports whether an operator is a projection that computes nothing.
func selectsColumns(o *physical.Operator) bool {
	p, ok := o.Node.(*logical.Project)
	return ok && o.Kind == physical.Project && !slices.ContainsFunc(p.Items, func(item logical.Item) bool {
		_, plain := item.Expr.(*logical.Column)
		return !plain
	})
}

// allowOtherTables lets the source of a graph resume although it no longer reads some table.
func allowOtherTables(g *graph.Graph) {
	for _, o := range g.Operators {
		o.Attrs = slices.Clone(o.Attrs)
		for i, a := range o.Attrs {
			if a.Role == graph.Reads {
				o.Attrs[i] = graph.Attr{Key: a.Key, Value: a.Value}
			}
		}
	}
}
