package page

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/bench"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

func golden(t *testing.T, name, got string) {
	t.Helper()
	name = filepath.Join("testdata", name)
	if *rewrite {
		if err := os.WriteFile(name, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is not what is rendered; look at what go test -rewrite changes. Rendered:\n%s", name, got)
	}
}

var speed = []Metric{
	{Name: "events/s", Of: func(r bench.Result) float64 { return r.EventsPerS }, Plot: "Events per second"},
	{Name: "peak MB", Of: func(r bench.Result) float64 { return r.PeakRSSMB }, Less: true},
}

func TestRender(t *testing.T) {
	both := func(name string) []Side {
		return []Side{{Name: "Weir", Command: []string{"weir", "bench", name}}, {Name: "Flink", Command: []string{"run", name}}}
	}
	alone := both("alone")
	alone[1] = Side{Name: "Flink", Missing: "it has no such thing"}
	three := append(both("group"), Side{Name: "Polars", Command: []string{"run", "polars"}})
	sections := []Section{
		{Name: "speed", Title: "Speed", Text: "The same events.", Metrics: speed, Rows: []Row{
			{Name: "q0", What: "as they are", Sides: both("q0")},
			{Name: "q1", What: "a|b", Sides: both("q1")},
			{Name: "q2", Sides: both("q2")}, {Name: "alone", Sides: alone},
		}},
		{Name: "cluster", Title: "Clusters", Text: "What is killed.", Figures: true, Rows: []Row{{Name: "recovery", What: "how long", Sides: both("recovery")}}},
		{Name: "files", Title: "Files", Text: "Three engines.", Metrics: speed[1:], Headlines: []Headline{{Workload: "files"}}, Rows: []Row{
			{Name: "group", Sides: three}, {Name: "sort", Sides: three},
		}},
		{Name: "left-out", Title: "Left out", Text: "Nobody ran it.", Metrics: speed, Rows: []Row{{Name: "q0", Sides: both("q0")}}},
		{Name: "kept", Title: "Kept", Text: "Nobody ran it today.", Metrics: speed, Rows: []Row{{Name: "q0", Sides: both("q0")}}},
	}
	rate := func(section, row, side string, perS, mb float64) Run {
		r := Run{Section: section, Row: row, Side: side, Command: side + " " + row, Others: 0.25, Result: bench.Result{EventsPerS: perS, PeakRSSMB: mb}}
		if side == "Flink" {
			r.Versions = map[string]string{"Flink": "2.3.0"}
			r.Settings = map[string]string{"memory": "4g", "input": ""}
		}
		return r
	}
	figures := func(side string, values ...float64) Run {
		r := rate("cluster", "recovery", side, 0, 0)
		for _, v := range values {
			r.Result.Figures = append(r.Result.Figures, bench.Figure{What: "an executor", Value: v, Unit: "ms"})
		}
		return r
	}
	started := func(row, side string, mb, start float64) Run {
		r := rate("files", row, side, 0, mb)
		r.Result.StartCPUS = start
		return r
	}
	fails := rate("speed", "q1", "Flink", 0, 0)
	fails.Error = "exit status 1: no memory"
	fails.Settings = map[string]string{"memory": "1g"}
	runs := []Run{
		rate("speed", "q0", "Weir", 4e6, 100), rate("speed", "q0", "Flink", 500e3, 1900),
		rate("speed", "q0", "Weir", 6e6, 300), rate("speed", "q0", "Flink", 700e3, 2100),
		rate("speed", "q0", "Weir", 5.25e6, 120), rate("speed", "q0", "Flink", 512e3, 2000),
		rate("speed", "q1", "Weir", 1234, 50.5), fails,
		rate("speed", "alone", "Weir", 99_999, 9.95),
		figures("Weir", 190, 210, 0.5), figures("Flink", 13_800),
		started("group", "Weir", 100, 0.02), started("group", "Flink", 200, 1.5), started("group", "Polars", 80, 0.25),
		started("sort", "Weir", 100, 0.02), started("sort", "Flink", 50, 1.5),
	}
	m := Machine{CPU: "A processor", Cores: 2, Memory: 24e9, System: "linux/amd64", Go: "go1.26", Weir: "abc", Began: time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)}
	text, plots := Render(sections, m, runs, "# Benchmarks\n\n## Files\n\nOld.\n\n## Kept\n\nOld text.\n\n| measured before |\n\n## Gone\n\nNo such section.\n")
	golden(t, "page.md", text)
	if len(plots) != 1 {
		t.Fatalf("%d plots, want that of events/s alone", len(plots))
	}
	for name, svg := range plots {
		if !strings.Contains(text, Plots+"/"+name) {
			t.Errorf("the page does not show %s", name)
		}
		golden(t, "plot.svg", svg)
	}
}

