package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// Session runs statements one after the other. Later ones know the tables and views of those before.
type Session struct {
	Options
	views       map[string]*parse.CreateView
	tables      map[string]*parse.CreateTable
	memory      map[string]*memoryTable
	substituted substituted

	initial  *Options       // before the first SET
	script   *script        // nil outside RunScript
	jobs     map[string]int // the number of jobs that have ended, by name
	restored string         // the savepoint that the last job started from

	testing struct {
		plain     bool // run plans as they are written
		disk      bool // keep on disk what queries keep
		endless   bool // take all files for such as may always get more rows
		live      bool // and tables of connectors
		node      host.Options
		broadcast int64 // see optimize.Options.BroadcastBytes
		// compiled, if set, returns the plan to use instead of a compiled one.
		compiled func(context.Context, *Session, *physical.Plan) (*physical.Plan, error)
	}
}

func (n *Session) say(format string, args ...any) {
	if n.Say != nil {
		n.Say(n.substituted.set().String(fmt.Sprintf(format, args...)))
	}
}

// Run runs a statement.
func (n *Session) Run(ctx context.Context, s parse.Statement, to Output) (err error) {
	defer n.substituted.maskIn(&err)
	switch s := s.(type) {
	case *parse.Query:
		return n.query(ctx, s, to)
	case *parse.CreateView:
		if _, err := bind.Query(ctx, s.Query, n); err != nil {
			return err
		}
		return n.create(s, s.Replace, s.IfNotExists)
	case *parse.CreateTable:
		if s.Options == nil {
			return n.createMemoryTable(ctx, s)
		}
		d, err := n.driver(s)
		if err != nil {
			return err
		}
		of := overFiles
		if d != nil {
			if of = overConnector; len(s.Columns) == 0 && d.Open == nil {
				return withoutColumns(s)
			}
		}
		v, err := of(s)
		if err != nil {
			return err
		}
		// There may be no files yet: it is found out where it is read whether its columns fit.
		if err := n.create(v, false, s.IfNotExists); err != nil {
			return err
		}
		if n.tables == nil {
			n.tables = map[string]*parse.CreateTable{}
		}
		if name := strings.Join(s.Name, "."); n.views[name] == v {
			n.tables[name] = s
		}
		return nil
	case *parse.Insert:
		if k := n.memory[strings.Join(s.Table, ".")]; k != nil {
			return n.insertIntoMemory(ctx, s, k)
		}
		return n.insert(ctx, []*parse.Insert{s})
	case *parse.StatementSet:
		return n.insert(ctx, s.Inserts)
	case *parse.Set:
		return n.set(s, to)
	case *parse.Reset:
		return n.reset(s)
	case *parse.Change:
		return n.updateMemoryTable(ctx, s)
	case *parse.Drop:
		return n.drop(s)
	case *parse.ShowTables:
		var rows [][]string
		for _, name := range n.Names() {
			rows = append(rows, []string{name})
		}
		return texts(to, []string{"table"}, rows)
	case *parse.Explain:
		return n.explain(ctx, s, to)
	case *parse.Describe:
		columns, err := n.Columns(ctx, s)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, c := range columns {
			null := "yes"
			if !c.Optional {
				null = "no"
			}
			rows = append(rows, []string{c.Name, c.Type.String(), null})
		}
		return texts(to, []string{"column", "type", "nullable"}, rows)
	}
	return parse.Errorf(s.At(), "", "this statement is not supported yet").Instead("what runs is SELECT, EXPLAIN SELECT, DESCRIBE, SHOW TABLES, CREATE VIEW, CREATE TABLE and INSERT INTO")
}

// Names are those of all tables and views, in order.
func (n *Session) Names() []string {
	return slices.Sorted(func(yield func(string) bool) {
		for name := range n.views {
			if !yield(name) {
				return
			}
		}
		for name := range n.memory {
			if !yield(name) {
				return
			}
		}
	})
}

// Columns are those that a statement describes.
func (n *Session) Columns(ctx context.Context, d *parse.Describe) ([]table.Column, error) {
	return n.columns(ctx, &parse.Query{Place: d.Place, Body: &parse.Select{Place: d.Place, Items: []parse.Item{{Expr: &parse.Star{Place: d.Place}}}, From: []parse.From{d.Table}}})
}

// columns are those that a query gives.
func (n *Session) columns(ctx context.Context, q *parse.Query) ([]table.Column, error) {
	p, err := bind.Query(ctx, q, n)
	if err != nil {
		return nil, err
	}
	return p.Columns(), nil
}

// inQuery is the part of a job's failure that is about the text of its query, and not about its tasks.
func inQuery(err error) error {
	if at, ok := errors.AsType[*parse.Error](err); ok {
		return at
	}
	return err
}

// create gives a query a name.
func (n *Session) create(v *parse.CreateView, replace, once bool) error {
	name := strings.Join(v.Name, ".")
	switch known := n.views[name] != nil || n.memory[name] != nil || n.Given[name] != nil; {
	case known && once:
		return nil
	case known && !replace:
		return parse.Errorf(v.Place, name, "is the name of a table or a view already").Instead("write CREATE OR REPLACE VIEW, or another name")
	}
	if n.views == nil {
		n.views = map[string]*parse.CreateView{}
	}
	n.views[name] = v
	delete(n.tables, name) // CREATE OR REPLACE VIEW: nothing can be written to it
	return nil
}

// View finds a query by its name.
func (n *Session) View(name []string) *parse.CreateView { return n.views[strings.Join(name, ".")] }

// Table finds one that is in memory, or what is behind a view over a connector's rows. All that has another name is a view.
func (n *Session) Table(ctx context.Context, name []string) (logical.Table, error) {
	if k := n.memory[strings.Join(name, ".")]; k != nil {
		return k, nil
	}
	if t := n.Given[strings.Join(name, ".")]; t != nil {
		return t, nil
	}
	if t := n.tables[strings.Join(name[1:], ".")]; t != nil && name[0] == behind {
		return n.connect(ctx, t)
	}
	return nil, fmt.Errorf("%w: %q", bind.ErrNoTable, name)
}

// texts gives rows that are no query's.
func texts(to Output, names []string, rows [][]string) error {
	columns := make([]table.Column, len(names))
	c := table.Chunk{Rows: len(rows), Columns: make([]table.Vector, len(names))}
	for i, n := range names {
		columns[i] = table.Column{Name: n, Type: table.Text.Of()}
		for _, row := range rows {
			c.Columns[i].Texts = append(c.Columns[i].Texts, row[i])
		}
	}
	return errors.Join(to.Begin(columns), to.Rows(&c), to.End())
}
