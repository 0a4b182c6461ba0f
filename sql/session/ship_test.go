package session

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/sql/session/host"
)

// ship prepares a job in one session and loads it in another, and checks that both have the same graph. between runs in
// between.
func ship(t *testing.T, script string, between func()) (job *Job, loaded *graph.Plan, shipped []byte) {
	t.Helper()
	o := Options{Parallelism: 2, Drivers: []connector.Driver{datagen.Driver(), blackhole.Driver()}}
	coordinator := &Session{Options: o}
	job, err := coordinator.PrepareJob(t.Context(), script, host.Options{State: host.State{Location: t.TempDir()}})
	if err == nil {
		shipped, err = coordinator.ShipJob(job)
	}
	if err == nil {
		between()
		o.Now = time.Now().Add(time.Hour)
		loaded, err = (&Session{Options: o}).LoadJob(t.Context(), script, shipped)
	}
	if err != nil {
		t.Fatalf("%s\n%v", script, err)
	}
	want, _ := node.Fingerprint(job.Plan)
	if got, err := node.Fingerprint(loaded); err != nil || got != want {
		t.Errorf("%s\nthe executor's graph differs from the coordinator's: %v", script, err)
	}
	return job, loaded, shipped
}

func TestShippedPlan(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("TEST_SQL_RATE", "424242")
	tables := fmt.Sprintf(`CREATE TABLE ticks (k int, at timestamp, WATERMARK FOR at AS at)
			WITH (connector = 'datagen', 'rows-per-second' = '${TEST_SQL_RATE}');
		CREATE TABLE sink (k bigint, n bigint) WITH (connector = 'blackhole');
		CREATE VIEW a AS SELECT * FROM '%[1]s/a*.csv'; CREATE VIEW b AS SELECT * FROM '%[1]s/b*.csv';`, dir)
	for _, statement := range []string{
		"INSERT INTO sink SELECT k, count(*) FROM a WHERE at > now() - INTERVAL '1' HOUR GROUP BY k",
		"INSERT INTO sink SELECT a.k, (SELECT count(*) FROM b) FROM a JOIN b ON a.k = b.k",
		"INSERT INTO sink SELECT t.k, count(DISTINCT a.at) FROM ticks t JOIN a ON t.k = a.k GROUP BY t.k",
		"CREATE TABLE made WITH (connector = 'blackhole') AS SELECT k, ROW(at) AS r FROM a",
		"COPY a TO '" + dir + "/out/' (format parquet)",
		`EXECUTE STATEMENT SET BEGIN
			INSERT INTO sink SELECT k, count(*) FROM TABLE(TUMBLE(TABLE ticks, DESCRIPTOR(at), INTERVAL '1' SECOND)) GROUP BY k, window_start;
			INSERT INTO sink SELECT k, n FROM (SELECT k, row_number() OVER (PARTITION BY k ORDER BY at) AS n FROM ticks) t WHERE n < 3;
		END`,
	} {
		const header, row = "k,at\n", "1,2026-01-01 00:00:00\n"
		write("a1.csv", header+row)
		write("a2.csv", header+row)
		write("b1.csv", header+strings.Repeat(row, 100))
		_, _, shipped := ship(t, tables+statement, func() { // a becomes the larger table, and the inferred type of k changes.
			write("a1.csv", header+"1.5,2026-01-01 00:00:00\n"+strings.Repeat(row, 10_000))
		})
		if bytes.Contains(shipped, []byte("424242")) {
			t.Errorf("%s\nthe shipped plan contains a secret", statement)
		}
	}
}

// A memory table is computed once, so that all executors have the same rows.
func TestShippedMemoryTable(t *testing.T) {
	dir := t.TempDir()
	script := fmt.Sprintf(`CREATE TABLE drawn AS SELECT n, random() AS r, 1.50 AS d, NULLIF(n, 1)::text AS s FROM generate_series(1, 3) g (n);
		CREATE TABLE out (n bigint, r double precision, d numeric, s text) WITH (connector = 'file', path = '%s', format = 'json');
		INSERT INTO out SELECT * FROM drawn`, dir)
	job, loaded, _ := ship(t, script, func() {})
	for _, plan := range []*graph.Plan{job.Plan, loaded} {
		if err := fallbackRunner.Run(t.Context(), plan, host.Options{Job: host.NewRun("insert")}); err != nil {
			t.Fatal(err)
		}
	}
	got, err := ask(t, fmt.Sprintf("SELECT n, count(*) FROM '%s' GROUP BY n, r, d, s ORDER BY n", dir), Session{})
	if err != nil || !slices.Equal(got, []string{"1|2", "2|2", "3|2"}) {
		t.Errorf("the two graphs wrote different rows: %q, %v", got, err)
	}
}
