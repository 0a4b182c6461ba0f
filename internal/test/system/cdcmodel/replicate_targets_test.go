//go:build integration

package cdcmodel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// rowCounts returns the number of rows in each version of a lake table that has had no deletions by key.
func rowCounts(t *testing.T, dir string) (counts []int) {
	decode := func(data []byte, into any) {
		if err := json.Unmarshal(data, into); err != nil {
			t.Fatal(err)
		}
	}
	files := map[string]int{}
	total := 0
	for version := 0; ; version++ {
		data, err := os.ReadFile(fmt.Sprintf("%s/_delta_log/%020d.json", dir, version))
		if err != nil {
			break
		}
		for line := range bytes.Lines(data) {
			var action struct{ Add, Remove struct{ Path, Stats string } }
			decode(line, &action)
			total -= files[action.Remove.Path]
			if action.Add.Path != "" {
				var stats struct{ NumRecords int }
				decode([]byte(action.Add.Stats), &stats)
				files[action.Add.Path] = stats.NumRecords
				total += stats.NumRecords
			}
		}
		counts = append(counts, total)
	}
	paths, _ := filepath.Glob(dir + "/metadata/v*.metadata.json") // The pattern is valid.
	slices.SortStableFunc(paths, func(a, b string) int { return len(a) - len(b) })
	if len(paths) > 0 {
		data, _ := os.ReadFile(paths[len(paths)-1]) // Decoding fails without it.
		var metadata struct {
			Snapshots []struct{ Summary map[string]string }
		}
		decode(data, &metadata)
		for _, s := range metadata.Snapshots {
			n, _ := strconv.Atoi(s.Summary["total-records"])
			counts = append(counts, n)
		}
	}
	return counts
}

// checkVersions checks the numbers of rows that readers could see after the first load of a lake table.
func checkVersions(t *testing.T, dir string, want ...int) {
	t.Helper()
	got := slices.Compact(rowCounts(t, dir))
	if !slices.Equal(got[max(slices.Index(got, want[0]), 0):], want) {
		t.Fatalf("the versions of %s have %v rows, want %v", dir, got, want)
	}
}

func TestReplicationReloadsLakesAtOnce(t *testing.T) {
	servers := findServers(t)
	for _, format := range []string{"iceberg", "delta"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, servers[postgres], "reload_"+format, lakeDestination(t, format, "public"))
			a := r.to.dir + "/public/a"
			reaches := func(n int) {
				t.Helper()
				if !await(func() bool { return slices.Contains(rowCounts(t, a), n) || r.job.ended() }) || r.job.ended() {
					t.Fatalf("the versions have %v rows, want %d; the job's output:\n%s", rowCounts(t, a), n, r.job.output())
				}
			}
			r.do(`CREATE TABLE a (id int PRIMARY KEY, v date) PARTITION BY RANGE (id); CREATE TABLE a0 PARTITION OF a FOR VALUES FROM (0) TO (11);
				CREATE TABLE a1 PARTITION OF a DEFAULT; INSERT INTO a SELECT generate_series(1, 600), '2030-01-31';
				CREATE TABLE log (v int); ALTER TABLE log REPLICA IDENTITY FULL; INSERT INTO log VALUES (1), (2)`)
			r.restart("", "")
			reaches(600)
			r.has("log", "v=1", "v=2")
			r.do("DELETE FROM log WHERE v = 1")
			r.has("log", "v=2")
			r.do("INSERT INTO log VALUES (3)")
			r.has("log", "v=2", "v=3")
			r.do("DELETE FROM log")
			r.has("log")
			checkVersions(t, r.to.dir+"/public/log", 2, 1, 2, 0)

			// The job is killed during a reload, and the table changes before it resumes.
			r.restart("", "'scan.incremental.snapshot.chunk.size' = '1'")
			r.do("TRUNCATE a0")
			if !await(func() bool { _, err := os.Stat(a + "/_weir_load/state"); return err == nil }) {
				t.Fatalf("the reload has no spool; the job's output:\n%s", r.job.output())
			}
			r.job.signal(os.Kill)
			r.do("ALTER TABLE a RENAME v TO w")
			r.restart("", "")
			reaches(590)
			if text := r.to.difference("a", r.source.destination(t), "a"); text != "" {
				t.Error(text)
			}
			r.do("ALTER TABLE a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (w, id); DELETE FROM a WHERE id > 11")
			r.has("a", "id=11 w=2030-01-31")
			checkVersions(t, a, 600, 590, 1)
			if left, _ := filepath.Glob(a + "/_weir_load/*-*"); left != nil {
				t.Errorf("the spool still has %q", left)
			}
		})
	}
}

