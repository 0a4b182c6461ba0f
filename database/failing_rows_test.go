package database

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A view must fail exactly while its query fails, and one that skips must equal its query over the other rows.
func TestFailingRows(t *testing.T) {
	queries := []string{"SELECT sum(v::int) AS n FROM %s", "SELECT k, 12 / v::int AS n FROM %s", "SELECT k FROM %s WHERE v::int > 1",
		"SELECT v::int AS v, count(*) FROM %s GROUP BY 1", "SELECT x.k FROM %s x JOIN keys y ON x.v::int = y.k",
		"SELECT v::int AS v, count(*) FROM %s GROUP BY ROLLUP (v::int)", "SELECT k, sum(v::int) OVER (ORDER BY k) FROM %s",
		"SELECT k, i FROM %s, generate_series(1, v::int) s (i)"}
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 56))
		s := newTestServer(t, inMemory(t), func(o *Options) { o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[seed%2] })
		c := s.connect()
		c.exec(fmt.Sprint("SET parallelism = ", 1+seed/2))
		c.exec("CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE good (LIKE t); CREATE TABLE keys AS SELECT 1 AS k")
		for i, query := range queries {
			c.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW strict%d AS "+query, i, "t"))
			c.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW lenient%d WITH ('bad-records' = 'skip') AS "+query, i, "t"))
		}
		for range 25 {
			if random.IntN(8) == 0 {
				c = s.restart()
			}
			c.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, '%c') ON CONFLICT (k) DO UPDATE SET v = excluded.v", random.IntN(3), "12346xy"[random.IntN(7)]))
			c.exec("DELETE FROM good; INSERT INTO good SELECT * FROM t WHERE v < 'a'")
			bad := c.exec("SELECT count(*) FROM t WHERE v > 'a'")[0]
			for i, query := range queries {
				want := c.exec(fmt.Sprintf(query, "good"))
				slices.Sort(want)
				c.want(fmt.Sprint("TABLE lenient", i), want...)
				c.want(fmt.Sprintf("SELECT coalesce(sum(rows), 0) FROM weir_catalog.failing_rows WHERE name = 'lenient%d'", i), bad)
				if bad == "0" {
					c.want(fmt.Sprint("TABLE strict", i), want...)
				} else {
					c.fails(fmt.Sprint("TABLE strict", i), "22P02", "failing_rows")
				}
			}
		}
	}
}

func TestSkippingKeepsTotals(t *testing.T) {
	s, out := newTestServer(t, inMemory(t)), t.TempDir()
	c := s.connect()
	c.exec(`CREATE TABLE t (v text) APPEND ONLY; INSERT INTO t VALUES ('100');
		CREATE MATERIALIZED VIEW parsed AS SELECT v::int AS n FROM t; CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM parsed`)
	c.exec("CREATE SINK copied FROM parsed WITH (connector = 'file', path = '" + out + "/', format = 'json', 'commit-interval' = '10 ms')")
	c.exec("INSERT INTO t SELECT 'x' || i FROM generate_series(1, 1000) s (i) UNION ALL SELECT '1'")
	c.fails("TABLE total", "22P02", "ALTER MATERIALIZED VIEW parsed SET ('bad-records' = 'skip')")
	c.want("SELECT count(*), sum(rows) FROM weir_catalog.failing_rows", "101|1000")
	c = s.restart()
	written := "SELECT n FROM '" + out + "/*.json*'"
	c.want(written, "100")
	c.fails("ALTER MATERIALIZED VIEW parsed SET ('bad-records' = 'dead-letter')", "22023", "'fail' or 'skip'")
	c.exec("ALTER MATERIALIZED VIEW parsed SET ('bad-records' = 'skip')")
	c.want("TABLE total", "101")
	c.fails("VERIFY MATERIALIZED VIEW parsed", "22P02", "rows that it skips")
	c.eventually(written, "1", "100")
	c.exec("REFRESH MATERIALIZED VIEW parsed FULL")
	c.want("TABLE total", "101")
	c.exec("ALTER MATERIALIZED VIEW parsed RESET ('bad-records')")
	c.fails("TABLE total", "22P02", "has failed")
}

