package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// Session runs statements in order. A statement sees the tables and views that earlier ones have created.
type Session struct {
	Options
	catalog     catalog.Catalog[memoryTable]
	substituted substituted

	initial  *Options       // before the first SET
	script   *script        // nil outside RunScript
	jobs     map[string]int // the number of jobs that have ended, by name
	restored string         // the savepoint that the last job started from

	compiling  *compile.Options     // of the plan that is being compiled, or nil
	legacy     bool                 // see [bind.LegacyCatalog]
	revision0  bool                 // see [Session.UseRevision]
	views      catalog.ViewOptions  // see [Session.useViews]
	discovered []*parse.CreateTable // see [Session.Discover]
	warned     map[string]bool      // the warnings about files that were shown

	testing struct {
		plain     bool // apply only the required rules
		disk      bool // use the LSM state backend
		endless   bool // treat files as unbounded
		live      bool // treat the tables of connectors as unbounded
		node      host.Options
		broadcast int64  // see optimize.Options.BroadcastBytes
		without   string // see optimize.Options.Without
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
	n.forgetDiscovered()
	switch s := s.(type) {
	case *parse.Query:
		return n.query(ctx, s, to, n.timeZone)
	case *parse.CreateView:
		if _, err := bind.Query(ctx, s.Query, n); err != nil {
			return err
		}
		return n.catalog.CreateView(s, n.Given[catalog.Name(s.Name)] != nil)
	case *parse.CreateCatalog:
		return n.createCatalog(s)
	case *parse.CreateTable:
		if s, err = n.withCatalogOptions(s); err != nil {
			return err
		}
		if s.Options == nil {
			return n.catalog.CreateMemoryTable(s, func() (*memoryTable, error) { return n.newMemoryTable(ctx, s) })
		}
		return n.createTable(ctx, s)
	case *parse.Copy:
		return n.copyTo(ctx, s)
	case *parse.Summarize:
		return n.summarize(ctx, s, to)
	case *parse.Insert:
		if k := n.catalog.MemoryTable(catalog.Name(s.Table)); k != nil {
			return n.insertIntoMemory(ctx, s, k)
		}
		return n.execute(ctx, jobOf(s))
	case *parse.StatementSet, *parse.Replicate:
		return n.execute(ctx, jobOf(s))
	case *parse.Set:
		return n.set(s, to)
	case *parse.Reset:
		return n.reset(s)
	case *parse.Change:
		return n.updateMemoryTable(ctx, s)
	case *parse.Drop:
		return n.catalog.Drop(s)
	case *parse.ShowTables:
		var rows [][]string
		for _, name := range n.Names() {
			rows = append(rows, []string{name})
		}
		return writeTextRows(to, []string{"table"}, rows)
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
			rows = append(rows, []string{c.Name, c.Type.Declaration(), null})
		}
		return writeTextRows(to, []string{"column", "type", "nullable"}, rows)
	}
	return parse.Errorf(s.At(), "", "this statement is not supported")
}

// Names returns the sorted names of all tables and views.
func (n *Session) Names() []string { return n.catalog.Names() }

// Columns returns the columns of the table or query in a DESCRIBE statement.
func (n *Session) Columns(ctx context.Context, d *parse.Describe) ([]table.Column, error) {
	if d.Query != nil {
		return n.columns(ctx, d.Query)
	}
	return n.columns(ctx, parse.SelectAll(d.Table))
}

// columns returns the columns of a query's result.
func (n *Session) columns(ctx context.Context, q *parse.Query) ([]table.Column, error) {
	p, err := bind.Query(ctx, q, n)
	if err != nil {
		return nil, err
	}
	return p.Columns(), nil
}

// causeInStatement reduces a job's failure to the error in the statement that caused it, if there is one.
func causeInStatement(err error) error {
	if at, ok := errors.AsType[*parse.Error](err); ok {
		return at
	}
	return err
}

// View returns the view with a name, or nil. A table with a connector is a view too.
func (n *Session) View(name []string) *parse.CreateView { return n.catalog.View(n.declaredName(name)) }

// declaredName returns the name under which a relation was declared. As for columns, a name without an exact match refers
// to the only one that differs from it in case.
func (n *Session) declaredName(parts []string) string {
	name := catalog.Name(parts)
	if n.Database != nil || n.catalog.View(name) != nil || n.catalog.MemoryTable(name) != nil || n.Given[name] != nil {
		return name
	}
	if similar := slices.DeleteFunc(n.catalog.Names(), func(s string) bool { return !strings.EqualFold(s, name) }); len(similar) == 1 {
		return similar[0]
	}
	return name
}

// Table returns a memory table, a program's table, or the stored rows that the view of a connector's table reads.
func (n *Session) Table(ctx context.Context, name []string) (logical.Table, error) {
	if k := n.catalog.MemoryTable(n.declaredName(name)); k != nil {
		return k, nil
	}
	if t := n.Given[strings.Join(name, ".")]; t != nil {
		return t, nil
	}
	if t := n.catalog.ScannedTable(name); t != nil {
		return n.connect(ctx, t)
	}
	return nil, fmt.Errorf("%w: %q", bind.ErrNoTable, name)
}

// writeTextRows writes a result whose columns are all text.
func writeTextRows(to Output, names []string, rows [][]string) error {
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
