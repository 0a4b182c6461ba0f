package exec

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/table"
)

// The names of record types in a graph. Checkpoints refer to them.
const (
	chunkType  = "table.Chunk"
	packedType = "exec.Packed"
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
}

// Build adds the operators of a plan to a graph, which may have other operators already. The plan's tables must be
// resolved. The caller completes the graph with [graph.Graph.AssignIDs].
func Build(g *graph.Graph, p *physical.Plan, env Env) error {
	if sinks := len(p.Sinks()); sinks != len(env.Targets) {
		return fmt.Errorf("exec: the plan has %d sinks, but there are %d targets", sinks, len(env.Targets))
	}
	b := &build{Env: env, g: g, plan: p, unbounded: p.Unbounded(), outputs: map[*physical.Operator][]graph.Edge{},
		byID: map[flow.OperatorID]*graph.Operator{}, stages: buildStages{}, consumers: map[*physical.Operator][]*physical.Operator{}}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			b.consumers[in.From] = append(b.consumers[in.From], o)
		}
	}
	for _, o := range g.Operators {
		b.byID[o.ID] = o
	}
	for _, b.op = range p.Operators {
		out, err := b.operator()
		if err != nil {
			return err
		}
		if b.outputs[b.op] = out; b.Added != nil && len(b.op.Inputs) == 0 { // The metrics of a source count chunks.
			counter, _ := chained(b, "count", "Count", out, func() (*union, error) { return &union{}, nil }) // It cannot fail.
			b.outputs[b.op] = b.add(counter, chunks)
		}
	}
	return nil
}

// build holds the state of one call of Build.
type build struct {
	Env
	g         *graph.Graph
	plan      *physical.Plan
	op        *physical.Operator // the operator that is being built
	outputs   map[*physical.Operator][]graph.Edge
	byID      map[flow.OperatorID]*graph.Operator
	stages    buildStages
	consumers map[*physical.Operator][]*physical.Operator
	// unbounded indicates that the job has an unbounded source. When such a job is stopped, it reads its bounded tables
	// to their end, so that the rows of the streams are joined with all of theirs. Any other job stops where it is.
	unbounded bool
}

// operator adds the graph operators for b.op, and returns the edges that carry its rows.
func (b *build) operator() ([]graph.Edge, error) {
	switch n := b.op.Node.(type) {
	case *logical.Scan:
		return b.scan(n)
	case *logical.Values:
		return b.source(&given{n}, nil)
	case *logical.Filter:
		if len(b.op.StagesRead()) > 0 {
			return b.lateStep("filter")
		}
		return stateless(b, "filter", func() (*filter, error) { return newFilter(n) })
	case *logical.TemporalFilter:
		return b.temporalFilter(n)
	case *logical.MaterializeExprs:
		return b.materializeExprs(n)
	case *logical.WindowOrder:
		return b.windowOrder(n)
	case *logical.Project:
		if len(b.op.StagesRead()) > 0 {
			return b.lateStep("select")
		}
		return stateless(b, "select", func() (*project, error) { return newProject(n) })
	case *logical.Union:
		return b.union()
	case *logical.Expand:
		return b.expand(n)
	case *logical.ProjectSet:
		return stateless(b, "each", func() (*projectSet, error) { return newProjectSet(n) })
	case *logical.TimeWindow:
		return stateless(b, "windows", func() (*windowAssign, error) { return &windowAssign{of: n}, nil })
	case *logical.SessionWindow:
		return b.sessionWindow(n)
	case *logical.ExtremumFilter:
		return stateless(b, "leaders", func() (*extremumFilter, error) { return newExtremumFilter(n) })
	case *logical.Aggregate:
		return b.aggregate(n)
	case *logical.Join:
		return b.join(n)
	case *logical.HashBuild:
		return nil, b.hashBuild(n)
	case *logical.TemporalJoin:
		return b.temporalJoin(n)
	case *logical.Rank:
		if b.op.Transient {
			return b.sort()
		}
		if b.op.Kind == physical.Deduplicate {
			return b.deduplicate(n)
		}
		return b.rank(n)
	case *logical.Over:
		return b.over(n)
	case *logical.Sort:
		return b.sort()
	}
	switch b.op.Kind {
	case physical.Buffer:
		return b.buffer()
	case physical.DropUpdateBefore:
		columns, key := b.op.Columns(), b.op.Sink.Key
		return stateless(b, "upsert", func() (*dropUpdateBefore, error) { return newDropUpdateBefore(columns, key), nil })
	case physical.UpsertMaterialize:
		return b.upsertMaterialize()
	case physical.SinkKind:
		return nil, b.sink()
	}
	return nil, fmt.Errorf("exec: operator %s is not implemented", b.op.Kind)
}