func TestFailingRowExpires(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (v text, until timestamptz); CREATE MATERIALIZED VIEW total AS SELECT sum(v::int) FROM t WHERE until > now()")
	c.exec("INSERT INTO t VALUES ('1', now() + INTERVAL '1 hour'), ('x', now() + INTERVAL '500 ms')")
	c.eventually("TABLE total", "1")
}

func TestFailedJobIsRebuiltOnRequest(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (n numeric(38)); CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM t")
	c.exec("INSERT INTO t VALUES (4), (repeat('9', 38)::numeric), (repeat('9', 38)::numeric)")
	c.fails("TABLE total", "22003", "REFRESH MATERIALIZED VIEW total")
	c.exec("DELETE FROM t WHERE n > 4")
	c.exec("REFRESH MATERIALIZED VIEW total")
	c.want("TABLE total", "4")
}

func TestSubscriberGetsNoIncompleteResult(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`CREATE TABLE t AS SELECT 1 AS x UNION ALL SELECT 2;
		CREATE MATERIALIZED VIEW parts AS SELECT 10 / x AS n FROM t; CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM parts`)
	before := c.exec("SELECT checkpoint FROM weir_catalog.status")[0]
	c.exec("UPDATE t SET x = 0 WHERE x = 2")
	c.exec("UPDATE t SET x = 5 WHERE x = 0")
	at := c.exec("SELECT checkpoint FROM weir_catalog.status")[0]
	c.exec("BEGIN; DECLARE changes CURSOR FOR SUBSCRIBE total AFTER " + before + " WITH (progress)")
	c.want("FETCH ALL FROM changes WITH (timeout = '50 ms')", before+"|0|null", at+"|-1|15", at+"|1|10", at+"|-1|10", at+"|1|12", at+"|0|null")
}

func TestViewRecoversWhereverRowFails(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE t (k int, n int, v text, doc jsonb, at timestamp); CREATE TABLE u AS SELECT 1 AS k, 0 AS m;
		INSERT INTO t VALUES (1, 1, '1', '[1]', '2026-01-01')`)
	queries := []string{
		"SELECT max(n * n) FROM t",
		"SELECT jsonb_object_agg(at, n) FILTER (WHERE k = 1) FROM t",
		"SELECT n + n AS twice, count(*) FROM t GROUP BY 1",
		"SELECT e FROM t, jsonb_array_elements_text(doc) x (e)",
		"SELECT n, m FROM t JOIN u ON t.k = u.k AND v::int > m",
		"SELECT n, m FROM t LEFT JOIN u ON t.k = u.k AND v::int > m",
		"SELECT n, m FROM t FULL JOIN u ON t.k = u.k AND v::int > m",
		"SELECT m FROM u WHERE NOT EXISTS (SELECT 1 FROM t WHERE t.k = u.k AND v::int > m)",
		"SELECT window_start, count(*) FROM HOP(t, at, INTERVAL '1 minute', INTERVAL '2 minutes') GROUP BY 1",
		"SELECT n FROM t WHERE ('300' || v || '-01-01')::timestamptz > now()",
	}
	for i, query := range queries {
		c.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, query))
	}
	c.exec(`INSERT INTO t VALUES (1, 2000000000, 'x', '{}', NULL)`)
	c.want("SELECT input FROM weir_catalog.failing_rows WHERE name = 'v0'", `{"n": "2000000000"}`)
	c.exec("INSERT INTO u VALUES (1, 5), (1, 5)")
	c = s.restart()
	c.exec("DELETE FROM u WHERE m = 0")
	c.want("SELECT name FROM weir_catalog.objects WHERE kind = 'materialized view' AND id NOT IN (SELECT id FROM weir_catalog.failing_rows)")
	c.exec("DELETE FROM t WHERE v = 'x'")
	for i := range queries {
		c.want(fmt.Sprint("VERIFY MATERIALIZED VIEW v", i))
	}
}
