package pgcatalog_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

func column(name string, t table.Type) metadata.Column {
	return metadata.Column{Name: name, Type: metadata.Type{Type: t}}
}

// shop returns a database with each kind of object.
func shop() pgcatalog.Environment {
	const shop, orders = 16385, 16386
	id, customer := column("id", table.Int64.Of()), column("customer", table.Text.Of())
	amount := column("amount", table.Type{Kind: table.Decimal, Digits: 12, Scale: 2})
	notNull := func(c metadata.Column) metadata.Column { c.NotNull = true; return c }
	gross := amount
	gross.Default, gross.Comment = "0", "Gross"
	columns := []metadata.Column{notNull(id), notNull(customer), gross, column("at", table.Instant.Of()), column("tags", table.ArrayOf(table.Text.Of()))}
	in := func(schema, id metadata.ID, kind metadata.Kind, name string, v metadata.Version) *metadata.Object {
		v.Ready = true
		if kind != metadata.View && kind != metadata.External {
			v.Storage = id
		}
		return &metadata.Object{ID: id, Schema: schema, Kind: kind, Name: name, Version: v}
	}
	c := metadata.New(
		&metadata.Object{ID: metadata.Public, Kind: metadata.Schema, Name: "public"},
		&metadata.Object{ID: shop, Kind: metadata.Schema, Name: "shop", Comment: "The shop"},
		&metadata.Object{ID: 16420, Kind: metadata.Secret, Name: "password"},
		in(metadata.Public, orders, metadata.Table, "orders", metadata.Version{Columns: columns, Key: []int{0}, Unique: true}),
		in(shop, 16394, metadata.Table, "items", metadata.Version{Key: []int{1, 0}, Unique: true, Columns: []metadata.Column{
			notNull(column("o", table.Int64.Of())), notNull(column("n", table.Int32.Of())), column("price", table.Float64.Of())}}),
		in(metadata.Public, 16399, metadata.View, "big", metadata.Version{Columns: []metadata.Column{id, amount}, Depends: []metadata.ID{orders},
			Query: `select id, amount from "@16386/5".orders where amount > 100`}),
		in(metadata.Public, 16403, metadata.MaterializedView, "totals", metadata.Version{Depends: []metadata.ID{orders}, Key: []int{0}, Unique: true,
			Columns: []metadata.Column{customer, column("total", table.Decimal.Of())},
			Query:   `select customer, sum(amount) as total from "@16386/5".orders group by customer`}),
		in(metadata.Public, 16409, metadata.Index, "orders_customer", metadata.Version{Columns: columns, Key: []int{1}, Depends: []metadata.ID{orders}}),
		in(shop, 16410, metadata.Source, "Events", metadata.Version{Columns: []metadata.Column{id}}),
		in(shop, 16411, metadata.External, "orders", metadata.Version{Columns: []metadata.Column{id}}),
		in(shop, 16412, metadata.Sink, "export", metadata.Version{Columns: []metadata.Column{id}, Depends: []metadata.ID{orders}}),
	)
	c.Update(orders, func(o *metadata.Object) { o.Comment = "All orders" })
	return pgcatalog.Environment{
		Catalog: c, Databases: []*metadata.Object{{ID: 1, Kind: metadata.Database, Name: "weir"}}, Database: "weir", User: "ada", ProcessID: 7,
		SearchPath: []string{"ada", "public"},
		Settings: func() map[string]string {
			return map[string]string{"server_version": "15.0", "max_index_keys": "32", "search_path": `"$user", public`, "TimeZone": "UTC"}
		},
		Set:  func(_, value string, _ bool) (string, error) { return value, nil },
		Size: func(*metadata.Object) (int64, int64) { return 3, 20 << 10 },
		Streams: func() ([]pgcatalog.Unstored, error) {
			return []pgcatalog.Unstored{{Name: "orders"},
				{Name: "clicks", Columns: func() []table.Column { return []table.Column{{Name: "url", Type: table.Text.Of()}} }}}, nil
		},
	}
}

// database resolves the system relations of a snapshot, and its objects as empty tables.
type database struct{ *pgcatalog.Snapshot }

func (d database) Relation(_ context.Context, _ parse.Place, name []string) (session.Relation, error) {
	schema, last := pgcatalog.CatalogSchema, name[len(name)-1]
	if len(name) > 1 {
		schema = name[len(name)-2]
	}
	if pgcatalog.Has(schema, last) {
		t, err := d.Snapshot.Relation(schema, last)
		return session.Relation{Table: t}, err
	}
	if o := d.Environment.Catalog.In(metadata.Public, last); o != nil {
		return session.Relation{Table: &exec.Stored{Of: table.Schema{Columns: o.TableColumns()}}}, nil
	}
	return session.Relation{}, nil
}

func (database) Catalog(string) *parse.CreateCatalog { return nil }
func (database) Secret(string) (string, error)       { return "", nil }
func (database) CheckPath(parse.Place, string) error { return nil }

// result has a query's column names, and its rows with | between the values.
type result struct {
	columns []table.Column
	lines   []string
}

func (r *result) Begin(columns []table.Column) error { r.columns = columns; return nil }
func (*result) End() error                           { return nil }

func (r *result) Rows(c *table.Chunk) error {
	for i := range c.Len() {
		if c.Chosen != nil {
			i = int(c.Chosen[i])
		}
		values := slices.Repeat([]string{"NULL"}, len(r.columns))
		for j, column := range r.columns {
			if v := &c.Columns[j]; !v.Null(i) {
				values[j] = v.ElementText(column.Type, i)
			}
		}
		r.lines = append(r.lines, strings.Join(values, "|"))
	}
	return nil
}

func run(ctx context.Context, e pgcatalog.Environment, text string) (*result, error) {
	commands, err := parse.ParseCommands(text, nil)
	if err != nil {
		return nil, err
	}
	s, err := session.NewDatabaseSession(session.Options{Runner: local.Runner{}, Parallelism: 1, Database: database{pgcatalog.New(ctx, e)}}, "UTC", true)
	if err != nil {
		return nil, err
	}
	plan, err := s.Compile(ctx, commands[0].(*parse.Query))
	if err != nil {
		return nil, err
	}
	r := &result{}
	return r, s.RunPlan(ctx, plan, r)
}

func query(t *testing.T, e pgcatalog.Environment, text string) *result {
	t.Helper()
	r, err := run(t.Context(), e, text)
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return r
}
