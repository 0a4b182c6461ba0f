package database

import (
	"runtime/debug"
	"testing"
	"time"
)

const shop = `
	CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, region text);
	CREATE TABLE orders (id serial PRIMARY KEY, customer int, amount numeric(10,2) DEFAULT 1);
	INSERT INTO customers VALUES (1, 'Ada', 'north'), (2, 'Bo', 'south'), (3, 'Cy', 'north');
	INSERT INTO orders (customer, amount) VALUES (1, 10), (1, 5), (2, 7)`

const rollups = `
	CREATE MATERIALIZED VIEW per_customer AS
		SELECT c.id, c.region, sum(o.amount) AS total FROM orders o JOIN customers c ON c.id = o.customer GROUP BY c.id, c.region;
	CREATE MATERIALIZED VIEW per_region AS SELECT region, sum(total) AS total FROM per_customer GROUP BY region`

func TestViewsFollowWrites(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec(shop)
	c.exec(rollups)
	c.want("TABLE per_region", "north|15.00", "south|7.00")
	c.want("INSERT INTO orders (customer) VALUES (3) RETURNING id, amount", "4|1.00")
	c.want("TABLE per_region", "north|16.00", "south|7.00")
	c.want("UPDATE customers SET region = 'south' WHERE id = 1", "UPDATE 1")
	c.want("TABLE per_region", "north|1.00", "south|22.00")
	c.want("DELETE FROM orders WHERE customer = 3", "DELETE 1")
	c.want("TABLE per_region", "south|22.00")
	c = s.restart()
	c.want("TABLE per_region", "south|22.00")
	c.want("INSERT INTO orders (customer, amount) VALUES (3, 2) RETURNING id", "5")
	c.want("TABLE per_region", "north|2.00", "south|22.00")
	c.want("VERIFY MATERIALIZED VIEW per_customer")
	c.want("SELECT name, state, rows FROM weir_catalog.objects WHERE kind = 'materialized view'", "per_customer|ready|3", "per_region|ready|2")
}

func TestViewsWithoutInput(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE t (x int);
		CREATE MATERIALIZED VIEW one AS SELECT 1 AS x;
		CREATE MATERIALIZED VIEW n AS SELECT count(*) AS n FROM t;
		CREATE MATERIALIZED VIEW named AS SELECT v.name, count(t.x) AS n FROM (VALUES (1, 'a'), (2, 'b')) v (x, name) LEFT JOIN t ON t.x = v.x GROUP BY 1`)
	c.want("SELECT * FROM one, n", "1|0")
	c.want("TABLE named", "a|0", "b|0")
	c = s.restart()
	c.exec("INSERT INTO t VALUES (2), (2)")
	c.want("SELECT * FROM one, n", "1|2")
	c.want("TABLE named", "a|0", "b|2")
}

func TestFailedViewStopsNoOther(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE t (x int);
		CREATE MATERIALIZED VIEW inverse AS SELECT 12 / x AS y FROM t;
		CREATE MATERIALIZED VIEW above AS SELECT sum(y) AS y FROM inverse;
		CREATE MATERIALIZED VIEW other AS SELECT count(*) AS n FROM t`)
	c.exec("INSERT INTO t VALUES (3)")
	c.exec("INSERT INTO t VALUES (0)")
	c.exec("INSERT INTO t VALUES (6)")
	c = s.restart()
	c.want("TABLE other", "3")
	c.fails("TABLE inverse", "22012", "ALTER MATERIALIZED VIEW inverse")
	c.fails("TABLE above", "22012", "because materialized view inverse has failed")
	c.fails("REFRESH MATERIALIZED VIEW inverse", "22012", "division by zero")
	c.fails("CREATE MATERIALIZED VIEW again AS SELECT 1 / x AS y FROM t", "22012", "backfill")
	c.fails("TABLE again", "42P01", "again")
	c.exec("DELETE FROM t WHERE x = 0")
	c.want("TABLE above", "6")
}

func TestReplacementSendsTheDifference(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, subscriber := s.connect(), s.connect()
	c.exec(shop)
	c.exec(rollups)
	c.exec("CREATE INDEX ON per_customer (region)")
	subscriber.exec("BEGIN; DECLARE changes CURSOR FOR SUBSCRIBE per_customer WITH (snapshot = false)")
	const larger = `CREATE OR REPLACE MATERIALIZED VIEW per_customer AS
		SELECT c.id, c.region, sum(o.amount) AS total FROM orders o JOIN customers c ON c.id = o.customer WHERE o.amount > 5 GROUP BY c.id, c.region`
	c.want("PREVIEW "+larger, "-1|1|north|15", "1|1|north|10")
	c.want("TABLE per_region", "north|15.00", "south|7.00")
	c.exec(larger)
	c.want("TABLE per_region", "north|10.00", "south|7.00")
	c.want("SELECT total FROM per_customer WHERE region = 'north'", "10.00")
	if got := withoutCheckpoints(subscriber.exec("FETCH 10 changes")); got != "-1|1|north|15.00 1|1|north|10.00" {
		t.Errorf("the subscriber has received %s", got)
	}
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW per_customer AS SELECT 1 AS x FROM orders", "42P16", "per_region depends on it")
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW per_customer AS SELECT 1 AS id, region, total FROM per_region", "42P17", "depends on it")
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW per_customer AS SELECT id, region, 1.0 / (id - 2) AS total FROM customers", "22012", "division")
	// The key changes, and a column is added.
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW per_customer AS SELECT customer AS id, 'all' AS region, amount::numeric AS total, o.id AS number FROM orders o")
	c = s.restart()
	c.exec("INSERT INTO orders (customer, amount) VALUES (1, 100)")
	c.want("TABLE per_region", "all|122.00")
	c.want("SELECT number FROM per_customer WHERE region = 'all' AND id = 1", "1", "2", "4")
	c.want("VERIFY MATERIALIZED VIEW per_region")
}

