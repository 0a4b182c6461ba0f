package session

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// explain runs EXPLAIN and EXPLAIN ANALYZE.
func (n *Session) explain(ctx context.Context, e *parse.Explain, to Output) error {
	var text string
	if e.Analyze {
		var err error
		if text, err = n.analyze(ctx, e); err != nil {
			return err
		}
	} else {
		p, err := n.explainedPlan(ctx, e.Statement)
		if err != nil {
			return err
		}
		text = p.Explain()
	}
	var rows [][]string
	for line := range strings.Lines(n.substituted.set().String(text)) {
		rows = append(rows, []string{strings.TrimSuffix(line, "\n")})
	}
	return writeTextRows(to, []string{"plan"}, rows)
}

// explainedPlan returns the plan that running a statement would compile.
func (n *Session) explainedPlan(ctx context.Context, s parse.Statement) (*physical.Plan, error) {
	if q, ok := s.(*parse.Query); ok {
		return n.compileQuery(ctx, q)
	}
	if insert, ok := s.(*parse.Insert); ok && n.catalog.MemoryTable(catalog.Name(insert.Table)) != nil {
		return n.compileQuery(ctx, insert.Query) // The session appends the rows of this query.
	}
	if inserts := jobInserts(s); inserts != nil {
		return n.compileInserts(ctx, inserts, compile.Options{Checkpoints: n.State != ""})
	}
	return nil, parse.Errorf(s.At(), "", "this statement has no plan").Instead("use EXPLAIN with SELECT, INSERT or a statement set")
}

// analyze runs a bounded query, discards its rows, and returns its plan with what each operator has done.
func (n *Session) analyze(ctx context.Context, e *parse.Explain) (string, error) {
	q, ok := e.Statement.(*parse.Query)
	if !ok {
		return "", parse.Errorf(e.Statement.At(), "", "EXPLAIN ANALYZE runs only queries, so that it changes no table").
			Instead("analyse the statement's SELECT, or use EXPLAIN without ANALYZE")
	}
	start := time.Now()
	p, err := n.compileQuery(ctx, q)
	if err != nil {
		return "", err
	}
	if p.Unbounded() {
		return "", parse.Errorf(q.Place, "", "EXPLAIN ANALYZE waits for the end of the query, but the query reads an unbounded table").
			Instead("use EXPLAIN without ANALYZE, and look at the metrics of the running job")
	}
	compiled := time.Now()
	measured := &profile{operators: map[*physical.Operator][]*graph.Operator{}}
	if err := n.runQuery(ctx, p, measured, measured); err != nil {
		return "", err
	}
	times := fmt.Sprintf("planning time: %s\nexecution time: %s\n", milliseconds(compiled.Sub(start)), milliseconds(time.Since(compiled)))
	return p.ExplainWith(measured.annotations()) + times, nil
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) }

// profile collects the metrics of a query's operators. It is also the query's output, which only counts the rows.
type profile struct {
	registry  obs.Registry
	operators map[*physical.Operator][]*graph.Operator
	rows      int64
}

func (p *profile) add(o *physical.Operator, g *graph.Operator) {
	p.operators[o] = append(p.operators[o], g)
}

func (*profile) Begin([]table.Column) error  { return nil }
func (p *profile) Rows(c *table.Chunk) error { p.rows += int64(c.Len()); return nil }
func (*profile) End() error                  { return nil }

// annotations returns a function that formats the rows that an operator has emitted, and the time that all its
// subtasks have spent in it and in its exchanges.
func (p *profile) annotations() func(*physical.Operator) string {
	rows, times, now := map[string]int64{}, map[string]time.Duration{}, time.Now()
	for _, m := range p.registry.Operators() {
		rows[m.ID] += m.RecordsOut.Load()
		times[m.ID] += m.Task.SelfTime(m, now)
	}
	return func(o *physical.Operator) string {
		emitted, spent := p.rows, time.Duration(0)
		for _, g := range p.operators[o] {
			emitted = rows[string(g.ID)]
			spent = spent + times[string(g.ID)]
		}
		if o.Kind == physical.SinkKind {
			emitted = p.rows
		}
		return fmt.Sprintf("rows=%d time=%s", emitted, milliseconds(spent))
	}
}
