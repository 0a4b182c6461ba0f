package stage

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Graph builds the job graph for a plan. It rejects unsupported features with a *translate.Refusal that names the
// transform and the URN.
func Graph(plan *translate.Plan, o Options) (*graph.Graph, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	b := &builder{plan: plan, opt: &o, ids: map[flow.OperatorID]bool{}, producers: map[string][]graph.Edge{}, keyed: map[string]graph.Edge{},
		logs: map[string]flow.OperatorID{}, clocks: map[string]flow.OperatorID{}, views: map[string]graph.Edge{},
		groups: map[string]string{}, assemblers: map[string]flow.OperatorID{},
		g: &graph.Graph{Name: o.Name}}
	for _, s := range plan.Steps {
		if err := b.step(s); err != nil {
			return nil, err
		}
	}
	b.sinks()
	if err := b.g.Validate(); err != nil {
		return nil, fmt.Errorf("stage: the pipeline does not translate to a valid graph: %w", err)
	}
	return b.g, nil
}

// builder builds the graph step by step, in the plan's order.
type builder struct {
	plan *translate.Plan
	opt  *Options
	g    *graph.Graph
	ids  map[flow.OperatorID]bool
	// producers has the edges that deliver each collection's chunks; there are several after a Flatten. Their exchange
	// is the default for a consumer that needs no particular partitioning.
	producers map[string][]graph.Edge
	// keyed has the edge that delivers each collection partitioned by key.
	keyed map[string]graph.Edge
	// logs and clocks have each collection's sideLog and clock operators.
	logs, clocks map[string]flow.OperatorID
	// views has the edge that delivers the panes of each triggered side input.
	views map[string]graph.Edge
	// groups maps a collection with state-backed iterables to the step that produces it, and assemblers to its
	// groupAssembler.
	groups     map[string]string
	assemblers map[string]flow.OperatorID
}

func (b *builder) step(s *translate.Step) error {
	switch s.Kind {
	case translate.Run:
		return b.run(s)
	case translate.Group:
		return b.group(s)
	case translate.Impulse:
		b.source(s.Name, newImpulse(), s.Outputs)
		return nil
	case translate.Flatten:
		return b.flatten(s)
	case translate.Reshuffle:
		return b.reshuffle(s)
	case translate.TestStream:
		return b.testStream(s)
	}
	return reject(s, "", "the runner does not support %s yet", s.Kind)
}

// add adds an operator and assigns its id.
func (b *builder) add(o *graph.Operator) *graph.Operator {
	o.ID = b.id(o.Name)
	o.UserID = true
	o.Name = label(o.Name)
	for i := range o.Inputs {
		o.Inputs[i].Name = label(o.Inputs[i].Name)
	}
	for i := range o.Outputs {
		o.Outputs[i].Name = label(o.Outputs[i].Name)
	}
	b.g.Operators = append(b.g.Operators, o)
	return o
}

// label truncates a name to the graph's limit. Beam's names are unlimited.
func label(name string) string {
	if len(name) <= graph.MaxNameBytes {
		return name
	}
	return strings.ToValidUTF8(name[:graph.MaxNameBytes], "")
}

// id derives a unique operator id from a step's name. It is the same on every submission of the same pipeline. If the
// name has to be altered or is taken, a hash of the name is appended.
func (b *builder) id(name string) flow.OperatorID {
	short := strings.ToValidUTF8(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '_'
		}
		return r
	}, name), "_")
	const room = graph.MaxIDBytes - 17
	if len(short) > room {
		short = strings.ToValidUTF8(short[:room], "")
	}
	id := flow.OperatorID(short)
	if short != name || short == "" || b.ids[id] {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d %s", len(b.g.Operators), name))
		if !b.ids[id] {
			sum = sha256.Sum256([]byte(name))
		}
		id += flow.OperatorID("-" + hex.EncodeToString(sum[:8]))
	}
	b.ids[id] = true
	return id
}

