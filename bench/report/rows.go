//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/report/page"
)

// sizes say how much is measured.
type sizes struct {
	events int64 // of each query of Nexmark
}

// defaultEvents is what the sizes of the other rows belong to.
const defaultEvents = 5_000_000

// scaled is the number of events of a row that has n by default, in thousands.
func (z sizes) scaled(n int64) string {
	return fmt.Sprint(max(n*z.events/defaultEvents/1000, 1) * 1000)
}

// Numbers that results have.
var (
	rate   = page.Metric{Name: "events/s", Of: func(r bench.Result) float64 { return r.EventsPerS }, Plot: "Events per second"}
	perCPU = page.Metric{Name: "events per CPU second", Of: eventsPerCPU, Plot: "Events per second of processor time"}
	// Where both sides keep all cores busy it is about half the rate.
	perBusyCPU = page.Metric{Name: perCPU.Name, Of: perCPU.Of, Plot: perCPU.Plot, PlotOnly: true}
	memory     = page.Metric{Name: "peak MB", Of: func(r bench.Result) float64 { return r.PeakRSSMB }, Less: true}
	p50        = page.Metric{Name: "p50, ms", Of: func(r bench.Result) float64 { return r.P50MS }, Less: true}
	p99        = page.Metric{Name: "p99, ms", Of: func(r bench.Result) float64 { return r.P99MS }, Less: true}
	p999       = page.Metric{Name: "p99.9, ms", Of: func(r bench.Result) float64 { return r.P999MS }, Less: true}
)

func eventsPerCPU(r bench.Result) float64 {
	if r.CPUS == 0 {
		return 0
	}
	return float64(r.Events) / r.CPUS
}

// stateful are the queries of Nexmark whose time goes to state.
var stateful = []string{"q4", "q5", "q7", "q9", "q11", "q15", "q16", "q18", "q19", "q20"}

