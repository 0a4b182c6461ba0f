//go:build integration

package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5"
	goredis "github.com/redis/go-redis/v9"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/hive"
	"github.com/weirflow/weir/connector/hudi"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/redis"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

func withServers() Session {
	return Session{Options: Options{Parallelism: 2, Drivers: []connector.Driver{iceberg.Driver(), delta.Driver(), postgres.Driver(), postgres.ChangeDriver(),
		mysql.Driver(), mysql.ChangeDriver(), redis.Driver(), opensearch.Driver(), hive.Driver(), hudi.Driver()}}}
}

// gives wants rows of a text, or an error with what stands behind "error: ".
func gives(t *testing.T, text string, want ...string) {
	t.Helper()
	got, err := ask(t, text, withServers())
	if len(want) == 1 && strings.HasPrefix(want[0], "error: ") {
		if err == nil || !strings.Contains(err.Error(), want[0][len("error: "):]) {
			t.Errorf("%s\ngives %q, %v; want %s", text, got, err, want[0])
		}
	} else if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s\n%v\n%s", text, err, difference(got, want))
	}
}

func neighbour(t *testing.T, name string) string {
	t.Helper()
	if os.Getenv(name) == "" {
		t.Fatalf("%s is not set; make integration sets it", name)
	}
	return os.Getenv(name)
}

// TestLakes reads what pyiceberg and deltalake have written, with rows that were deleted and columns that were added, widened and renamed.
func TestLakes(t *testing.T) {
	dir := t.TempDir()
	python(t, "testdata/lake.py", dir)
	b, err := os.ReadFile(filepath.Join(dir, "iceberg.txt"))
	if err != nil {
		t.Fatal(err)
	}
	metadata, snapshot, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
	// These tables have widened, added and renamed columns, and decimals.
	for path, d := range map[string]connector.Driver{metadata: iceberg.Driver(), dir + "/delta": delta.Driver()} {
		opened, err := d.Open(t.Context(), connector.Define("t", table.Schema{}, map[string]string{"path": path}))
		if err != nil {
			t.Fatal(err)
		}
		scantest.Check(t, connector.ProviderOf(opened), scantest.Options{})
	}
	gives(t, "SELECT * FROM '"+dir+"/delta'", "error: is a Delta Lake table")
	for name, c := range map[string]struct{ path, first, city string }{
		"iceberg": {metadata, "snapshot = '" + snapshot + "'", "town"},
		"delta":   {filepath.Join(dir, "delta"), "version = '0'", "city"},
	} {
		t.Run(name, func(t *testing.T) {
			with := fmt.Sprintf("WITH (connector = '%s', path = '%s'", name, c.path)
			now := "CREATE TABLE t " + with + "); "
			gives(t, now+"SELECT id, day, "+c.city+", price, share, at, note FROM t ORDER BY id",
				"1|2026-05-02|c/1|0.25|0.5|2026-05-01 01:00:00+00|NULL",
				"3|2026-05-02|NULL|0.75|1.5|2026-05-01 03:00:00+00|NULL",
				"4|2026-05-01|c/0|1.00|2|2026-05-01 04:00:00+00|NULL",
				"5|2026-05-02|c/1|1.25|2.5|2026-05-01 05:00:00+00|new")
			gives(t, now+"SELECT count(*) FROM t", "4")
			gives(t, "CREATE TABLE t (id text, price double precision) "+with+"); SELECT id || '!', price FROM t WHERE id = '4'", "4!|1")
			gives(t, "CREATE TABLE t "+with+", "+c.first+"); SELECT sum(id), count(city) FROM t", "10|3")
			gives(t, "CREATE TABLE t "+with+", at = '2001-01-01'); TABLE t", "error: 2001-01-01")
			gives(t, "CREATE TABLE t "+with+", at = 'noon'); TABLE t", "error: must be a timestamp")
			gives(t, "CREATE TABLE t "+with+", folow = '1 s'); TABLE t", "error: is not an option")
		})
	}
}