// input returns the edges of an input of b.op. The caller may modify them.
func (b *build) input(i int) []graph.Edge { return slices.Clone(b.outputs[b.op.Inputs[i].From]) }

// maxDescription is the maximum length of an operator's name and arguments in the job graph, in bytes.
const maxDescription = 500

func truncated(text string) string {
	if len(text) > maxDescription {
		return strings.ToValidUTF8(text[:maxDescription], "") + "…"
	}
	return text
}

// describe gives a graph operator the name and the arguments that EXPLAIN shows for b.op. A source or sink is named
// after its connector until then, and has only the connector's attributes, which decide whether its state is compatible.
func (b *build) describe(o *graph.Operator) *graph.Operator {
	if o.Kind == graph.KindSource || o.Kind == graph.KindSink {
		o.Name = fmt.Sprintf("%s (%s)", truncated(b.op.Name()), o.Name)
		return o
	}
	o.Name = truncated(b.op.Name())
	if text := b.op.Arguments(); text != "" {
		o.Attrs = append(o.Attrs, graph.Attr{Key: "arguments", Value: truncated(text)})
	}
	return o
}

var idSuffix = regexp.MustCompile(`-\d{1,4}$`)

// stateful adds the graph operator that holds the state of b.op. Its id is the state id, with another suffix if an
// earlier query of the same program has taken that.
func (b *build) stateful(o *graph.Operator, out operator.Edge) []graph.Edge {
	if b.op.Generation > 0 {
		withTransition(o.Impl.(*operator.Impl), b.op.Generation)
	}
	o.States = withLayouts(b.op, o.States)
	return b.pinned(b.describe(o), out)
}

// pinned adds a graph operator with the state id of b.op, if there is one.
func (b *build) pinned(o *graph.Operator, out operator.Edge) []graph.Edge {
	if b.Identified != nil {
		b.Identified(b.op, o)
	}
	if b.op.StateID == "" {
		return b.add(o, out)
	}
	o.ID, o.UserID = flow.OperatorID(b.op.StateID), true
	for n := 2; b.byID[o.ID] != nil; n++ {
		o.ID = flow.OperatorID(fmt.Sprintf("%s-%d", idSuffix.ReplaceAllString(b.op.StateID, ""), n))
	}
	return b.add(o, out)
}

// keyed adds the graph operator of b.op that receives encoded rows from one hash exchange.
func (b *build) keyed(kind string, in []graph.Edge, states []graph.State, instance func() operator.Operator) []graph.Edge {
	return b.stateful(&graph.Operator{Kind: kind, Parallelism: b.op.Parallelism, States: states,
		Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: in}}, Impl: &operator.Impl{New: instance}}, chunks)
}

