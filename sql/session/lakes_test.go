//go:build integration

package session

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNestedLakeColumns reads structs whose fields were added, promoted, renamed and replaced, also in lists and maps.
func TestNestedLakeColumns(t *testing.T) {
	dir := t.TempDir()
	python(t, "testdata/lake_nested.py", "write", dir)
	define := func(connector, options string) string {
		return fmt.Sprintf("CREATE TABLE t WITH (connector = '%s', path = '%s/%[1]s'%[3]s);", connector, dir, options)
	}
	for _, connector := range []string{"iceberg", "delta"} {
		for _, value := range []string{"r", "l[1]", "m['k']"} {
			gives(t, define(connector, "")+"SELECT id, "+value+" FROM t ORDER BY 1", `1|{"n":1,"b":null}`, "2|NULL", `3|{"n":1099511627776,"b":"new"}`)
		}
		gives(t, define(connector, "")+"SELECT id FROM t WHERE r IS NULL; SELECT r.n FROM t WHERE r.b = 'new'", "2", "1099511627776")
	}
	gives(t, define("iceberg", ", tag = 'v1'")+"SELECT count(*), max(r.a), max(r.b) FROM t", "2|1|old")
	gives(t, define("iceberg", ", branch = 'audit'")+"SELECT count(*), max(r.n), max(r.b) FROM t", "2|1|NULL")
	gives(t, define("iceberg", ", branch = 'audit', tag = 'v1'")+"TABLE t", "error: keep only one")
	gives(t, strings.Replace(define("iceberg", ", branch = 'audit'"), "WITH", "(id bigint) WITH", 1)+"INSERT INTO t VALUES (1)", "error: branch")

	j, job := newLiveJob(t), define("iceberg", ", follow = '10 ms'")+appending("n bigint")+"SELECT r.n FROM t WHERE id = 1"
	j.sources = withServers().Drivers
	j.start(job, 1)
	j.await("1")
	j.stop()
	python(t, "testdata/lake_nested.py", "rename", dir)
	j.start(job, 1)
	<-j.ended
	if !strings.Contains(fmt.Sprint(j.err), `the field "r.n"`) || len(j.rows()) != 1 {
		t.Errorf("after a field was renamed, the job has the rows %q and the error %v", j.rows(), j.err)
	}
}

