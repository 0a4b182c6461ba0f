package database

import (
	"fmt"
	"testing"
)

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

// The operators sort their input once their state is on disk.
func TestViewsLargerThanMemory(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	s.stateMemory = 2 << 20
	c := s.restart()
	c.exec(`CREATE TABLE orders (id int PRIMARY KEY, account int, amount int); CREATE TABLE accounts (account int PRIMARY KEY, region int);
		INSERT INTO orders SELECT i, i * 7919 % 15000, i % 97 FROM generate_series(1, 30000) AS g (i);
		INSERT INTO accounts SELECT i, i % 7 FROM generate_series(5000, 19999) AS g (i)`)
	views := []string{
		"SELECT region, count(*), sum(amount) FROM orders FULL JOIN accounts USING (account) GROUP BY region",
		"SELECT top, count(*) FROM (SELECT max(amount) AS top FROM orders GROUP BY account) t GROUP BY top",
		"SELECT sum(id) FROM (SELECT id, row_number() OVER (PARTITION BY account ORDER BY amount, id) AS n FROM orders) t WHERE n = 1",
		"SELECT sum(previous) FROM (SELECT lag(amount) OVER (PARTITION BY account ORDER BY id) AS previous FROM orders) t",
	}
	for i, query := range views {
		c.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, query))
	}
	for round, change := range []string{
		"UPDATE orders SET amount = id % 89, account = account + id % 2; DELETE FROM accounts WHERE account % 3 = 0",
		"DELETE FROM orders WHERE id % 3 = 0; UPDATE accounts SET region = region + 1",
	} {
		if round == 1 {
			c = s.restart()
		}
		c.exec(change)
		for i := range views {
			c.want(fmt.Sprint("VERIFY MATERIALIZED VIEW v", i))
		}
	}
}
