package session

import (
	"context"
	"errors"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// query runs a SELECT, and passes its rows to an output.
func (n *Session) query(ctx context.Context, q *parse.Query, to Output) error {
	p, err := n.compileQuery(ctx, q, n.evaluator(ctx))
	if err != nil {
		return err
	}
	sink := p.Sinks()[0]
	to, end := announce(to, sink.Unbounded, sink.Retracting(), sink.Sink.Order)
	defer end()
	return n.runQuery(ctx, p, to, nil)
}

// runQuery runs the plan of a SELECT as a job without checkpoints. profile, unless nil, measures its operators.
func (n *Session) runQuery(ctx context.Context, p *physical.Plan, to Output, profile *profile) error {
	sink := p.Sinks()[0]
	result, o := exec.ResultOf(sink, to.Rows), host.Options{Job: host.NewRun("sql")}
	var restore func()
	o.State, restore = n.budget(p)
	defer restore()
	env := exec.Env{Targets: []exec.Target{result.Target()}, Memory: n.roomIn(o.State)}
	if profile != nil {
		env.Added, o.Registry = profile.add, &profile.registry
	}
	g, err := newGraph("sql", p, env)
	if err != nil {
		return err
	}
	job, err := n.planned(g)
	if err != nil {
		return err
	}
	if err := to.Begin(sink.Columns()); err != nil {
		return err
	}
	if err := n.run(ctx, job, o); err != nil && !errors.Is(err, exec.ErrEnough) {
		return inQuery(err)
	}
	return errors.Join(result.Finish(), to.End())
}

// newGraph returns the job graph of a plan.
func newGraph(name string, p *physical.Plan, env exec.Env) (*graph.Graph, error) {
	g := &graph.Graph{Name: name}
	if err := exec.Build(g, p, env); err != nil {
		return nil, err
	}
	return g, g.AssignIDs()
}
