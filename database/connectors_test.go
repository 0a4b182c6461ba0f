package database

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// writeFile makes a complete file appear at once.
func writeFile(t testing.TB, dir, name, text string) {
	t.Helper()
	staged := filepath.Join(t.TempDir(), name)
	for _, err := range []error{os.MkdirAll(dir, 0o755), os.WriteFile(staged, []byte(text), 0o600), os.Rename(staged, filepath.Join(dir, name))} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func monitored(dir, format string) string {
	return fmt.Sprintf(" WITH (connector = 'file', path = '%s', format = '%s', 'source.monitor-interval' = '20 ms')", dir, format)
}

func TestWindowsOverSource(t *testing.T) {
	s, dir := newTestServer(t, inMemory(t)), t.TempDir()
	clicks := func(name string, seconds ...int) {
		var text strings.Builder
		for _, second := range seconds {
			fmt.Fprintf(&text, `{"at": "2026-01-01 00:00:%02d"}`+"\n", second)
		}
		writeFile(t, dir, name, text.String())
	}
	const windows = " AS SELECT extract(second FROM window_end)::int AS s, window_end, count(*) AS n " +
		"FROM TABLE(TUMBLE(TABLE clicks, DESCRIPTOR(at), INTERVAL '10' SECOND)) GROUP BY window_start, window_end"
	clicks("1.json", 1, 2, 11)
	c := s.connect()
	c.exec("CREATE SOURCE clicks (at timestamp, WATERMARK FOR at AS at - INTERVAL '1' SECOND)" + monitored(dir, "json"))
	c.exec("CREATE MATERIALIZED VIEW early" + windows)
	c.eventually("SELECT s, n FROM early", "10|2")
	c.want("VERIFY MATERIALIZED VIEW early") // The second window is open.
	c = s.restart()
	clicks("2.json", 3, 12, 25)
	c.eventually("SELECT s, n FROM early", "10|2", "20|2")
	c.want("SELECT count(*) FROM clicks", "6")
	// A backfill drops the same late row.
	c.exec("CREATE MATERIALIZED VIEW late" + windows)
	c.want("SELECT s, n FROM late", "10|2", "20|2")
	c.want("VERIFY MATERIALIZED VIEW late", "-1|10|2026-01-01 00:00:10|2", "1|10|2026-01-01 00:00:10|3")
	c.noticed("drops late rows")

	c.exec("ALTER SOURCE clicks SET (retention = '1 h'); DROP MATERIALIZED VIEW early")
	if err := c.d.expire(time.Now().Add(2 * time.Hour)); err != nil {
		t.Fatal(err)
	}
	c.want("SELECT count(*), min(rows) FROM clicks RIGHT JOIN weir_catalog.objects ON true WHERE name = 'clicks' AND at IS NULL", "1|0")
	c.want("SELECT s, n FROM late", "10|2", "20|2")
	c.exec("CREATE MATERIALIZED VIEW partial AS SELECT count(*) FROM clicks")
	c.noticed("lacks rows that source clicks has deleted")
}

func TestFailingSourceIsRepaired(t *testing.T) {
	s, dir := newTestServer(t, inMemory(t)), t.TempDir()
	change := func(op, before, after string) string {
		return fmt.Sprintf(`{"op": %q, "before": %s, "after": %s}`+"\n", op, before, after)
	}
	writeFile(t, dir, "1.json", change("c", "null", `{"k": 1, "v": 1}`)+change("c", "null", `{"k": 2, "v": 2}`))
	c := s.connect()
	c.exec("CREATE TABLE t (k int PRIMARY KEY NOT ENFORCED, v int)" + monitored(dir, "debezium-json"))
	c.fails("TABLE t", "0A000", "CREATE SOURCE")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT sum(v) AS v FROM t")
	c.eventually("TABLE total", "3")
	writeFile(t, dir, "2.json", "not JSON\n"+change("u", `{"k": 1, "v": 1}`, `{"k": 1, "v": 10}`)+change("d", `{"k": 2}`, "null"))
	c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 't'", "retrying")
	c.want("TABLE total", "3")
	c.noticed("may be out of date")
	c.fails("ALTER TABLE t SET (path = 'elsewhere')", "0A000", "cannot change")
	c.exec("ALTER TABLE t SET ('bad-records' = 'skip')")
	c.eventually("SELECT t.*, total.v FROM t, total", "1|10|10")
	c.exec("DROP MATERIALIZED VIEW total")
	c.want("SELECT state, rows FROM weir_catalog.objects WHERE name = 't'", "|null")
}

func TestMessagesHaveUsersNames(t *testing.T) {
	s, dir, letters := newTestServer(t, inMemory(t)), t.TempDir(), t.TempDir()
	c := s.connect()
	c.exec("CREATE TABLE t (v text); INSERT INTO t VALUES ('@1/2.x'); CREATE VIEW w AS SELECT v FROM t")
	c.fails("SELECT v::int FROM w", "22P02", "@1/2.x")
	if plan := strings.Join(c.exec("EXPLAIN SELECT upper(v) FROM w WHERE v > '@1/2.y' GROUP BY 1"), "\n"); !strings.Contains(plan, "@1/2.y") {
		t.Errorf("the plan lacks the literal:\n%s", plan)
	}
	c.exec("EXPLAIN CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM w")
	c.exec("CREATE TABLE output (v text NOT NULL) WITH (connector = 'file', path = '" + t.TempDir() + "', format = 'json')")
	c.fails("INSERT INTO output VALUES (NULL)", "22000", "of table output is NOT NULL")

	writeFile(t, dir, "1.json", "not JSON\n")
	c.exec("CREATE TABLE letters (source text) WITH (connector = 'file', path = '" + letters + "', format = 'json')")
	c.exec("CREATE SOURCE clicks (k int)" + strings.TrimSuffix(monitored(dir, "json"), ")") + ", 'bad-records' = 'dead-letter', 'bad-records.table' = 'letters')")
	c.eventually("SELECT source FROM letters", "clicks")
}

func TestBoundedSourceIsRefreshed(t *testing.T) {
	s, dir := newTestServer(t, inMemory(t), func(o *Options) { o.testing.sliceBytes = 1 }), t.TempDir()
	writeFile(t, dir, "a.csv", "x\n1\n1\n2\n")
	c := s.connect()
	c.exec("CREATE TABLE files WITH (connector = 'file', path = '" + dir + "/*.csv')")
	c.want("TABLE files", "1", "1", "2")
	c.exec("CREATE MATERIALIZED VIEW v AS SELECT x, count(*) AS n FROM files GROUP BY x")
	c.noticed("REFRESH SOURCE files")
	writeFile(t, dir, "a.csv", "x\n1\n3\n")
	c = s.restart()
	c.want("TABLE v", "1|2", "2|1")
	for range 2 {
		c.exec("REFRESH SOURCE files")
		c.want("TABLE v", "1|1", "3|1")
	}
	writeFile(t, dir, "a.csv", "x\nfour\n")
	c.fails("CREATE SOURCE bad (x int) WITH (connector = 'file', path = '"+dir+"/a.csv')", "22000", "four")
	c.want("SHOW SOURCES")
	writeFile(t, dir, "b.csv", "a,b\n1,2\n3,4,5\nx,6\n")
	c.fails("SELECT * FROM '"+dir+"/b.csv'", "22000", "b.csv")
}

// linesIn returns the sorted lines of the committed files in a directory.
func linesIn(t *testing.T, dir string) (lines []string) {
	paths, _ := filepath.Glob(filepath.Join(dir, "[^._]*"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, strings.Fields(string(text))...)
	}
	slices.Sort(lines)
	return lines
}

func TestSinkWritesEachRowOnce(t *testing.T) {
	s, in, out := newTestServer(t), t.TempDir(), t.TempDir()
	target := " WITH (connector = 'file', path = '" + out + "/', format = 'json', 'commit-interval' = '10 ms')"
	writeFile(t, in, "1.json", `{"x": 1}`)
	c := s.connect()
	c.exec("CREATE SOURCE numbers (x int)" + monitored(in, "json") + "; CREATE MATERIALIZED VIEW doubled AS SELECT 2 * x AS x FROM numbers")
	c.exec("CREATE MATERIALIZED VIEW n AS SELECT count(*) AS n FROM numbers")
	c.fails("CREATE SINK counts FROM n"+target, "42000", "append-only")
	c.exec("CREATE SINK copied FROM doubled" + target)
	written := "SELECT x FROM '" + out + "/*.json*'"
	c.eventually(written, "2")
	for x := 2; x <= 4; x++ {
		writeFile(t, in, fmt.Sprint(x, ".json"), fmt.Sprintf(`{"x": %d}`, x))
		c.eventually("TABLE n", fmt.Sprint(x))
		c = s.restart()
	}
	c.eventually(written, "2", "4", "6", "8")
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW doubled AS SELECT 3 * x AS x FROM numbers", "0A000", "only appends")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW doubled AS SELECT 2 * x AS x FROM numbers UNION ALL SELECT 9 FROM numbers WHERE x = 1")
	c.eventually(written, "2", "4", "6", "8", "9")
	if lines := linesIn(t, out); len(lines) != 5 {
		t.Errorf("the files have %q", lines)
	}
}

func TestInsertIntoExternalTable(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	c.exec("CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE files (x int) WITH (connector = 'file', path = '" + dir + "/', format = 'json')")
	c.want("INSERT INTO files SELECT x FROM t UNION ALL VALUES (2)", "INSERT 0 2")
	c.want("SELECT * FROM files JOIN t USING (x)", "1")
	c.fails("BEGIN; INSERT INTO files VALUES (3)", "25001", "transaction block")
}
