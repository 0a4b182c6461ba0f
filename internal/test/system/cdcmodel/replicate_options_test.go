//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirflow/weir/internal/test/program"
)

// withSoftDeletes returns a destination that hides the marked rows, and the job's further options. In a lake, each deletion from
// the table accounts also moves its row to another partition.
func withSoftDeletes(all destination) (live destination, with string) {
	live = all
	live.read = func(table string) (kept []string, _ error) {
		rows, err := all.read(table)
		for _, row := range rows {
			switch values, marker, _ := strings.Cut(row, " zz"); marker {
			case "", "=f", "=false", "=0":
				kept = append(kept, values)
			}
		}
		slices.Sort(kept[min(1, len(kept)):])
		return kept, err
	}
	with = ", 'soft-delete-column' = 'zz'"
	if all.dir != "" {
		with += ", 'partition-by' = 'accounts: zz'"
	}
	return live, with
}

func TestReplicationWithSoftDeletes(t *testing.T) {
	servers := findServers(t)
	for _, kind := range []string{"postgres", "mariadb", "iceberg", "delta"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			to := lakeDestination(t, kind, "public")
			if s := servers[flavour(kind)]; s != nil {
				to = s.createDatabase(t, fmt.Sprint("softened_", os.Getpid())).destination(t)
			}
			r := newReplication(t, servers[postgres], "soft_"+kind, to)
			// A row is written as its key and its value, followed by "!" if it is marked.
			short := strings.NewReplacer("id=", "", " v=", "", " x=true", "!", " x=t", "!", " x=1", "!", " x=false", "", " x=f", "", " x=0", "")
			r.to.read = func(table string) ([]string, error) {
				rows, err := to.read(table)
				for i := range rows {
					rows[i] = short.Replace(rows[i])
				}
				return rows, err
			}
			const soft = "'soft-delete-column' = 'x', 'scan.incremental.snapshot.chunk.size' = '1'"
			r.do(`CREATE TABLE a (id int PRIMARY KEY, v text) PARTITION BY LIST (id); CREATE TABLE a3 PARTITION OF a FOR VALUES IN (3);
				CREATE TABLE rest PARTITION OF a DEFAULT; INSERT INTO a VALUES (1, 'a'), (2, 'b'), (3, 'c')`)
			r.restart("", "")
			r.has("a", "1a", "2b", "3c")
			r.restart("", soft)
			r.do("DELETE FROM a WHERE id = 1; UPDATE a SET id = 4 WHERE id = 2; INSERT INTO a VALUES (5, 'e'); DELETE FROM a WHERE id = 5")
			r.has("a", "1a!", "2b!", "3c", "4b", "5e!")
			r.do("INSERT INTO a VALUES (1, NULL); DROP TABLE a3")
			r.has("a", "1", "2b!", "3c!", "4b", "5e!")
			r.do("UPDATE a SET v = 'last'; INSERT INTO a VALUES (6, 'f'); TRUNCATE a; INSERT INTO a VALUES (2, 'again'), (7, 'g')")
			r.job.signal(os.Kill)
			r.restart("", soft)
			r.has("a", "1last!", "2again", "3c!", "4last!", "5e!", "6f!", "7g")
			r.job.signal(os.Kill)
			r.do("DELETE FROM a WHERE id = 7")
			r.restart("", soft, "--fresh")
			kept := []string{"1last!", "2again", "3c!", "4last!", "5e!", "6f!", "7g!"}
			r.has("a", kept...)

			if to.dir == "" {
				kept = []string{"2again"}
			}
			r.do("ALTER TABLE a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (id, v); INSERT INTO a VALUES (8, 'h'), (8, 'i')")
			r.has("a", slices.Concat(kept, []string{"8h", "8i"})...)
			r.do("DELETE FROM a WHERE v = 'h'")
			r.has("a", slices.Concat(kept, []string{"8h!", "8i"})...)
			r.restart("", "")
			r.has("a", "2again", "8i")
		})
	}
}