// source adds a source of chunks, which has one subtask.
func (b *builder) source(name string, i impulse, collections []string) {
	o := b.add(&graph.Operator{
		Name: name, Kind: graph.KindSource, Parallelism: 1, Outputs: []graph.Output{chunks(name)},
		Impl: &operator.Impl{
			New:    func() operator.Operator { return operator.NewSource(operator.SourceConfig[Chunk]{Source: i}) },
			Source: &operator.SourceImpl{Assign: i.Info().Assign, Enumerator: i.Enumerator},
		},
	})
	for _, c := range collections {
		b.producers[c] = []graph.Edge{{From: o.ID, Exchange: graph.Exchange{Kind: graph.Rebalance}}}
	}
}

// flatten adds no operator, because the edges of all inputs can connect directly to the consumer.
func (b *builder) flatten(s *translate.Step) error {
	var all []graph.Edge
	for _, c := range s.Inputs {
		all = append(all, b.wholeGroups(b.plan.Collections[c])...)
	}
	if len(all) == 0 && len(s.Outputs) > 0 {
		b.source(s.Name, impulse{}, s.Outputs)
		return nil
	}
	for _, c := range s.Outputs {
		b.producers[c] = all
	}
	return nil
}

// reshuffle adds the operators and the exchange of a Reshuffle or Redistribute.
func (b *builder) reshuffle(s *translate.Step) error {
	in := b.plan.Collections[s.Inputs[0]]
	if s.Exchange == translate.ByKey {
		o := b.add(&graph.Operator{
			Name: s.Name, Kind: "redistribute", Inputs: []graph.Input{b.byKey(in)}, Outputs: []graph.Output{chunks(in.Name)},
			Impl: &operator.Impl{New: func() operator.Operator { return &toChunks{} }},
		})
		b.setProducer(o, s.Outputs, graph.Forward)
		return nil
	}
	b.setProducer(b.scatter(s.Name, in), s.Outputs, graph.Rebalance)
	return nil
}

// scatter adds an operator that splits a collection's chunks for rebalancing.
func (b *builder) scatter(name string, in *translate.Collection) *graph.Operator {
	return b.add(&graph.Operator{
		Name: name, Kind: "redistribute", Inputs: []graph.Input{b.input(in)}, Outputs: []graph.Output{chunks(in.Name)},
		Impl: &operator.Impl{New: func() operator.Operator { return &scatter{coder: in.Windowed, name: in.Name} }},
	})
}

// setProducer records that outlet i of o produces collection i.
func (b *builder) setProducer(o *graph.Operator, collections []string, x graph.ExchangeKind) {
	for i, c := range collections {
		b.producers[c] = []graph.Edge{{From: o.ID, Output: flow.Outlet(i), Exchange: graph.Exchange{Kind: x}}}
	}
}

func chunks(name string) graph.Output {
	return graph.Output{Name: name, Type: chunkType, Impl: operator.EdgeOf[Chunk]()}
}

// input returns an input port for the chunks of a collection.
func (b *builder) input(c *translate.Collection) graph.Input {
	return graph.Input{Name: c.Name, Type: chunkType, Edges: b.wholeGroups(c)}
}

// byKey returns an input port for a collection partitioned by key. All such consumers share one toKeyed operator.
func (b *builder) byKey(c *translate.Collection) graph.Input {
	e, ok := b.keyed[c.ID]
	if !ok {
		name := c.Name
		if name == "" {
			name = c.ID
		}
		o := b.add(&graph.Operator{
			Name: name + "/by key", Kind: "by key", Inputs: []graph.Input{b.input(c)},
			Outputs: []graph.Output{{Name: c.Name, Type: keyedType, Impl: operator.EdgeOf[Keyed]()}},
			Impl:    &operator.Impl{New: func() operator.Operator { return &toKeyed{coder: c.Windowed, name: c.Name} }},
		})
		e = graph.Edge{From: o.ID, Exchange: graph.Exchange{Kind: graph.Hash, Key: "key", Impl: keyOf.Hash}}
		b.keyed[c.ID] = e
	}
	return graph.Input{Name: c.Name, Type: keyedType, Edges: []graph.Edge{e}}
}