// TestNestedLakeColumnsWritten creates tables with nested columns, and appends to those of other writers.
func TestNestedLakeColumnsWritten(t *testing.T) {
	dir := t.TempDir()
	python(t, "testdata/lake_nested.py", "write", dir)
	const columns = "id bigint, r row<n bigint, b text>, l array<row<n bigint>>, m map<text, row<b text>>"
	const deep = `id bigint, small smallint[], deep row<at timestamp, tags map<int, array<numeric(20,2)>>>`
	define := func(connector, path, columns, options string) string {
		return fmt.Sprintf("CREATE TABLE t (%s) WITH (connector = '%s', path = '%s/%s'%s);", columns, connector, dir, path, options)
	}
	for _, connector := range []string{"iceberg", "delta"} {
		path := strings.Replace(connector, "iceberg", "own-iceberg", 1)
		existing := define(connector, path, columns, "")
		gives(t, existing+`INSERT INTO t VALUES (4, ROW(4, 'x'), ARRAY[ROW(5), NULL], MAP['k', ROW('y')]), (5, NULL, NULL, NULL)`)
		gives(t, existing+"SELECT r.n, r.b, l[1].n, cardinality(l), m['k'].b FROM t WHERE id > 3 ORDER BY id", "4|x|5|2|y", "NULL|NULL|NULL|NULL|NULL")
		for declared, want := range map[string]string{"r row<c int>": `no field "r.c"`, "l array<row<n int>>": `long for "l.element.n"`,
			"m text": `the type map for "m"`, "id bigint[]": `the type long for "id"`, "r row<j jsonb>": `the column "r" has type`} {
			gives(t, define(connector, path, declared, "")+"INSERT INTO t VALUES (NULL)", "error: "+want)
		}
		gives(t, define(connector, "new-"+connector, deep, "")+`INSERT INTO t VALUES
			(1, ARRAY[1, NULL], ROW(TIMESTAMP '2026-05-06 07:00', MAP[7, ARRAY[1.5]])), (2, NULL, ROW(NULL, NULL))`)
	}
	// The compactions copy files that lack a column, and files whose fields were renamed, promoted and replaced.
	const merge = ", 'merge-files' = '2'"
	gives(t, define("iceberg", "new-iceberg", deep+", added row<x int>", ", 'add-columns' = 'true'"+merge)+"INSERT INTO t (id, added) VALUES (3, ROW(3))")
	gives(t, define("iceberg", "own-iceberg", columns, merge)+"INSERT INTO t (id) VALUES (6)")
	const all = `id int PRIMARY KEY, v array<row<b boolean, s smallint, f real, d double precision, n numeric(5,1), w numeric(12,1), x numeric(30,1),
		day date, t time, at timestamp, tz timestamptz, u uuid, bytes bytea, txt text>>`
	const value = `ARRAY[ROW(true, 1, 1.5, 2.5, 3.5, 4.5, 5.5, DATE '2026-05-06', TIME '07:00', TIMESTAMP '2026-05-06 07:00', TIMESTAMPTZ '2026-05-06 07:00+00',
		'00000000-0000-0000-0000-000000000001'::uuid, '\x01'::bytea, 'x')]`
	// The second statement deletes half of the first file, which is therefore rewritten.
	gives(t, define("iceberg", "upserted", all, ", 'delete-files' = 'position'")+
		"INSERT INTO t VALUES (1, NULL), (2, "+value+"); INSERT INTO t VALUES (1, "+value+"); SELECT count(*), count(DISTINCT v::text), count(v) FROM t", "2|1|2")
	python(t, "testdata/lake_nested.py", "check", dir)

	keyed := define("iceberg", "keyed", "id int PRIMARY KEY, r row<x int>", "")
	gives(t, keyed+"INSERT INTO t VALUES (1, ROW(1)); INSERT INTO t VALUES (1, ROW(2)); SELECT r.x FROM t", "2")
	// The update rewrites the first file, and small files are merged.
	keyed = define("delta", "keyed-delta", "id int PRIMARY KEY, r row<x int[]>", ", 'delta.columnMapping.mode' = 'name', 'merge-files' = '2'")
	gives(t, keyed+`INSERT INTO t VALUES (1, ROW(ARRAY[1])), (2, ROW(ARRAY[NULL, 2])), (3, NULL); INSERT INTO t VALUES (1, ROW(ARRAY[3]));
		INSERT INTO t SELECT 4, ROW(ARRAY[count(*)::int]) FROM t; SELECT id, r FROM t ORDER BY id`, `1|{"x":[3]}`, `2|{"x":[null,2]}`, "3|NULL", `4|{"x":[3]}`)
}

// TestDeletedNestedRows reads a file in which deleted rows lie between the others, across many batches of a nested column.
func TestDeletedNestedRows(t *testing.T) {
	define := "CREATE TABLE t (id int PRIMARY KEY, a text[]) WITH (connector = 'iceberg', path = '" + t.TempDir() + "');"
	gives(t, define+`INSERT INTO t SELECT n, CASE n % 3 WHEN 0 THEN ARRAY[n::text] WHEN 1 THEN ARRAY[n::text, NULL, 'x'] END FROM generate_series(1, 20000) s (n);
		INSERT INTO t SELECT n, ARRAY['new'] FROM generate_series(1, 20000) s (n) WHERE n % 700 > 9;
		SELECT count(*), count(*) FILTER (WHERE a[1] = id::text), sum(cardinality(a)) FROM t WHERE id % 700 <= 9`, "289|193|387")
}

