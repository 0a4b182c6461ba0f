package pgcatalog_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// describe returns the column names and the rows of a query, or its SQLSTATE.
func describe(t *testing.T, e pgcatalog.Environment, text string) string {
	r, err := run(t.Context(), e, text)
	if failed, ok := errors.AsType[*parse.Error](err); ok {
		t.Log(err)
		return "ERROR " + cmp.Or(failed.SQLState, parse.SyntaxError)
	} else if err != nil {
		return err.Error()
	}
	return strings.Join(append([]string{strings.Join((&table.Schema{Columns: r.columns}).Names(), "|")}, r.lines...), "\n")
}

// TestQueries compares with the results that PostgreSQL 15 gives for the same objects, in postgres.sql, and with those that are
// specific to Weir.
func TestQueries(t *testing.T) {
	for _, name := range []string{"postgres", "weir"} {
		file, err := os.ReadFile("testdata/" + name + ".sql")
		if err != nil {
			t.Fatal(err)
		}
		for block := range strings.SplitSeq(strings.TrimRight(string(file), "\n"), "\n\n") {
			t.Run(name, func(t *testing.T) {
				text, want, _ := strings.Cut(block, "\n----\n")
				if got := describe(t, shop(), text); got != want {
					t.Errorf("%s\ngives\n%s\nwant\n%s", text, got, want)
				}
				if q, _, err := parse.ParseReferences(text); err == nil { // A view stores the printed form.
					if got := describe(t, shop(), parse.Print(q)); got != want {
						t.Errorf("the printed form %s\ngives\n%s\nwant\n%s", parse.Print(q), got, want)
					}
				}
			})
		}
	}
}

func TestSystemRelationsHaveTheListedColumns(t *testing.T) {
	relations := query(t, shop(), `select attrelid::regclass, string_agg(attname || ' ' || atttypid, ',' order by attnum)
		from pg_attribute where attrelid between 1 and 16383 group by 1`).lines
	if len(relations) < 80 {
		t.Errorf("only %d relations are listed", len(relations))
	}
	for _, line := range relations {
		name, want, _ := strings.Cut(line, "|")
		var got []string
		for _, c := range query(t, shop(), "select * from "+name).columns {
			got = append(got, fmt.Sprint(c.Name, " ", pgcatalog.OIDOf(c.Type)))
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%s has the columns %v, want %s", name, got, want)
		}
	}
}

func TestEnvironments(t *testing.T) {
	for _, c := range []struct {
		name        string
		change      func(*pgcatalog.Environment)
		query, want string
	}{
		{"the search path hides a relation", func(e *pgcatalog.Environment) { e.SearchPath = []string{"shop", "public"} },
			"select 16386::regclass, 'orders'::regclass::oid, current_schema", "public.orders|16411|shop"},
		{"read-only", func(e *pgcatalog.Environment) { e.ReadOnly = true },
			"select has_table_privilege('orders', 'insert'), has_table_privilege('orders', 'insert, select')", "f|t"},
		{"a table has the name of a primary key", func(e *pgcatalog.Environment) {
			e.Catalog.Update(16399, func(o *metadata.Object) { o.Name = "orders_pkey" })
		}, "select conname from pg_constraint where conrelid = 16386", "orders_pkey1"},
		{"a view follows a renamed table", func(e *pgcatalog.Environment) {
			e.Catalog.Update(16386, func(o *metadata.Object) { o.Name = "sales" })
		}, "select pg_get_viewdef(16399)", " select id, amount from sales as orders where amount > 100;"},
		{"more rows than a chunk has", func(e *pgcatalog.Environment) {
			for i := range 5000 {
				e.Catalog.Put(&metadata.Object{ID: metadata.ID(20000 + i), Kind: metadata.Table, Schema: metadata.Public, Name: fmt.Sprint("many", i)})
			}
		}, "select count(distinct oid), count(relacl) from pg_class where relname like 'many%'", "5000|0"},
		{"session functions need no streams", func(e *pgcatalog.Environment) {
			e.Streams = func() ([]pgcatalog.Unstored, error) { return nil, errors.New("unavailable") }
		}, "select current_schema, current_setting('TIMEZONE')", "public|UTC"},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := shop()
			c.change(&e)
			if got := strings.Join(query(t, e, c.query).lines, "\n"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestSleepEndsWithItsStatement(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	e := shop()
	e.Settings = func() map[string]string { cancel(); return map[string]string{"seconds": "3600"} }
	if _, err := run(ctx, e, "select pg_sleep(current_setting('seconds')::float8)"); !strings.Contains(fmt.Sprint(err), "canceled") {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestUnknownTableHasNoAdviceAboutFiles(t *testing.T) {
	if _, err := run(t.Context(), shop(), "table nowhere"); err == nil || !strings.Contains(err.Error(), "search_path") {
		t.Errorf("got %v, want advice about search_path", err)
	}
}

func TestLongUnions(t *testing.T) {
	chain := func(n int, operator, branch string) string {
		all := make([]string, n)
		for i := range all {
			all[i] = fmt.Sprintf(branch, i)
		}
		return "select count(*), sum(n) from (" + strings.Join(all, operator) + ") u(n)"
	}
	for text, want := range map[string]string{
		chain(1000, " union all ", "select %d"):                               "count|sum\n1000|499500",
		chain(1000, " union ", "select %d / 2 from pg_am"):                    "count|sum\n500|124750",
		chain(4001, " union ", "select %d"):                                   "ERROR 54001",
		chain(300, " except ", "select %d"):                                   "ERROR 54001",
		chain(150, " union ", "select %d union all select 0"):                 "ERROR 54001",
		"select " + strings.Repeat("(", 300) + "1" + strings.Repeat(")", 300): "ERROR 54001",
	} {
		if got := describe(t, shop(), text); got != want {
			t.Errorf("%.80s gives %q, want %q", text, got, want)
		}
	}
}
