package session

import (
	"context"
	"strings"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// memoryTable is a table without a connector. Its rows stay in memory until it is dropped or the session ends.
type memoryTable struct {
	exec.Stored
	definition *parse.CreateTable
	bytes      int64
}

// newMemoryTable returns the table of CREATE TABLE name (…) or CREATE TABLE name AS query.
func (n *Session) newMemoryTable(ctx context.Context, t *parse.CreateTable) (*memoryTable, error) {
	name := strings.Join(t.Name, ".")
	k := &memoryTable{definition: t}
	if t.Query != nil {
		rows, err := n.collect(ctx, name, t.Query)
		if err != nil {
			return nil, err
		}
		k.Chunks = rows.chunks
		k.bytes = rows.bytes
		if k.Of.Columns, err = n.columns(ctx, t.Query); err != nil { // Unlike those of a plan, they have their shapes.
			return nil, err
		}
		for i := range k.Of.Columns {
			k.Of.Columns[i].Optional = true
		}
	} else {
		// The binder resolves the types, in a query that casts NULL to each.
		q := &parse.Select{Place: t.Place}
		for _, c := range t.Columns {
			if c.As != nil || c.From != "" {
				return nil, parse.Errorf(c.Place, c.Name, "is a computed column, which a memory table cannot have").
					Instead("compute it in a view")
			}
			typ := catalog.StoredType(c.Type)
			q.Items = append(q.Items,
				parse.Item{Expr: &parse.Cast{Place: c.Place, X: &parse.Null{Place: c.Place}, Type: &typ}, Name: c.Name})
		}
		columns, err := n.columns(ctx, &parse.Query{Place: t.Place, Body: q})
		if err != nil {
			return nil, err
		}
		for i := range columns {
			columns[i].Optional = !t.Columns[i].NotNull
		}
		k.Of.Columns = columns
	}
	if err := k.Of.Validate(); err != nil {
		return nil, parse.Errorf(t.Place, name, "is not a valid table: %v", err)
	}
	return k, nil
}

// insertIntoMemory appends the rows of a query to a table. The table is unchanged if it fails.
func (n *Session) insertIntoMemory(ctx context.Context, s *parse.Insert, k *memoryTable) error {
	given, err := n.columns(ctx, s.Query)
	if err != nil {
		return err
	}
	t := *k.definition
	if t.Query != nil {
		if t.Columns, err = declare(s.Place, k.Of.Columns); err != nil {
			return err
		}
	}
	q, err := castToTable(s, &t, len(given), nil)
	if err != nil {
		return err
	}
	more, err := n.collect(ctx, strings.Join(s.Table, "."), q)
	if err != nil {
		return err
	}
	for _, c := range more.chunks {
		for i, column := range k.Of.Columns {
			for row := range c.Rows {
				if !column.Optional && c.Columns[i].Null(row) {
					return parse.Errorf(s.Place, column.Name, "is declared NOT NULL, but is NULL in a row").
						Instead("filter out such rows, or use coalesce")
				}
			}
		}
	}
	k.Chunks = append(k.Chunks, more.chunks...)
	k.bytes += more.bytes
	return nil
}

// updateMemoryTable runs UPDATE and DELETE, by replacing the table's rows with those of a query over it.
func (n *Session) updateMemoryTable(ctx context.Context, s *parse.Change) error {
	name := strings.Join(s.Table, ".")
	k := n.catalog.MemoryTable(name)
	if k == nil {
		return parse.Errorf(s.Place, name, "is not a memory table, so UPDATE and DELETE cannot modify it").
			Instead("copy it with CREATE TABLE … AS SELECT …")
	}
	matches := parse.Expr(&parse.Is{Place: s.Place, X: s.Where, What: "true"})
	if s.Where == nil {
		matches = &parse.Bool{Place: s.Place, True: true}
	}
	q := &parse.Select{Place: s.Place, From: []parse.From{&parse.Table{Place: s.Place, Name: s.Table}}}
	if s.Set == nil {
		q.Where = &parse.Unary{Place: s.Place, Op: "not", X: matches}
	}
	set := map[string]parse.Expr{}
	for _, i := range s.Set {
		at := k.Of.Find(i.Name)
		if at < 0 {
			return parse.Errorf(i.At(), i.Name, "is not a column of the table").Instead("use one of %s", strings.Join(k.Of.Names(), ", "))
		}
		set[k.Of.Columns[at].Name] = i.Expr
	}
	for _, c := range k.Of.Columns {
		var x parse.Expr = &parse.Name{Place: s.Place, Parts: []string{c.Name}}
		if to := set[c.Name]; to != nil {
			x = &parse.Case{Place: to.At(), When: []parse.When{{If: matches, Then: to}}, Else: x}
		}
		q.Items = append(q.Items, parse.Item{Expr: x, Name: c.Name})
	}
	changed := &memoryTable{Stored: exec.Stored{Of: k.Of}, definition: k.definition}
	insert := &parse.Insert{Place: s.Place, Table: s.Table, Query: &parse.Query{Place: s.Place, Body: q}}
	if err := n.insertIntoMemory(ctx, insert, changed); err != nil {
		return err
	}
	*k = *changed
	return nil
}

// collect runs a query whose rows become part of a memory table, and fails if they do not fit in memory.
func (n *Session) collect(ctx context.Context, name string, q *parse.Query) (*collector, error) {
	ctx, end := n.openAccount(ctx)
	defer end()
	rows := &collector{}
	memory := mempool.Reserve(ctx, "the memory table "+name, "store the rows in files: CREATE TABLE … WITH (connector = 'file', …)")
	defer memory.Free()
	output := &reservingOutput{Output: rows, memory: memory}
	err := n.query(ctx, q, output, "")
	rows.bytes = output.bytes
	return rows, err
}

// collector is an output that retains its rows.
type collector struct {
	columns []table.Column
	chunks  []table.Chunk
	bytes   int64
}

func (r *collector) Begin(columns []table.Column) error { r.columns = columns; return nil }
func (r *collector) End() error                         { return nil }

func (r *collector) Rows(c *table.Chunk) error {
	for i := range c.Columns {
		table.Own(c.Columns[i].Texts)
	}
	r.chunks = append(r.chunks, *c)
	return nil
}
