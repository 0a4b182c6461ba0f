package database

import (
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

var errAborted = Errorf("25P02", "current transaction is aborted, commands ignored until end of transaction block")

// endsFailure reports whether a command may run in a transaction that has failed.
func endsFailure(command parse.Command) bool {
	t, ok := command.(*parse.Transaction)
	return ok && (t.Action == "commit" || strings.HasPrefix(t.Action, "rollback"))
}

// Execute runs a statement in the current transaction, or in an implicit one that lasts until [Conn.Sync]. A statement with parameters
// must have been described.
func (c *Conn) Execute(ctx context.Context, s *Statement, args []Argument) (result *Result, err error) {
	defer c.finish(&err, s.text)
	defer recoverAs(&err)
	c.beginStatement(s.text)
	c.confirmed = false
	if c.txn.failed && !endsFailure(s.command) {
		return nil, errAborted
	} else if c.d.ctx.Err() != nil {
		return nil, context.Cause(c.d.ctx)
	}
	deadline := c.deadline()
	ctx, cancel := withDeadline(ctx, deadline)
	defer cancel()
	if result, err = c.runLookup(ctx, s, args); result != nil || err != nil {
		return result, err
	}
	// Functions such as pg_sleep run while the rows are read, which may be under other contexts.
	functions, cancelFunctions := context.WithCancel(context.Background())
	c.functions = functions
	stop := context.AfterFunc(ctx, cancelFunctions)
	result, err = c.executeWith(ctx, s, args)
	stop()
	switch {
	case err != nil && ctx.Err() != nil && clientError(err, "", "").Code == "57014":
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, err
	case result.Load != nil:
		result.Load = c.clientLoad(result.Load)
	case result.Rows != nil:
		result.Rows = &clientRows{result.Rows, c, s.text, deadline, cancelFunctions, true}
	}
	return result, nil
}

type loadFunc = func(ctx context.Context, next func() (*table.Chunk, error)) error

func (c *Conn) clientLoad(load loadFunc) loadFunc {
	return func(ctx context.Context, next func() (*table.Chunk, error)) (err error) {
		defer c.finish(&err, "")
		defer recoverAs(&err)
		return load(ctx, next)
	}
}

func (c *Conn) executeWith(ctx context.Context, s *Statement, args []Argument) (*Result, error) {
	for _, p := range s.references {
		if p.Number > len(args) || p.Number > len(s.types) {
			return nil, errorAt(p.Place, "42P02", "there is no parameter $%d", p.Number)
		}
	}
	command, err := s.with(s.types, args)
	if err != nil {
		return nil, err
	}
	return c.execute(ctx, command)
}

// withResolver calls f with the catalog and the snapshot of a statement.
func (c *Conn) withResolver(ctx context.Context, f func(*resolver) error) error {
	if err := c.confirm(ctx); err != nil {
		return err
	}
	s, catalog, err := c.txn.snapshot()
	if err != nil {
		return err
	}
	defer s.release()
	if c.functions != nil && c.functions.Err() == nil {
		ctx = c.functions
	}
	return f(&resolver{d: c.d, snapshot: s, catalog: catalog, conn: c, ctx: ctx})
}

// querySession returns a session for the bounded queries of the connection.
func (r *resolver) querySession() *session.Session {
	n, _ := r.session(r.conn.settings.value("timezone"), r.conn.settings.parallelism, true) // The zone was checked.
	return n
}

func (r *resolver) bind(ctx context.Context, q *parse.Query) (logical.Node, error) {
	plan, err := r.querySession().Bind(ctx, q)
	return plan, inPhase(err, bindError)
}

func (c *Conn) execute(ctx context.Context, command parse.Command) (result *Result, err error) {
	switch s := command.(type) {
	case *parse.Transaction:
		return c.transactionControl(ctx, s)
	case *parse.SetParameter:
		return c.setParameter(s)
	case *parse.Utility:
		return c.utility(ctx, s)
	case *parse.Prepare:
		return c.prepare(ctx, s)
	case *parse.Execute:
		return c.executePrepared(ctx, s)
	case *parse.Declare:
		return c.declare(ctx, s)
	case *parse.Fetch:
		return c.fetch(ctx, s)
	case *parse.CopyStream:
		return c.copyStream(ctx, s)
	case *parse.Modify:
		return c.modify(ctx, s)
	case *parse.Truncate:
		return &Result{Tag: "TRUNCATE TABLE"}, c.truncate(ctx, s)
	case *parse.Query:
		if s.Locking != nil {
			return c.lockedQuery(ctx, s)
		}
	}
	return result, c.withResolver(ctx, func(r *resolver) (err error) {
		if result, err = r.read(ctx, command); result != nil || err != nil {
			return err
		}
		if err := c.checkWritable(); err != nil {
			return err
		}
		result, err = r.executeDefinition(ctx, command)
		return inPhase(err, bindError)
	})
}

// read runs a statement that changes nothing. It returns nil for any other.
func (r *resolver) read(ctx context.Context, command parse.Command) (*Result, error) {
	if err := r.conn.checkPresent(command); err != nil {
		return nil, err
	}
	switch s := command.(type) {
	case *parse.Query:
		columns, rows, err := r.query(ctx, r.querySession(), s)
		return &Result{Tag: "SELECT", Counted: true, Columns: append([]table.Column{}, columns...), Rows: rows}, err
	case *parse.Describe:
		return r.runInSession(ctx, r.querySession(), s, "DESCRIBE")
	case *parse.Summarize:
		return r.runInSession(ctx, r.querySession(), s, "SUMMARIZE")
	case *parse.ExplainCommand:
		return r.explain(ctx, s)
	case *parse.Show:
		return r.show(ctx, s)
	case *parse.ShowCreate:
		return r.showCreate(s)
	case *parse.Subscribe:
		return r.subscribe(ctx, s)
	case *parse.Verify:
		return r.verify(ctx, s)
	case *parse.Preview:
		return r.preview(ctx, s)
	}
	return nil, nil
}

func (c *Conn) checkWritable() error {
	switch {
	case c.options.ReadOnly:
		return Errorf("42501", "permission denied: this connection may only read").WithHint("connect with a token that may submit jobs")
	case c.txn.readOnly:
		return Errorf("25006", "cannot change the database in a read-only transaction")
	case c.d == c.d.reader:
		return errReplica
	}
	return nil
}

// checkAutocommit returns an error for a statement that cannot be rolled back, if the transaction has other changes.
func (c *Conn) checkAutocommit(what string) error {
	if t := c.txn; t.explicit || len(t.writes) > 0 {
		return Errorf("25001", "%s cannot run inside a transaction block", what)
	}
	return nil
}

func (c *Conn) utility(ctx context.Context, s *parse.Utility) (_ *Result, err error) {
	result := &Result{Tag: strings.ToUpper(s.Verb)}
	switch s.Verb {
	case "flush", "checkpoint":
		return result, c.d.flush(ctx)
	case "close":
		result.Tag = "CLOSE CURSOR"
		if s.Argument == "" {
			result.Tag += " ALL"
			c.closeCursors(true)
			return result, nil
		}
		return result, c.closeCursor(s.Argument)
	case "deallocate":
		if _, ok := c.prepared[s.Argument]; s.Argument == "" {
			result.Tag += " ALL"
			c.deallocateAll()
		} else if !ok {
			return nil, Errorf("26000", "prepared statement %q does not exist", s.Argument)
		}
		c.Deallocate(s.Argument)
	case "discard":
		result.Tag += " " + strings.ToUpper(s.Argument)
		if s.Argument == "all" {
			c.deallocateAll()
			c.closeCursors(true)
			c.settings, c.txn.kept = c.initial, c.initial
		}
		if c.hasTemporary && slices.Contains([]string{"all", "temp", "temporary"}, s.Argument) {
			err = c.withResolver(ctx, func(r *resolver) error {
				if schema := r.catalog.Named(metadata.Schema, c.temporarySchema()); schema != nil {
					return c.txn.edit(dropCascade(schema.ID))
				}
				return nil
			})
		}
	}
	return result, err
}

// flush waits for an epoch that begins after the call. It has all that the jobs of the sources have delivered by then.
func (d *database) flush(ctx context.Context) error {
	if d == d.reader {
		return d.flushPrimary(ctx)
	}
	return d.submit(ctx, &request{apply: func(*epoch) error { return nil }}, true)
}

func (c *Conn) prepare(ctx context.Context, s *parse.Prepare) (*Result, error) {
	all, err := parseStatements(s.Text)
	if err == nil && len(all) == 0 {
		return nil, errorAt(s.Place, syntaxError, "PREPARE needs a statement after AS")
	} else if err != nil {
		return nil, clientError(err, "", syntaxError)
	}
	switch all[0].command.(type) {
	case *parse.Query, *parse.Modify:
	default:
		return nil, errorAt(s.Place, syntaxError, "only SELECT, INSERT, UPDATE and DELETE can be prepared")
	}
	declared := make([]table.Type, len(s.Types))
	for i, t := range s.Types {
		if declared[i], err = typeOf(t); err != nil {
			return nil, err
		}
	}
	if _, err := c.describe(ctx, all[0], declared); err != nil {
		return nil, clientError(err, "", bindError)
	}
	return &Result{Tag: "PREPARE"}, c.Prepare(s.Name, all[0])
}

func (c *Conn) executePrepared(ctx context.Context, s *parse.Execute) (*Result, error) {
	prepared := c.prepared[s.Name]
	if prepared == nil {
		return nil, Errorf("26000", "prepared statement %q does not exist", s.Name)
	} else if len(s.Args) != len(prepared.types) {
		return nil, errorAt(s.Place, syntaxError, "prepared statement %q has %d parameters, but there are %d arguments", s.Name, len(prepared.types), len(s.Args))
	}
	args := make([]Argument, len(s.Args))
	err := c.withResolver(ctx, func(r *resolver) error {
		for i, arg := range s.Args {
			v, err := r.evaluate(ctx, arg, prepared.types[i])
			if err != nil {
				return err
			} else if args[i].Null = v.Null(0); !args[i].Null {
				args[i].Text = v.Text(prepared.types[i], 0)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	result, err := c.executeWith(ctx, prepared, args)
	if err != nil {
		return nil, clientError(err, "", dataError)
	}
	return result, nil
}

// evaluate returns the value of an expression, converted to a type.
func (r *resolver) evaluate(ctx context.Context, e parse.Expr, t table.Type) (v *table.Vector, _ error) {
	q := &parse.Query{Place: e.At(), Body: &parse.Select{Place: e.At(), Items: []parse.Item{{Expr: castTo(e, t)}}}}
	err := r.each(ctx, r.querySession(), q, func(c *table.Chunk) error { v = &c.Columns[0]; return nil })
	if err == nil && v == nil {
		err = errorAt(e.At(), dataError, "the expression has no value")
	}
	return v, err
}

var planColumns = []table.Column{{Name: "QUERY PLAN", Type: table.Text.Of()}}

func (r *resolver) explain(ctx context.Context, s *parse.ExplainCommand) (*Result, error) {
	rows := newRows("QUERY PLAN text")
	switch explained := s.Command.(type) {
	case *parse.Query:
		result, err := r.runInSession(ctx, r.querySession(), &parse.Explain{Place: s.Place, Analyze: s.Analyze, Statement: explained}, "")
		if err != nil {
			return nil, err
		}
		return rows.result("EXPLAIN"), drain(ctx, result.Rows, func(c *table.Chunk) error {
			for _, line := range c.Columns[0].Texts {
				rows.add(line)
			}
			return nil
		})
	case *parse.CreateMaterializedView:
		if !s.Analyze {
			_, plan, err := r.planView(ctx, explained.CreateView)
			if err != nil {
				return nil, inPhase(err, bindError)
			}
			for line := range strings.Lines(plan.Explain()) {
				rows.add(strings.TrimSuffix(line, "\n"))
			}
			return rows.result("EXPLAIN"), nil
		}
	}
	return nil, errorAt(s.Command.At(), "0A000", "this statement cannot be explained").
		Instead("use EXPLAIN [ANALYZE] with a query, or EXPLAIN with CREATE MATERIALIZED VIEW")
}
