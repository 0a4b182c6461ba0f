package opgraph

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// The names of record types in a graph. Checkpoints refer to them.
const (
	ChunkType  = "table.Chunk"
	RecordType = "exec.Packed"
)

// Builder adds the graph operators for one operator of a physical plan after another.
type Builder struct {
	// Op is the operator that is being built.
	Op *physical.Operator
	// Checkpoints reports whether the job takes checkpoints.
	Checkpoints bool
	// Unbounded indicates that the job has an unbounded source. When such a job is stopped, it reads its bounded tables
	// to their end, so that the rows of the streams are joined with all of theirs. Any other job stops where it is.
	Unbounded bool
	// ReadAtBarriers indicates that only the result at each barrier counts, and not the changes in between.
	ReadAtBarriers bool
	// FailingRows, if set, receives the rows for which an expression fails, and the job continues without them.
	FailingRows base.FailingRows
	// Identified, if set, is called for each graph operator that takes the state id of an operator of the plan, and
	// Added for each graph operator.
	Identified, Added func(*physical.Operator, *graph.Operator)

	g         *graph.Graph
	plan      *physical.Plan
	outputs   map[*physical.Operator][]graph.Edge
	replaced  map[*physical.Input][]graph.Edge
	byID      map[flow.OperatorID]*graph.Operator
	consumers map[*physical.Operator][]*physical.Operator
	cdc       map[*physical.Operator]bool // see MarkCDC
}

// NewBuilder returns a builder that adds a plan to a graph, which may have other operators already.
func NewBuilder(g *graph.Graph, p *physical.Plan) *Builder {
	b := &Builder{Checkpoints: p.Checkpoints, Unbounded: p.Unbounded(), g: g, plan: p, outputs: map[*physical.Operator][]graph.Edge{},
		byID: map[flow.OperatorID]*graph.Operator{}, consumers: map[*physical.Operator][]*physical.Operator{},
		cdc: map[*physical.Operator]bool{}, replaced: map[*physical.Input][]graph.Edge{}}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			b.consumers[in.From] = append(b.consumers[in.From], o)
		}
	}
	for _, o := range g.Operators {
		b.byID[o.ID] = o
	}
	return b
}

// Each sets b.Op to each operator of the plan, inputs first, and calls build, which returns the edges of its rows.
func (b *Builder) Each(build func() ([]graph.Edge, error)) (err error) {
	for _, b.Op = range b.plan.Operators {
		if b.outputs[b.Op], err = build(); err != nil {
			return err
		}
	}
	return nil
}

// HasTTL reports whether any operator of the plan has a state TTL.
func (b *Builder) HasTTL() bool {
	return slices.ContainsFunc(b.plan.Operators, (*physical.Operator).HasTTL)
}

// Producer returns the graph operator at which an edge starts.
func (b *Builder) Producer(e graph.Edge) *graph.Operator { return b.byID[e.From] }

// Consumers returns the operators of the plan that read the rows of o.
func (b *Builder) Consumers(o *physical.Operator) []*physical.Operator { return b.consumers[o] }

// Input returns the edges of an input of b.Op. The caller may modify them.
func (b *Builder) Input(i int) []graph.Edge {
	if edges := b.replaced[&b.Op.Inputs[i]]; edges != nil {
		return slices.Clone(edges)
	}
	return slices.Clone(b.outputs[b.Op.Inputs[i].From])
}

// ReplaceInput makes b.Op read one of its inputs from other edges.
func (b *Builder) ReplaceInput(i int, edges []graph.Edge) { b.replaced[&b.Op.Inputs[i]] = edges }

// maxDescription is the maximum length of an operator's name and arguments in the job graph, in bytes.
const maxDescription = 500

func truncated(text string) string {
	if len(text) > maxDescription {
		return strings.ToValidUTF8(text[:maxDescription], "") + "…"
	}
	return text
}

// Describe gives a graph operator the name and the arguments that EXPLAIN shows for b.Op. A source or sink is named
// after its connector until then, and has only the connector's attributes, which decide whether its state is compatible.
func (b *Builder) Describe(o *graph.Operator) *graph.Operator {
	if o.Kind == graph.KindSource || o.Kind == graph.KindSink {
		o.Name = fmt.Sprintf("%s (%s)", truncated(b.Op.Name()), o.Name)
		return o
	}
	o.Name = truncated(b.Op.Name())
	if text := b.Op.Arguments(); text != "" {
		o.Attrs = append(o.Attrs, graph.Attr{Key: "arguments", Value: truncated(text)})
	}
	return o
}

var idSuffix = lazyregexp.New(`-\d{1,4}$`)

// Stateful adds the graph operator that holds the state of b.Op. Its id is the state id, with another suffix if an
// earlier query of the same program has taken that.
func (b *Builder) Stateful(o *graph.Operator, out operator.Edge) []graph.Edge {
	if b.Op.Generation > 0 {
		base.WithTransition(o.Impl.(*operator.Impl), b.Op.Generation)
	}
	if !b.Op.HasTTL() || b.Op.Kind == physical.UpsertMaterialize { // With a TTL, an unmatched retraction proves nothing.
		base.WithCDCTables(o.Impl.(*operator.Impl), b.cdcInputs())
	}
	base.WithTTL(o.Impl.(*operator.Impl), b.Op.StateTTL)
	for input := range b.Op.StateTTL {
		o.States = slices.Concat(o.States, base.ExpiryStates(input))
	}
	o.States = withLayouts(b.Op, o.States)
	edges := b.Pinned(b.Describe(o), out)
	if b.ReadAtBarriers && !b.Op.HasTTL() && slices.Contains(unorderedKinds, b.Op.Kind) {
		base.WithSortedInput(o.Impl.(*operator.Impl))
	}
	return edges
}

