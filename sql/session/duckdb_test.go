//go:build integration

package session

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// python runs a script of testdata over the libraries that scripts/lake/python has installed.
func python(t *testing.T, args ...string) {
	t.Helper()
	path := os.Getenv("WEIR_LAKE")
	if path == "" {
		t.Fatal("WEIR_LAKE is to name the Python that scripts/lake/python prints; make integration sets it")
	}
	cmd := exec.CommandContext(t.Context(), path, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// TestBenchmarks runs the queries of TPC-H and of the Star Schema Benchmark as they are, and has the rows of DuckDB. WEIR_TPCH names a folder to keep the data in.
func TestBenchmarks(t *testing.T) {
	dir := os.Getenv("WEIR_TPCH")
	if dir == "" {
		dir = t.TempDir()
	}
	if _, err := os.Stat(filepath.Join(dir, "queries.json")); err != nil {
		python(t, "testdata/tpch.py", dir, "0.02")
	}
	b, err := os.ReadFile(filepath.Join(dir, "queries.json"))
	if err != nil {
		t.Fatal(err)
	}
	var queries map[string]struct {
		Query string
		Rows  [][]*string
	}
	if err := json.Unmarshal(b, &queries); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.parquet"))
	views := ""
	for _, f := range files {
		views += fmt.Sprintf("CREATE VIEW %s AS SELECT * FROM '%s'; ", strings.TrimSuffix(filepath.Base(f), ".parquet"), f)
	}
	if len(queries) != 22+13 {
		t.Errorf("there are %d queries", len(queries))
	}
	for _, name := range slices.Sorted(maps.Keys(queries)) {
		t.Run(name, func(t *testing.T) {
			q := queries[name]
			began := time.Now()
			got, err := ask(t, views+q.Query, Session{Options: Options{Parallelism: 2}})
			if err != nil {
				t.Fatalf("%s\n%v", q.Query, err)
			}
			t.Logf("%d rows in %s", len(got), time.Since(began).Round(time.Millisecond))
			want := cellsOf(q.Rows)
			if !slices.EqualFunc(got, want, equalRows) {
				t.Errorf("%s\n%s", q.Query, difference(got, want))
			}
			if strings.HasPrefix(name, "tpch") {
				expectAsStreams(t, views+q.Query, got)
			}
		})
	}
}

// expectAsStreams runs a query unchanged, with each file as a stream, and expects its changes to add up to some rows.
func expectAsStreams(t *testing.T, text string, want []string) {
	statements, err := parse.Parse(text)
	s, sum := Session{Options: Options{Parallelism: 2}}, &total{}
	s.testing.endless, s.testing.live = true, true
	for i := 0; i < len(statements) && err == nil; i++ {
		err = s.Run(t.Context(), statements[i], sum)
	}
	slices.Sort(want)
	if err != nil || !sum.changes || !slices.EqualFunc(sum.left(), want, equalRows) {
		t.Errorf("over streams: %v %s", err, difference(sum.left(), want))
	}
}

// equalRows compares numbers by their value: engines write them with more digits or fewer.
func equalRows(a, b string) bool {
	return slices.EqualFunc(strings.Split(a, "|"), strings.Split(b, "|"), func(a, b string) bool {
		x, xErr := strconv.ParseFloat(a, 64)
		y, yErr := strconv.ParseFloat(b, 64)
		return a == b || xErr == nil && yErr == nil && math.Abs(x-y) <= 1e-9*max(math.Abs(x), math.Abs(y), 1)
	})
}

// TestRandomInDuckDB wants random queries to give DuckDB's rows: over tables, and over streams of the same rows unless they are refused there. WEIR_SEED chooses other ones.
func TestRandomInDuckDB(t *testing.T) {
	seed := randomSeed(t, 1)
	type round struct {
		Setup, Queries []string
		Rows           [][][]*string // nil for a query that DuckDB refuses
	}
	rounds := make([]round, 60)
	for n := range rounds {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(n)))}
		rounds[n].Setup = g.setup()
		for range 20 {
			rounds[n].Queries = append(rounds[n].Queries, g.query())
		}
	}
	path := filepath.Join(t.TempDir(), "rounds.json")
	b, err := json.Marshal(rounds)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	python(t, "testdata/answers.py", path)
	if b, err = os.ReadFile(path); err == nil {
		err = json.Unmarshal(b, &rounds)
	}
	if err != nil {
		t.Fatal(err)
	}
	ran, streamed, failures := 0, 0, 0
	for n, r := range rounds {
		s := &Session{Options: Options{Parallelism: 1 + n%2}}
		if _, err := s.ask(t, strings.Join(r.Setup, "; ")); err != nil {
			t.Fatal(err)
		}
		streams := Session{Options: Options{Parallelism: s.Parallelism, Given: map[string]logical.Table{}}}
		for name, k := range s.catalog.MemoryTables() {
			streams.Given[name] = unbounded(k)
		}
		for i, query := range r.Queries {
			if r.Rows[i] == nil {
				continue
			}
			got, err := s.ask(t, query)
			got, want := sortedLines(got), sortedLines(cellsOf(r.Rows[i]))
			ran++
			if err == nil && slices.Equal(got, want) {
				got, err = addedLive(t, query, streams)
				if _, refused := errors.AsType[*parse.Error](err); refused {
					continue
				}
				got, query = sortedLines(got), "over streams: "+query
				streamed++
			}
			if err == nil && slices.Equal(got, want) {
				continue
			}
			failures++
			if failures < 8 {
				t.Errorf("%s\n%v %s", query, err, difference(got, want))
			}
			if failures == 1 {
				t.Log(strings.Join(r.Setup, ";\n"))
			}
		}
	}
	t.Logf("%d queries, %d of them over streams too, %d differ", ran, streamed, failures)
	if ran < 600 || streamed < ran/3 {
		t.Errorf("too few of %d queries were compared", 60*20)
	}
}

// sortedLines has numbers as all engines can write them.
func sortedLines(rows []string) []string {
	out := make([]string, len(rows))
	for i, row := range rows {
		cells := strings.Split(row, "|")
		for j, c := range cells {
			if f, err := strconv.ParseFloat(c, 64); err == nil {
				cells[j] = strconv.FormatFloat(f, 'g', 10, 64)
			}
		}
		out[i] = strings.Join(cells, "|")
	}
	slices.Sort(out)
	return out
}

func cellsOf(rows [][]*string) []string {
	out := make([]string, len(rows))
	for i, row := range rows {
		cells := make([]string, len(row))
		for j, c := range row {
			switch {
			case c == nil:
				cells[j] = "NULL"
			case *c == "":
				cells[j] = "''"
			default:
				cells[j] = *c
			}
		}
		out[i] = strings.Join(cells, "|")
	}
	return out
}