// add adds a graph operator, and returns the edges of its output. out is nil if it has no output of chunks.
func (b *build) add(o *graph.Operator, out operator.Edge) []graph.Edge {
	if o.ID == "" {
		o.ID = flow.OperatorID(fmt.Sprintf("#%d", len(b.g.Operators)))
	}
	if out != nil {
		o.Outputs = append([]graph.Output{{Type: chunkType, Impl: out}}, o.Outputs...)
	}
	if impl, ok := o.Impl.(*operator.Impl); ok && b.unbounded {
		instance := impl.New
		impl.New = func() operator.Operator {
			o := instance()
			if s, ok := o.(interface{ hasWhole() }); ok {
				s.hasWhole()
			}
			return o
		}
	}
	b.g.Operators, b.byID[o.ID] = append(b.g.Operators, o), o
	if b.Added != nil {
		b.Added(b.op, o)
	}
	return []graph.Edge{{From: o.ID}}
}

var chunks = operator.EdgeOf[table.Chunk]()

// chained returns a graph operator that is chained to its input, for the caller to add. It creates one instance at
// once, so that an invalid expression is reported before the job starts.
//
// The id of a stateless operator is derived from kind. In-flight records and the state of a program's downstream
// operators are stored under such ids, so a kind must never change.
func chained[O operator.Operator](b *build, kind, name string, in []graph.Edge, instance func() (O, error)) (*graph.Operator, error) {
	if _, err := instance(); err != nil {
		return nil, err
	}
	in, parallelism := b.forward(in)
	return &graph.Operator{Name: name, IDName: kind, Kind: kind, Parallelism: parallelism,
		Inputs: []graph.Input{{Name: "in", Type: chunkType, Edges: in}},
		Impl:   &operator.Impl{New: func() operator.Operator { return eval.Must(instance()) }}}, nil
}

// stateless adds b.op as one graph operator that is chained to its only input.
func stateless[O operator.Operator](b *build, kind string, instance func() (O, error)) ([]graph.Edge, error) {
	o, err := chained(b, kind, "", b.input(0), instance)
	if err != nil {
		return nil, err
	}
	return b.add(b.describe(o), chunks), nil
}

// forward returns the parallelism of an operator that is chained to some edges. The plan does not know the parallelism
// of a program's streams: if the edges differ in theirs, they are rebalanced.
func (b *build) forward(in []graph.Edge) ([]graph.Edge, int) {
	parallelism := b.byID[in[0].From].Parallelism
	if !slices.ContainsFunc(in, func(e graph.Edge) bool { return b.byID[e.From].Parallelism != parallelism }) {
		return in, parallelism
	}
	in = slices.Clone(in)
	for i := range in {
		in[i].Exchange.Kind = graph.Rebalance
	}
	return in, 0
}

func (b *build) union() ([]graph.Edge, error) {
	var in []graph.Edge
	for i := range b.op.Inputs {
		in = append(in, b.input(i)...)
	}
	o, err := chained(b, "union", "", in, func() (*union, error) { return &union{}, nil })
	if err != nil {
		return nil, err
	}
	if b.op.Retracting() && o.Inputs[0].Edges[0].Exchange.Kind == graph.Rebalance {
		o.Parallelism = 1 // With several subtasks, a retraction could overtake its row.
	}
	return b.add(b.describe(o), chunks), nil
}

func (b *build) expand(n *logical.Expand) ([]graph.Edge, error) {
	o, err := chained(b, "sets", "", b.input(0), func() (*expand, error) { return newExpand(n) })
	if err != nil {
		return nil, err
	}
	o.States = []graph.State{valueState("sent", "bool")}
	return b.stateful(o, chunks), nil
}

// batchStates returns the states of a bounded operator, which has none in a job without checkpoints.
func (b *build) batchStates(states ...graph.State) []graph.State {
	if !b.plan.Checkpoints {
		return nil
	}
	return states
}

// valueState declares a state with one value for each key.
func valueState(name, valueType string) graph.State {
	return graph.State{Name: name, Kind: "value", Key: "string", Value: valueType}
}

// counted declares a state with a multiset of rows for each key.
func counted(name string) graph.State {
	return graph.State{Name: name, Kind: "map", Key: "string", Value: "string to int64"}
}

// ends declares the event-time timers of an operator.
var ends = graph.State{Name: "ends", Kind: "timers", Key: "string"}