// unorderedKinds are the operators whose result does not depend on the order of their keys and ports.
var unorderedKinds = []physical.Kind{physical.GroupAggregate, physical.StreamJoin, physical.TopN, physical.StreamOver}

// Pinned adds a graph operator with the state id of b.Op, if there is one.
func (b *Builder) Pinned(o *graph.Operator, out operator.Edge) []graph.Edge {
	if b.Identified != nil {
		b.Identified(b.Op, o)
	}
	if b.Op.StateID == "" {
		return b.Add(o, out)
	}
	o.ID = flow.OperatorID(b.Op.StateID)
	o.UserID = true
	for n := 2; b.byID[o.ID] != nil; n++ {
		o.ID = flow.OperatorID(fmt.Sprintf("%s-%d", idSuffix.ReplaceAllString(b.Op.StateID, ""), n))
	}
	return b.Add(o, out)
}

// Keyed adds the graph operator of b.Op that receives encoded rows from one hash exchange.
func (b *Builder) Keyed(kind string, in []graph.Edge, states []graph.State, instance func() operator.Operator) []graph.Edge {
	return b.Stateful(&graph.Operator{Kind: kind, Parallelism: b.Op.Parallelism, States: states,
		Inputs: []graph.Input{{Name: "in", Type: RecordType, Edges: in}}, Impl: &operator.Impl{New: instance}}, ChunkEdge)
}

// Add adds a graph operator, and returns the edges of its output. out is nil if it has no output of chunks.
func (b *Builder) Add(o *graph.Operator, out operator.Edge) []graph.Edge {
	if o.ID == "" {
		o.ID = flow.OperatorID(fmt.Sprintf("#%d", len(b.g.Operators)))
	}
	if out != nil {
		o.Outputs = append([]graph.Output{{Type: ChunkType, Impl: out}}, o.Outputs...)
	}
	if impl, ok := o.Impl.(*operator.Impl); ok && b.Unbounded {
		base.ReadToEnd(impl)
	}
	b.g.Operators = append(b.g.Operators, o)
	b.byID[o.ID] = o
	if b.Added != nil {
		b.Added(b.Op, o)
	}
	return []graph.Edge{{From: o.ID}}
}

var ChunkEdge = operator.EdgeOf[table.Chunk]()

// Chained returns a graph operator that is chained to its input, for the caller to add. It creates one instance at
// once, so that an invalid expression is reported before the job starts.
//
// The id of a stateless operator is derived from kind. In-flight records and the state of a program's downstream
// operators are stored under such ids, so a kind must never change.
func Chained[O operator.Operator](b *Builder, kind, name string, in []graph.Edge, instance func() (O, error)) (*graph.Operator, error) {
	if _, err := instance(); err != nil {
		return nil, err
	}
	in, parallelism := b.Forward(in)
	return &graph.Operator{Name: name, IDName: kind, Kind: kind, Parallelism: parallelism,
		Inputs: []graph.Input{{Name: "in", Type: ChunkType, Edges: in}},
		Impl:   &operator.Impl{New: func() operator.Operator { return eval.Must(instance()) }}}, nil
}

// Stateless adds b.Op as one graph operator that is chained to its only input.
func Stateless[O operator.Operator](b *Builder, kind string, instance func() (O, error)) ([]graph.Edge, error) {
	o, err := Chained(b, kind, "", b.Input(0), instance)
	if err != nil {
		return nil, err
	}
	return b.Add(b.Describe(o), ChunkEdge), nil
}

// Forward returns the parallelism of an operator that is chained to some edges. The plan does not know the parallelism
// of a program's streams: if the edges differ in theirs, they are rebalanced.
func (b *Builder) Forward(in []graph.Edge) ([]graph.Edge, int) {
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

// BatchStates returns the states of a bounded operator, which has none in a job without checkpoints.
func (b *Builder) BatchStates(states ...graph.State) []graph.State {
	if !b.Checkpoints {
		return nil
	}
	return states
}

// ValueState declares a state with one value for each key.
func ValueState(name, valueType string) graph.State {
	return graph.State{Name: name, Kind: "value", Key: "string", Value: valueType}
}

// MultisetState declares a state with a multiset of rows for each key.
func MultisetState(name string) graph.State {
	return graph.State{Name: name, Kind: "map", Key: "string", Value: "string to int64"}
}

// RowsState declares a table of package rows.
func RowsState(name string) graph.State {
	return graph.State{Name: name, Kind: "map", Key: "string", Value: "rows.MapKey to rows.MapValue"}
}

// TimerState declares the event-time timers of an operator.
var TimerState = graph.State{Name: "ends", Kind: "timers", Key: "string"}

// PartitionedOperator adds b.Op as one keyed operator after the exchange of its only input. It creates one instance at
// once, so that an invalid expression is reported before the job starts.
func PartitionedOperator[O operator.Operator](
	b *Builder, kind string, instance func() (O, error), states ...graph.State,
) ([]graph.Edge, error) {
	if _, err := instance(); err != nil {
		return nil, err
	}
	in, err := b.Partitioned()
	if err != nil {
		return nil, err
	}
	return b.Keyed(kind, in, states, func() operator.Operator { return eval.Must(instance()) }), nil
}
