package exec

import (
	"fmt"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/aggregate"
	"github.com/weirflow/weir/sql/exec/join"
	"github.com/weirflow/weir/sql/exec/lookup"
	"github.com/weirflow/weir/sql/exec/match"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/exec/timeorder"
	"github.com/weirflow/weir/sql/exec/topn"
	"github.com/weirflow/weir/sql/exec/window"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Env is what [Build] needs besides the plan.
type Env struct {
	// Targets receive the rows: one for each sink of the plan, in the same order.
	Targets []Target
	// StreamEdges, if set, returns the edges of a program's stream in the graph that is being built.
	StreamEdges func(*Feed) []graph.Edge
	// Identified, if set, is called for each graph operator that takes the state id of an operator of the plan.
	Identified func(*physical.Operator, *graph.Operator)
	// Added, if set, is called for each graph operator with the operator of the plan that it implements. One operator
	// of the plan may have several, of which the last one emits its rows and counts them in its metrics.
	Added func(*physical.Operator, *graph.Operator)
	// DeferErrors makes an expression fail the job only for a row that is not retracted before the next barrier. It is for
	// results that are read only at barriers, so aggregations may also merge their updates until then.
	DeferErrors bool
	// FailingRows, if set together with DeferErrors, receives the rows that would fail the job at a barrier, which continues without them.
	FailingRows FailingRows
	// Supervisors has those of the scans of CDC tables that have one. One that implements [FailingRows] receives those of its table.
	Supervisors map[*physical.Operator]sharedsource.Supervisor
}

// Build adds the operators of a plan to a graph, which may have other operators already. The plan's tables must be
// resolved. The caller completes the graph with [graph.Graph.AssignIDs].
func Build(g *graph.Graph, p *physical.Plan, env Env) error {
	if sinks := len(p.Sinks()); sinks != len(env.Targets) {
		return fmt.Errorf("exec: the plan has %d sinks, but there are %d targets", sinks, len(env.Targets))
	}
	b := &build{Builder: opgraph.NewBuilder(g, p), targets: env.Targets, streamEdges: env.StreamEdges, stages: join.Stages{}}
	b.upsertSinks = map[*physical.Operator]*upsertSink{}
	b.reusedKeys = map[*physical.Operator][]string{}
	b.thresholds = sort.Thresholds{}
	b.Identified = env.Identified
	b.Added = env.Added
	b.supervisors = env.Supervisors
	b.deferErrors = env.DeferErrors
	b.ReadAtBarriers = env.DeferErrors
	b.shared = p.SharedSources()
	b.sharedScans = map[*physical.Operator]*sharedScan{}
	err := b.Each(func() ([]graph.Edge, error) {
		b.FailingRows = env.failingRowsOf(b.Op)
		out, err := b.operator()
		if err == nil && env.Added != nil && len(b.Op.Inputs) == 0 { // The metrics of a source count chunks.
			counter, _ := opgraph.Chained(b.Builder, "count", "Count", out, newUnion) // It cannot fail.
			out = b.Add(counter, opgraph.ChunkEdge)
		}
		return out, err
	})
	for i := 0; i < len(b.gates) && err == nil; i++ {
		err = b.gates[i]()
	}
	return err
}

// build holds the state of one call of Build.
type build struct {
	*opgraph.Builder
	targets     []Target // of the sinks that have not been built yet
	streamEdges func(*Feed) []graph.Edge
	stages      join.Stages
	thresholds  sort.Thresholds
	upsertSinks map[*physical.Operator]*upsertSink // by materializer
	reusedKeys  map[*physical.Operator][]string    // by table scan
	shared      map[string][]*physical.Operator    // see [physical.Plan.SharedSources]
	sharedScans map[*physical.Operator]*sharedScan
	supervisors map[*physical.Operator]sharedsource.Supervisor
	// gates make the sources await their stages. A shared source may await one that is built after it.
	gates []func() error
	// deferErrors is [Env.DeferErrors].
	deferErrors bool
}

// operator adds the graph operators for b.Op, and returns the edges that carry its rows.
func (b *build) operator() ([]graph.Edge, error) {
	if b.deferErrors {
		if err := b.screenInputs(); err != nil {
			return nil, err
		}
	}
	bounded := !b.Op.Unbounded
	switch n := b.Op.Node.(type) {
	case *logical.Scan:
		return b.scan(n)
	case *logical.Values:
		return b.source(&valuesSource{n}, nil, operator.BadPolicy{}, b.Op.Await), nil
	case *logical.Filter:
		if len(b.Op.StagesRead()) > 0 {
			return join.BuildStageReader(b.Builder, b.stages, "filter")
		}
		return b.mapChunks("filter", func() (*chunkMap, error) { return newFilter(n, bounded) })
	case *logical.TemporalFilter:
		return b.temporalFilter(n)
	case *logical.MaterializeExprs:
		return b.materializeExprs(n)
	case *logical.WindowOrder:
		return window.BuildOrder(b.Builder, n)
	case *logical.Project:
		if len(b.Op.StagesRead()) > 0 {
			return join.BuildStageReader(b.Builder, b.stages, "select")
		}
		return b.mapChunks("select", func() (*chunkMap, error) { return newProject(n, bounded) })
	case *logical.Union:
		return b.union()
	case *logical.Expand:
		return aggregate.BuildExpand(b.Builder, n)
	case *logical.ProjectSet:
		return b.projectSet(n)
	case *logical.TimeWindow:
		return window.BuildAssign(b.Builder, n)
	case *logical.SessionWindow:
		return window.BuildSession(b.Builder, n)
	case *logical.ExtremumFilter:
		if b.HasTTL() && n.Size == 0 { // The filter would remember an extremum that has expired.
			return opgraph.Stateless(b.Builder, "leaders", newUnion)
		}
		return aggregate.BuildExtremumFilter(b.Builder, n)
	case *logical.Aggregate:
		return aggregate.Build(b.Builder, n)
	case *logical.Join:
		return join.Build(b.Builder, b.stages, n)
	case *logical.HashBuild:
		return nil, join.BuildStage(b.Builder, b.stages, n)
	case *logical.TemporalJoin:
		return join.BuildTemporal(b.Builder, n)
	case *logical.TableLookup:
		return lookup.Build(b.Builder, n)
	case *logical.ChangelogNormalize:
		return b.changelogNormalize(n)
	case *logical.Rank:
		if b.Op.Transient || b.Op.Blocks {
			return sort.Build(b.Builder, b.thresholds)
		}
		return topn.Build(b.Builder, n)
	case *logical.Over:
		return window.BuildOver(b.Builder, n)
	case *logical.TimeSort:
		return timeorder.BuildSort(b.Builder, n)
	case *logical.MatchRecognize:
		return match.Build(b.Builder, n)
	case *logical.CurrentWatermark:
		return b.currentWatermark(n)
	case *logical.Sort:
		return sort.Build(b.Builder, b.thresholds)
	}
	switch b.Op.Kind {
	case physical.Buffer:
		return join.BuildBuffer(b.Builder, b.stages)
	case physical.DropUpdateBefore:
		columns, key := b.Op.Columns(), b.Op.Sink.Key
		return opgraph.Stateless(b.Builder, "upsert", func() (*dropUpdateBefore, error) { return newDropUpdateBefore(columns, key), nil })
	case physical.UpsertMaterialize:
		return b.upsertMaterialize()
	case physical.SinkKind:
		defer b.offerResync()
		return nil, b.sink()
	}
	return nil, fmt.Errorf("exec: operator %s is not implemented", b.Op.Kind)
}

func (b *build) union() ([]graph.Edge, error) {
	var in []graph.Edge
	for i := range b.Op.Inputs {
		in = append(in, b.Input(i)...)
	}
	o, err := opgraph.Chained(b.Builder, "union", "", in, newUnion)
	if err != nil {
		return nil, err
	}
	if b.Op.Retracting() && o.Inputs[0].Edges[0].Exchange.Kind == graph.Rebalance {
		o.Parallelism = 1 // With several subtasks, a retraction could overtake its row.
	}
	b.useFrames(o)
	return b.Add(b.Describe(o), opgraph.ChunkEdge), nil
}