// TestLakesWritten has Weir and others read tables that INSERT has made, and appended to.
func TestLakesWritten(t *testing.T) {
	dir := t.TempDir()
	for name, by := range map[string]string{"iceberg": "city, day( at ),bucket(id, 4)", "delta": "city, at"} {
		with := fmt.Sprintf(" WITH (connector = '%s', path = '%s/%[1]s', 'partition-by' = '%[3]s'); ", name, dir, by)
		table := "CREATE TABLE t (id bigint, small smallint, city text, day date, at timestamptz, little numeric(5,2), price numeric(12,2), wide numeric(27,4))" + with
		gives(t, table+"INSERT INTO t VALUES (1, -3, 'a/b', '1969-07-20', '2026-05-06 05:00+00', -1.25, 1234567890.12, -12345678901234567890123.4567)")
		gives(t, table+"INSERT INTO t VALUES (2, 4, 'c', '2026-01-01', '2026-05-07 05:00+00', 1, 2, 3); INSERT INTO t (id) VALUES (3); SELECT * FROM t ORDER BY id",
			"1|-3|a/b|1969-07-20|2026-05-06 05:00:00+00|-1.25|1234567890.12|-12345678901234567890123.4567",
			"2|4|c|2026-01-01|2026-05-07 05:00:00+00|1.00|2.00|3.0000", "3|NULL|NULL|NULL|NULL|NULL|NULL|NULL")
		gives(t, "CREATE TABLE t (id bigint, city text, at timestamptz, wide numeric)"+with+"INSERT INTO t (id) VALUES (1)", "error: numeric(18,2)")
		gives(t, "CREATE TABLE t (id int, city text, at timestamptz)"+with+"INSERT INTO t (id) VALUES (1)", `error: has the column "id" of type`)
	}
	python(t, "testdata/lakes_written.py", dir)

	counts := fmt.Sprintf(`CREATE TABLE t (day date PRIMARY KEY, n bigint) WITH (connector = 'iceberg', path = '%s/counts', 'partition-by' = 'month(day)'); `, dir)
	gives(t, counts+"INSERT INTO t VALUES ('2026-01-01', 1), ('2026-02-01', 2); INSERT INTO t VALUES ('2026-02-01', 3); SELECT * FROM t ORDER BY 1", "2026-01-01|1", "2026-02-01|3")
	positions := strings.Replace(counts, "/counts'", "/positions', 'delete-files' = 'position'", 1)
	gives(t, positions+"INSERT INTO t SELECT DATE '2026-01-01' + n::int, n FROM generate_series(0, 39) s (n); "+
		"INSERT INTO t VALUES ('2026-01-02', -1), ('2026-02-01', -2), ('2026-02-02', -3), ('2026-02-03', -4)")
	python(t, "-c", "import glob, sys; from pyiceberg.table import StaticTable; "+
		"t = StaticTable.from_metadata(max(glob.glob(sys.argv[1] + '/metadata/*.metadata.json'))); "+
		"n = t.scan().to_arrow()['n'].to_pylist(); "+
		"assert sorted(n) == sorted({*range(-4, 40)} - {1, 31, 32, 33}), n; "+
		"kinds = t.inspect.delete_files()['content'].to_pylist(); assert set(kinds) == {1}, kinds", dir+"/positions")
	s := withServers()
	s.Parallelism = 2 // Both read rows of the same key.
	if _, err := ask(t, counts+"CREATE TABLE few (n int); "+strings.Repeat("INSERT INTO few VALUES (1); ", 8)+"INSERT INTO t SELECT DATE '2026-03-01', n FROM few", s); err != nil {
		t.Fatal(err)
	}
	gives(t, counts+"SELECT n FROM t WHERE day = '2026-03-01'", "1")
	s = withServers()
	s.testing.endless = true
	if _, err := ask(t, counts+"INSERT INTO t SELECT DATE '2026-01-01', count(*) FROM 'testdata/people.csv'", s); err != nil {
		t.Fatal(err)
	}
	gives(t, counts+"SELECT n = (SELECT count(*) FROM 'testdata/people.csv') FROM t WHERE day = '2026-01-01'", "true")
}

