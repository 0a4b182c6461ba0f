package database

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/table"
)

func TestModifications(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`CREATE TABLE t (a int, b text, c numeric(6,2) DEFAULT 2.5, d timestamptz DEFAULT now(), PRIMARY KEY (b, a)); CREATE TABLE bag (x int, y text)`)
	c.want("INSERT INTO t VALUES (1, 'x'), (-2, 'x'), (1 + 2, upper('y')) RETURNING a, b, c, d = now()", "-2|x|2.50|true", "1|x|2.50|true", "3|Y|2.50|true")
	c.want("INSERT INTO t (b, a, c) VALUES ('z', '4', DEFAULT), ('z', 5.4, 1.005) RETURNING a, c", "4|2.50", "5|1.01")
	if e := c.fails("INSERT INTO t VALUES (1, 'x')", "23505", "t_pkey"); e.Detail != "Key (b, a)=(x, 1) already exists." {
		t.Error(e.Detail)
	}
	c.fails("INSERT INTO t VALUES (9, 'x'), (9, 'x')", "23505", "(x, 9)")
	c.fails("INSERT INTO t VALUES (NULL, 'x')", "23502", `column "a"`)
	c.fails("INSERT INTO t VALUES ('one', 'x')", "22P02", "one")
	c.fails("UPDATE t SET a = 4 WHERE b = 'z'", "23505", "(z, 4)")
	c.want("UPDATE t SET a = a + 1 WHERE b = 'z'", "UPDATE 2")
	c.want("INSERT INTO t VALUES (1, 'x', 7), (7, 'x', 7) ON CONFLICT DO NOTHING", "INSERT 0 1")
	c.want("INSERT INTO t VALUES (1, 'x', 1), (7, 'x', 1), (8, 'x', 1) ON CONFLICT (a, b) DO UPDATE SET c = t.c + excluded.c WHERE t.c < 5 RETURNING a, c",
		"1|3.50", "8|1.00")
	c.fails("INSERT INTO t VALUES (1, 'x'), (1, 'x') ON CONFLICT (a, b) DO UPDATE SET c = 0", "21000", "second time")
	c.want("INSERT INTO bag VALUES (1, NULL), (1, NULL), (NULL, NULL), (5, 'five')", "INSERT 0 4")
	c.want("UPDATE bag SET y = t.b FROM t, (VALUES (1), (2)) twice WHERE t.a = bag.x AND t.a = 1", "UPDATE 2")
	c.want("DELETE FROM bag b USING t WHERE t.a = b.x AND t.b = 'z' RETURNING y", "five")
	c.want("TABLE bag", "1|x", "1|x", "null|null")
	c.want("WITH big AS (SELECT a FROM t WHERE a > 6) INSERT INTO bag SELECT a FROM big", "INSERT 0 2")
	c.want("TRUNCATE bag, t", "TRUNCATE TABLE")
	c.want("SELECT (SELECT count(*) FROM bag), (SELECT count(*) FROM t)", "0|0")
}

func TestTransactions(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, other := s.connect(), s.connect()
	c.exec("CREATE TABLE t (k int PRIMARY KEY, v int); CREATE MATERIALIZED VIEW total AS SELECT sum(v) AS v FROM t; INSERT INTO t VALUES (1, 1)")
	c.exec("BEGIN; INSERT INTO t VALUES (2, 2); UPDATE t SET v = v * 10; SAVEPOINT s; DELETE FROM t; CREATE TABLE u (x int)")
	c.fails("SELECT 1 / count(*) FROM t", "22012", "zero")
	c.fails("SELECT 1", "25P02", "aborted")
	c.exec("ROLLBACK TO s")
	c.want("SELECT t.*, total.v FROM t, total", "1|10|30", "2|20|30")
	other.want("TABLE total", "1")
	other.exec("BEGIN READ ONLY; SELECT 1")
	c.want("COMMIT", "COMMIT")
	c.fails("TABLE u", "42P01", "u")
	other.want("SELECT * FROM t, total", "1|1|1")
	other.fails("DELETE FROM t", "25006", "read-only")
	other.want("COMMIT", "ROLLBACK")

	c.fails("INSERT INTO t VALUES (3, 3); SET application_name = 'x'; SELECT 1 / 0", "22012", "zero")
	c.want("SELECT count(*) FROM t", "2")
	c.want("SHOW application_name", "")

	other.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t")
	c.exec("UPDATE t SET v = 0 WHERE k = 1")
	other.fails("UPDATE t SET v = 1", "40001", "concurrent")
	other.exec("ROLLBACK; BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t SELECT 4, v FROM total")
	c.exec("INSERT INTO t VALUES (5, 5)")
	other.fails("COMMIT", "40001", "concurrent")
	other.exec("BEGIN; INSERT INTO t VALUES (6, 0)")
	c.exec("INSERT INTO t VALUES (6, 1)")
	other.fails("COMMIT", "23505", "(6)")
}

