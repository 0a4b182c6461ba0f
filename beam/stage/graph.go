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

// Graph makes the graph by which a plan runs. What these operators can't do yet is refused,
// with a *translate.Refusal that names transform and URN.
func Graph(plan *translate.Plan, o Options) (*graph.Graph, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	b := &builder{plan: plan, opt: &o, ids: map[flow.OperatorID]bool{}, ends: map[string][]graph.Edge{}, keyed: map[string]graph.Edge{},
		logs: map[string]flow.OperatorID{}, clocks: map[string]flow.OperatorID{}, views: map[string]graph.Edge{},
		groups: map[string]string{}, whole: map[string]flow.OperatorID{},
		g: &graph.Graph{Name: o.Name, MaxParallelism: o.MaxParallelism}}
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

// builder makes the graph step by step, in the plan's order.
type builder struct {
	plan *translate.Plan
	opt  *Options
	g    *graph.Graph
	ids  map[flow.OperatorID]bool
	// ends are where the chunks of a collection come from: several outlets behind a flatten.
	// The exchange is the one that a consumer needs who asks for none.
	ends map[string][]graph.Edge
	// keyed is where the single elements of a collection come from, by their keys.
	keyed map[string]graph.Edge
	// logs and clocks are operators that say again what a collection had, and its time.
	logs, clocks map[string]flow.OperatorID
	// views are where the panes of triggered side inputs come from.
	views map[string]graph.Edge
	// groups are the steps whose large groups come without their values, whole what puts them
	// together, by collection.
	groups map[string]string
	whole  map[string]flow.OperatorID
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
	return refuse(s, "", "the runner does not support %s yet", s.Kind)
}

// add adds an operator and makes its id.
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

// label is as much of a name as a graph takes. Beam's have no bound.
func label(name string) string {
	if len(name) <= graph.MaxNameBytes {
		return name
	}
	return strings.ToValidUTF8(name[:graph.MaxNameBytes], "")
}

// id makes an id of a step's name, which is unique, and the same whenever the same pipeline
// is submitted. What an id can't be is replaced, and a sum of the name makes up for it.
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
		b.ends[c] = []graph.Edge{{From: o.ID, Exchange: graph.Exchange{Kind: graph.Rebalance}}}
	}
}

// flatten adds nothing, as the edges of all inputs can end at the consumer's.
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
		b.ends[c] = all
	}
	return nil
}

// reshuffle adds what cuts or divides elements in front of an exchange.
func (b *builder) reshuffle(s *translate.Step) error {
	in := b.plan.Collections[s.Inputs[0]]
	if s.Exchange == translate.ByKey {
		o := b.add(&graph.Operator{
			Name: s.Name, Kind: "redistribute", Inputs: []graph.Input{b.byKey(in)}, Outputs: []graph.Output{chunks(in.Name)},
			Impl: &operator.Impl{New: func() operator.Operator { return &toChunks{} }},
		})
		b.leave(o, s.Outputs, graph.Forward)
		return nil
	}
	b.leave(b.scatter(s.Name, in), s.Outputs, graph.Rebalance)
	return nil
}

// scatter adds what cuts the elements of a collection apart, so that they can be dealt out.
func (b *builder) scatter(name string, in *translate.Collection) *graph.Operator {
	return b.add(&graph.Operator{
		Name: name, Kind: "redistribute", Inputs: []graph.Input{b.input(in)}, Outputs: []graph.Output{chunks(in.Name)},
		Impl: &operator.Impl{New: func() operator.Operator { return &scatter{coder: in.Windowed, name: in.Name} }},
	})
}

// leave says where collections come from: outlet i of o has collection i.
func (b *builder) leave(o *graph.Operator, collections []string, x graph.ExchangeKind) {
	for i, c := range collections {
		b.ends[c] = []graph.Edge{{From: o.ID, Output: flow.Outlet(i), Exchange: graph.Exchange{Kind: x}}}
	}
}

func chunks(name string) graph.Output {
	return graph.Output{Name: name, Type: chunkType, Impl: operator.EdgeOf[Chunk]()}
}

// input is a port that takes the chunks of a collection.
func (b *builder) input(c *translate.Collection) graph.Input {
	return graph.Input{Name: c.Name, Type: chunkType, Edges: b.wholeGroups(c)}
}

