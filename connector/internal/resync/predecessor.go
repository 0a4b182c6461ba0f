package resync

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// A job's id is its name and a random suffix, which differs for each state location. To find the record of a job that
// it succeeds, a sink stores a link from the name to the id. A name alone is not enough: jobs that merge several sources
// into one table have the same default name. So the link is stored under a hash of the sink's sources too.

var idSuffix = lazyregexp.New(`-[a-z2-7]{10}$`)

// lineage identifies the input of a sink.
type lineage struct {
	// sources is a hash of the sources upstream of the sink, and operators one of everything upstream of it.
	sources, operators string
}

func lineageOf(g *graph.Graph, sink flow.OperatorID) lineage {
	var sources, operators []string
	for queue, i := []flow.OperatorID{sink}, 0; i < len(queue); i++ {
		o := g.Operator(queue[i])
		if o == nil {
			continue
		}
		var attrs strings.Builder
		for _, a := range o.Attrs {
			fmt.Fprintf(&attrs, "%q=%q", a.Key, a.Value)
		}
		operators = append(operators, o.Kind+attrs.String())
		if o.Kind == graph.KindSource {
			sources = append(sources, attrs.String())
		}
		for _, in := range o.Inputs {
			for _, e := range in.Edges {
				if !slices.Contains(queue, e.From) {
					queue = append(queue, e.From)
				}
			}
		}
	}
	hash := func(parts []string) string {
		slices.Sort(parts)
		return fmt.Sprintf("%016x", xxh3.HashString(strings.Join(slices.Compact(parts), "\n")))
	}
	return lineage{hash(sources), hash(operators)}
}

// relink makes a job's name refer to this job, and returns the origin to which it referred, if that is a predecessor: a
// job whose savepoint this one starts from, or one that had the same name and the same operators.
func (t *Tracker) relink(ctx context.Context, db Database, g *graph.Graph, s Start) (predecessors []claim.Origin, err error) {
	if g == nil {
		return nil, nil
	}
	l := lineageOf(g, t.job.Operator)
	names := []string{idSuffix.ReplaceAllString(string(t.job.Job), "")}
	if s.Savepoint != nil && string(s.Savepoint.Job) != names[0] {
		names = slices.Insert(names, 0, string(s.Savepoint.Job))
	}
	for i, name := range names {
		link := t.recordName(claim.Origin{Job: name, Operator: string(t.job.Operator)})
		link.Operator += " " + l.sources
		text, err := db.Record(ctx, link)
		if err != nil {
			return nil, err
		}
		operators, job, found := strings.Cut(text, " ")
		if found && (s.Savepoint != nil && i == 0 || s.Fresh && operators == l.operators) {
			predecessors = append(predecessors, claim.Origin{Job: job, Operator: string(t.job.Operator)})
		}
		if err := db.SetRecord(ctx, link, l.operators+" "+string(t.job.Job)); err != nil {
			return nil, err
		}
	}
	return predecessors, nil
}

// previousSink records that this sink is the job's writer of the table, and returns the origin that was so before, if this one
// takes its place. The ids of SQL sinks follow the order of their statements, so an edit can give a table's sink another id.
func (t *Tracker) previousSink(ctx context.Context, db Database, g *graph.Graph, s Start) (previous []claim.Origin, err error) {
	link := t.recordName(claim.Origin{Job: string(t.job.Job), Operator: "*"})
	id, err := db.Record(ctx, link)
	if err != nil {
		return nil, err
	}
	if id != "" && (s.Fresh || s.Added || s.Savepoint != nil) && isOnlySink(g, t.job.Operator) {
		previous = append(previous, claim.Origin{Job: string(t.job.Job), Operator: id})
	}
	return previous, db.SetRecord(ctx, link, string(t.job.Operator))
}

// isOnlySink reports whether no other sink of a job writes to a table with the same unqualified name.
func isOnlySink(g *graph.Graph, sink flow.OperatorID) bool {
	if g == nil || g.Operator(sink) == nil {
		return false
	}
	tableOf := func(o *graph.Operator) string {
		for _, a := range o.Attrs {
			if a.Key == "table" {
				return strings.ToLower(path.Base(strings.ReplaceAll(a.Value, ".", "/")))
			}
		}
		return ""
	}
	own := g.Operator(sink)
	return !slices.ContainsFunc(g.Operators, func(o *graph.Operator) bool {
		return o != own && o.Kind == graph.KindSink && tableOf(o) == tableOf(own)
	})
}