// TestWrittenForDuckDB has another reader find the values that were written, also by what the files say of their least and greatest ones.
func TestWrittenForDuckDB(t *testing.T) {
	dir := t.TempDir()
	gives(t, writtenAs("parquet", dir+"/parquet")+writtenAs("csv", dir+"/csv"))
	python(t, "testdata/written.py", dir)
}

// database is a server in which tests make tables.
type database struct {
	connector, url string
	all            string // has a column of each type
	do             func(statement string)
	// followed prepares a table whose changes are read, and returns the options for it.
	followed func(table string) string
}

func databases(t *testing.T, test func(*testing.T, database)) {
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		d := database{connector: "postgres", url: neighbour(t, "WEIR_POSTGRES"),
			all: "id int PRIMARY KEY, yes boolean, small smallint, big bigint, f real, d float8, n numeric(12,2), s varchar(20), b bytea, day date, clock time, ts timestamp, at timestamptz, j jsonb"}
		conn, err := pgx.Connect(t.Context(), d.url)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		d.do = func(statement string) {
			if _, err := conn.Exec(context.Background(), statement); err != nil {
				t.Errorf("%s: %v", statement, err)
			}
		}
		d.followed = func(table string) string {
			gives(t, fmt.Sprintf("CREATE TABLE t WITH (connector = 'postgres-cdc', url = '%s', table = '%s', slot = '%[2]s'); TABLE t", d.url, table), "error: REPLICA IDENTITY FULL")
			d.do("ALTER TABLE " + table + " REPLICA IDENTITY FULL")
			t.Cleanup(func() {
				d.do("SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = '" + table + "' AND active")
				d.do("SELECT pg_drop_replication_slot('" + table + "'); DROP PUBLICATION " + table)
			})
			return ", slot = '" + table + "'"
		}
		test(t, d)
	})
	for _, text := range strings.Fields(neighbour(t, "WEIR_MYSQL")) {
		t.Run("mysql", func(t *testing.T) {
			t.Parallel()
			u, err := url.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			password, _ := u.User.Password()
			conn, err := client.Connect(u.Host, u.User.Username(), password, u.Path[1:])
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			test(t, database{connector: "mysql", url: text, followed: func(string) string { return "" },
				all: "id int PRIMARY KEY, yes boolean, small smallint, big bigint, f float, d double, n decimal(12,2), s varchar(20), b blob, day date, clock time(6), ts datetime(6), at timestamp(6) NULL, j json",
				do: func(statement string) {
					if _, err := conn.Execute(statement); err != nil {
						t.Errorf("%s: %v", statement, err)
					}
				}})
		})
	}
}

// table makes one, and returns its name and the options that name it.
func (d database) table(t *testing.T, columns string) (name, options string) {
	name = fmt.Sprintf("sql_%d", time.Now().UnixNano())
	d.do("CREATE TABLE " + name + " (" + columns + ")")
	t.Cleanup(func() { d.do("DROP TABLE " + name) })
	return name, fmt.Sprintf("url = '%s', table = '%s'", d.url, name)
}