// run adds a stage.
func (b *builder) run(s *translate.Step) error {
	if err := checkStage(s); err != nil {
		return err
	}
	in := b.plan.Collections[s.Inputs[0]]
	if s.Stage.StableInput {
		in = b.stableInput(s, in)
	}
	w := &stageSpec{opt: b.opt, step: s, bundle: s.Stage.Bundle, env: b.plan.Environments[s.Stage.Environment], from: in, outlets: map[string]int{}, shards: 1, testClock: b.plan.Played()}
	o := &graph.Operator{Name: s.Name, Kind: "stage", Attrs: attrs(s)}
	if s.Stage.Keyed || s.Stage.SortedInput {
		if err := b.keyedRun(w, o); err != nil {
			return err
		}
	} else if w.lazyGroups = readsLazily(s) && b.groups[in.ID] != ""; w.lazyGroups {
		o.Inputs = []graph.Input{{Name: in.Name, Type: chunkType, Edges: append([]graph.Edge(nil), b.producers[in.ID]...)}}
	} else {
		o.Inputs = []graph.Input{b.input(in)}
	}
	if s.Stage.Splittable != "" {
		b.splittableRun(w, o)
	}
	// While a stage waits for its worker, its task flushes the other operators in the chain. An upstream stage would
	// then emit into a bundle that is about to end, so stages are never chained to each other.
	o.NoChain = slices.ContainsFunc(b.g.Operators, func(from *graph.Operator) bool {
		return from.Kind == "stage" && slices.ContainsFunc(o.Inputs[0].Edges, func(e graph.Edge) bool { return e.From == from.ID })
	})
	var err error
	if w.sides, err = sidePorts(b.plan, s); err != nil {
		return err
	}
	for _, p := range w.sides {
		o.Inputs = append(o.Inputs, b.side(s, p))
	}
	if b.opt.Restarts {
		b.addSideLogs(s, w.sides, o.Inputs)
	}
	for i, sink := range s.Stage.Bundle.Sinks {
		c := b.plan.Collections[sink.Collection]
		w.outlets[sink.Transform] = i
		w.coders = append(w.coders, c.Windowed)
		o.Outputs = append(o.Outputs, chunks(c.Name))
	}
	w.id = b.add(o).ID
	o.Impl = &operator.Impl{
		New:   func() operator.Operator { return newStage(w) },
		Batch: &operator.BatchImpl{New: func() operator.Operator { return newBatchStage(w) }},
		Sink:  b.opt.Metrics.sink(w.id),
		// A job with pending timers is still running, and can take a savepoint.
		Stops: w.splits || slices.ContainsFunc(s.Stage.Timers, inProcessingTime),
	}
	if w.truncate != nil {
		w.truncate.id = w.id + "/truncate"
	}
	b.setProducer(o, s.Outputs, graph.Forward)
	return nil
}

// keyedRun partitions the input of a stateful stage by key.
func (b *builder) keyedRun(w *stageSpec, o *graph.Operator) (err error) {
	if w.strategy, err = strategyOf(w.from); err != nil {
		return reject(w.step, w.from.Windowing.GetWindowFn().GetUrn(), "%v", err)
	}
	if w.strategy.Merging {
		return reject(w.step, w.strategy.Fn.URN, "a DoFn with state or timers cannot use merging windows: "+
			"give its input non-merging windows, or apply GroupByKey first")
	}
	if slices.Contains(w.env.GetCapabilities(), urn.ProtocolMultiCoreBundleProcessing) && len(w.step.Stage.States) > 0 {
		w.shards = maxShards
	}
	for _, u := range w.step.Stage.States {
		o.States = append(o.States, graph.State{Name: u.Local, Kind: u.Protocol, Key: "key"})
	}
	o.Inputs = []graph.Input{b.byKey(w.from)}
	return nil
}