// After a restart, random() gives other values for the rows since the job's checkpoint.
func TestRecoveryCorrectsVolatileViews(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE t (x int PRIMARY KEY);
		CREATE MATERIALIZED VIEW noise AS SELECT x, (random() * 1e9)::bigint AS r FROM t;
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, sum(r) AS r FROM noise`)
	c.exec("INSERT INTO t SELECT * FROM generate_series(1, 100)")
	c = s.restart()
	c.exec("DELETE FROM t WHERE x > 10")
	c.want("VERIFY MATERIALIZED VIEW total")
	c = s.restart()
	c.exec("DELETE FROM t")
	c.want("TABLE noise")
	c.want("TABLE total", "0|null")
}

func TestTemporalFilterExpiresRows(t *testing.T) {
	s := newTestServer(t, inMemory(t), func(o *Options) { o.testing.checkpointInterval = time.Millisecond })
	c := s.connect()
	c.exec(`CREATE TABLE t (x int, until timestamptz);
		CREATE MATERIALIZED VIEW valid AS SELECT x FROM t WHERE until > now();
		CREATE MATERIALIZED VIEW n AS SELECT count(*) AS n FROM valid`)
	c.exec("INSERT INTO t VALUES (1, now() + INTERVAL '300 ms'), (2, now() + INTERVAL '1 hour'), (3, now() + INTERVAL '700 ms')")
	c.eventually("SELECT count(*) FROM valid WHERE x = 1", "0")
	c = s.restart()
	c.eventually("SELECT x, n FROM valid, n", "2|1")
}

func TestVerifyFindsDifferences(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec("CREATE TABLE t (x int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE MATERIALIZED VIEW v AS SELECT x, random() AS r FROM t")
	if rows := c.exec("VERIFY MATERIALIZED VIEW v"); len(rows) != 2 || rows[0][:5] != "-1|1|" || rows[1][:4] != "1|1|" {
		t.Errorf("got %q", rows)
	}
	c.noticed("not deterministic")
}

// The first server stands for one that is frozen: it keeps its files open.
func TestTakeoverFromRunningServer(t *testing.T) {
	first := newTestServer(t)
	old := first.connect()
	old.exec("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM t; INSERT INTO t VALUES (1)")
	c := newTestServer(t, func(o *Options) { o.Location = first.options.Location }).connect()
	c.exec("INSERT INTO t VALUES (2)")
	if _, err := old.try(t.Context(), "INSERT INTO t VALUES (4)"); err == nil {
		t.Error("the fenced server has committed")
	}
	c.exec("INSERT INTO t VALUES (8)")
	c.want("SELECT * FROM total", "11")
}

func TestCurrentTimeOnlyInFilters(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (id int, at timestamptz); CREATE VIEW aged AS SELECT id, now() - at AS age FROM t")
	for _, query := range []string{"SELECT now() - at FROM t", "SELECT current_date AS a, now() AS b, proctime() FROM t", "SELECT * FROM aged",
		"SELECT CASE WHEN at > now() THEN 1 END AS due, count(*) FROM t WHERE at < now() GROUP BY 1", "SELECT max(now()) FROM t", "SELECT now()"} {
		c.fails("CREATE MATERIALIZED VIEW v AS "+query, "0A000", "only in a temporal filter")
	}
	c.exec("CREATE MATERIALIZED VIEW v AS SELECT id, proctime() FROM t WHERE at > now() - INTERVAL '1 hour'")
	c.exec("CREATE MATERIALIZED VIEW w AS SELECT id FROM aged")
}

func TestOwnWritesThroughViews(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`SET TIME ZONE 'America/New_York'; CREATE TABLE t (id int, at timestamptz);
		CREATE MATERIALIZED VIEW days AS SELECT at::date AS day FROM t; CREATE MATERIALIZED VIEW ids AS SELECT id FROM t;
		CREATE MATERIALIZED VIEW lots AS SELECT id, random() FROM t; CREATE MATERIALIZED VIEW above AS SELECT count(*) FROM lots`)
	const write = "INSERT INTO t VALUES (1, '2026-01-01 02:00Z');"
	c.want(write+"TABLE days", "2025-12-31")
	c.exec("SET TIME ZONE 'UTC'")
	c.want(write+"TABLE ids", "1", "1")
	c.fails(write+"TABLE days", "0A000", "another time zone")
	c.fails(write+"TABLE above", "0A000", "not deterministic")
	c.want("TABLE days", "2025-12-31", "2025-12-31")
}

func TestHugeValues(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	c := newTestServer(t, inMemory(t)).connect()
	c.fails("SELECT length(string_agg(repeat('x', 1000000), '')) FROM generate_series(1, 100000)", "22000", "memory of the SQL server")
}