// TestDatabases writes values of all types, and reads them by the same definition and by the server's.
func TestDatabases(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		_, options := d.table(t, d.all)
		with := "WITH (connector = '" + d.connector + "', " + options + "); "
		defined := `CREATE TABLE t (id int, yes boolean, small smallint, big bigint, f real, d double precision, n numeric(12,2), s text, b bytea, day date, clock time, ts timestamp,
			at timestamptz, j jsonb, PRIMARY KEY (id) NOT ENFORCED) ` + with
		gives(t, defined+`INSERT INTO t (id, s) VALUES (1, 'replaced'), (2, NULL);
			INSERT INTO t VALUES (1, true, -3, 9007199254740993, 0.5, 1e-300, -12.5, 'it''s ü', '\x00ff', '1969-07-20', '20:17:40.5', '1969-07-20 20:17:40.000001', '2026-05-06 07:00+02', '[1]');
			INSERT INTO t (id, yes, s, b) VALUES (3, false, '', '');
			SELECT * FROM t ORDER BY id`,
			`1|true|-3|9007199254740993|0.5|1e-300|-12.50|it's ü|\x00ff|1969-07-20|20:17:40.5|1969-07-20 20:17:40.000001|2026-05-06 05:00:00+00|[1]`,
			"2"+strings.Repeat("|NULL", 13), `3|false|NULL|NULL|NULL|NULL|NULL|''|\x|NULL|NULL|NULL|NULL|NULL`)
		gives(t, "CREATE TABLE t "+with+"SELECT big + small, n * 2, length(b), day + 1, ts, at, clock::text, j::jsonb->>0 FROM t WHERE id = 1",
			"9007199254740990|-25.00|2|1969-07-21|1969-07-20 20:17:40.000001|2026-05-06 05:00:00+00|20:17:40.5|1")
		gives(t, "CREATE TABLE t "+with+"SELECT count(*) FROM t", "3")
		if d.connector == "postgres" {
			_, options := d.table(t, "texts text[], numbers numeric[], span interval, id uuid")
			with := "WITH (connector = 'postgres', " + options + "); "
			gives(t, "CREATE TABLE t (texts text[], numbers numeric[], span interval, id uuid) "+with+
				`INSERT INTO t VALUES (ARRAY['a "b"', NULL, 'NULL'], '{1.50}', '1 month -2 hours', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'), ('{}', NULL, NULL, NULL);
				CREATE TABLE found `+with+"SELECT * FROM found ORDER BY id",
				`{"a \"b\"",NULL,"NULL"}|{1.50}|1 mon -02:00:00|a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11`, "{}|NULL|NULL|NULL")
		}
		gives(t, "CREATE TABLE t (big int) "+with+"TABLE t", "error: 9007199254740993")
		gives(t, "CREATE TABLE t (nothing int) "+with+"TABLE t", "error: nothing")
		gives(t, "CREATE TABLE t "+with+"INSERT INTO t VALUES (1)", "error: is defined without columns")
		gives(t, "CREATE TABLE absent WITH (connector = '"+d.connector+"', url = '"+d.url+"'); TABLE absent", "error: does not exist")
	})
}