// sections are all that can be measured.
func sections(z sizes) []page.Section {
	events := fmt.Sprint(z.events)
	var queries []page.Row
	for _, q := range nexmark.Queries() {
		r := row(q.Name, q.What,
			weir("nexmark", "--query", q.Name, "--events", events, "--checkpoint", "10s", "--memory", "512MB"), flink(q.Name, events))
		r.Goals = []page.Goal{{Metric: rate, Times: 5}, {Metric: memory, Times: 0.25}}
		if slices.Contains(stateful, q.Name) {
			r.Goals[0].Times = 10
		}
		queries = append(queries, r)
	}
	keyed, few, sorted := z.scaled(50_000_000), z.scaled(10_000_000), z.scaled(10_000_000)
	return slices.Concat(besideFastest(), besideClients(), ofSQL(events), []page.Section{
		{Name: "nexmark", Title: "Nexmark", Metrics: []page.Metric{rate, perBusyCPU, memory}, Rows: queries,
			Text: `The queries of [Nexmark](https://github.com/nexmark/nexmark) over the events of an auction house, with state on disk
and an exactly-once epoch every 10 s, at parallelism 2. Weir may take 512 MB of memory, Flink's TaskManager 4 GB. Making the events is
a part of the work; both sides make the same ones. Processor time and memory are those of all processes of the engine.

In Flink the queries are [SQL](../bench/peers/flink/sql), with RocksDB, the settings that Nexmark recommends, and object reuse,
which makes Flink faster, on a cluster that has worked on the query for 20 s of processor time before. In Weir they are [programs in Go](../bench/nexmark), in one process. A
program can use what SQL cannot know: that an auction's id comes once, or that a bid after its end does not count. So q3, q4,
q9 and q20 keep less state than Flink's joins, and q4 and q9 give a winner once, where Flink gives each bid that leads.
These rows compare what one gets, not the engines alone.

q19 keeps ten rows of strings for each auction, and takes a third of its time to encode and write them.`},
		{Name: "cases", Title: "Pipelines", Metrics: []page.Metric{rate, perBusyCPU, memory}, Text: "The cases of `weir bench`, at parallelism 2. Flink runs the same as a program of its DataStream API, and `wordcount` in SQL.",
			Rows: []page.Row{
				row("wordcount", "100 MB of text", weir("wordcount", "--no-floor", "--input", inputs+"text"), flink("wordcount", "0", "input="+inputs+"text")),
				row("keyed", "running sums of 100,000 keys, in memory", weir("keyed", "--no-floor", "--events", keyed), flink("keyed", keyed)),
				row("keyed-durable", "the same on disk, with epochs each second",
					weir("keyed", "--no-floor", "--events", few, "--checkpoint", "1s"), flink("keyed", few, "state=rocksdb", "epoch=1")),
				row("window", "sums in windows of 10 s, in memory", weir("window", "--no-floor", "--events", keyed), flink("window", keyed)),
				row("sort", "records of 100 bytes by key, in batch mode", weir("sort", "--events", sorted), flink("sort", sorted)),
				row("shuffle", "frames between two processes", weir("shuffle"),
					page.Side{Missing: "Flink cannot run its exchange alone; Weir's is compared with a bare TCP stream by `weir bench shuffle`"}),
			}},
		{Name: "latency", Title: "Latency", Metrics: []page.Metric{p50, p99, p999}, Text: "From when a record is made to its sink, through one exchange by key, at 10,000 records a second. Flink sends each\nrecord at once (`execution.buffer-timeout.interval` is 0).",
			Rows: []page.Row{row("latency", "", weir("latency", "--events", "100000"), flink("latency", "100000"))}},
		{Name: "cluster", Title: "Clusters", Figures: true, Text: `How long no result comes while something is killed or changed, in a job with a million keys, 100,000 records a second
and an epoch each second; and how fast things start. An executor is compared with a TaskManager, which is killed twice: with heartbeats each
0.5 s and restarts at once, and with Flink's own settings. Its JobManager survives only with ZooKeeper or Kubernetes, and is not killed.
Flink changes the parallelism by its adaptive scheduler, told to wait for nothing.`,
			Rows: []page.Row{
				row("cluster-recovery", "a process is killed", weir("cluster-recovery"), flink("cluster-recovery", "0")),
				row("cluster-rescale", "another parallelism", weir("cluster-rescale"), flink("cluster-rescale", "0")),
				row("cluster-startup", "", weir("cluster-startup"), flink("cluster-startup", "0")),
			}},
		{Name: "beam", Title: "Beam's pipelines", Metrics: []page.Metric{rate, perCPU, memory},
			Text: "Pipelines of Beam's Go SDK on `weir beam --dev` and on Prism, Beam's own runner. Processor time and memory are the runner's;\nthe workers, which are the same for both, take time of their own. They add values up before they send them, so `combine` waits\nfor the worker under both runners.",
			Rows: []page.Row{
				beam("wordcount", "words, counted", z.scaled(4_000_000), 3),
				beam("group", "values of 10,000 keys, grouped", z.scaled(1_000_000), 3),
				beam("combine", "the same, added up", z.scaled(1_000_000), 3),
				beam("pass", "elements through four functions", z.scaled(2_000_000), 1.2),
				beam("shuffle", "the same with three reshuffles", z.scaled(1_000_000), 3),
				beam("state", "a value for each of 10,000 keys", z.scaled(100_000), 3),
			}},
	})
}

func row(name, what string, ours, theirs page.Side) page.Row {
	theirs.Name = "Flink"
	return page.Row{Name: name, What: what, Sides: []page.Side{ours, theirs}}
}

func weir(args ...string) page.Side {
	return page.Side{Name: "Weir", Command: slices.Concat([]string{"bin/weir", "bench"}, args, []string{"-o", "json"})}
}

func flink(args ...string) page.Side {
	return page.Side{Command: append([]string{"bench/peers/flink/run"}, args...)}
}

// beam is a row whose rate is to be so many times Prism's.
func beam(name, what, elements string, times float64) page.Row {
	command := func(on string) []string { return []string{"bench/peers/prism/run", name, elements, on} }
	return page.Row{Name: name, What: what, Goals: []page.Goal{{Metric: rate, Times: times}}, Sides: []page.Side{
		{Name: "Weir", Command: command("weir")}, {Name: "Prism", Command: command("prism")},
	}}
}

// chosen are the rows whose name, or whose section's, is among names; all of them for "all".
func chosen(all []page.Section, names []string) ([]page.Section, error) {
	known := []string{"all"}
	var some []page.Section
	for _, s := range all {
		known = append(known, s.Name)
		kept := s
		kept.Rows = nil
		for _, r := range s.Rows {
			known = append(known, r.Name)
			if slices.Contains(names, "all") || slices.Contains(names, s.Name) || slices.Contains(names, r.Name) {
				kept.Rows = append(kept.Rows, r)
			}
		}
		if len(kept.Rows) > 0 {
			some = append(some, kept)
		}
	}
	for _, n := range names {
		if !slices.Contains(known, n) {
			return nil, fmt.Errorf("there is no row %q: choose of %s", n, strings.Join(known, ", "))
		}
	}
	return some, nil
}
