package catalog

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// testCatalog has memory tables that consist of their definitions.
type testCatalog = Catalog[parse.CreateTable]

// run applies a script to a catalog, beside which there is a table named external. It stops at the first error.
func run(t *testing.T, c *testCatalog, script string) error {
	t.Helper()
	statements, err := parse.Parse(script)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range statements {
		switch s := s.(type) {
		case *parse.CreateView:
			err = c.CreateView(s, Name(s.Name) == "external")
		case *parse.Drop:
			err = c.Drop(s)
		case *parse.CreateTable:
			if s.Options == nil {
				err = c.CreateMemoryTable(s, func() (*parse.CreateTable, error) { return s, nil })
			} else if v, invalid := ConnectorView(s, ViewOptions{}); invalid != nil {
				err = invalid
			} else {
				err = c.CreateTable(s, v, Name(s.Name) == "external")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describe lists each name with the lookups that find it.
func describe(c *testCatalog) string {
	var all []string
	for _, name := range c.Names() {
		text := name + ":"
		if c.View(name) != nil {
			text += "V"
		}
		if c.Table(name) != nil {
			text += "T"
		}
		if c.MemoryTable(name) != nil {
			text += "M"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

const oneOfEach = `CREATE VIEW v AS SELECT 1; CREATE TABLE s.t (a int) WITH (connector = 'x'); CREATE TABLE m (a int);`

func TestStatements(t *testing.T) {
	const unchanged = "m:M s.t:VT v:V"
	for _, c := range []struct{ script, want, err string }{
		{"CREATE VIEW m AS SELECT 2", unchanged, "is already the name"},
		{"CREATE VIEW external AS SELECT 2", unchanged, "is already the name"},
		{"CREATE TABLE external (a int) WITH (connector = 'x')", unchanged, "is already the name"},
		{"CREATE TABLE v (a int) WITH (connector = 'x')", unchanged, "is already the name"},
		{"CREATE TABLE s.t (a int)", unchanged, "run DROP TABLE s.t first"},
		{"CREATE VIEW IF NOT EXISTS s.t AS SELECT 2", unchanged, ""},
		{"CREATE TABLE IF NOT EXISTS v (a int) WITH (connector = 'x')", unchanged, ""},
		{"CREATE TABLE IF NOT EXISTS v (a int)", unchanged, ""},
		{"CREATE OR REPLACE VIEW s.t AS SELECT 2", "m:M s.t:V v:V", ""},
		{"CREATE OR REPLACE VIEW m AS SELECT 2", "m:V s.t:VT v:V", ""},
		{"DROP VIEW v; DROP TABLE s.t; DROP TABLE m", "", ""},
		{"DROP TABLE m; CREATE VIEW m AS SELECT 2", "m:V s.t:VT v:V", ""},
		{"DROP VIEW s.t", unchanged, "is not a known view"},
		{"DROP VIEW m", unchanged, "is not a known view"},
		{"DROP VIEW other", unchanged, "is not a known view"},
		{"DROP TABLE v", unchanged, "is not a known table"},
		{"DROP TABLE IF EXISTS v; DROP VIEW IF EXISTS other", unchanged, ""},
	} {
		var all testCatalog
		err := run(t, &all, oneOfEach+c.script)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: the error is %v, want %q", c.script, err, c.err)
		}
		if got := describe(&all); got != c.want {
			t.Errorf("%s: the catalog has %q, want %q", c.script, got, c.want)
		}
	}
}

func TestFailedMemoryTable(t *testing.T) {
	var c testCatalog
	failure := errors.New("the query failed")
	err := c.CreateMemoryTable(&parse.CreateTable{Name: []string{"m"}}, func() (*parse.CreateTable, error) { return nil, failure })
	if !errors.Is(err, failure) || len(c.Names()) > 0 {
		t.Errorf("the error is %v, and the catalog has %q", err, c.Names())
	}
}

func TestLookups(t *testing.T) {
	var c testCatalog
	if err := run(t, &c, oneOfEach); err != nil {
		t.Fatal(err)
	}
	if got, want := c.Definitions(), []parse.Statement{c.Table("s.t"), c.View("v")}; !slices.Equal(got, want) {
		t.Errorf("the definitions are %v, want %v", got, want)
	}
	if got := maps.Collect(c.MemoryTables()); len(got) != 1 || got["m"] != c.MemoryTable("m") {
		t.Errorf("the memory tables are %v", got)
	}
	scanned := parse.TableNames(parse.Print(c.View("s.t").Query))
	if len(scanned) != 1 || c.ScannedTable(strings.Split(scanned[0], ".")) != c.Table("s.t") {
		t.Errorf("the view of a table reads %q, which does not lead to the table", scanned)
	}
	for _, name := range [][]string{nil, {connectorSchema}, {"s", "t"}, {"other", "s", "t"}, {connectorSchema, "v"}} {
		if c.ScannedTable(name) != nil {
			t.Errorf("%q leads to a connector table", name)
		}
	}
}

func TestWithViews(t *testing.T) {
	var c testCatalog
	if err := run(t, &c, oneOfEach+"CREATE TABLE u (a int) WITH (connector = 'x')"); err != nil {
		t.Fatal(err)
	}
	other := &parse.CreateView{}
	changed := c.WithViews(func(table *parse.CreateTable) *parse.CreateView {
		if table == c.Table("u") {
			return other
		}
		return nil
	})
	if changed.View("u") != other || changed.View("s.t") != c.View("s.t") || describe(&changed) != describe(&c) {
		t.Errorf("the copy has %q, and not only the view of u differs", describe(&changed))
	}
	if c.View("u") == other {
		t.Error("the original was modified")
	}
}