// TestFollowed keeps totals of a table whose rows change, in a table of the database, in Redis and in OpenSearch.
func TestFollowed(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		totals, options := d.table(t, "shop varchar(10) PRIMARY KEY, cents bigint")
		config, err := goredis.ParseURL(neighbour(t, "WEIR_REDIS"))
		if err != nil {
			t.Fatal(err)
		}
		keys := goredis.NewClient(config)
		defer keys.Close()
		index := neighbour(t, "WEIR_OPENSEARCH") + "/" + totals
		for _, to := range []struct {
			with string
			// has tells whether the total of a shop is there; one that is "" must not be.
			has func(shop, cents string) bool
		}{
			{"connector = '" + d.connector + "', " + options, func(shop, cents string) bool {
				got, err := ask(t, "CREATE TABLE t WITH (connector = '"+d.connector+"', "+options+"); SELECT cents FROM t WHERE shop = '"+shop+"'", withServers())
				return err == nil && strings.Join(got, " ") == cents
			}},
			{"connector = 'redis', url = '" + os.Getenv("WEIR_REDIS") + "', 'key-prefix' = '" + totals + "/'", func(shop, cents string) bool {
				got, err := keys.Get(t.Context(), totals+"/"+shop).Result()
				return cents == "" && errors.Is(err, goredis.Nil) || got == `{"shop":"`+shop+`","cents":`+cents+"}"
			}},
			{"connector = 'opensearch', url = '" + os.Getenv("WEIR_OPENSEARCH") + "', index = '" + totals + "'", func(shop, cents string) bool {
				r, err := http.Get(index + "/_source/" + shop)
				if err != nil {
					return false
				}
				defer r.Body.Close()
				got, _ := io.ReadAll(r.Body)
				return cents == "" && r.StatusCode == http.StatusNotFound || string(got) == `{"shop":"`+shop+`","cents":`+cents+"}"
			}},
		} {
			orders, from := d.table(t, "id int PRIMARY KEY, shop varchar(10), cents int")
			d.do("INSERT INTO " + orders + " VALUES (1, 'a', 10), (2, 'a', 20), (3, 'b', 5), (4, 'c', 1)")
			source := "CREATE TABLE orders WITH (connector = '" + d.connector + "-cdc', " + from + d.followed(orders) + "); "
			const insert = "); INSERT INTO totals SELECT shop, sum(cents) FROM orders WHERE id IN (SELECT id FROM orders) GROUP BY shop" // from one slot
			gives(t, source+"CREATE TABLE totals (shop text, cents bigint) WITH ("+to.with+insert, "error: has no primary key")
			statements, err := parse.Parse(source + "CREATE TABLE totals (shop text, cents bigint, PRIMARY KEY (shop) NOT ENFORCED) WITH (" + to.with + insert)
			if err != nil {
				t.Fatal(err)
			}
			state := t.TempDir()
			// until runs the job, which goes on where it was, up to these totals of a, b and c.
			until := func(a, b, c string) {
				t.Helper()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				ended := make(chan error, 1)
				go func() {
					defer cancel()
					s := withServers()
					s.State = state
					var err error
					for i := 0; i < len(statements) && err == nil; i++ {
						err = s.Run(ctx, statements[i], nil)
					}
					ended <- err
				}()
				tick := time.NewTicker(100 * time.Millisecond)
				defer tick.Stop()
				for !to.has("a", a) || !to.has("b", b) || !to.has("c", c) {
					select {
					case err := <-ended:
						t.Fatalf("%s: the totals are not %q, %q and %q: %v", to.with, a, b, c, err)
					case <-tick.C:
					}
				}
				cancel()
				<-ended
			}
			until("30", "5", "1")
			d.do("UPDATE " + orders + " SET shop = 'b' WHERE id = 1")
			d.do("DELETE FROM " + orders + " WHERE id = 4")
			d.do("INSERT INTO " + orders + " VALUES (5, 'a', 100)")
			until("120", "15", "")
		}
	})
}

func TestLookupInDatabases(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		const partial = "'lookup.cache' = 'PARTIAL', 'lookup.partial-cache.expire-after-write' = '1 h'"
		name, options := d.table(t, "id int, s varchar(9), n int")
		options = "connector = '" + d.connector + "', " + options
		gives(t, "CREATE TABLE d (id int, s text, n int) WITH ("+options+"); INSERT INTO d "+dimensionRows)
		for _, cache := range []string{"'lookup.cache' = 'NONE'", partial + ", 'lookup.partial-cache.max-rows' = '20'", reloadEvery + "'1 h'"} {
			checkLookups(t, options+", "+cache, withServers().Drivers...)
		}
		flink := regexp.MustCompile(`connector = '\w+'(.*)'(\w+)://(\w+):?(\w*)@([^']*)'`).
			ReplaceAllString(options, "connector = 'jdbc'$1'jdbc:$2://$5', username = '$3', password = '$4'")
		if flink == options {
			t.Fatalf("%s has no URL", options)
		}
		checkLookups(t, strings.Replace(flink, "jdbc:postgres:", "jdbc:postgresql:", 1), withServers().Drivers...)
		if d.connector == "postgres" {
			const id = "123e4567-e89b-12d3-a456-426614174000"
			_, uuids := d.table(t, "id uuid")
			gives(t, "CREATE TABLE u (id text) WITH (connector = 'postgres', "+uuids+"); INSERT INTO u VALUES ('"+id+"');"+
				"SELECT * FROM u WHERE id IN ('x', '"+id+"'); SELECT * FROM u WHERE id = '"+strings.ToUpper(id)+"'", id)
		}
		j := newLiveJob(t)
		j.sources = withServers().Drivers
		j.start(j.source("e", "n int")+"CREATE TABLE d WITH ("+options+", 'lookup.cache' = 'NONE'); CREATE TABLE cached WITH ("+partial+") LIKE d;"+
			appending("a text, b text")+`SELECT d.s, cached.s FROM e JOIN d FOR SYSTEM_TIME AS OF proctime() ON e.n = d.n
			JOIN cached FOR SYSTEM_TIME AS OF proctime() ON e.n = cached.n`, 1)
		j.add("e", `{"n":1}`)
		j.await("ü1|ü1")
		d.do("ALTER TABLE " + name + " ADD COLUMN added int") // An idle lookup must hold no lock.
		d.do("UPDATE " + name + " SET s = 'new'")
		j.add("e", `{"n":1}`)
		j.await("ü1|ü1", "new|ü1")
	})
}