func TestLocks(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	a, b := s.connect(), s.connect()
	a.exec("CREATE TABLE t (v int); CREATE TABLE u (v int); INSERT INTO t VALUES (0)")
	a.exec("BEGIN; DELETE FROM t WHERE false")
	b.fails("SET lock_timeout = 10; DELETE FROM t", "55P03", "lock timeout")
	b.exec("BEGIN; DELETE FROM u")
	failures := make(chan error, 2)
	for c, name := range map[*testConn]string{a: "u", b: "t"} {
		go func() {
			_, err := c.try(t.Context(), "DELETE FROM "+name+" WHERE false")
			_, _ = c.try(t.Context(), "ROLLBACK")
			failures <- err
		}()
	}
	if first, second := <-failures, <-failures; first == nil == (second == nil) || !strings.Contains(fmt.Sprint(first, second), "deadlock") {
		t.Errorf("got %v and %v, want one deadlock", first, second)
	}
	var all sync.WaitGroup
	for range 8 {
		c := s.connect()
		all.Go(func() {
			for range 20 {
				if _, err := c.try(t.Context(), "UPDATE t SET v = v + 1; INSERT INTO u VALUES (1)"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	a.want("SELECT v, (SELECT count(*) FROM u) FROM t", "160|160")
}

func TestLargeTransactions(t *testing.T) {
	s := newTestServer(t, func(o *Options) { o.testing.partBytes = 1 << 20 })
	c := s.connect()
	c.exec("CREATE TABLE t (k int PRIMARY KEY, pad text); CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, sum(k) AS k FROM t")
	c.exec("INSERT INTO t SELECT n, repeat('x', 1000) FROM generate_series(1, 40000) n")
	c.fails("INSERT INTO t SELECT n, '' FROM generate_series(40000, 60000) n", "23505", "(40000)")
	c.want("BEGIN; UPDATE t SET k = -k, pad = '' WHERE k > 20000; DELETE FROM t WHERE k = -20001; COMMIT", "COMMIT")
	c = s.restart()
	c.want("TABLE v", "39999|-399979999")
	c.want("VERIFY MATERIALIZED VIEW v")
}

// Every access path must give what a scan with a sort gives.
func TestAccessPathsAgree(t *testing.T) {
	c, random := newTestServer(t, inMemory(t)).connect(), rand.New(rand.NewPCG(1, 2))
	c.exec(`CREATE TABLE t (a int, b text, c numeric, d date, PRIMARY KEY (a, b));
		INSERT INTO t SELECT n % 17 - 8, chr(97 + n % 7), nullif(n % 5, 0) * 0.5, DATE '2026-01-01' + nullif(n % 4, 3) FROM generate_series(1, 119) n;
		CREATE INDEX ON t (c, d); CREATE INDEX ON t (d); CREATE MATERIALIZED VIEW bag AS SELECT d, b, c, a / 4 AS a FROM t`)
	values := map[string][]string{"a": {"-9", "-1", "0", "2", "2.5", "255", "3000000000"}, "b": {"''", "'a'", "'c'", "'cc'"}, "c": {"0.5", "1", "1.50", "7"},
		"d": {"'2026-01-02'", "DATE '2026-01-03'", "TIMESTAMP '2026-01-02 12:00'"}}
	choose := func(all ...string) string { return all[random.IntN(len(all))] }
	for i := range 600 {
		if i == 450 {
			c.exec("BEGIN; UPDATE t SET c = 7, a = a + 100 WHERE b = 'c'; DELETE FROM t WHERE a = 2; INSERT INTO t VALUES (2, 'a', 1.0, NULL)")
		}
		where := "true"
		for range random.IntN(4) {
			column := choose("a", "b", "c", "d")
			x, y := choose(values[column]...), choose(values[column]...)
			where += " AND " + column + choose(" = "+x, " = "+x, " < "+x, " <= "+x, " > "+x, " >= "+x, " IN ("+x+", "+y+")", " BETWEEN "+x+" AND "+y, " IS NULL")
		}
		direction := choose("", " DESC", " NULLS FIRST")
		order := strings.Split(choose("a", "a b", "b", "c", "c d", "d"), " ")
		from, rest := choose("t", "bag"), " WHERE "+where+" ORDER BY "+strings.Join(order, direction+", ")+direction+choose("", " LIMIT 3", " LIMIT 5 OFFSET 2")
		selected := "SELECT " + strings.Join(order, ", ")
		c.want(selected+" FROM "+from+rest, c.exec(selected+" FROM (SELECT * FROM "+from+" LIMIT 1000) scanned"+rest)...)
	}
}

func TestParameters(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (k bigint, name text, at timestamp, price numeric(5,1), PRIMARY KEY (k, name)); INSERT INTO t VALUES (1, 'a', NULL, 2)")
	for text, want := range map[string]string{
		"SELECT at FROM t WHERE k = $1 AND name LIKE $2 LIMIT $3":                  "bigint text bigint → timestamp",
		"SELECT $1::int + 1, $2":                                                   "integer text → integer text",
		"INSERT INTO t VALUES ($1, $2, $3, $4 * 2.0) RETURNING k":                  "bigint text timestamp numeric → bigint",
		"UPDATE t SET at = $2 WHERE k = ANY ($1)":                                  "bigint[] timestamp →",
		"INSERT INTO t SELECT $1, 'x' ON CONFLICT (k, name) DO UPDATE SET at = $2": "bigint timestamp →",
		"DELETE FROM t WHERE price IN ($1, $2)":                                    "numeric numeric →",
	} {
		statements, _ := c.Parse(text)
		d, err := c.Describe(t.Context(), statements[0], nil)
		if err != nil {
			t.Fatal(text, err)
		}
		var got []string
		for _, parameter := range d.Parameters {
			got = append(got, parameter.String())
		}
		got = append(got, "→")
		for _, column := range d.Columns {
			got = append(got, column.Type.String())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	statements, _ := c.Parse("SELECT price, k FROM t WHERE name = $2 AND t.k = $1")
	lookUp := func(k, name string, want ...string) {
		t.Helper()
		got, err := c.run(t.Context(), statements[0], k, name)
		if err != nil || c.Sync(t.Context()) != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	lookUp("1", "a", "2.0|1")
	if statements[0].lookup.object == nil {
		t.Error("the lookup is planned each time")
	}
	lookUp("2", "a")
	lookUp("null", "a")
	c.exec("BEGIN; UPDATE t SET price = 3")
	lookUp("1", "a", "3.0|1")
	c.exec("DROP TABLE t; CREATE TABLE t (price int, k bigint PRIMARY KEY, name text); INSERT INTO t VALUES (4, 1, 'b'); COMMIT")
	lookUp("1", "a")
	lookUp("1", "b", "4|1")
	c.want("PREPARE p (int) AS SELECT $1 * 2; EXECUTE p (20 + 1)", "42")
}

func TestCopyAndCursors(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	statements, _ := c.Parse("CREATE TABLE t (id serial, x bigint); COPY t (x) FROM STDIN")
	chunks := &chunkRows{chunks: []*table.Chunk{{Rows: 3, Columns: []table.Vector{{Integers: []int64{7, 8, 9}}}}}}
	for _, s := range statements {
		result, err := c.Execute(t.Context(), s, nil)
		if err == nil && result.Load != nil {
			err = result.Load(t.Context(), func() (*table.Chunk, error) { return chunks.Next(t.Context()) })
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	c.exec("BEGIN; DECLARE a CURSOR WITH HOLD FOR SELECT * FROM t ORDER BY id; DECLARE b CURSOR FOR SELECT count(*) FROM t; DELETE FROM t")
	c.want("FETCH b", "3")
	c.want("FETCH 1 FROM a", "1|7")
	c.exec("COMMIT")
	c.want("MOVE a; FETCH ALL a", "3|9")
	c.fails("FETCH b", "34000", "does not exist")
}

func TestCancellation(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	const endless = "SELECT count(*) FROM generate_series(1, 100000000000)"
	c.fails("SET statement_timeout = 20; "+endless, "57014", "statement timeout")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.try(ctx, endless); err == nil || !strings.Contains(err.Error(), "user request") {
		t.Error(err)
	}
	c.want("SELECT 1", "1")
}

func TestGroupByPrimaryKey(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	const query = `SELECT c.id, upper(name), count(r.n) FROM customers c LEFT JOIN rentals r ON r.customer = c.id
		GROUP BY c.id HAVING city <> 'Rome' ORDER BY born`
	c.exec(`CREATE TABLE customers (id int PRIMARY KEY, name text, city text, born int); CREATE TABLE rentals (customer int, n int, day int, PRIMARY KEY (customer, n));
		INSERT INTO customers VALUES (1, 'a', 'Oslo', 3), (2, 'a', 'Bern', 2), (3, 'c', 'Rome', 1); INSERT INTO rentals VALUES (1, 1, 5), (1, 2, 6)`)
	c.want(query, "2|A|0", "1|A|2")
	c.exec("CREATE MATERIALIZED VIEW v AS " + query)
	c = s.restart()
	c.exec("UPDATE customers SET name = 'b' WHERE id = 1")
	c.want("SELECT * FROM v", "1|B|2", "2|A|0")
	c.want("VERIFY MATERIALIZED VIEW v")
	c.want("SELECT day FROM rentals GROUP BY n, customer", "5", "6")
	for _, ungrouped := range []string{"day FROM rentals GROUP BY customer", "day FROM rentals GROUP BY n", "day FROM customers, rentals GROUP BY id",
		"name FROM customers GROUP BY ROLLUP (id)", "name FROM (SELECT * FROM customers) t GROUP BY id", "upper FROM v GROUP BY id"} {
		c.fails("SELECT "+ungrouped, "42803", "must appear in GROUP BY")
	}
}

func TestPaddedColumns(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`CREATE TABLE t (k character(5) PRIMARY KEY, c char(3) DEFAULT 'd  ', v varchar(3));
		INSERT INTO t VALUES ('a    ', NULL, 'v '); INSERT INTO t (k) SELECT 'b '; INSERT INTO t (k) VALUES ('c');
		INSERT INTO t (k) VALUES ('a ') ON CONFLICT (k) DO UPDATE SET c = 'x '; UPDATE t SET c = 'y ' WHERE k = 'c'`)
	c.want("SELECT * FROM t", "a|x|v ", "b|d|null", "c|y|null")
	c.fails("INSERT INTO t (k) VALUES ('c  ')", "23505", "duplicate key")
	c.noticed("char(n) is stored as text")

	for _, condition := range []string{"k = 'a  '", "'a ' = k", "k IN ('a ', 'z')", "k BETWEEN 'a ' AND 'a '", "NOT k <> 'a '", "(k, c) = ('a ', 'x ')",
		"CASE k WHEN 'a ' THEN true END", "k IS NOT DISTINCT FROM 'a '", "EXISTS (SELECT 1 WHERE k = 'a ')", "v = 'v ' AND v <> 'v'",
		"k = 'a '::varchar", `k = ANY ('{"a ",NULL}')`, "'a ' IN (k, c)", "nullif(k, 'a ') IS NULL", "coalesce(k, '') = 'a '"} {
		c.want("SELECT k FROM t WHERE "+condition, "a")
	}
	c.want("SELECT k FROM t WHERE k = 'a '::text OR k LIKE 'a ' OR k || ' ' = 'a' OR k::text = 'a ' OR k = ANY (ARRAY['a '])")
	c.want("SELECT k FROM t JOIN t AS other USING (k) WHERE k = 'a '", "a")
	c.want("SELECT t.k FROM t AS other JOIN t ON t.k = other.k AND t.c = 'x ' GROUP BY t.k HAVING t.k = 'a '", "a")
	c.exec("CREATE MATERIALIZED VIEW m AS SELECT c FROM t WHERE k IN ('a ', 'b '); DELETE FROM t WHERE k = 'b    '")
	c.want("SELECT * FROM m", "x")
	for condition, argument := range map[string]string{"k = $1": "a  ", "k = ANY ($1)": `{"a "}`} {
		if rows := c.exec("SELECT c FROM t WHERE "+condition, argument); len(rows) != 1 {
			t.Errorf("%s returns %q", condition, rows)
		}
	}
}

// TestCommonTypeOfReal has the results of PostgreSQL.
func TestCommonTypeOfReal(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (r real, n numeric); INSERT INTO t VALUES (16.8, 0.1)")
	for _, x := range []string{"coalesce(r, 0.0)", "coalesce(r, 0)", "greatest(r, n)", "CASE WHEN n < 0 THEN n ELSE r END", "nullif(r, 16.8)",
		"nullif(r, 0::float8)", "(ARRAY[r, 1])[1]", "(SELECT r FROM t FULL JOIN (SELECT n AS r FROM t) AS u USING (r) WHERE r > 1)",
		"(SELECT max(r) FROM (SELECT r FROM t UNION SELECT n FROM t) AS u)"} {
		c.exec("CREATE MATERIALIZED VIEW v AS SELECT " + x + " AS x FROM t")
		c.want("SELECT x::text, pg_typeof(x)::text FROM v", "16.8|real")
		c.want("SELECT ("+x+")::text FROM t", "16.8")
		c.exec("DROP MATERIALIZED VIEW v")
	}
	c.want("SELECT nullif(16777217, r)::int, nullif(16.8, r)::text, r = ANY (ARRAY[0.1, 16.8]), r IN (0.1, 16.8) FROM t", "16777217|16.8|false|true")
	c.want("SELECT pg_typeof(coalesce(r, 0::float8))::text, pg_typeof(r + n)::text FROM t", "double precision|double precision")
}
