package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Statement is a parsed statement. It belongs to its connection.
type Statement struct {
	// Attachment is for the caller.
	Attachment any

	// text has the statement, as its index-th one.
	text  string
	index int
	// command has NULL for each parameter.
	command    parse.Command
	references []parse.Parameter
	// types are those of the parameters, once the statement has been described.
	types []table.Type
	// lookup, unless nil, runs the statement without planning it.
	lookup *lookupPlan
}

// The limits of the statements that a connection has prepared.
const (
	maxPrepared      = 100_000
	maxPreparedBytes = 256 << 20
)

func (s *Statement) size() int {
	if s == nil {
		return 0
	}
	return len(s.text)
}

// Parse parses statements that are separated by semicolons.
func (c *Conn) Parse(text string) (all []*Statement, err error) {
	defer c.finish(&err, text)
	defer recoverAs(&err)
	return parseStatements(text)
}

func parseStatements(text string) (all []*Statement, _ error) {
	var references []parse.Parameter
	commands, err := parse.ParseCommands(text, func(p parse.Parameter) parse.Expr {
		references = append(references, p)
		return &parse.Null{Place: p.Place}
	})
	if err == nil && len(commands) > 1 && references != nil {
		err = errorAt(references[0].Place, syntaxError, "a text with parameters must have a single statement")
	}
	if err != nil {
		return nil, inPhase(err, syntaxError)
	}
	for i, command := range commands {
		all = append(all, &Statement{text: text, index: i, command: command, references: references})
	}
	return all, nil
}

// Prepare stores a statement, which is nil for an empty one, under a name. The name "" may be reused.
func (c *Conn) Prepare(name string, s *Statement) (err error) {
	defer c.finish(&err, "")
	if _, exists := c.prepared[name]; exists && name != "" {
		return Errorf("42P05", "prepared statement %q already exists", name)
	} else if len(c.prepared) >= maxPrepared && name != "" {
		return Errorf("54000", "the connection has %d prepared statements, which is the limit", maxPrepared).WithHint("deallocate some")
	} else if c.preparedBytes+s.size() > maxPreparedBytes && name != "" {
		return Errorf("54000", "the connection's prepared statements exceed the limit of %d MB", maxPreparedBytes>>20).WithHint("deallocate some")
	}
	c.preparedBytes += s.size() - c.prepared[name].size()
	c.prepared[name] = s
	return nil
}

// Prepared returns the statement with a name.
func (c *Conn) Prepared(name string) (s *Statement, ok bool) {
	s, ok = c.prepared[name]
	return s, ok
}

// Deallocate removes the statement with a name, if there is one.
func (c *Conn) Deallocate(name string) {
	c.preparedBytes -= c.prepared[name].size()
	delete(c.prepared, name)
}

func (c *Conn) deallocateAll() {
	clear(c.prepared)
	c.preparedBytes = 0
}

// with returns the statement with values for its parameters. If args is nil, they are NULL. A parameter without a type is a literal.
func (s *Statement) with(types []table.Type, args []Argument) (_ parse.Command, err error) {
	if s.references == nil {
		return s.command, nil
	}
	commands, failed := parse.ParseCommands(s.text, func(p parse.Parameter) parse.Expr {
		var value parse.Expr = &parse.Null{Place: p.Place}
		if args != nil && !args[p.Number-1].Null {
			value = &parse.String{Place: p.Place, Text: args[p.Number-1].Text}
		}
		t := types[p.Number-1]
		if t.Kind == 0 || t.Kind == table.Text { // Drivers declare strings as text whatever they stand for.
			return value
		}
		cast := &parse.Cast{Place: p.Place, X: value}
		if cast.Type, err = parse.TypeNamed(t.String(), p.Place); err != nil {
			return value
		}
		return cast
	})
	if failed != nil {
		return nil, failed
	}
	return commands[s.index], err
}

// Describe returns the types of a statement's parameters and columns. It infers the types of the parameters that declared lacks, or in
// which it has no kind.
func (c *Conn) Describe(ctx context.Context, s *Statement, declared []table.Type) (_ *Description, err error) {
	defer c.finish(&err, s.text)
	defer recoverAs(&err)
	c.begin()
	c.confirmed = false
	if c.txn.failed && !endsFailure(s.command) {
		return nil, errAborted
	}
	d, err := c.describe(ctx, s, declared)
	return d, inPhase(err, bindError)
}

func (c *Conn) describe(ctx context.Context, s *Statement, declared []table.Type) (*Description, error) {
	types := slices.Clone(declared)
	for _, p := range s.references {
		types = append(types, make([]table.Type, max(p.Number-len(types), 0))...)
		if p.RowCount && types[p.Number-1].Kind == 0 {
			types[p.Number-1] = table.Int64.Of()
		}
	}
	if slices.ContainsFunc(types, func(t table.Type) bool { return t.Kind == 0 }) {
		if err := c.inferTypes(ctx, s, types); err != nil {
			return nil, err
		}
	}
	command, err := s.with(types, nil)
	if err != nil {
		return nil, err
	}
	columns, err := c.columnsOf(ctx, command)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(s.types, types, table.Type.Equal) {
		s.types = types
		s.lookup = nil
	}
	return &Description{Parameters: types, Columns: columns}, nil
}