// byKey is a port that takes the single elements of a collection by key. What divides the
// collection is added once for all who want it so.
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
	if err := refuseStage(s); err != nil {
		return err
	}
	in := b.plan.Collections[s.Inputs[0]]
	if s.Stage.StableInput {
		in = b.stableInput(s, in)
	}
	w := &work{opt: b.opt, step: s, bundle: s.Stage.Bundle, env: b.plan.Environments[s.Stage.Environment], from: in, outlets: map[string]int{}, shards: 1, testClock: b.plan.Played()}
	o := &graph.Operator{Name: s.Name, Kind: "stage", Attrs: attrs(s)}
	if s.Stage.Keyed || s.Stage.SortedInput {
		if err := b.keyedRun(w, o); err != nil {
			return err
		}
	} else if w.lazyGroups = readsLazily(s) && b.groups[in.ID] != ""; w.lazyGroups {
		o.Inputs = []graph.Input{{Name: in.Name, Type: chunkType, Edges: append([]graph.Edge(nil), b.ends[in.ID]...)}}
	} else {
		o.Inputs = []graph.Input{b.input(in)}
	}
	if s.Stage.Splittable != "" {
		b.splittableRun(w, o)
	}
	// While a stage waits for its worker, its task has the others send on what they have. From a stage
	// before it that would come into a bundle that is about to end: each has a task of its own.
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
		b.logged(s, w.sides, o.Inputs)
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
		// A job whose timers are yet to fire is running, and can be saved.
		Stops: w.splits || slices.ContainsFunc(s.Stage.Timers, inProcessingTime),
	}
	if w.truncate != nil {
		w.truncate.id = w.id + "/truncate"
	}
	b.leave(o, s.Outputs, graph.Forward)
	return nil
}

// keyedRun has the input of a stage with state or timers come by key.
func (b *builder) keyedRun(w *work, o *graph.Operator) (err error) {
	if w.strategy, err = strategyOf(w.from); err != nil {
		return refuse(w.step, w.from.Windowing.GetWindowFn().GetUrn(), "%v", err)
	}
	if w.strategy.Merging {
		return refuse(w.step, w.strategy.Fn.URN, "a DoFn with state or timers cannot use merging windows: "+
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

// splittableRun has the input of a stage that can be split dealt out to all subtasks.
func (b *builder) splittableRun(w *work, o *graph.Operator) {
	w.splits = true
	from := b.scatter(w.step.Name+"/spread", w.from)
	o.Inputs[0].Edges = []graph.Edge{{From: from.ID, Exchange: graph.Exchange{Kind: graph.Rebalance}}}
	o.Unbounded = w.step.Stage.Unbounded
	o.States = append(o.States, graph.State{Name: "rests", Kind: "value", Key: "uint64"})
	if t := w.step.Stage.Truncate; t != nil {
		w.truncate = &work{opt: w.opt, step: w.step, bundle: t, env: w.env, from: w.from, shards: 1,
			coders: []*coder.Coder{w.from.Windowed}, outlets: map[string]int{t.Sinks[0].Transform: 0}}
	}
}

// inProcessingTime reports whether a timer fires without input.
func inProcessingTime(t translate.Timer) bool {
	return t.Domain == pipepb.TimeDomain_PROCESSING_TIME
}

// attrs are what explain shows of a stage.
func attrs(s *translate.Step) []graph.Attr {
	var names []string
	for _, t := range s.Stage.Transforms {
		names = append(names, t.Name)
	}
	return []graph.Attr{{Key: "environment", Value: s.Stage.Environment}, {Key: "transforms", Value: strings.Join(names, ", ")}}
}

// group adds a group by key.
func (b *builder) group(s *translate.Step) error {
	in := b.plan.Collections[s.Inputs[0]]
	if in.Value.Kind() != coder.KV {
		return refuse(s, "", "its input does not consist of key-value pairs")
	}
	st, err := strategyOf(in)
	if err != nil {
		return refuse(s, in.Windowing.GetWindowFn().GetUrn(), "%v", err)
	}
	g := &grouping{opt: b.opt, step: s, from: in, strategy: st}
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
	b.leave(o, s.Outputs, graph.Forward)
	for _, c := range s.Outputs {
		if b.lazyGroups(c) {
			g.lazyGroups = true
			b.groups[c] = s.Name
		}
	}
	return nil
}

// sinks marks the operators that nobody reads from: Beam's pipelines end in user code.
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
