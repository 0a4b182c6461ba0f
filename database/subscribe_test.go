package database

import (
	"strings"
	"testing"
	"time"
)

func withoutCheckpoints(rows []string) string {
	rest := make([]string, len(rows))
	for i, row := range rows {
		_, rest[i], _ = strings.Cut(row, "|")
	}
	return strings.Join(rest, " ")
}

func TestSubscriptionResumes(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, subscriber := s.connect(), s.connect()
	c.exec("CREATE TABLE t (x int); INSERT INTO t VALUES (1), (1); CREATE MATERIALIZED VIEW v AS SELECT x, count(*) AS n FROM t GROUP BY x")
	subscriber.exec("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE TO v WITH (progress)")
	fetch := func(want string) string {
		t.Helper()
		rows := subscriber.exec("FETCH ALL FROM c WITH (timeout = '50 ms')")
		if got := withoutCheckpoints(rows); got != want {
			t.Fatalf("got %s, want %s", got, want)
		} else if rows == nil {
			return ""
		}
		return strings.Split(rows[len(rows)-1], "|")[0]
	}
	fetch("1|1|2 0|null|null")
	fetch("")
	c.exec("INSERT INTO t VALUES (1)")
	last := fetch("-1|1|2 1|1|3 0|null|null")
	c.exec("INSERT INTO t VALUES (2)")
	c = s.restart()
	c.exec("DELETE FROM t WHERE x = 1")
	subscriber = s.connect()
	subscriber.exec("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE v AFTER " + last)
	fetch("1|2|1 -1|1|3")
	c.fails("SUBSCRIBE v AFTER 1", "72000", "not retained")
	c.fails("SUBSCRIBE v AFTER 1000", "22023", "latest")
	c.exec("DROP TABLE t CASCADE")
	subscriber.fails("FETCH c", "42P01", "was dropped")
}

func TestRetentionSparesWhatJobsNeed(t *testing.T) {
	s := newTestServer(t, inMemory(t), func(o *Options) { o.testing.checkpointInterval = time.Hour })
	c := s.connect()
	c.exec("CREATE TABLE t (x int); CREATE TABLE unread (x int); CREATE MATERIALIZED VIEW v AS SELECT sum(x) AS x FROM t")
	before := c.exec("SELECT checkpoint FROM weir_catalog.status")[0]
	c.exec("INSERT INTO t VALUES (1); INSERT INTO unread VALUES (1)")
	if err := c.d.expire(time.Now().Add(2 * time.Hour)); err != nil {
		t.Fatal(err)
	}
	c = s.restart()
	c.fails("SUBSCRIBE unread AFTER "+before, "72000", "not retained")
	c.exec("INSERT INTO t VALUES (2)")
	c.want("SELECT * FROM v, unread", "3|1")
}
