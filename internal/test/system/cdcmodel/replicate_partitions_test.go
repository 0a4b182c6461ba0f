//go:build integration

package cdcmodel

import (
	"os"
	"strings"
	"testing"
)

// TestReplicationRemovesPartitions drops and detaches partitions. A lake loses their rows without a reload, unless another partition
// has taken their place.
func TestReplicationRemovesPartitions(t *testing.T) {
	servers := findServers(t)
	for _, format := range []string{"iceberg", "delta"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, servers[postgres], "removal_"+format, lakeDestination(t, format, "public"))
			r.do(`CREATE TABLE a (id int, day date, PRIMARY KEY (id, day)) PARTITION BY RANGE (day); CREATE TABLE a0 PARTITION OF a DEFAULT;
				CREATE TABLE a1 PARTITION OF a FOR VALUES FROM ('2030-01-01') TO ('2030-02-01');
				CREATE TABLE a2 PARTITION OF a FOR VALUES FROM ('2030-02-01') TO ('2030-03-01');
				INSERT INTO a VALUES (1, '2030-01-01'), (2, '2030-01-31'), (3, '2030-02-01');
				CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE b0 PARTITION OF b DEFAULT;
				CREATE TABLE b1 PARTITION OF b FOR VALUES IN (-1, 3, 5); INSERT INTO b VALUES (-1), (2), (3)`)
			r.restart("", "")
			r.has("a", "day=2030-01-01 id=1", "day=2030-01-31 id=2", "day=2030-02-01 id=3")
			r.has("b", "id=-1", "id=2", "id=3")
			r.job.signal(os.Kill)
			r.do("INSERT INTO b VALUES (4), (5); ALTER TABLE b DETACH PARTITION b1")
			r.restart("", "")
			r.has("b", "id=2", "id=4")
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
