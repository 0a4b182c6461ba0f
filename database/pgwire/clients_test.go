//go:build integration

package pgwire

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// newPostgreSQLDatabase returns the URL of an empty database on the server in WEIR_POSTGRES.
func newPostgreSQLDatabase(t *testing.T) string {
	server := os.Getenv("WEIR_POSTGRES")
	if server == "" {
		t.Fatal("WEIR_POSTGRES is not set; see scripts/postgres/server")
	}
	name := fmt.Sprintf("pgwire_%d", rand.Uint32())
	admin := connect(t, server)
	execute(t, admin, "CREATE DATABASE "+name)
	t.Cleanup(func() { must(admin.Exec(context.WithoutCancel(t.Context()), "DROP DATABASE "+name+" WITH (FORCE)"))(t) })
	u := must(url.Parse(server))(t)
	u.Path = name
	return u.String()
}

// TestPostgreSQLAgrees checks that what the other tests expect of Weir is what PostgreSQL does.
func TestPostgreSQLAgrees(t *testing.T) {
	database := newPostgreSQLDatabase(t)
	testProtocol(t, database)
	testValues(t, database)
	testCopy(t, database)
}

// shop is a database with the objects of testdata/shop.sql.
type shop struct {
	*pgx.Conn
	clients string // the directory of scripts/clients/install
}

// openShop starts a server that requires a password. With WEIR_CLIENTS_ON_POSTGRES it uses PostgreSQL instead, which
// tells a fault of a test from one of Weir.
func openShop(t *testing.T) shop {
	clients := os.Getenv("WEIR_POSTGRES_CLIENTS")
	if clients == "" {
		t.Fatal("WEIR_POSTGRES_CLIENTS is not set; see scripts/clients/install")
	}
	t.Parallel()
	var database string
	if os.Getenv("WEIR_CLIENTS_ON_POSTGRES") != "" {
		database = newPostgreSQLDatabase(t)
	} else {
		database = "postgres://weir:token@" + startServer(t, Options{Authenticate: func(_ context.Context, _, password string) (bool, error) {
			if password != "token" {
				return false, os.ErrPermission
			}
			return false, nil
		}}).address + "/weir"
	}
	s := shop{connect(t, database), clients}
	execute(t, s.Conn, strings.Split(string(must(os.ReadFile("testdata/shop.sql"))(t)), ";")...)
	return s
}

// run runs a client with libpq's environment variables, and returns its output.
func (s shop) run(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c, cmd := s.Config(), exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "PGHOST="+c.Host, fmt.Sprint("PGPORT=", c.Port), "PGUSER="+c.User, "PGPASSWORD="+c.Password,
		"PGDATABASE="+c.Database, "PGCLIENTENCODING=UTF8", "LC_ALL=C.UTF-8", "TZ=Asia/Kolkata", "NODE_PATH="+filepath.Join(s.clients, "node_modules"))
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, cmp.Or(ctx.Err(), err), out)
	}
	return string(out)
}

// script runs a program that asserts its own results, and prints "ok" at its end.
func (s shop) script(t *testing.T, program string, args ...string) {
	t.Helper()
	if out := s.run(t, "", program, args...); out != "ok\n" {
		t.Errorf("the output is not just \"ok\":\n%s", out)
	}
}