func checkIndex(c *connection, in *server, name string) {
	c.t.Helper()
	query := "SELECT 1 FROM information_schema.statistics WHERE table_schema = database() AND index_name = '" + name + "'"
	if in.flavour == postgres {
		query = "SELECT 1 FROM pg_indexes WHERE indexname = '" + name + "'"
	}
	if len(c.do(query)) == 0 {
		c.t.Fatalf("the target has lost the index %s", name)
	}
}

func TestReplicationKeepsUserObjects(t *testing.T) {
	servers := findServers(t)
	for kind, s := range servers {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			db := s.createDatabase(t, fmt.Sprint("objects_", os.Getpid()))
			r, target := newReplication(t, servers[postgres], "objects_"+string(kind), db.destination(t)), db.connect(t)
			r.do("CREATE TABLE a (id int PRIMARY KEY, v bigint); INSERT INTO a VALUES (1, 10), (2, 20)")
			r.restart("", "")
			r.has("a", "id=1 v=10", "id=2 v=20")
			target.do("CREATE INDEX by_v ON a (v)")
			target.do("ALTER TABLE a ADD own int NOT NULL DEFAULT 0")
			target.do("UPDATE a SET own = id + 4")
			target.do("CREATE VIEW lower_view AS SELECT id, v FROM a")
			target.do("CREATE VIEW upper_view AS SELECT v FROM lower_view")
			if kind == postgres {
				target.do("GRANT SELECT ON a, upper_view TO pg_monitor; COMMENT ON VIEW upper_view IS 'mine'; ALTER VIEW upper_view SET (security_barrier)")
			}
			r.do("ALTER TABLE a ALTER v TYPE int USING v + 1, ADD wide bigint; UPDATE a SET wide = id")
			r.has("a", "id=1 own=5 v=11 wide=1", "id=2 own=6 v=21 wide=2")
			r.do("ALTER TABLE a DROP id; ALTER TABLE a RENAME wide TO id; ALTER TABLE a ADD PRIMARY KEY (id); INSERT INTO a (id, v) VALUES (3, 30)")
			r.has("a", "id=1 own=5 v=11", "id=2 own=6 v=21", "id=3 own=0 v=30")
			r.job.signal(os.Kill)
			r.do("DELETE FROM a WHERE id > 1; ALTER TABLE a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (v)")
			r.restart("", "", "--fresh")
			r.has("a", "id=1 own=5 v=11")
			r.do("UPDATE a SET id = 9")
			r.has("a", "id=9 own=5 v=11")
			checkIndex(target, db, "by_v")
			if got := target.value("SELECT v FROM upper_view"); got != "11" {
				t.Errorf("the view has %q", got)
			}
			const kept = `SELECT concat_ws(' ', has_table_privilege('pg_monitor', 'a', 'SELECT'), has_table_privilege('pg_monitor', oid, 'SELECT'),
				obj_description(oid), reloptions) FROM pg_class WHERE relname = 'upper_view'`
			if kind == postgres && target.value(kept) != "t t mine {security_barrier=true}" {
				t.Errorf("the grants, the comment and the options are %q", target.value(kept))
			}
		})
	}
}

// TestReplicationOfCommitTimes changes a row while the job is down, so that its commit precedes the time at which it is read.
func TestReplicationOfCommitTimes(t *testing.T) {
	servers := findServers(t)
	for kind, s := range servers {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			db := servers[postgres].createDatabase(t, fmt.Sprint("times_", kind, os.Getpid()))
			r, target := newReplication(t, s, "times", db.destination(t)), db.connect(t)
			since, until := "2000-01-01", "infinity"
			r.to.read = func(string) ([]string, error) {
				rows, err := target.query(fmt.Sprintf("SELECT id FROM a WHERE changed BETWEEN '%s' AND '%s'", since, until))
				return rowTexts([]string{"id"}, rows), err
			}
			r.do("CREATE TABLE a (id int PRIMARY KEY)")
			r.do("INSERT INTO a VALUES (1)")
			from := r.source.destination(t).options
			if kind == postgres {
				from += ", slot = '" + r.source.database() + "'"
			}
			r.job.sql = fmt.Sprintf("REPLICATE ALL TABLES FROM (%s) TO (%s) WITH ('commit-time-column' = 'changed')", from, r.to.options)
			r.job.start(1)
			r.has("a", "id=1")
			r.job.signal(os.Kill)
			since = target.value("SELECT date_trunc('second', now())")
			r.do("UPDATE a SET id = 2")
			until = target.value("SELECT now()")
			r.job.start(1)
			r.has("a", "id=2")
		})
	}
}