// TestIcebergChangeFeed keeps the current rows of a table that another job updates.
func TestIcebergChangeFeed(t *testing.T) {
	with := "WITH (connector = 'iceberg', path = '" + t.TempDir() + "'"
	upsert := "CREATE TABLE t (id int PRIMARY KEY, v text) " + with + "); INSERT INTO t VALUES "
	gives(t, upsert+"(1, 'a'), (2, 'b')")
	j := newLiveJob(t)
	j.sources = withServers().Drivers
	job := "CREATE TABLE t " + with + `, 'read-change-feed' = 'true', follow = '10 ms');` + appending("kind text, id int, v text") +
		"SELECT _change_type, id, v FROM t WHERE _commit_version > 0 AND id > 1"
	j.start(job, 2)
	j.await("insert|2|b")
	j.stop()
	gives(t, upsert+"(1, 'x'), (2, 'c')")
	gives(t, upsert+"(2, 'd')")
	j.start(job, 2)
	j.await("delete|2|b", "delete|2|c", "insert|2|b", "insert|2|c", "insert|2|d")
}

// TestDeltaChangeFeed compares the change data feed of tables that deltalake has updated, and of the public test tables that
// Spark has written, with what deltalake reads.
func TestDeltaChangeFeed(t *testing.T) {
	dir := t.TempDir()
	python(t, "testdata/delta_changes.py", dir)
	options := ", 'read-change-feed' = 'true', 'starting-version' = '0'"
	t.Run("deltalake", func(t *testing.T) { compareLakeTables(t, "delta-changes", dir, lakeSuite{"_delta_log", options, 2}) })
	t.Run("public", func(t *testing.T) {
		compareLakeTables(t, "delta-changes", publicSuite(t, "delta"), lakeSuite{"_delta_log", options, 17})
	})
}

// TestPublicLakeTables compares the test tables of delta-rs, delta-kernel-rs, duckdb-iceberg and hudi-rs with other readers.
func TestPublicLakeTables(t *testing.T) {
	for connector, c := range map[string]lakeSuite{"delta": {"_delta_log", "", 175}, "iceberg": {"metadata", "", 14},
		"hudi": {".hoodie", ", 'query-type' = 'read_optimized'", 41}} {
		t.Run(connector, func(t *testing.T) { compareLakeTables(t, connector, publicSuite(t, connector), c) })
	}
}

// lakeSuite has the name of the directory that marks a table, the options to read it with, and the least number of equal tables.
type lakeSuite struct {
	marker, options string
	floor           int
}

// compareLakeTables reads all tables under a directory. kind is the first argument of public_lakes.py.
func compareLakeTables(t *testing.T, kind, dir string, c lakeSuite) {
	t.Helper()
	connector, _, _ := strings.Cut(kind, "-")
	var tables []string
	var failures []error
	results := t.TempDir()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == c.marker {
			table := filepath.Dir(path)
			if _, err := os.Stat(path + "/vfinal.metadata.json"); err == nil { // It has no version number.
				table = path + "/vfinal.metadata.json"
			}
			_, err := ask(t, fmt.Sprintf("CREATE TABLE t WITH (connector = '%s', path = '%s'%s); COPY (TABLE t) TO '%s/%d.jsonl'",
				connector, table, c.options, results, len(tables)), withServers())
			tables, failures = append(tables, table), append(failures, err)
			if connector == "hudi" {
				return filepath.SkipDir // It contains the metadata table.
			}
		}
		return err
	})
	if err == nil {
		err = os.WriteFile(results+"/list", []byte(strings.Join(tables, "\n")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	python(t, "testdata/public_lakes.py", kind, results)
	verdicts, err := os.ReadFile(results + "/verdicts")
	counts := map[string]int{}
	for i, verdict := range strings.Fields(string(verdicts)) {
		counts[verdict]++
		if verdict == "rejected" || verdict == "unchecked" {
			t.Logf("%s: %s: %v", verdict, tables[i], failures[i])
		}
	}
	t.Log(counts)
	if err != nil || counts["equal"] < c.floor {
		t.Errorf("%d tables are equal, want at least %d: %v", counts["equal"], c.floor, err)
	}
}
