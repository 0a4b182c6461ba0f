//go:build integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func groupSchema(t *testing.T, s server) dbtest.Schema {
	created := newSchema(t, "")
	return dbtest.Schema{Name: created.name, Killed: postgres.ErrKilled, Do: func(sql string) { created.do(sql) },
		Ask: func(sql string) []string {
			rows, _ := created.conn.Query(t.Context(), sql)
			values, err := pgx.CollectRows(rows, pgx.RowTo[string])
			must(t, err)
			return values
		},
		Sink: func(table string, step func(string) error) operator.Sink[flow.Change[dbtest.Pair]] {
			return postgres.ChangeSink[dbtest.Pair](s.url, created.name+"."+table, postgres.Key("id"), postgres.Step(step))
		}}
}

func TestCommitGroup(t *testing.T) {
	dbtest.CheckCommitGroup(t, func(t *testing.T) dbtest.Schema { return groupSchema(t, servers(t)["pooled"]) })
}

func TestCommitGroupDefersCycle(t *testing.T) {
	g := dbtest.NewGroup(t, groupSchema(t, servers(t)["direct"]), `CREATE TABLE a (id int PRIMARY KEY, v int);
		CREATE TABLE b (id int PRIMARY KEY, v int REFERENCES a DEFERRABLE); ALTER TABLE a ADD FOREIGN KEY (v) REFERENCES b`, "a", "b")
	must(t, g.Commit("1=1", "1=1"))
	must(t, g.Commit("-1 2=2", "-1 2=2"))
	err := g.Commit("3=3", "3=4")
	if err == nil || !strings.Contains(err.Error(), `on table "b" violates foreign key`) {
		t.Fatalf("got %v", err)
	}
	_, skip, _ := strings.Cut(err.Error(), ", run ")
	g.Do(strings.Replace(skip, `"weir_epochs"`, "public.weir_epochs", 1))
	must(t, g.Commit("5=5", "5=5"))
	g.Expect("2=2 5=5; 2=2 5=5", "a", "b")
}

// A sink that casts its values does so in UTC, which must not affect the next table.
func TestCommitGroupRestoresTimeZone(t *testing.T) {
	s := servers(t)["direct"]
	s.url += "?TimeZone=Asia/Tokyo"
	g := dbtest.NewGroup(t, groupSchema(t, s), `CREATE TABLE a (id text PRIMARY KEY, v text, zone text DEFAULT current_setting('TimeZone'));
		CREATE TABLE b (LIKE a INCLUDING ALL); ALTER TABLE a ALTER v TYPE timestamptz USING NULL`, "a", "b")
	must(t, g.Commit("1=2026-01-02", "1=1"))
	if zones := strings.Join(g.Ask("SELECT zone FROM a UNION ALL SELECT zone FROM b"), " "); zones != "UTC Asia/Tokyo" {
		t.Errorf("the tables were written in the time zones %s", zones)
	}
}

func TestCommitGroupMembers(t *testing.T) {
	const url = "postgres://u:secret@db/shop"
	group := func(url string, opts ...postgres.Option) string {
		c, err := postgres.Sink[pair](url, "t", opts...).Committer(&operator.CommitterContext{})
		must(t, err)
		return c.(commitgroup.Committer).CommitGroup()
	}
	if group(url) != group("postgresql://u:other@db:5432/shop") || strings.Contains(group(url), "secret") {
		t.Errorf("the group is %s", group(url))
	}
	for _, other := range []string{group(url + "2"), group(url + "?search_path=s"), group(url + "?sslmode=verify-full"),
		group("postgres://v@db/shop"), group(url, postgres.EpochTable("markers"))} {
		if other == group(url) {
			t.Errorf("different targets form the group %s", other)
		}
	}
}

// TestManySinks runs a job as a user who may have few connections. The server validates the values of the domain.
func TestManySinks(t *testing.T) {
	const sinks = 40
	s := newSchema(t, "CREATE DOMAIN short AS text CHECK (length(VALUE) < 9); CREATE ROLE $name LOGIN PASSWORD 'few' CONNECTION LIMIT 10")
	defer s.do("DROP OWNED BY $name; DROP ROLE $name")
	url := strings.Replace(s.url, "weir:weir", s.name+":few", 1)
	var versions []string
	for i := range sinks {
		s.do(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, v short); INSERT INTO t%[1]d VALUES (9, 'stale')", i))
		versions = append(versions, fmt.Sprintf("SELECT xmin::text, id FROM t%d", i))
	}
	s.do("GRANT ALL ON SCHEMA $name TO $name; GRANT ALL ON ALL TABLES IN SCHEMA $name TO $name")
	p := sdk.New("many " + s.name)
	changes := sdk.Read(p, slice.Splits([]sdk.Change[textPair]{{Row: textPair{"1", "a"}}, {Row: textPair{"2", "b"}}}))
	for i := range sinks {
		sdk.Write(changes, postgres.ChangeSink[textPair](url, fmt.Sprint("t", i), postgres.Key("id"), postgres.DeleteStaleRows()))
	}
	must(t, run.Run(t.Context(), p, run.Options{Parallelism: 2}))
	all := "(" + strings.Join(versions, " UNION ALL ") + ") AS rows"
	if rows, transactions := s.count(all), s.count("(SELECT DISTINCT xmin FROM "+all+") AS ids"); rows != 2*sinks || transactions != 1 {
		t.Errorf("%d transactions have left %d rows", transactions, rows)
	}
}

// The failure of a group names the sink whose table is the cause, both at the start and at a commit.
func TestFailureNamesSink(t *testing.T) {
	s := newSchema(t, "CREATE TABLE a (id int, v int); CREATE TABLE b (id int, v int CHECK (v > 1))")
	for table, want := range map[string]string{"b": "violates check constraint", "missing": "the table does not exist"} {
		p := sdk.New("failing " + s.name)
		rows := sdk.Read(p, slice.Of(textPair{"1", "1"}))
		sdk.Write(rows, postgres.Sink[textPair](s.url, "a"), sdk.Name("first"))
		sdk.Write(rows, postgres.Sink[textPair](s.url, table), sdk.Name("second"))
		err := run.Run(t.Context(), p, run.Options{})
		if err == nil || flow.FailureOf(err).Name != "second" || !strings.Contains(err.Error(), want) || s.count("a") > 0 {
			t.Errorf("got %v and %d rows, want %q", err, s.count("a"), want)
		}
	}
}