func (s shop) expect(t *testing.T, query, want string) {
	t.Helper()
	if got := unload(t, s.Conn, "("+query+")", "CSV"); got != want {
		t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func TestPsql(t *testing.T) {
	got := openShop(t).run(t, "id,customer,amount,placed\r\n4,2,1.00,\r\n", "psql", "-X", "-a", "-A", "-f", "testdata/psql.sql")
	// psql 18 names the kind of relation in the title of a list.
	for _, kind := range []string{"tables", "materialized views", "views", "indexes"} {
		got = strings.ReplaceAll(got, "List of "+kind, "List of relations")
	}
	if want := string(must(os.ReadFile("testdata/psql.out"))(t)); got != want {
		t.Errorf("the output differs from testdata/psql.out:\n%s", got)
	}
}

func TestPgbench(t *testing.T) {
	s := openShop(t)
	pgbench := filepath.Join(s.clients, "pgbench")
	s.run(t, "", pgbench, "-i")
	s.expect(t, "SELECT count(*) FROM pg_indexes WHERE indexname LIKE 'pgbench%pkey'", "3\n")
	for _, mode := range []string{"simple", "prepared"} {
		s.run(t, "", pgbench, "-M", mode, "-c", "3", "-t", "20")
	}
	s.expect(t, "SELECT count(*) FROM pgbench_history", "60\n")
	s.expect(t, "SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(bbalance) FROM pgbench_branches)", "t\n")
}

func TestPgx(t *testing.T) {
	s := openShop(t)
	type row struct {
		B  bool
		I8 int64
		N  float64
		S  string
		Y  []byte
		Tz time.Time
		Iv time.Duration
		Ai []int32
	}
	want := row{true, 1 << 62, -12345.6789, "é'\\", []byte{0, 255}, time.Unix(1_800_000_000, 1000), 90 * time.Minute, []int32{1, 2}}
	for id, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeDescribeExec,
		pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		must(s.Exec(t.Context(), "INSERT INTO every (id, b, i8, n, s, y, tz, iv, ai) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9)", mode,
			id, want.B, want.I8, want.N, want.S, want.Y, want.Tz, want.Iv, want.Ai))(t)
		rows := must(s.Query(t.Context(), "SELECT b, i8, n, s, y, tz, iv, ai FROM every WHERE id = $1", mode, id))(t)
		got := must(pgx.CollectExactlyOneRow(rows, pgx.RowToStructByName[row]))(t)
		got.Tz = got.Tz.Local()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%v: got %v, want %v", mode, got, want)
		}
	}
	check(t, pgx.BeginFunc(t.Context(), s.Conn, func(tx pgx.Tx) error {
		must(tx.CopyFrom(t.Context(), pgx.Identifier{"orders"}, []string{"id", "customer", "amount"}, pgx.CopyFromRows([][]any{{10, 1, 1}, {11, 2, 2}})))(t)
		var batch pgx.Batch
		batch.Queue("UPDATE orders SET amount = amount * $1 WHERE id >= $2", 2, 10)
		batch.Queue("DELETE FROM orders WHERE id = ANY($1)", []int64{1, 3})
		return tx.SendBatch(t.Context(), &batch).Close()
	}))
	check(t, s.Ping(t.Context()))
	execute(t, s.Conn, "REFRESH MATERIALIZED VIEW revenue")
	s.expect(t, "SELECT * FROM revenue ORDER BY name", "Ada,2,6.25\nZoë,1,4.00\n")
}

func TestPythonClients(t *testing.T) {
	for _, client := range []string{"psycopg", "sqlalchemy", "duckdb"} {
		t.Run(client, func(t *testing.T) {
			s := openShop(t)
			s.script(t, filepath.Join(s.clients, "venv/bin/python"), "testdata/with_"+client+".py")
		})
	}
}

func TestNodePostgres(t *testing.T) { openShop(t).script(t, "node", "testdata/with_node.js") }

func TestJDBC(t *testing.T) {
	s := openShop(t)
	c := s.Config()
	s.script(t, "java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(s.clients, "lib/*"), "testdata/WithJdbc.java",
		fmt.Sprintf("jdbc:postgresql://%s:%d/%s?user=%s&password=%s", c.Host, c.Port, c.Database, c.User, c.Password))
}

func TestDbt(t *testing.T) {
	s, project := openShop(t), t.TempDir()
	check(t, os.CopyFS(project, os.DirFS("testdata/dbt")))
	dbt := func(args ...string) string {
		t.Helper()
		return s.run(t, "", filepath.Join(s.clients, "venv/bin/dbt"),
			append(args, "--project-dir", project, "--profiles-dir", project)...)
	}
	for i, args := range [][]string{{"build"}, {"build"}, {"build", "--full-refresh"}} {
		execute(t, s.Conn, fmt.Sprintf("INSERT INTO orders VALUES (%d, 2, 1, NULL)", 10+i))
		if out := dbt(args...); !strings.Contains(out, "PASS=9 WARN=0 ERROR=0 SKIP=0") {
			t.Fatalf("run %d:\n%s", i+1, out)
		}
		s.expect(t, "SELECT * FROM analytics.sales_by_country", fmt.Sprintf("DE,%d.75\n", 114+i))
		s.expect(t, "SELECT * FROM analytics.sales_by_region", fmt.Sprintf("Europe,%d.75\n", 114+i))
		s.expect(t, "SELECT orders FROM analytics.orders_by_buyer WHERE customer = 2", fmt.Sprintln(2+i))
		s.expect(t, "SELECT tablename FROM pg_indexes WHERE schemaname = 'analytics' ORDER BY 1", "orders_by_buyer\nsales_by_region\n")
	}
	dbt("docs", "generate", "--no-compile")
	if catalog := must(os.ReadFile(filepath.Join(project, "target/catalog.json")))(t); !strings.Contains(string(catalog), `"numeric(10,2)"`) {
		t.Errorf("dbt's catalog lacks the type of a column:\n%s", catalog)
	}
}