func TestHeadlines(t *testing.T) {
	sides := []Side{{Name: "Weir"}, {Name: "DuckDB"}, {Name: "Polars"}}
	cpu := Metric{Of: func(r bench.Result) float64 { return r.CPUS }, Less: true}
	sections := []Section{{Name: "files", Title: "Files: Go", Metrics: []Metric{cpu},
		Headlines: []Headline{{Workload: "files", Peers: "both", Speeds: []Speed{{"CPU time", cpu}}}},
		Rows:      []Row{{Name: "group", Sides: sides}, {Name: "copy", Sides: sides}}}}
	run := func(row, side string, cpu, mb float64) Run {
		return Run{Section: "files", Row: row, Side: side, Result: bench.Result{CPUS: cpu, PeakRSSMB: mb}}
	}
	// Memory is compared with the smallest peer, which here is the slower one.
	runs := []Run{
		run("group", "Weir", 1, 40), run("group", "DuckDB", 2, 200), run("group", "Polars", 4, 10),
		run("group", "Weir", 1, 40), run("group", "DuckDB", 2, 200), run("group", "Polars", 4, 10),
		run("copy", "Weir", 2, 10), run("copy", "Polars", 1, 10), run("copy", "Weir", 14, 10), run("copy", "Polars", 1, 10),
	}
	const rule = "| --- |\n"
	const want = "| [files](docs/benchmarks.md#files-go) | both | CPU time 2.0 (1.0–2.6) | copy: 8.0 (2.0–14) | 2.0 (2.0–2.0) |\n"
	got := Headlines(sections, runs, speed[1], "")
	if !strings.HasSuffix(got, rule+want) {
		t.Errorf("%s, want the line %s", got, want)
	}
	if kept := Headlines(sections, nil, speed[1], got); kept != got {
		t.Errorf("a section without runs became %s", kept)
	}
	if partial := Headlines(sections, runs[:6], speed[1], got); !strings.HasSuffix(partial, rule) {
		t.Errorf("a section with a missing row has a line: %s", partial)
	}
}

// The worst is a query, not a suite, and not a query that is too short to measure. Memory that is a setting has no ratio.
func TestWorstQuery(t *testing.T) {
	cpu := Metric{Name: "CPU s", Of: func(r bench.Result) float64 { return r.CPUS }, Less: true}
	sides := []Side{{Name: "Weir", Checkpoints: 3}, {Name: "Peer"}}
	s := Section{Name: "s", Title: "S", Metrics: []Metric{cpu, speed[1]}, NoRatio: speed[1].Name, Without: []string{"b"},
		Headlines: []Headline{{Workload: "SQL", Peers: "Peer", Speeds: []Speed{{"CPU time", cpu}}}},
		Rows:      []Row{{Name: "a", Sides: sides}, {Name: "b", Sides: sides}}}
	run := func(row, side string, queries ...float64) Run {
		r := Run{Section: "s", Row: row, Side: side, Result: bench.Result{PeakRSSMB: 7, Checkpoints: &bench.Checkpoints{Count: 2 + len(queries)}}}
		for i, q := range queries {
			r.Result.CPUS += q
			r.Result.Figures = append(r.Result.Figures, bench.Figure{What: fmt.Sprint(row, "-", i), Value: q})
		}
		return r
	}
	runs := []Run{run("a", "Weir", 0.05, 9, 10.95), run("a", "Peer", 0.001, 1, 18.999), run("b", "Weir", 4), run("b", "Peer", 1)}
	got, _ := Render([]Section{s}, Machine{}, runs, "")
	got += Headlines([]Section{s}, runs, speed[1], "")
	got += Headlines([]Section{s}, runs[:3], speed[1], "")
	for _, want := range []string{
		"| **b** | 4.0 | 1.0 | 4.0 | 7.0 | 7.0 |\n", "| geometric mean without b |  |  | 1.0 |  |  |\n", "Weir completed 3 to 5 checkpoints",
		"| CPU time 2.0, or 1.0 without b | a, query 1: 9.0 | – |\n",
		"| CPU time 1.0 without b; no mean of all, because a run did not finish | a, query 1: 9.0 | – |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}

func TestHeadlineOfFigures(t *testing.T) {
	s := Section{Name: "s", Title: "S", Figures: true, Rows: []Row{{Name: "r", Sides: []Side{{Name: "Weir"}, {Name: "Peer", Together: true}}}},
		Headlines: []Headline{{Workload: "writes", Peers: "Peer", Row: "r", Speeds: []Speed{{"MB/s", Metric{Name: "produced"}}}}}}
	runs := []Run{{Section: "s", Row: "r", Side: "Weir", Result: bench.Result{Figures: []bench.Figure{
		{What: "one: produced", Value: 8, PeerValue: 1}, {What: "one: CPU", Value: 1, PeerValue: 100}, {What: "many: produced", Value: 1, PeerValue: 2}}}}}
	if got, want := Headlines([]Section{s}, runs, speed[1], ""), "| Peer | MB/s 2.0 | many: 0.50 | – |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%s, want it to end in\n%s", got, want)
	}
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.001234: "0.0012", 0.5: "0.50", 9.999: "10", 123.4: "120", 9_940: "9900",
		10_000: "10 k", 994_000: "990 k", 996_000: "1.0 M", 12_345_678: "12 M",
	} {
		if got := number(v); got != want {
			t.Errorf("number(%v) = %s, want %s", v, got, want)
		}
	}
}

func TestPeerOfTheSameRun(t *testing.T) {
	s := Section{Name: "s", Figures: true, Rows: []Row{{Name: "r", Sides: []Side{{Name: "Weir", Command: []string{"both"}}, {Name: "Peer", Together: true}}}}}
	run := func(ours, theirs float64) Run {
		return Run{Section: "s", Row: "r", Side: "Weir", Result: bench.Result{Figures: []bench.Figure{{What: "time", Unit: "s", Value: ours, PeerValue: theirs}}}}
	}
	runs := []Run{run(1, 4), run(2, 4), run(6, 8)}
	if got, want := Figures(s, runs), "| time, s | 2.0 | 4.0 | 0.50 (0.25–0.75) |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%s, want it to end in\n%s", got, want)
	}
	if notes := remarks(s, runs); len(notes) > 0 {
		t.Errorf("remarks %q, want none", notes)
	}
}

func TestRenderKeepsConformance(t *testing.T) {
	const results = conformance + "\n### A suite\n\nAll tests pass.\n"
	if got, _ := Render(nil, Machine{}, nil, "# Benchmarks\n\n## Gone\n"+results); got != intro+results {
		t.Errorf("the page is\n%s", got)
	}
}
