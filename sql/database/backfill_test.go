package database

import "testing"

// An aggregation holds its updates back once it has received more groups than its first phase combines.
func TestLargeAggregateIsComplete(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t SELECT i, i % 7 FROM generate_series(0, 79999) AS g (i);
		CREATE MATERIALIZED VIEW v AS SELECT k % 40000 AS g, sum(n) AS total, count(*) AS n FROM t GROUP BY 1`)
	c.want("VERIFY MATERIALIZED VIEW v")
	c = s.restart()
	c.exec("BEGIN; DELETE FROM t WHERE k % 2 = 0; UPDATE t SET n = n + 1; COMMIT")
	c.want("SELECT count(*), sum(n) FROM v", "20000|40000")
	c.want("VERIFY MATERIALIZED VIEW v")
}
