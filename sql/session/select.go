package session

import (
	"context"
	"errors"
	"sync"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// query runs a SELECT, and passes its rows to an output. zone is as for [inTimeZone].
func (n *Session) query(ctx context.Context, q *parse.Query, to Output, zone string) error {
	p, err := n.compileQuery(ctx, q)
	if err != nil {
		return err
	}
	sink := p.Sinks()[0]
	_, retainsRows := to.(host.UpdatingOutput)
	to, end := announce(to, sink.Unbounded, sink.Retracting(), sink.Sink.Order)
	defer end()
	if retainsRows && sink.Retracting() {
		var closeAccount func()
		ctx, closeAccount = n.openAccount(ctx)
		defer closeAccount()
		memory := mempool.Reserve(ctx, "the updating result", "add ORDER BY with LIMIT, or print the changes with -o json")
		to = &reservingOutput{Output: to, memory: memory, perRow: 64}
	}
	return n.runQuery(ctx, p, inTimeZone(to, zone), nil)
}

// runQuery runs the plan of a SELECT as a job without checkpoints. profile, unless nil, measures its operators.
func (n *Session) runQuery(ctx context.Context, p *physical.Plan, to Output, profile *profile) error {
	sink := p.Sinks()[0]
	result := exec.ResultOf(sink, to.Rows)
	_, result.Lends = to.(exportOutput)
	o := host.Options{Job: host.NewRun("sql")}
	if profile != nil {
		o.Registry = &profile.registry
	}
	if keepsFileOrder(p) {
		defer func(configured int) { n.Parallelism = configured }(n.Parallelism)
		n.Parallelism = 1
	}
	begin := sync.OnceValue(func() error { return to.Begin(sink.Columns()) })
	err := n.run(ctx, p, o, func() (*graph.Plan, error) {
		env := exec.Env{Targets: []exec.Target{result.Target()}}
		if profile != nil {
			clear(profile.operators)
			env.Added = profile.add
		}
		g, err := newGraph("sql", p, env)
		if err != nil {
			return nil, err
		}
		job, err := n.planGraph(g)
		if err != nil {
			return nil, err
		}
		return job, begin()
	})
	if err != nil && !errors.Is(err, exec.ErrEnough) {
		return err
	}
	return to.End()
}

// smallFiles is the size up to which reading files in parallel saves too little to give up their order.
const smallFiles = 32 << 20

// keepsFileOrder reports whether a query only selects rows of files, and should return them in their order, which one
// subtask does. That costs little if the output or a limit decides the time. A search of large files stays parallel.
func keepsFileOrder(p *physical.Plan) bool {
	filtered, limited := false, false
	for _, o := range p.Operators {
		switch node := o.Node.(type) {
		case *logical.Scan:
			_, recursive := node.Table.(*exec.Stored) // It has the rows in the order of the iterations.
			if _, isFiles := node.Table.(fileTable); !isFiles && !recursive {
				return false
			}
			filtered = filtered || node.Predicates != nil
		case *logical.Filter:
			filtered = true
		case *logical.Sort:
			limited = node.Limit >= 0
			if len(node.Keys) > 0 {
				return false
			}
		case *logical.Project, *logical.ProjectSet, nil:
		default:
			return false
		}
	}
	return !filtered || limited || inputBytes(p) <= smallFiles
}

// newGraph returns the job graph of a plan.
func newGraph(name string, p *physical.Plan, env exec.Env) (*graph.Graph, error) {
	g := &graph.Graph{Name: name}
	if err := exec.Build(g, p, env); err != nil {
		return nil, err
	}
	return g, g.AssignIDs()
}