// splittableRun rebalances the input of a splittable stage across all subtasks.
func (b *builder) splittableRun(w *stageSpec, o *graph.Operator) {
	w.splits = true
	from := b.scatter(w.step.Name+"/spread", w.from)
	o.Inputs[0].Edges = []graph.Edge{{From: from.ID, Exchange: graph.Exchange{Kind: graph.Rebalance}}}
	o.Unbounded = w.step.Stage.Unbounded
	o.States = append(o.States, graph.State{Name: "rests", Kind: "value", Key: "uint64"})
	if t := w.step.Stage.Truncate; t != nil {
		w.truncate = &stageSpec{opt: w.opt, step: w.step, bundle: t, env: w.env, from: w.from, shards: 1,
			coders: []*coder.Coder{w.from.Windowed}, outlets: map[string]int{t.Sinks[0].Transform: 0}}
	}
}

// inProcessingTime reports whether t is a processing-time timer, which can fire without input.
func inProcessingTime(t translate.Timer) bool {
	return t.Domain == pipepb.TimeDomain_PROCESSING_TIME
}

// attrs returns the attributes that explain shows for a stage.
func attrs(s *translate.Step) []graph.Attr {
	var names []string
	for _, t := range s.Stage.Transforms {
		names = append(names, t.Name)
	}
	return []graph.Attr{{Key: "environment", Value: s.Stage.Environment}, {Key: "transforms", Value: strings.Join(names, ", ")}}
}

// group adds a GroupByKey.
func (b *builder) group(s *translate.Step) error {
	in := b.plan.Collections[s.Inputs[0]]
	if in.Value.Kind() != coder.KV {
		return reject(s, "", "its input does not consist of key-value pairs")
	}
	st, err := strategyOf(in)
	if err != nil {
		return reject(s, in.Windowing.GetWindowFn().GetUrn(), "%v", err)
	}
	g := &groupSpec{opt: b.opt, step: s, from: in, strategy: st}
	if m := s.Merge; m != nil {
		g.merge = &workerCall{opt: b.opt, what: fmt.Sprintf("step %q: merging windows by %s", s.Name, st.Fn.URN),
			environment: m.Environment, env: b.plan.Environments[m.Environment], bundle: m.Bundle}
	}
	impl := &operator.Impl{New: func() operator.Operator { return newGrouper(g) }}
	if st.OnePane() {
		impl.Batch = &operator.BatchImpl{New: func() operator.Operator { return newSorter(g) }}
	}
	o := b.add(&graph.Operator{
		Name: s.Name, Kind: "group", Inputs: []graph.Input{b.byKey(in)}, Outputs: []graph.Output{chunks(s.Name)}, Impl: impl,
		States: []graph.State{{Name: "window", Kind: "window", Key: "key", Value: st.StateForm()}},
		Attrs:  []graph.Attr{{Key: "windows", Value: st.Fn.URN}, {Key: "trigger", Value: st.Trigger.String()}},
	})
	if g.merge != nil {
		g.merge.id = string(o.ID)
	}
	b.setProducer(o, s.Outputs, graph.Forward)
	for _, c := range s.Outputs {
		if b.lazyGroups(c) {
			g.lazyGroups = true
			b.groups[c] = s.Name
		}
	}
	return nil
}

// sinks marks operators without consumers as sinks, because Beam pipelines end in user code.
func (b *builder) sinks() {
	read := map[flow.OperatorID]bool{}
	for _, o := range b.g.Operators {
		for _, in := range o.Inputs {
			for _, e := range in.Edges {
				read[e.From] = true
			}
		}
	}
	for _, o := range b.g.Operators {
		if !read[o.ID] && o.Kind != graph.KindSource {
			o.Kind = graph.KindSink
		}
	}
}
