//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestReplicationRemovesPartitions drops and detaches partitions. A target loses their rows without a reload, unless another partition
// has taken their place.
func TestReplicationRemovesPartitions(t *testing.T) {
	servers := findServers(t)
	for _, format := range []string{"iceberg", "delta", "postgres", "mariadb"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			to := lakeDestination(t, format, "public")
			if s := servers[flavour(format)]; s != nil {
				to = s.createDatabase(t, fmt.Sprint("removal_", os.Getpid())).destination(t)
			}
			r := newReplication(t, servers[postgres], "removal_"+format, to)
			r.do(`CREATE TABLE c (k varchar(9) PRIMARY KEY) PARTITION BY LIST (k); CREATE TABLE c0 PARTITION OF c DEFAULT;
				CREATE TABLE c1 PARTITION OF c FOR VALUES IN ('a', NULL, 'it''s, 1', 'z'); INSERT INTO c VALUES ('a'), ('A'), ('b'), ('it''s, 1');
				CREATE TABLE d (id int, at timestamptz PRIMARY KEY) PARTITION BY RANGE (at); CREATE TABLE d0 PARTITION OF d DEFAULT;
				CREATE TABLE d1 PARTITION OF d FOR VALUES FROM (MINVALUE) TO ('2030-01-01 02:00+02');
				CREATE TABLE d2 PARTITION OF d FOR VALUES FROM ('2031-01-01 00:00Z') TO (MAXVALUE);
				INSERT INTO d VALUES (1, '2029-12-31 23:59:59.999999Z'), (2, '2030-01-01 00:00Z'), (3, '2031-01-01 00:00Z')`)
			r.do(`CREATE TABLE a (id int, day date, PRIMARY KEY (id, day)) PARTITION BY RANGE (day); CREATE TABLE a0 PARTITION OF a DEFAULT;
				CREATE TABLE a1 PARTITION OF a FOR VALUES FROM ('2030-01-01') TO ('2030-02-01');
				CREATE TABLE a2 PARTITION OF a FOR VALUES FROM ('2030-02-01') TO ('2030-03-01');
				INSERT INTO a VALUES (1, '2030-01-01'), (2, '2030-01-31'), (3, '2030-02-01');
				CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE b0 PARTITION OF b DEFAULT;
				CREATE TABLE b1 PARTITION OF b FOR VALUES IN (-1, 3, 5); INSERT INTO b VALUES (-1), (2), (3)`)
			r.restart("", "")
			r.has("a", "day=2030-01-01 id=1", "day=2030-01-31 id=2", "day=2030-02-01 id=3")
			r.has("b", "id=-1", "id=2", "id=3")
			r.has("c", "k=A", "k=a", "k=b", "k=it's, 1")
			var times []string
			if !await(func() bool {
				times, _ = to.read("d") // It may not exist yet.
				return len(times) == 4
			}) {
				t.Fatalf("d has %q", times)
			}
			r.job.signal(os.Kill)
			r.do("INSERT INTO c VALUES ('z'); DROP TABLE c1, d1, d2")
			r.do("INSERT INTO b VALUES (4), (5); ALTER TABLE b DETACH PARTITION b1")
			r.restart("", "")
			r.has("b", "id=2", "id=4")
			r.has("c", "k=A", "k=b")
			r.has("d", times[2])
			r.do("DROP TABLE a1")
			r.has("a", "day=2030-02-01 id=3")
			if output := r.job.output(); strings.Contains(output, "loading table") || !strings.Contains(output, "rows of a partition") {
				t.Errorf("the job has reloaded a table:\n%s", output)
			}
			r.do("DROP TABLE a2; INSERT INTO a VALUES (4, '2030-02-02')")
			r.has("a", "day=2030-02-02 id=4")
		})
	}
}
