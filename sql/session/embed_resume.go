package session

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/physical"
)

// A program builds its graph before the checkpoint location is known, so its queries are first added with the plans of
// a fresh start. Before the job runs, the engine calls reconcileProgram, which builds a second graph in which they have
// the plans that continue from the checkpoint.

// reconcileProgram implements [graph.SQL.Reconcile].
func reconcileProgram(g, last *graph.Graph, allowDropped bool) (*graph.Graph, error) {
	ctx := context.Background()
	queries := g.SQL.Impl.([]*Embedded)
	stored, err := storedProgram(g, last, queries)
	if err != nil {
		return withRejection(g, fmt.Errorf("the job cannot resume: %w", err)), nil
	}
	generation := 1
	for _, v := range stored {
		generation = max(generation, v.Generation+1)
	}
	versions := make([]*version, len(queries))
	results := make([]*evolve.Result, len(queries))
	try := func(i int, from *version) (*version, *evolve.Result, error) {
		e := queries[i]
		return e.sql.continueFrom(ctx, e.withCurrentStreams(from, g, last), evolve.Options{Generation: generation,
			Prefix: fmt.Sprintf("q%d", i+1),
			Fixed:  func(source *physical.Operator) bool { return e.advanced(source.Identity, g, last) }})
	}
	// A query continues from the stored one with the same text, or else from one that it fits, or else from the next. Queries
	// may differ only in their streams, so each step prefers a stored query that has read the same ones.
	for _, needs := range []struct{ text, fit, streams bool }{
		{text: true, streams: true}, {text: true}, {fit: true, streams: true}, {fit: true}, {streams: true}, {},
	} {
		for i := range queries {
			for k := 0; k < len(stored) && versions[i] == nil; k++ {
				if needs.text && stored[k].Digest != queries[i].sql.digest || needs.streams && !queries[i].hasStreamsOf(stored[k], last) {
					continue
				}
				v, r, err := try(i, stored[k])
				if err != nil {
					return nil, err
				}
				if !needs.fit || r.Losses() == 0 {
					versions[i] = v
					results[i] = r
					stored = slices.Delete(stored, k, k+1)
				}
			}
		}
	}
	var effects []evolve.Effect
	for i, e := range queries {
		if versions[i] == nil {
			if versions[i], results[i], err = try(i, &version{plan: &physical.Plan{}}); err != nil {
				return nil, err
			}
			if !e.hasState() { // Like a new stateless operator of the program, it processes the records from now on.
				results[i].Effects = nil
			}
		}
		effects = append(effects, results[i].Effects...)
	}
	if err := evolve.Check(effects, allowDropped); err != nil {
		return withRejection(g, err), nil
	}
	out, _, err := reassemble(g, queries, versions, true)
	if err != nil {
		return nil, err
	}
	if out.SQL, err = storedSQL(versions...); err != nil {
		return nil, err
	}
	out.SQL.Base = last.StoredPlans()
	for _, r := range results {
		recordEdit(out.SQL, r)
	}
	return out, nil
}

// withRejection returns a copy of g that the engine refuses to restore.
func withRejection(g *graph.Graph, why error) *graph.Graph {
	out := *g
	out.SQL = &graph.SQL{Plans: g.SQL.Plans, Rejected: why}
	return &out
}

// storedProgram returns the versions of the queries that wrote a checkpoint. Without stored plans, the program either had
// no queries or was built with version 1, and must then have the same queries.
func storedProgram(g, last *graph.Graph, queries []*Embedded) ([]*version, error) {
	if len(last.StoredPlans()) > 0 {
		return storedVersions(last)
	}
	if !slices.ContainsFunc(last.Operators, func(o *graph.Operator) bool {
		return slices.ContainsFunc(o.Outputs, func(out graph.Output) bool { return out.Type == "table.Chunk" })
	}) {
		return nil, nil
	}
	versions := make([]*version, len(queries))
	for i, e := range queries {
		p, err := e.sql.plan(version1Options())
		if err != nil {
			return nil, err
		}
		versions[i] = &version{evolve.Query{Digest: e.sql.digest, Version1: true}, p}
	}
	_, parts, err := reassemble(g, queries, versions, false)
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		for planned, built := range part.implements {
			if built.UserID && last.Operator(built.ID) == nil {
				return nil, errVersion1Edited
			}
			planned.StateID = string(built.ID)
		}
	}
	return versions, nil
}

