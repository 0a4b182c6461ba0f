// Package compile is the only path from SQL statements to a physical plan: it binds each statement, applies the
// optimizer's rules, and chooses the operators. Package exec turns the result into a job graph.
//
// Only the catalog does I/O. The package has no state, so any goroutine may compile.
package compile

import (
	"context"
	"time"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// Statement is a query and the destination of its rows.
type Statement struct {
	Query *parse.Query
	// Sink is the zero value if the rows are returned to the caller.
	Sink physical.Sink
	// Retracts indicates that the destination accepts retractions.
	Retracts bool
	// AppendOnly indicates that a caller, to which the rows are returned, rejects retractions.
	AppendOnly bool
	// Unordered indicates that the destination has no order, so that ORDER BY only matters for LIMIT and OFFSET.
	Unordered bool
	// Bound, if set, is the plan of the statement, which then needs no Query.
	Bound logical.Node
	// Columns, unless nil, are the columns to which the rows are converted by name.
	Columns []table.Column
	// Configure, if set, is called before the statement is bound. Its changes also apply to the statements that follow.
	Configure func(*optimize.Options)
}

// Options configure [Compile].
type Options struct {
	// Checkpoints indicates that the job may be restored from a checkpoint.
	Checkpoints bool
	// Sharing is that of [physical.Options].
	Sharing physical.Sharing
	// StateTTL is that of [physical.Options].
	StateTTL time.Duration
	// Rules select the optimizer's rules.
	Rules optimize.Options
	// RowsAsText asks the caller for the views that earlier releases had for tables with nested columns.
	RowsAsText bool
	// Legacy, if set, is called with the optimized plan of the only statement. It returns the plan to run instead, and the
	// ids of its nodes: see [physical.Options].
	Legacy func(logical.Node) (logical.Node, map[logical.Node]string, error)
}

// Compile returns the plan of a job that runs some statements. It has one sink for each, in the same order.
func Compile(ctx context.Context, c bind.Catalog, statements []Statement, o Options) (*physical.Plan, error) {
	outputs := make([]physical.Output, len(statements))
	choices := physical.Options{Checkpoints: o.Checkpoints, Sharing: o.Sharing, StateTTL: o.StateTTL}
	if o.Rules.Now.IsZero() {
		o.Rules.Now = time.Now()
	}
	rules := make([]optimize.Options, len(statements))
	stable := o.Rules.Stable
	for i, s := range statements {
		if s.Configure != nil {
			s.Configure(&o.Rules)
		}
		o.Rules.SinkKey = s.Sink.Key
		o.Rules.SinkRetracts = s.Retracts
		o.Rules.EmitOnClose = s.Sink.Table != "" && s.Query != nil && s.Query.EmitOnClose
		o.Rules.SinkAppends = s.AppendOnly || o.Rules.EmitOnClose || s.Sink.Table != "" && !s.Retracts
		n, err := s.bind(ctx, c)
		if err != nil {
			return nil, err
		}
		if sort, ok := n.(*logical.Sort); ok {
			s.Sink.Order = sort.Keys
		}
		outputs[i] = physical.Output{Node: n, Sink: s.Sink}
		rules[i] = o.Rules
		stable = stable || logical.HasUnboundedInput(n)
	}
	for i := range outputs {
		rules[i].Stable = stable
		rules[i].LastStage = o.Rules.LastStage
		n, err := optimize.Apply(outputs[i].Node, rules[i])
		if err != nil {
			return nil, err
		}
		o.Rules.LastStage = max(o.Rules.LastStage, optimize.LastStage(n))
		if o.Legacy != nil {
			var ids map[logical.Node]string
			if n, ids, err = o.Legacy(n); err != nil {
				return nil, err
			}
			choices.Legacy = func(n logical.Node) string { return ids[n] }
		}
		outputs[i].Node = n
	}
	return physical.Build(outputs, choices)
}

func (s *Statement) bind(ctx context.Context, c bind.Catalog) (logical.Node, error) {
	if s.Bound != nil {
		return s.Bound, nil
	}
	query := bind.Query
	if s.Unordered {
		query = bind.Unsorted
	}
	n, err := query(ctx, s.Query, c)
	if err != nil || s.Columns == nil {
		return n, err
	}
	return bind.Fit(n, s.Columns)
}

// Resolve prepares a decoded plan for running, with the current tables and functions of a catalog.
func Resolve(ctx context.Context, c bind.Catalog, p *physical.Plan) error {
	r := physical.Resolver{Table: func(t *parse.Table) (logical.Table, error) { return bind.Table(ctx, c, t) }}
	if c, ok := c.(bind.Extended); ok {
		r.Function = c.Function
	}
	return p.Resolve(r)
}
