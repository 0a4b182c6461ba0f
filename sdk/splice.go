package sdk

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// AnyStream is a [Stream] of any type.
type AnyStream interface{ untyped() *stream }

func (s *stream) untyped() *stream { return s }

// Splice adds operators that are generated from another language, as package sdk/sql does. build receives the
// pipeline's graph and, for each input stream, the edges that carry its records. build appends operators and returns
// the last one, whose main output must have records of type T. name is used in error messages.
func Splice[T any](p *Pipeline, name string, in []AnyStream, build func(g *graph.Graph, in [][]graph.Edge) (*graph.Operator, error)) *Stream[T] {
	return &Stream[T]{p.splice(name, in, sideOutput[T](""), build)}
}

// splice has an operator with the output stand for what could not be built.
func (p *Pipeline) splice(name string, in []AnyStream, out graph.Output, build func(*graph.Graph, [][]graph.Edge) (*graph.Operator, error)) stream {
	var last *graph.Operator
	var err error
	edges := make([][]graph.Edge, len(in))
	before := len(p.g.Operators)
	for i := 0; i < len(in) && err == nil; i++ {
		edges[i], err = inputOf(in[i].untyped(), "", "").Edges, samePipeline(p, in[i].untyped().p)
	}
	if err == nil {
		last, err = build(&p.g, edges)
	}
	if err != nil {
		return p.addOne(spec{kind: name, impl: &operator.Impl{}, errs: []error{err}}, out)
	}
	for _, o := range p.g.Operators[before:] {
		p.checkEdges(o)
	}
	return stream{p: p, from: []outlet{{op: last}}}
}
