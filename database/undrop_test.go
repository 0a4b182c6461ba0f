package database

import (
	"strings"
	"testing"
	"time"
)

func TestUndropEveryKind(t *testing.T) {
	s := newTestServer(t, inMemory(t), withStreams(t))
	c := s.connect()
	c.exec("CREATE DATABASE other")
	s.connectWith(ConnOptions{Database: "other"}).exec("CREATE TABLE t AS SELECT 1 AS x; CREATE MATERIALIZED VIEW v AS SELECT sum(x) FROM t")
	c.exec(`CREATE SECRET kind AS 'json'; CREATE SCHEMA s; CREATE TABLE s.t (id serial, v int); INSERT INTO s.t (v) VALUES (1);
		CREATE INDEX i ON s.t (v); CREATE VIEW plain AS TABLE s.t; CREATE MATERIALIZED VIEW s.m AS SELECT max(id) FROM plain;
		CREATE TABLE outside (x int) WITH (connector = 'stream', format = '${kind}')`)
	const objects = "SELECT id, name, state, definition FROM weir_catalog.objects ORDER BY id"
	before := c.exec(objects)
	for _, object := range []string{"SCHEMA s", "TABLE s.t", "VIEW plain", "INDEX s.i", "SECRET kind", "TABLE outside", "DATABASE other"} {
		c.exec("DROP " + object + " CASCADE")
		c = s.restart()
		c.exec("UNDROP " + object)
		c.eventually(objects, before...)
		c.want("SHOW DROPPED")
	}
	c.want("INSERT INTO s.t (v) VALUES (1); COMMIT; SELECT id, max FROM s.t, s.m WHERE v = 1", "1|2", "2|2")
	other := s.connectWith(ConnOptions{Database: "other"})
	other.want("INSERT INTO t VALUES (2); COMMIT; TABLE v", "3")
	other.Close()

	c.exec("DROP DATABASE other")
	c.exec("DROP SCHEMA s CASCADE")
	c.must(c.d.purgeExpired(time.Now()))
	if got := c.exec("SHOW DROPPED"); len(got) != 6 {
		t.Errorf("the dropped objects are %q", got)
	}
	c.must(c.d.purgeExpired(time.Now().Add(2 * time.Hour)))
	c.fails("UNDROP SCHEMA s", "42704", "SHOW DROPPED")
	if size := c.bytesInStore(); size > 0 {
		t.Errorf("%d bytes of rows are left", size)
	}
	c.await("the deletion of all checkpoints", func() bool {
		for info := range s.storage.List(t.Context(), "") {
			if !strings.HasPrefix(info.Key, "databases/1/") {
				return false
			}
		}
		return true
	})
}

func TestUndropConflicts(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	const dependents = "; CREATE INDEX i ON t (x); CREATE VIEW plain AS TABLE t; CREATE MATERIALIZED VIEW m AS TABLE plain"
	c.exec("CREATE TABLE t AS SELECT 1 AS x" + dependents)
	c.exec("DROP TABLE t CASCADE; CREATE TABLE t AS SELECT 2 AS x" + dependents)
	c.fails("UNDROP TABLE t", "42710", "UNDROP TABLE t AS")
	c.fails("UNDROP VIEW plain AS first", "55000", "run UNDROP TABLE t first")
	c.exec("BEGIN; UNDROP TABLE t AS never; ROLLBACK; UNDROP TABLE t AS earlier")
	c.noticed("view plain stays dropped")
	c.want("UNDROP VIEW plain AS earlier_plain; UNDROP MATERIALIZED VIEW m AS earlier_m; SELECT * FROM earlier_m, m", "1|2")
	c.fails("DROP MATERIALIZED VIEW m; UNDROP MATERIALIZED VIEW m", "55000", "ROLLBACK")
	c.exec("DROP MATERIALIZED VIEW m; CREATE OR REPLACE VIEW plain AS SELECT -x AS x FROM t")
	c.fails("UNDROP MATERIALIZED VIEW m", "55000", "has changed since")
	c.exec("DROP INDEX i; ALTER TABLE t ADD PRIMARY KEY (x); DROP TABLE t CASCADE")
	c.want("UNDROP TABLE t; TABLE t", "2")
	c.exec("DROP TABLE t CASCADE PURGE; CREATE TEMP TABLE scratch (x int)")
	c.exec("DROP TABLE scratch; ALTER DATABASE weir SET (time_travel_window = 0); DROP TABLE earlier CASCADE")
	c.want("SHOW DROPPED")
}

func TestUndroppedJobsLoseAndRepeatNothing(t *testing.T) {
	events, s, c := startNumbers(t)
	c.exec("CREATE SINK copied FROM events WITH (connector = 'stream', format = 'json', 'commit-interval' = '10 ms')")
	c.exec("CREATE TABLE back (n int) WITH (connector = 'stream', stream = 'copied')")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM back")
	c.eventually("TABLE total", "7")
	c.exec("DROP SINK copied; DROP MATERIALIZED VIEW total")
	events.produce(0, `{"n": 8}`)
	c.eventually("SELECT sum(n) FROM events", "15")
	c.exec("DROP SOURCE events")
	c = s.restart()
	events.truncate(0, events.ends[0]) // The dropped source copies its rows.
	events.produce(0, `{"n": 16}`)
	c.exec("UNDROP SOURCE events; UNDROP SINK copied")
	c.eventually("SELECT sum(n) FROM back", "31")
	c.exec("UNDROP MATERIALIZED VIEW total")
	c.eventually("SELECT sum(n) FROM events UNION ALL TABLE total", "31", "31")
}

func TestUndropViewOfStream(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	c.exec("CREATE TABLE producer (n int) WITH (connector = 'stream', stream = 'numbers', format = 'avro-confluent')")
	c.exec("INSERT INTO producer VALUES (1)")
	const create = "CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM numbers"
	c.exec(create)
	c.eventually("TABLE total", "1")
	c.exec("DROP MATERIALIZED VIEW total")
	c.exec(create)
	c.exec("INSERT INTO producer VALUES (2)")
	c.exec("UNDROP MATERIALIZED VIEW total AS earlier")
	c.eventually("SELECT * FROM total, earlier", "3|3")
}

func TestUndropAfterRetention(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	c.exec(`CREATE TABLE t (x int) APPEND ONLY; CREATE MATERIALIZED VIEW v AS TABLE t;
		CREATE SINK copied FROM t WITH (connector = 'stream', format = 'json')`)
	c.exec("INSERT INTO t VALUES (1)")
	c.exec("DROP MATERIALIZED VIEW v; DROP SINK copied; INSERT INTO t VALUES (2)")
	c.expireUntil(time.Now())
	c.exec("UNDROP MATERIALIZED VIEW v; UNDROP SINK copied")
	c.want("TABLE v", "1", "2")
	c.exec("DROP MATERIALIZED VIEW v; DROP SINK copied; INSERT INTO t VALUES (3); ALTER TABLE t SET (retention = '1 min')")
	c.expireUntil(time.Now())
	c.fails("UNDROP SINK copied", "72000", "cannot continue")
	c.exec("UNDROP MATERIALIZED VIEW v")
	c.noticed("built again")
	c.want("TABLE v", "1", "2", "3")
}
