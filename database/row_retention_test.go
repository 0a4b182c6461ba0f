package database

import (
	"testing"
	"time"
)

func TestTableExpiresItsRows(t *testing.T) {
	for _, key := range []string{"", ", id serial PRIMARY KEY"} {
		s := newTestServer(t, inMemory(t))
		c := s.connect()
		c.exec("CREATE TABLE t (n int" + key + ") APPEND ONLY WITH (retention = '1 h'); INSERT INTO t (n) SELECT 1 FROM generate_series(1, 20000)")
		c.exec("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM t; CREATE INDEX ON t (n)")
		c.expireUntil(time.Now())
		c.want("SELECT sum(n) FROM t", "20000")
		c.exec("ALTER TABLE t SET ('row-retention' = '1 h')")
		for _, total := range []string{"40002", "60004"} {
			c.exec("INSERT INTO t (n) VALUES (1), (2)")
			cutoff := time.Now()
			c.exec("INSERT INTO t (n) SELECT 1 FROM generate_series(1, 20000)")
			c.want("SELECT sum(n) FROM t", "40003")
			c.expireUntil(cutoff)
			c.want("SELECT sum(n) FROM t", "20000")
			c.want("SELECT n FROM t WHERE n = 2")
			c = s.restart()
			c.want("TABLE total", total)
		}
		c.fails("REFRESH MATERIALIZED VIEW total FULL", "55000", "table t has deleted")
		c.exec("ALTER TABLE t RESET ('row-retention')")
		c.expireUntil(time.Now())
		c.want("SELECT rows FROM weir_catalog.objects WHERE kind IN ('table', 'index')", "20000", "20000")
	}
}

func TestExpiredKeyCanBeInsertedAgain(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.fails("CREATE TABLE t (k int) WITH ('row-retention' = '1 h')", "22023", "APPEND ONLY")
	const view = "CREATE MATERIALIZED VIEW v AS SELECT k FROM t"
	c.exec("CREATE TABLE t (k int PRIMARY KEY) APPEND ONLY; INSERT INTO t VALUES (1); " + view)
	c.fails("ALTER TABLE t SET ('row-retention' = '1 h')", "2BP01", "relies on the primary key")
	c.exec("DROP MATERIALIZED VIEW v; ALTER TABLE t SET ('row-retention' = '1 h'); " + view)
	c.expireUntil(time.Now())
	c.exec("INSERT INTO t VALUES (1)")
	c.want("TABLE v", "1", "1")
}
