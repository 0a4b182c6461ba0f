package session

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// prepareReplication returns the job of a REPLICATE. Its tables are not part of its graph, so an edit drops no state.
func (n *Session) prepareReplication(r *parse.Replicate, o host.Options) (*Job, error) {
	plan, err := n.planReplication(r)
	if err != nil {
		return nil, err
	}
	if o.State.Location == "" && !n.Distributed {
		return nil, parse.Errorf(r.Place, "", "REPLICATE needs checkpoints, from which it resumes").Instead("run it with --state")
	}
	o.SmallHeap = true
	return &Job{Plan: plan, Options: o}, nil
}

func (n *Session) planReplication(r *parse.Replicate) (*graph.Plan, error) {
	replication, err := n.openReplication(r)
	if err != nil {
		return nil, err
	}
	g := replicationGraph(replication.Source(), replication.Sink())
	if err := g.AssignIDs(); err != nil {
		return nil, err
	}
	return n.planGraph(g)
}

// inspectReplication reports the verdict on each table for a dry run. A job that resumes would only block a table with a problem.
func (n *Session) inspectReplication(ctx context.Context, r *parse.Replicate, resumes bool) error {
	replication, err := n.openReplication(r)
	if err != nil {
		return err
	}
	lines, err := replication.Inspect(ctx)
	for _, line := range lines {
		n.say("%s", line)
	}
	if resumes && lines != nil {
		return nil
	}
	return err
}

func (n *Session) openReplication(r *parse.Replicate) (*replicate.Replication, error) {
	from, err := openEndpoint(n, r.From, "source", func(d *connector.Driver) func(*connector.Definition) (connector.DatabaseSource, error) {
		return d.ReadDatabase
	})
	if err != nil {
		return nil, err
	}
	to, err := openEndpoint(n, r.To, "target", func(d *connector.Driver) func(*connector.Definition) (connector.DatabaseTarget, error) {
		return d.WriteDatabase
	})
	if err != nil {
		return nil, err
	}
	options, err := withDefinition(n, &parse.CreateTable{Place: r.Place, Options: r.Options}, replicate.OptionsOf)
	if err != nil {
		return nil, err
	}
	replication := replicate.Tables(from, to, replicate.Only(r.Tables...), replicate.Except(r.Except...), options)
	if err := replication.Validate(); err != nil {
		return nil, parse.Errorf(r.Place, "", "%v", err)
	}
	return replication, nil
}

// withDefinition passes some options to read, and rejects those that it does not know.
func withDefinition[T any](n *Session, t *parse.CreateTable, read func(*connector.Definition) (T, error)) (result T, err error) {
	options := map[string]string{}
	for _, o := range t.Options {
		if options[o.Key], err = n.option(o); err != nil {
			return result, err
		}
	}
	d := connector.Define("of REPLICATE", table.Schema{}, options)
	if result, err = read(d); err == nil {
		err = n.checkOptions(d)
	}
	return result, atOption(t, err)
}

// openEndpoint opens the source or the target of a replication. opener returns the function of a driver that does so, or nil.
func openEndpoint[T any](n *Session, e parse.Endpoint, role string, opener func(*connector.Driver) func(*connector.Definition) (T, error)) (
	none T, _ error,
) {
	t := &parse.CreateTable{Place: e.Place, Options: e.Options}
	if e.Catalog != "" {
		c := n.catalog.CatalogOf([]string{e.Catalog, ""})
		if c == nil {
			return none, parse.Errorf(e.Place, e.Catalog, "is not a known catalog").
				Instead("define it with CREATE CATALOG %s WITH (connector = '…', …), or write its options in parentheses", e.Catalog)
		}
		t.Options = overriding(c.Options, e.Options)
	}
	t, err := n.withPlanningOptions(t)
	if err != nil {
		return none, err
	}
	name := optionMap(t.Options)["connector"]
	var supported []string
	for i := range n.Drivers {
		d := &n.Drivers[i]
		if opener(d) == nil {
			continue
		}
		// A database is named in the same way for reading its changes and for writing.
		supported = append(supported, d.Name)
		if strings.TrimSuffix(d.Name, "-cdc") == strings.TrimSuffix(name, "-cdc") {
			return withDefinition(n, t, func(definition *connector.Definition) (T, error) {
				definition.Option("connector")
				return opener(d)(definition)
			})
		}
	}
	slices.Sort(supported)
	return none, parse.Errorf(e.Place, "", "the %s of REPLICATE has the connector %q", role, name).
		Instead("set connector to one of %s", strings.Join(supported, ", "))
}

// overriding returns some options, followed by the defaults that they lack.
func overriding(defaults, options []parse.Option) []parse.Option {
	return slices.Concat(options, slices.DeleteFunc(slices.Clone(defaults), func(o parse.Option) bool { return hasOption(options, o.Key) }))
}

func replicationGraph[T any](from operator.Source[T], to operator.Sink[T]) *graph.Graph {
	source := from.Info()
	sink := to.Info()
	record := reflect.TypeFor[T]().String()
	const sourceID, sinkID = "replication-source", "replication-sink"
	return &graph.Graph{Name: "replicate " + source.Kind + " to " + sink.Kind, Operators: []*graph.Operator{
		{ID: sourceID, UserID: true, Name: source.Kind, Kind: graph.KindSource, Attrs: source.Attrs, Unbounded: true, Parallelism: 1,
			Outputs: []graph.Output{{Type: record, Impl: operator.EdgeOf[T]()}},
			Impl: &operator.Impl{
				New:    func() operator.Operator { return operator.NewSource(operator.SourceConfig[T]{Source: from}) },
				Source: &operator.SourceImpl{Assign: source.Assign, Enumerator: from.Enumerator, Transactional: true},
			}},
		{ID: sinkID, UserID: true, Name: sink.Kind, Kind: graph.KindSink, Attrs: sink.Attrs, Guarantee: sink.Guarantee, Parallelism: 1,
			Inputs: []graph.Input{{Name: "in", Type: record, Edges: []graph.Edge{{From: sourceID, Exchange: graph.Exchange{Kind: graph.Forward}}}}},
			Impl: &operator.Impl{
				New:  func() operator.Operator { return operator.NewSink(to) },
				Sink: &operator.SinkImpl{Committer: to.Committer},
			}},
	}}
}