// inferTypes completes the types of the parameters. Each is bound as NULL, to which its context gives a type.
func (c *Conn) inferTypes(ctx context.Context, s *Statement, types []table.Type) error {
	command, err := s.with(types, nil)
	if err != nil {
		return err
	}
	numbers := make(map[parse.Place]int, len(s.references))
	for _, p := range s.references {
		numbers[p.Place] = p.Number
	}
	found := func(at parse.Place, t table.Type) {
		if n := numbers[at]; n > 0 && types[n-1].Kind == 0 {
			types[n-1] = table.Type{Kind: t.Kind, Element: bind.Unconstrained(t).Element} // The precision of a column would round the argument.
		}
	}
	err = c.withResolver(ctx, func(r *resolver) error {
		r.travels.describing = true
		queries, err := r.queriesOf(command, found)
		for i := 0; i < len(queries) && err == nil; i++ {
			var plan logical.Node
			if plan, err = r.bind(ctx, queries[i]); err == nil {
				visitConstants(plan, func(c *logical.Const) {
					if c.Declared != nil {
						found(c.Place, *c.Declared)
					} else if !c.Untyped {
						found(c.Place, c.DataType)
					}
				})
			}
			queries = append(queries, r.travels.times...)
			r.travels.times = nil
		}
		return err
	})
	for i := range types {
		if types[i].Kind == 0 {
			types[i] = table.Text.Of()
		}
	}
	return err
}

func visitConstants(plan logical.Node, f func(*logical.Const)) {
	visit := func(e logical.Expr) logical.Expr {
		logical.Visit(e, func(e logical.Expr) {
			if c, ok := e.(*logical.Const); ok {
				f(c)
			}
		})
		return e
	}
	logical.Walk(plan, func(n logical.Node) {
		if values, ok := n.(*logical.Values); ok {
			for _, e := range slices.Concat(values.Rows...) {
				visit(e)
			}
		} else {
			logical.RewriteExprs(n, visit)
		}
	})
}

// queriesOf returns queries that together have all expressions of a command. It calls found for a value whose type is that of a column.
func (r *resolver) queriesOf(command parse.Command, found func(parse.Place, table.Type)) ([]*parse.Query, error) {
	switch s := command.(type) {
	case *parse.Query:
		return []*parse.Query{s}, nil
	case *parse.CreateTable:
		if s.Query != nil {
			return []*parse.Query{s.Query}, nil
		}
	case *parse.Transaction:
		if s.AsOf != nil {
			q, _, err := r.timeQuery(r.ctx, s.AsOf)
			return []*parse.Query{q}, err
		}
	case *parse.Declare:
		return r.queriesOf(s.For, found)
	case *parse.CopyStream:
		return r.queriesOf(s.Query, found)
	case *parse.ExplainCommand:
		return r.queriesOf(s.Command, found)
	case *parse.Modify:
		return r.queriesOfModification(s, found)
	}
	return nil, nil
}

// columnsOf returns the columns of a command's rows, or nil.
func (c *Conn) columnsOf(ctx context.Context, command parse.Command) (columns []table.Column, _ error) {
	switch s := command.(type) {
	case *parse.Query, *parse.Modify, *parse.Subscribe, *parse.Verify, *parse.Preview:
		return columns, c.withResolver(ctx, func(r *resolver) (err error) {
			r.travels.describing = true
			columns, err = r.columnsOf(ctx, command)
			return err
		})
	case *parse.Fetch:
		if cursor := c.cursors[s.Name]; cursor != nil && !s.Move {
			return cursor.result.Columns, nil
		}
	case *parse.Execute:
		if prepared := c.prepared[s.Name]; prepared != nil {
			d, err := c.describe(ctx, prepared, prepared.types)
			if err != nil {
				return nil, err
			}
			return d.Columns, nil
		}
	case *parse.ExplainCommand:
		return planColumns, nil
	case *parse.Show, *parse.ShowCreate, *parse.Describe, *parse.Summarize: // They change nothing.
		result, err := c.execute(ctx, command)
		if err != nil {
			return nil, err
		}
		result.Rows.Close()
		return result.Columns, nil
	}
	return nil, nil
}

func (r *resolver) columnsOf(ctx context.Context, command parse.Command) ([]table.Column, error) {
	var q *parse.Query
	switch s := command.(type) {
	case *parse.Query:
		q = s
	case *parse.Modify:
		if s.Returning == nil {
			return nil, nil
		}
		q = returningQuery(s)
	case *parse.Subscribe:
		o, err := r.find(s.Place, s.Name)
		if err != nil {
			return nil, err
		}
		return subscriptionColumns(o), nil
	case *parse.Verify:
		o, err := r.find(s.Place, s.Name)
		if err != nil {
			return nil, err
		}
		return withDiff(o.TableColumns()), nil
	case *parse.Preview:
		columns, err := r.columnsOf(ctx, namedQuery(s.View.CreateView))
		return withDiff(columns), err
	default:
		return nil, fmt.Errorf("a %T has no columns", command)
	}
	plan, err := r.bind(ctx, q)
	if err != nil {
		return nil, err
	}
	return append([]table.Column{}, plan.Columns()...), nil
}