// reassemble returns a copy of g in which the queries have other plans.
func reassemble(g *graph.Graph, queries []*Embedded, versions []*version, pinned bool) (*graph.Graph, []*embeddedPart, error) {
	out := *g
	parts := make([]*embeddedPart, len(queries))
	out.Operators = nil
	// The operators are added in their original order, on which derived ids depend.
	renamed := map[flow.OperatorID]flow.OperatorID{}
	redirect := func(edges []graph.Edge) []graph.Edge {
		edges = slices.Clone(edges)
		for i := range edges {
			if id, ok := renamed[edges[i].From]; ok {
				edges[i].From = id
			}
		}
		return edges
	}
	for _, o := range g.Operators {
		i := slices.IndexFunc(queries, func(e *Embedded) bool { return slices.Contains(e.part.operators, o) })
		switch {
		case i < 0:
			c := *o
			c.Inputs = slices.Clone(o.Inputs)
			for p := range c.Inputs {
				c.Inputs[p].Edges = redirect(c.Inputs[p].Edges)
			}
			out.Operators = append(out.Operators, &c)
		case parts[i] == nil:
			e := queries[i]
			var err error
			parts[i], err = e.build(&out, versions[i].plan, pinned, func(f *exec.Feed) []graph.Edge { return redirect(f.Edges()) })
			if err != nil {
				return nil, nil, err
			}
			parts[i].last.Outputs[0].Changes = e.part.last.Outputs[0].Changes
			renamed[e.part.last.ID] = parts[i].last.ID
		}
	}
	// As in a pipeline, operators with different parallelism are connected by a rebalancing exchange.
	for _, o := range out.Operators {
		for _, in := range o.Inputs {
			for k, edge := range in.Edges {
				if edge.Exchange.Kind == graph.Forward && out.Operator(edge.From).Parallelism != o.Parallelism {
					in.Edges[k].Exchange.Kind = graph.Rebalance
				}
			}
		}
	}
	return &out, parts, out.AssignIDs()
}

// hasState reports whether the query has operators with state.
func (e *Embedded) hasState() bool {
	return slices.ContainsFunc(e.part.operators, func(o *graph.Operator) bool { return len(o.States) > 0 })
}

// streams returns the program's streams that the query may read, by their identities.
func (e *Embedded) streams() map[string]*exec.Feed {
	all := map[string]*exec.Feed{}
	for name, t := range e.sql.session.Given {
		if f, ok := t.(*exec.Feed); ok {
			all[streamIdentity+name] = f
		}
	}
	return all
}

// advanced reports whether an identity is that of a stream, of which the checkpointed job has already read records.
func (e *Embedded) advanced(identity string, g, last *graph.Graph) bool {
	f := e.streams()[identity]
	if f == nil {
		return false
	}
	seen := map[flow.OperatorID]bool{}
	for edges := f.Edges(); len(edges) > 0; edges = edges[1:] {
		o := g.Operator(edges[0].From)
		if seen[o.ID] {
			continue
		}
		seen[o.ID] = true
		ofQuery := slices.ContainsFunc(g.SQL.Impl.([]*Embedded), func(e *Embedded) bool { return e.part.last == o })
		if ofQuery || o.Kind == graph.KindSource && last.Operator(o.ID) != nil {
			return true
		}
		for _, in := range o.Inputs {
			edges = append(edges, in.Edges...)
		}
	}
	return false
}

// storedEdges returns the edges on which an operator of a stored plan has read a stream of the program, or nil.
func storedEdges(o *physical.Operator, last *graph.Graph) []graph.Edge {
	feed := last.Operator(flow.OperatorID(o.StateID))
	if o.Kind != physical.TableScan || feed == nil || len(feed.Inputs) == 0 {
		return nil
	}
	return feed.Inputs[0].Edges
}

// comesFrom reports whether a stream, which may be nil, comes from the same outputs as some edges.
func comesFrom(stream *exec.Feed, edges []graph.Edge) bool {
	return stream != nil && slices.EqualFunc(stream.Edges(), edges, func(a, b graph.Edge) bool { return a.From == b.From && a.Output == b.Output })
}

// hasStreamsOf reports whether each stream of a stored version still has its name, and comes from the same operators.
func (e *Embedded) hasStreamsOf(stored *version, last *graph.Graph) bool {
	streams := e.streams()
	return !slices.ContainsFunc(stored.plan.Operators, func(o *physical.Operator) bool {
		edges := storedEdges(o, last)
		return edges != nil && !comesFrom(streams[o.Identity], edges)
	})
}

// withCurrentStreams returns a stored version in which each stream has the identity that it has now. A stream is the
// same if it comes from the same operators, or else if it has the same name and one of the same sources.
func (e *Embedded) withCurrentStreams(stored *version, g, last *graph.Graph) *version {
	out := &version{stored.Query, stored.plan.Clone()}
	streams := e.streams()
	for _, o := range out.plan.Operators {
		edges := storedEdges(o, last)
		if edges == nil {
			continue
		}
		candidates := append([]string{o.Identity}, slices.Sorted(maps.Keys(streams))...)
		if i := slices.IndexFunc(candidates, func(identity string) bool { return comesFrom(streams[identity], edges) }); i >= 0 {
			o.Identity = candidates[i]
		} else if !e.advanced(o.Identity, g, last) {
			o.Identity = "previous " + o.Identity
		}
	}
	return out
}