// TestReplicationMarksAllTypes checks that a lake finds a deleted row by keys of several types, and copies its values exactly.
func TestReplicationMarksAllTypes(t *testing.T) {
	servers := findServers(t)
	for _, format := range []string{"iceberg", "delta"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, servers[postgres], "marked_"+format, lakeDestination(t, format, "public"))
			keys := []string{"u", "n", "s", "z", "b"}
			for _, key := range keys {
				r.do(fmt.Sprintf(`CREATE TABLE %s AS SELECT true AS a, md5('')::uuid AS u, 1.50::numeric(9, 2) AS n, 7::smallint AS s, '\x00ff'::bytea AS b,
					timestamptz '2030-01-31 01:02:03.000004+00' AS z, date '0001-01-01' AS d, time '01:02:03.5' AS c, 0.1::real AS r,
					'NaN'::float8 AS f, ARRAY['a,"', NULL, ''] AS l, '{1}'::smallint[] AS m, '{"k": 1.0}'::jsonb AS j;
					ALTER TABLE %[1]s ADD PRIMARY KEY (%[1]s)`, key))
			}
			r.restart("", "'soft-delete-column' = 'x'")
			for _, key := range keys {
				var rows []string
				await(func() bool {
					throttle(t, 4)
					rows, _ = r.to.read(key) // The table may not exist yet.
					return len(rows) > 1 || r.job.ended()
				})
				if len(rows) != 2 || !strings.Contains(rows[1], " x=f") {
					t.Fatalf("%s has %q; the job's output:\n%s", key, rows, r.job.output())
				}
				r.do("DELETE FROM " + key)
				r.has(key, strings.NewReplacer(" x=false", " x=true", " x=f", " x=t").Replace(rows[1]))
			}
		})
	}
}

func TestReplicationToPartitions(t *testing.T) {
	servers := findServers(t)
	for format, c := range map[string]struct{ field, files string }{
		"iceberg": {"day(d)", "data/d_day=2030-01-02/*.parquet"}, "delta": {"d", "d=2030-01-02/*.parquet"},
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, servers[postgres], "partitions_"+format, lakeDestination(t, format, "public"))
			r.do(`CREATE TABLE a (id int PRIMARY KEY, d date); INSERT INTO a SELECT n, date '2030-01-01' + n % 70 FROM generate_series(1, 140) n;
				CREATE TABLE log (v int, kind text); ALTER TABLE log REPLICA IDENTITY FULL; INSERT INTO log VALUES (1, 'x')`)
			r.restart("", "'partition-by' = 'a: e'", "--dry-run")
			r.stops("public.a cannot be partitioned by e")
			r.restart("", "'partition-by' = 'log: kind; a: "+c.field+"'")
			r.equals("a")
			if files, _ := filepath.Glob(r.to.dir + "/public/a/" + c.files); len(files) != 1 {
				t.Errorf("a partition has the files %q, want one", files)
			}
			r.do("DELETE FROM a WHERE id > 2; UPDATE a SET d = NULL WHERE id = 1")
			r.has("a", "d= id=1", "d=2030-01-03 id=2")
			r.do("ALTER TABLE a RENAME d TO e; UPDATE a SET e = '2031-01-01' WHERE id = 1")
			r.has("a", "e=2030-01-03 id=2", "e=2031-01-01 id=1")

			r.do("ALTER TABLE a DROP e, ADD d date; INSERT INTO log VALUES (2, 'y')")
			r.says("public.a is not replicated until", `partitioned by the column "e"`)
			r.has("log", "kind=x v=1", "kind=y v=2")
			r.job.signal(syscall.SIGTERM)
			if err := os.RemoveAll(r.to.dir + "/public/a"); err != nil {
				t.Fatal(err)
			}
			r.job.start(1)
			r.has("a", "d= id=1", "d= id=2")
			if format == "delta" {
				r.do("INSERT INTO log VALUES (3, '')")
				r.says("public.log is not replicated until", `column "kind"`)
			}
		})
	}
}

// TestReplicationSharesTopic has two jobs that write to one topic. The first then changes its key.
func TestReplicationSharesTopic(t *testing.T) {
	servers := findServers(t)
	for _, kind := range []string{"stream", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := startAgent(t)
			to := a.destination(t, kind, func(string) []string { return []string{"k"} })
			first := newReplication(t, servers[postgres], "first_"+kind, to)
			first.do("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
			first.restart("", "")
			first.has("a", "k=", "k=")
			second := newReplication(t, servers[postgres], "second_"+kind, to)
			second.do("CREATE TABLE a (k int PRIMARY KEY); INSERT INTO a VALUES (3)")
			second.restart("", "", "--job", "second")
			second.has("a", "k=", "k=", "k=3")
			first.do("ALTER TABLE a RENAME id TO k; DELETE FROM a WHERE k = 2")
			first.says("a keeps 1 keys")
			first.has("a", "k=1", "k=3")
			rows, err := queryRows(program.Path(t, "cmd/weir"), "CREATE TABLE a (k int PRIMARY KEY) WITH (connector = 'upsert-stream', address = '"+
				a.url+"', 'scan.bounded.mode' = 'latest-offset', 'key.former-fields' = 'id'); SELECT * FROM a")
			if err != nil || !slices.Equal(rows[1:], []string{"k=1", "k=3"}) {
				t.Errorf("an upsert table has %q: %v", rows, err)
			}
		})
	}
}