// A char(n) compares as it does on its server, in filters and in each kind of join.
func TestCharPadding(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		name, options := d.table(t, "code char(3) PRIMARY KEY, wide char(5)")
		d.do("INSERT INTO " + name + " VALUES ('a', 'a'), (' b', ''), ('ccc', 'a')")
		define := func(more string) string {
			return "CREATE TABLE p WITH (connector = '" + d.connector + "', " + options + more + ");"
		}
		gives(t, define("")+"SELECT code || '.' FROM p WHERE code IN ('a', ' b') ORDER BY 1", " b.", "a.")
		gives(t, define("")+"SELECT count(*) FROM p WHERE code <> 'a'; SELECT count(*) FROM p JOIN p q ON p.code = q.wide", "2", "2")
		j := newLiveJob(t)
		j.sources = withServers().Drivers
		j.start(j.source("e", "code text")+define(", 'lookup.cache' = 'NONE'")+appending("wide text")+
			"SELECT wide FROM e JOIN p FOR SYSTEM_TIME AS OF proctime() USING (code)", 1)
		j.add("e", `{"code":"a"}`)
		j.await("a")
		if d.connector == "postgres" {
			kept := strings.Replace(define(", 'char-padding' = 'keep'"), "WITH", "(code text, wide text) WITH", 1)
			gives(t, kept+"INSERT INTO p VALUES ('d', 'e'); SELECT wide || '.' FROM p WHERE code = 'd  '", "e    .")
			gives(t, define(", 'char-padding' = 'yes'")+"TABLE p", "error: must be 'trim' or 'keep'")
			checkResumedPadding(t, d, "keep", "trim", "  ") // This is also the position of a release without the option.
			checkResumedPadding(t, d, "trim", "keep", "")
		}
	})
}

// checkResumedPadding checks that a CDC job retracts the rows of its snapshot after 'char-padding' has changed.
func checkResumedPadding(t *testing.T, d database, before, after, padding string) {
	name, options := d.table(t, "code char(3) PRIMARY KEY")
	d.do("INSERT INTO " + name + " VALUES ('a')")
	job := "CREATE TABLE p WITH (connector = 'postgres-cdc', 'char-padding' = '%s', " + options + d.followed(name) + ");" +
		updating("code text") + "TABLE p"
	j := newLiveJob(t)
	j.sources, j.configure = withServers().Drivers, func(s *Session) { s.SayJobLog = true }
	j.start(fmt.Sprintf(job, before), 1)
	j.await("a" + padding)
	j.start(fmt.Sprintf(job, after), 1)
	d.do("UPDATE " + name + " SET code = 'b'")
	j.await("b" + padding)
	j.stop()
	if !strings.Contains(strings.Join(j.notes, "\n"), "set 'char-padding' = '"+before+"'") {
		t.Errorf("the notices are %q", j.notes)
	}
}
