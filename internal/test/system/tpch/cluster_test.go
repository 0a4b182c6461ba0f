//go:build integration

package tpch

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

type query struct {
	Query string
	Rows  [][]*string
}

// suite is the benchmark and the cluster that runs it.
type suite struct {
	cluster *localcluster.Cluster
	dir     string // of the Parquet files
	views   string
	queries map[string]query
	columns map[string]string // the column definitions of each result
}

// TestCluster runs TPC-H on three agents. WEIR_TPCH may name a folder that keeps the data, and WEIR_BINARY a weir to use.
func TestCluster(t *testing.T) {
	s := load(t, "0.02")
	binary := program.Path(t, "cmd/weir")
	var err error
	if s.cluster, err = localcluster.Start(t.Context(), localcluster.Options{Binary: binary, Dir: t.TempDir(), Servers: 3, Slots: 2}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.cluster.Close(); err != nil {
			t.Error(err)
		}
	}()
	s.describe(t)
	names := slices.Sorted(maps.Keys(s.queries))

	t.Run("one job for each query", func(t *testing.T) {
		for i, name := range names {
			out, flags := t.TempDir(), []string{"--wait"}
			if i%2 == 0 {
				flags = append(flags, "--state", t.TempDir())
			}
			s.submit(t, name, s.script(out, "", name), flags...)
			s.check(t, out, name)
		}
	})
	// The last statement takes some seconds, so that the job is still running when an agent is killed.
	const paced = `CREATE TABLE ticks (n bigint) WITH (connector = 'datagen', 'rows-per-second' = '10', 'number-of-rows' = '80');
		CREATE TABLE nowhere (n bigint) WITH (connector = 'blackhole');`
	for _, checkpoints := range []bool{true, false} {
		t.Run(fmt.Sprintf("an agent is killed, checkpoints %v", checkpoints), func(t *testing.T) {
			out, job := t.TempDir(), fmt.Sprintf("killed-%v", checkpoints)
			var flags []string
			if checkpoints {
				flags = []string{"--state", t.TempDir(), "--checkpoint-interval", "100ms"}
			}
			s.submit(t, job, paced+s.script(out, "INSERT INTO nowhere SELECT n FROM ticks;", names...), flags...)
			running := s.await(t, job, func(j *api.JobInfo) bool { return j.Status == api.JobRunning && (!checkpoints || j.Epoch > 0) })
			victim := s.victim(t, running)
			if err := victim.Kill(); err != nil {
				t.Fatal(err)
			}
			if j := s.await(t, job, func(j *api.JobInfo) bool { return j.Status == api.JobFinished }); j.Restarts == 0 {
				t.Error("the job finished without a restart")
			}
			s.check(t, out, names...)
			if err := victim.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := s.cluster.Ready(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func python(t *testing.T, args ...string) *exec.Cmd {
	interpreter := os.Getenv("WEIR_LAKE")
	if interpreter == "" {
		t.Fatal("WEIR_LAKE must name the Python that scripts/lake/python prints; make integration sets it")
	}
	return exec.CommandContext(t.Context(), interpreter, args...)
}

var tables = []string{"customer", "lineitem", "nation", "orders", "part", "partsupp", "region", "supplier"}

// load generates the tables and DuckDB's results, at a scale factor that WEIR_TPCH_SCALE overrides.
func load(t *testing.T, scale string) *suite {
	dir := cmp.Or(os.Getenv("WEIR_TPCH"), t.TempDir())
	if _, err := os.Stat(filepath.Join(dir, "queries.json")); err != nil {
		scale = cmp.Or(os.Getenv("WEIR_TPCH_SCALE"), scale)
		if out, err := python(t, "../../../../sql/session/testdata/tpch.py", dir, scale).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	s := &suite{dir: dir, columns: map[string]string{}}
	data, err := os.ReadFile(filepath.Join(dir, "queries.json"))
	if err == nil {
		err = json.Unmarshal(data, &s.queries)
	}
	maps.DeleteFunc(s.queries, func(name string, _ query) bool { return !strings.HasPrefix(name, "tpch") })
	if err != nil || len(s.queries) != 22 {
		t.Fatalf("there are %d queries: %v", len(s.queries), err)
	}
	for _, name := range tables {
		s.views += fmt.Sprintf("CREATE VIEW %s AS SELECT * FROM '%s/%[1]s.parquet';\n", name, dir)
	}
	return s
}

func (s *suite) text(name string) string { return strings.TrimRight(s.queries[name].Query, "; \n") }

// local runs statements in a process of their own, and returns the rows of the last.
func (s *suite) local(t *testing.T, text string) [][]string {
	t.Helper()
	out, err := s.cluster.Run(t.Context(), "sql", "-o", "csv", "-e", text)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	return rows[1:]
}

// describe derives the columns of the target tables. They are text, which a Parquet file stores without rounding.
func (s *suite) describe(t *testing.T) {
	for name := range s.queries {
		var columns []string
		for i := range s.local(t, s.views+"CREATE VIEW result AS "+s.text(name)+"; DESCRIBE result") {
			columns = append(columns, fmt.Sprintf("c%d text", i))
		}
		s.columns[name] = strings.Join(columns, ", ")
	}
}

// script returns one job that writes the results of some queries to folders in out, and runs another statement.
func (s *suite) script(out, other string, names ...string) string {
	tables, inserts := s.views, ""
	for _, name := range names {
		tables += fmt.Sprintf("CREATE TABLE %q (%s) WITH (connector = 'file', path = '%s/%s', format = 'parquet');\n",
			name, s.columns[name], out, name)
		inserts += fmt.Sprintf("INSERT INTO %q %s;\n", name, s.text(name))
	}
	if other == "" {
		return tables + inserts
	}
	return tables + "EXECUTE STATEMENT SET BEGIN\n" + inserts + other + "\nEND;"
}

func (s *suite) submit(t *testing.T, job, script string, flags ...string) {
	t.Helper()
	args := append([]string{"sql", "--submit", "--job", job, "--parallelism", "3", "-e", script}, flags...)
	if _, err := s.cluster.Run(t.Context(), args...); err != nil {
		t.Fatalf("%s: %v", job, err)
	}
}

// await returns the state of a job as soon as it satisfies a condition.
func (s *suite) await(t *testing.T, job string, reached func(*api.JobInfo) bool) *api.JobInfo {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for servers := s.cluster.Client(token.Admin); ; <-tick.C {
		j, err := servers.Job(ctx, job, client.Wait{})
		switch {
		case err == nil && reached(&j):
			return &j
		case ctx.Err() != nil || j.Status == api.JobFailed || j.Status == api.JobFinished:
			t.Fatalf("job %s is %s (%s): %v", job, j.Status, j.Reason, err)
		}
	}
}

// victim returns an agent that runs tasks of a job, but not its coordinator.
func (s *suite) victim(t *testing.T, j *api.JobInfo) (victim *localcluster.Node) {
	t.Helper()
	coordinates := map[string]bool{}
	for _, a := range j.Allocs {
		coordinates[a.NodeName] = coordinates[a.NodeName] || a.Alloc.Coordinator
	}
	if len(coordinates) != 3 {
		t.Fatalf("the job runs on %d agents: %+v", len(coordinates), j.Allocs)
	}
	for _, name := range slices.Sorted(maps.Keys(coordinates)) {
		if !coordinates[name] {
			victim = s.cluster.Node(name)
		}
	}
	return victim
}

func (s *suite) check(t *testing.T, out string, names ...string) {
	t.Helper()
	for _, name := range names {
		var want [][]string
		for _, row := range s.queries[name].Rows {
			cells := make([]string, len(row))
			for i, cell := range row {
				if cell != nil {
					cells[i] = *cell
				}
			}
			want = append(want, cells)
		}
		if len(want) == 0 {
			t.Fatalf("%s returns no rows at this scale, so its output cannot be checked", name)
		}
		got := s.local(t, fmt.Sprintf("SELECT * FROM '%s/%s'", out, name))
		if got, want := normalised(got), normalised(want); !slices.Equal(got, want) {
			t.Errorf("%s: got %d rows, want %d:\n%.1000s\n%.1000s", name, len(got), len(want), strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

// normalised sorts rows and rounds their numbers, which engines print with different numbers of digits.
func normalised(rows [][]string) (lines []string) {
	for _, row := range rows {
		for i, cell := range row {
			if f, err := strconv.ParseFloat(cell, 64); err == nil {
				row[i] = strconv.FormatFloat(f, 'g', 12, 64)
			}
		}
		lines = append(lines, strings.Join(row, "|"))
	}
	slices.Sort(lines)
	return lines
}
