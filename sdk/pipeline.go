package sdk

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
)

// Pipeline is a job under construction. It is not safe for concurrent use.
type Pipeline struct {
	g    graph.Graph
	errs []error

	counters obs.Counters
	sorted   []*graph.Operator // whose output is in the order of a Sort
}

// New returns an empty pipeline with the given display name.
func New(name string) *Pipeline { return &Pipeline{g: graph.Graph{Name: name}} }

// Name returns the pipeline's name.
func (p *Pipeline) Name() string { return p.g.Name }

// MaxParallelism sets the number of key groups, which limits the parallelism of every operator for as long as the job's
// state exists. Default flow.DefaultMaxParallelism.
func (p *Pipeline) MaxParallelism(n int) { p.g.MaxParallelism = n }

// Graph returns the job graph of the pipeline so far, or all errors that were found in it.
func (p *Pipeline) Graph() (*graph.Graph, error) {
	p.rebalance()
	if len(p.errs) > 0 {
		return nil, fmt.Errorf("pipeline %q: %w", p.g.Name, errors.Join(p.errs...))
	}
	if err := p.counters.Err(); err != nil {
		return nil, fmt.Errorf("pipeline %q: %w", p.g.Name, err)
	}
	p.g.Counters = &p.counters
	if err := p.g.AssignIDs(); err != nil {
		return nil, fmt.Errorf("pipeline %q: %w", p.g.Name, err)
	}
	if err := p.g.Validate(); err != nil {
		return nil, fmt.Errorf("pipeline %q: %w", p.g.Name, err)
	}
	return &p.g, nil
}

// rebalance turns forward edges between operators whose parallelism was set to
// different numbers into rebalancing ones: there is no other way to join them.
func (p *Pipeline) rebalance() {
	for _, o := range p.g.Operators {
		for i := range o.Inputs {
			for j := range o.Inputs[i].Edges {
				e := &o.Inputs[i].Edges[j]
				from := p.g.Operator(e.From)
				if e.Exchange.Kind == graph.Forward && from != nil && from.Parallelism != o.Parallelism {
					e.Exchange.Kind = graph.Rebalance
					p.check(o, from.Outputs[e.Output].Impl.(operator.Edge).Check())
				}
			}
		}
	}
}

// fail notes a mistake at an operator.
func (p *Pipeline) check(o *graph.Operator, err error) {
	if err != nil {
		p.errs = append(p.errs, fmt.Errorf("operator %q: %w", o.Name, err))
	}
}

// Stream is a stream of records of type T: one or more outputs of operators.
type Stream[T any] struct{ stream }

// stream is what of a Stream does not depend on its type.
type stream struct {
	p    *Pipeline
	from []outlet
}

// outlet is one output of an operator of the pipeline.
type outlet struct {
	op   *graph.Operator
	out  flow.Outlet
	kind graph.ExchangeKind // of the edges that will start here
}

// spread is the stream with another kind of edges.
func (s *stream) spread(kind graph.ExchangeKind) stream {
	r := stream{p: s.p, from: slices.Clone(s.from)}
	for i := range r.from {
		r.from[i].kind = kind
	}
	return r
}

// with is the union of two streams.
func (s *stream) with(o *stream) stream {
	if err := samePipeline(s.p, o.p); err != nil {
		s.p.errs = append(s.p.errs, fmt.Errorf("a union: %w", err))
		return *s
	}
	return stream{p: s.p, from: slices.Concat(s.from, o.from)}
}

// input makes the input port that takes the stream.
func input[T any](s *Stream[T], name string) graph.Input {
	return inputOf(&s.stream, name, typeName[T]())
}

func inputOf(s *stream, name, typ string) graph.Input {
	edges := make([]graph.Edge, len(s.from))
	for i, f := range s.from {
		edges[i] = graph.Edge{From: f.op.ID, Output: f.out, Exchange: graph.Exchange{Kind: f.kind}}
	}
	return graph.Input{Name: name, Type: typ, Edges: edges}
}

// exchanged makes an input port with an exchange other than the stream's own.
func exchanged[T any](s *Stream[T], name string, x graph.Exchange) graph.Input {
	in := input(s, name)
	for i := range in.Edges {
		in.Edges[i].Exchange = x
	}
	return in
}

// spec is an operator that is being added.
type spec struct {
	kind   string
	impl   *operator.Impl
	inputs []graph.Input
	attrs  []graph.Attr
	states []graph.State
	sides  []graph.Output
	errs   []error
	opts   []Option
	// changes and passes are of the main output: see graph.Output.
	changes flow.Changes
	passes  bool
}

// add adds an operator whose main output has type Out.
func add[Out any](p *Pipeline, s spec) *Stream[Out] {
	return &Stream[Out]{p.addOne(s, graph.Output{Type: typeName[Out](), Impl: operator.EdgeOf[Out]()})}
}

// addOne adds an operator with a main output, and returns the stream of that.
func (p *Pipeline) addOne(s spec, out graph.Output) stream {
	out.Changes = s.changes
	out.Passes = s.passes
	return stream{p: p, from: []outlet{{op: p.add(s, append([]graph.Output{out}, s.sides...))}}}
}

func (p *Pipeline) add(s spec, outputs []graph.Output) *graph.Operator {
	o := &graph.Operator{ID: flow.OperatorID(fmt.Sprintf("#%d", len(p.g.Operators))), Name: s.kind, Kind: s.kind,
		Inputs: s.inputs, Outputs: outputs, Attrs: s.attrs, States: s.states, Impl: s.impl}
	p.g.Operators = append(p.g.Operators, o)
	for _, opt := range s.opts {
		opt.operator(o)
	}
	p.preserveOrder(o)
	for _, err := range s.errs {
		p.check(o, err)
	}
	p.checkEdges(o)
	return o
}

// checkEdges looks at the records that come through an exchange, which may have to leave the process.
func (p *Pipeline) checkEdges(o *graph.Operator) {
	for _, in := range o.Inputs {
		for _, e := range in.Edges {
			if from := p.g.Operator(e.From); e.Exchange.Kind != graph.Forward && from != nil {
				p.check(o, from.Outputs[e.Output].Impl.(operator.Edge).Check())
			}
		}
	}
}

// side is the stream of another output of the operator behind s.
func side[T any](p *Pipeline, o *graph.Operator, out flow.Outlet) *Stream[T] {
	return &Stream[T]{stream{p: p, from: []outlet{{op: o, out: out}}}}
}

// sideOutput describes an output beside the main one.
func sideOutput[T any](name string) graph.Output {
	return graph.Output{Name: name, Type: typeName[T](), Impl: operator.EdgeOf[T]()}
}

func typeName[T any]() string { return reflect.TypeFor[T]().String() }

// impl is that of an operator without a job side, which is the same in batch mode.
func impl(f func() operator.Operator) *operator.Impl { return &operator.Impl{New: f} }

// final is that of an operator which gives results once in batch mode.
func final(f func() operator.Operator, b *operator.BatchImpl) *operator.Impl {
	return &operator.Impl{New: f, Batch: b}
}

// sorted is that of an operator which gets its records key by key in batch mode; others
// is the number of its ports behind the keyed ones.
func sorted(f func() operator.Operator, others int, sides ...batch.Side) *operator.Impl {
	return &operator.Impl{New: f, Batch: batch.NewSorted(f, others, sides...)}
}

// side is a keyed stream as a port that is sorted.
func sorting[K comparable, T any](k *Keyed[K, T]) batch.Side { return batch.NewSide(k.key.Hash) }
