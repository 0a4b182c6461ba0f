package physical_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// testTable is a table that can be planned, but not read.
type testTable struct {
	schema     table.Schema
	properties table.Properties
	rows       int64
	support    table.Support
	lookup     bool
}

func (t *testTable) IsLookup() bool                         { return t.lookup }
func (t *testTable) Schema() table.Schema                   { return t.schema }
func (t *testTable) Properties() table.Properties           { return t.properties }
func (t *testTable) Statistics(...string) table.Statistics  { return table.Statistics{Rows: t.rows} }
func (t *testTable) Supports(table.Predicate) table.Support { return t.support }

type catalog struct {
	tables    map[string]*testTable
	functions map[string]*logical.Function
}

// newCatalog returns tables with the columns k, v, s and at. small and large are bounded; the others are streams.
func newCatalog() *catalog {
	schema := func(time string, key ...string) table.Schema {
		return table.Schema{Time: time, Key: key, Columns: []table.Column{
			{Name: "k", Type: table.Int64.Of()}, {Name: "v", Type: table.Int64.Of(), Optional: true},
			{Name: "s", Type: table.Text.Of(), Optional: true}, {Name: "at", Type: table.Timestamp.Of()},
		}}
	}
	stream, bigint := table.Properties{Unbounded: true}, table.Column{Type: table.Int64.Of()}
	return &catalog{
		tables: map[string]*testTable{
			"small":    {schema: schema(""), rows: 100, support: table.Inexact},
			"large":    {schema: schema(""), rows: 1e9, support: table.Exact},
			"external": {schema: schema(""), lookup: true},
			"log":      {schema: schema(""), properties: stream},
			"clicks":   {schema: schema("at"), properties: stream},
			"views":    {schema: schema("at"), properties: stream},
			"versions": {schema: schema("at", "k"), properties: stream},
			"changes":  {schema: schema("", "k"), properties: table.Properties{Unbounded: true, Retracting: true}},
		},
		functions: map[string]*logical.Function{
			"twice": {Name: "twice", Args: []table.Column{bigint}, Result: bigint, Impl: "twice"},
			"total": {Name: "total", Args: []table.Column{bigint}, Result: bigint, Impl: "total", Aggregate: true},
		},
	}
}

func (c *catalog) Table(_ context.Context, name []string) (logical.Table, error) {
	if t := c.tables[strings.Join(name, ".")]; t != nil {
		return t, nil
	}
	return nil, bind.ErrNoTable
}

func (c *catalog) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return c.tables["large"], nil
}

// View returns the view "declared", which reads files as the view of a CREATE TABLE does, and the view "upserts".
func (c *catalog) View(name []string) *parse.CreateView {
	if name[0] == "upserts" {
		q, _ := parse.ParseQuery(`SELECT *, v < 0 AS "$deleted", at::timestamptz AS "$timestamp", 0 AS "$partition" FROM log`)
		return &parse.CreateView{Name: name, Query: q}
	}
	if !slices.Equal(name, []string{"declared"}) {
		return nil
	}
	element := &parse.Type{Name: "numeric", Args: []int{10, 2}}
	files := &parse.Table{Path: "folder/*.json", Declared: true, Of: []parse.ColumnDefinition{
		{Name: "prices", Type: &parse.Type{Name: "array", Fields: []parse.Field{{Type: element}}}},
	}}
	body := &parse.Select{Items: []parse.Item{{Expr: &parse.Star{}}}, From: []parse.From{files}}
	return &parse.CreateView{Name: name, Query: &parse.Query{Body: body}}
}

func (c *catalog) Key(*parse.CreateView) []string { return []string{"k"} }

func (c *catalog) Watermark(*parse.CreateView) *parse.Watermark {
	return &parse.Watermark{Column: "at", As: &parse.Name{Parts: []string{"at"}}}
}

func (c *catalog) Function(name string) *logical.Function { return c.functions[name] }

// query is a statement to compile.
type query struct {
	text string
	sink physical.Sink
}

func compiled(t testing.TB, o compile.Options, queries ...query) *physical.Plan {
	t.Helper()
	var statements []compile.Statement
	for _, q := range queries {
		parsed, err := parse.ParseQuery(q.text)
		if err != nil {
			t.Fatalf("%s: %v", q.text, err)
		}
		statements = append(statements, compile.Statement{Query: parsed, Sink: q.sink})
	}
	p, err := compile.Compile(t.Context(), newCatalog(), statements, o)
	if err != nil {
		t.Fatalf("%.500v: %v", queries, err)
	}
	return p
}
