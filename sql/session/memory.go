package session

import (
	"context"
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// kept is a table without a connector: its rows are kept for as long as the session is.
type kept struct {
	exec.Stored
	as *parse.CreateTable
}

// maxKept is how many rows such a table has at most.
const maxKept = 10_000_000

// keep makes a table of CREATE TABLE name (…) and CREATE TABLE name AS query.
func (n *Session) keep(ctx context.Context, t *parse.CreateTable) error {
	name := strings.Join(t.Name, ".")
	if n.memory[name] != nil || n.views[name] != nil {
		if t.IfNotExists {
			return nil
		}
		return parse.Errorf(t.Place, name, "is the name of a table or a view already").Instead("write DROP TABLE %s before, or another name", name)
	}
	k := &kept{as: t}
	if t.Query != nil {
		rows := &rowsOf{to: k}
		if err := n.query(ctx, t.Query, rows); err != nil {
			return err
		}
		for i, c := range rows.columns {
			c.Optional = true
			rows.columns[i] = c
		}
		k.Of.Columns = rows.columns
	} else {
		// The types are those that a query would give which casts NULL to them.
		q := &parse.Select{Place: t.Place}
		for _, c := range t.Columns {
			if c.As != nil || c.From != "" {
				return parse.Errorf(c.Place, c.Name, "is computed, which a table without a connector has no column for").Instead("leave it out, and create a view")
			}
			typ := inFiles(c.Type)
			q.Items = append(q.Items, parse.Item{Expr: &parse.Cast{Place: c.Place, X: &parse.Null{Place: c.Place}, Type: &typ}, Name: c.Name})
		}
		columns, err := n.columns(ctx, &parse.Query{Place: t.Place, Body: q})
		if err != nil {
			return err
		}
		for i := range columns {
			columns[i].Optional = !t.Columns[i].NotNull
		}
		k.Of.Columns = columns
	}
	if err := k.Of.Validate(); err != nil {
		return parse.Errorf(t.Place, name, "cannot be a table: %v", err)
	}
	if n.memory == nil {
		n.memory = map[string]*kept{}
	}
	n.memory[name] = k
	return nil
}

// add inserts the rows of a query.
func (n *Session) add(ctx context.Context, s *parse.Insert, k *kept) error {
	given, err := n.columns(ctx, s.Query)
	if err != nil {
		return err
	}
	t := *k.as
	if t.Query != nil {
		t.Columns = nil
		for _, c := range k.Of.Columns {
			all, err := parse.Parse("select null::" + c.Type.String())
			if err != nil {
				return err
			}
			cast := all[0].(*parse.Query).Body.(*parse.Select).Items[0].Expr.(*parse.Cast)
			t.Columns = append(t.Columns, parse.ColumnDefinition{Place: s.Place, Name: c.Name, Type: cast.Type})
		}
	}
	q, err := typed(s, &t, len(given))
	if err != nil {
		return err
	}
	more := &kept{Stored: exec.Stored{Of: k.Of}}
	if err := n.query(ctx, q, &rowsOf{to: more}); err != nil {
		return err
	}
	rows := 0
	for _, c := range k.Chunks {
		rows += c.Rows
	}
	for _, c := range more.Chunks {
		rows += c.Rows
		for i, column := range k.Of.Columns {
			for row := range c.Rows {
				if !column.Optional && c.Columns[i].Null(row) {
					return parse.Errorf(s.Place, column.Name, "is NULL in a row, and the table wants a value").Instead("leave out such rows")
				}
			}
		}
	}
	if rows > maxKept {
		return parse.Errorf(s.Place, strings.Join(s.Table, "."), "would have %d rows, and a table without a connector has %d at most", rows, maxKept).Instead("write CREATE TABLE … WITH (connector = 'file', …)")
	}
	k.Chunks = append(k.Chunks, more.Chunks...)
	return nil
}

// change runs UPDATE and DELETE: the table has the rows of a query over it then.
func (n *Session) change(ctx context.Context, s *parse.Change) error {
	name := strings.Join(s.Table, ".")
	k := n.memory[name]
	if k == nil {
		return parse.Errorf(s.Place, name, "is no table in memory, and only those can be changed").Instead("write CREATE TABLE … AS SELECT …")
	}
	met := parse.Expr(&parse.Is{Place: s.Place, X: s.Where, What: "true"})
	if s.Where == nil {
		met = &parse.Bool{Place: s.Place, True: true}
	}
	q := &parse.Select{Place: s.Place, From: []parse.From{&parse.Table{Place: s.Place, Name: s.Table}}}
	if s.Set == nil {
		q.Where = &parse.Unary{Place: s.Place, Op: "not", X: met}
	}
	set := map[string]parse.Expr{}
	for _, i := range s.Set {
		at := k.Of.Find(i.Name)
		if at < 0 {
			return parse.Errorf(i.At(), i.Name, "is no column of the table").Instead("there are %s", strings.Join(k.Of.Names(), ", "))
		}
		set[k.Of.Columns[at].Name] = i.Expr
	}
	for _, c := range k.Of.Columns {
		var x parse.Expr = &parse.Name{Place: s.Place, Parts: []string{c.Name}}
		if to := set[c.Name]; to != nil {
			x = &parse.Case{Place: to.At(), When: []parse.When{{If: met, Then: to}}, Else: x}
		}
		q.Items = append(q.Items, parse.Item{Expr: x, Name: c.Name})
	}
	changed := &kept{Stored: exec.Stored{Of: k.Of}, as: k.as}
	if err := n.add(ctx, &parse.Insert{Place: s.Place, Table: s.Table, Query: &parse.Query{Place: s.Place, Body: q}}, changed); err != nil {
		return err
	}
	k.Chunks = changed.Chunks
	return nil
}

// drop forgets a table or a view. Files stay.
func (n *Session) drop(s *parse.Drop) error {
	name := strings.Join(s.Name, ".")
	isView := n.views[name] != nil && n.tables[name] == nil
	if n.memory[name] == nil && n.views[name] == nil || isView != s.View {
		if s.IfExists {
			return nil
		}
		return parse.Errorf(s.Place, name, "is no %s that is known", map[bool]string{true: "view", false: "table"}[s.View]).Instead("see SHOW TABLES")
	}
	delete(n.memory, name)
	delete(n.views, name)
	delete(n.tables, name)
	return nil
}

// rowsOf takes the rows of a query into a table.
type rowsOf struct {
	to      *kept
	columns []table.Column
	rows    int
}

func (r *rowsOf) Begin(columns []table.Column) error { r.columns = columns; return nil }
func (r *rowsOf) End() error                         { return nil }

func (r *rowsOf) Rows(c *table.Chunk) error {
	if r.rows += c.Rows; r.rows > maxKept {
		return fmt.Errorf("the query has more than %d rows, and a table without a connector has no more: write CREATE TABLE … WITH (connector = 'file', …)", maxKept)
	}
	for i := range c.Columns {
		table.Own(c.Columns[i].Texts)
	}
	r.to.Chunks = append(r.to.Chunks, *c)
	return nil
}
