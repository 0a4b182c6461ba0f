package session

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// compile is the session's only call of the compiler.
func (n *Session) compile(ctx context.Context, statements []compile.Statement, o compile.Options) (*physical.Plan, error) {
	o.Rules.RequiredOnly = n.testing.plain
	o.Rules.Without = n.testing.without
	o.Rules.Revision0 = n.Revision0()
	o.Rules.Now = n.Now
	o.Rules.BroadcastBytes = cmp.Or(o.Rules.BroadcastBytes, n.testing.broadcast, n.broadcastLimit())
	o.StateTTL = n.stateTTL
	o.Rules.TimeZone = n.timeZone
	defer func(outer *compile.Options) { n.compiling = outer }(n.compiling)
	n.compiling = &o
	p, err := compile.Compile(ctx, n, statements, o)
	if err == nil && n.testing.compiled != nil {
		p, err = n.testing.compiled(ctx, n, p)
	}
	if err == nil {
		n.identify(p)
	}
	return p, err
}

// compileQuery returns the plan of a SELECT.
func (n *Session) compileQuery(ctx context.Context, q *parse.Query) (*physical.Plan, error) {
	return n.compile(ctx, []compile.Statement{{Query: q}}, compile.Options{})
}

// compileInserts returns the plan of a job that runs some INSERT statements. It opens no sink.
func (n *Session) compileInserts(ctx context.Context, inserts []*parse.Insert, o compile.Options) (*physical.Plan, error) {
	statements := make([]compile.Statement, len(inserts))
	for i, s := range inserts {
		if err := n.Discover(ctx, s.Place, s.Table); err != nil {
			return nil, err
		}
		t, err := n.targetTable(s)
		if err != nil {
			return nil, err
		}
		given, err := n.columns(ctx, s.Query)
		if err != nil {
			return nil, err
		}
		if statements[i].Query, err = castToTable(s, t, len(given), n.keyColumns(t)); err != nil {
			return nil, err
		}
		if statements[i].Sink, err = n.sinkOf(t); err != nil {
			return nil, err
		}
		statements[i].Unordered = len(t.Key) > 0 || o.Rules.Version1 // Version 1 plans ignore the ORDER BY of an INSERT.
		driver, err := n.sinkDriver(t)
		if err != nil {
			return nil, err
		}
		statements[i].Retracts = driver.Takes&^flow.Appends != 0
	}
	p, err := n.compile(ctx, statements, o)
	if err != nil {
		return nil, err
	}
	for _, sink := range p.Sinks() {
		if err := n.checkChangelog(sink); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// targetTable returns the definition of the table that an INSERT writes.
func (n *Session) targetTable(s *parse.Insert) (*parse.CreateTable, error) {
	declared := n.declaredName(s.Table)
	name := logical.WrittenName(declared)
	switch t := n.catalog.Table(declared); {
	case t == nil:
		return nil, parse.Errorf(s.Place, name, "is not a known table with a connector").
			Instead("define it first: CREATE TABLE %s (…) WITH (connector = 'file', path = 'folder/', format = 'json')", name)
	case len(t.Columns) == 0:
		return nil, parse.Errorf(s.Place, name, "is defined without columns, and can only be read").
			Instead("declare its columns: CREATE TABLE %s (column type, …) WITH (…)", name)
	default:
		return t, nil
	}
}

// keyColumns returns the columns by whose bytes the target of a table identifies or partitions its rows.
func (n *Session) keyColumns(t *parse.CreateTable) []string {
	if n.views.RowsAsText {
		return nil
	}
	return slices.Concat(t.Key, strings.Split(optionMap(t.Options)["key.fields"], ";"))
}

// castToTable returns the query of an INSERT, converted to the names and types of the table's columns. Omitted
// columns are NULL. width is the number of columns that the query has. Equal values of the columns in key get the
// same text.
func castToTable(s *parse.Insert, t *parse.CreateTable, width int, key []string) (*parse.Query, error) {
	var stored []string
	for _, c := range t.Columns {
		if c.Writable() {
			stored = append(stored, c.Name)
		}
	}
	given := s.Columns
	if given == nil {
		given = stored
	}
	if len(given) != width {
		return nil, parse.Errorf(s.Query.Place, "", "the query has %d columns, but the table expects %d", width, len(given)).
			Instead("select %s", strings.Join(given, ", "))
	}
	for _, name := range given {
		if !slices.Contains(stored, name) {
			return nil, parse.Errorf(s.Place, name, "is not a writable column of the table").
				Instead("use one of %s", strings.Join(stored, ", "))
		}
	}
	from := &parse.Derived{Place: s.Place, Query: s.Query, Alias: parse.Alias{Name: "given", Columns: given}}
	out := &parse.Select{Place: s.Place, From: []parse.From{from}}
	for _, c := range t.Columns {
		if !c.Writable() {
			continue
		}
		var x parse.Expr = &parse.Null{Place: s.Place}
		if slices.Contains(given, c.Name) {
			x = &parse.Name{Place: s.Place, Parts: []string{c.Name}}
		}
		isKey := slices.ContainsFunc(key, func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), c.Name) })
		out.Items = append(out.Items,
			parse.Item{Expr: &parse.Cast{Place: s.Place, X: x, Type: new(catalog.StoredType(c.Type)), Key: isKey}, Name: c.Name})
	}
	return &parse.Query{Place: s.Place, Body: out}, nil
}
