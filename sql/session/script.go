package session

import (
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
)

// script is the progress of RunScript.
type script struct {
	// current is the running statement, and next the one after it. next is nil for the last statement.
	current, next parse.Statement
	// ran reports that a job has processed input. finished has an error for each job that had finished in an earlier run.
	ran      bool
	finished []error
}

// RunScript runs statements in order, and stops at the first error. output returns the Output for one statement.
//
// A job that finished in an earlier run is skipped, so that an interrupted script resumes. If that leaves no job to run,
// RunScript returns an error. It also rejects an unbounded statement that is not the last one.
func (n *Session) RunScript(ctx context.Context, statements []Statement, output func() Output) error {
	n.script = &script{}
	defer func() { n.script = nil }()
	for i, s := range statements {
		n.script.current, n.script.next = s, nil
		if i+1 < len(statements) {
			n.script.next = statements[i+1]
		}
		if _, defines := s.(*parse.CreateTable); n.DryRun && !defines && !n.changesSessionOnly(s) && !jobOf(s).exists() {
			n.say("the statement at %s is not a job, and is not checked", s.At()) // It may read what a job has not written.
			continue
		}
		if err := n.Run(ctx, s, output()); err != nil {
			return err
		}
	}
	if n.script.ran {
		return nil
	}
	return errors.Join(n.script.finished...)
}

// jobInserts returns the INSERT statements of an INSERT or a statement set, and nil for any other statement.
func jobInserts(s parse.Statement) []*parse.Insert {
	switch s := s.(type) {
	case *parse.Insert:
		return []*parse.Insert{s}
	case *parse.StatementSet:
		return s.Inserts
	}
	return nil
}

// changesSessionOnly reports whether a statement returns no rows and has no effect outside the session.
func (n *Session) changesSessionOnly(s parse.Statement) bool {
	switch s := s.(type) {
	case *parse.CreateTable, *parse.CreateView, *parse.CreateCatalog, *parse.Drop, *parse.Change, *parse.Reset:
		return writtenQuery(s) == nil
	case *parse.Set:
		return s.Option.Key != ""
	case *parse.Insert:
		return n.catalog.MemoryTable(catalog.Name(s.Table)) != nil
	}
	return false
}

// checkBounded returns an error if g has an unbounded source although the statement has to end.
func (n *Session) checkBounded(g *graph.Graph) error {
	switch {
	case !slices.ContainsFunc(g.Operators, func(o *graph.Operator) bool { return o.Unbounded }):
		return nil
	case n.runtimeMode == "batch":
		return errors.New("the statement reads an unbounded table, but 'execution.runtime-mode' is 'batch': set it to 'streaming'")
	case n.script == nil || n.script.next == nil || endsAtLimit(n.script.current):
		return nil
	}
	current, next := n.script.current, n.script.next
	err := parse.Errorf(current.At(), "",
		"the statement reads an unbounded table and never ends, so the statement at %s would never start", next.At())
	if jobOf(current).replicate != nil {
		return err.Instead("make it the last statement, and run the others in a script of their own")
	}
	if jobInserts(current) != nil {
		return err.Instead("make it the last statement; to run several INSERTs together, enclose them in EXECUTE STATEMENT SET BEGIN … END")
	}
	return err.Instead("make it the last statement, or add a LIMIT clause without ORDER BY")
}

// endsAtLimit reports whether a statement is a query that ends after a number of rows, even over unbounded input.
func endsAtLimit(s parse.Statement) bool {
	q, ok := s.(*parse.Query)
	switch s := s.(type) {
	case *parse.CreateTable:
		q = s.Query
		ok = s.Query != nil && s.Options == nil
	case *parse.Copy:
		q, ok = s.Query, !writesDirectory(s)
	case *parse.Explain:
		return endsAtLimit(s.Statement)
	}
	for ok && len(q.OrderBy) == 0 {
		if q.Limit != nil {
			return true
		}
		q, ok = q.Body.(*parse.Query)
	}
	return false
}
