//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/report/page"
)

// sizes say how much is measured.
type sizes struct {
	events int64 // of each query of Nexmark
}

// defaultEvents is what the sizes of the other rows belong to.
const defaultEvents = 10_000_000

// scaled is the number of events of a row that has n by default, in thousands.
func (z sizes) scaled(n int64) string {
	return fmt.Sprint(max(n*z.events/defaultEvents/1000, 1) * 1000)
}

// Numbers that results have.
var (
	rate   = page.Metric{Name: "events/s", Of: func(r bench.Result) float64 { return r.EventsPerS }, Plot: "Events per second"}
	perCPU = page.Metric{Name: "events per CPU second", Of: eventsPerCPU, Plot: "Events per CPU second"}
	// Where both sides keep all cores busy it is about half the rate.
	perBusyCPU = page.Metric{Name: perCPU.Name, Of: perCPU.Of, Plot: perCPU.Plot, PlotOnly: true}
	memory     = page.Metric{Name: "peak MB", Of: func(r bench.Result) float64 { return r.PeakRSSMB }, Less: true}
	p50        = page.Metric{Name: "p50, ms", Of: func(r bench.Result) float64 { return r.P50MS }, Less: true}
	p99        = page.Metric{Name: "p99, ms", Of: func(r bench.Result) float64 { return r.P99MS }, Less: true}
	p999       = page.Metric{Name: "p99.9, ms", Of: func(r bench.Result) float64 { return r.P999MS }, Less: true}
)

// What the README's lines compare.
var (
	cpuTime    = []page.Speed{{Name: "CPU time", Metric: cpu}}
	throughput = []page.Speed{{Name: perCPU.Name, Metric: perCPU}, {Name: rate.Name, Metric: rate}}
)

func eventsPerCPU(r bench.Result) float64 {
	if r.CPUS == 0 {
		return 0
	}
	return float64(r.Events) / r.CPUS
}

// sections are all that can be measured.
func sections(z sizes) []page.Section {
	events := fmt.Sprint(z.events)
	var queries []page.Row
	for _, q := range nexmark.Queries() {
		queries = append(queries, row(q.Name, q.What,
			weir("nexmark", "--query", q.Name, "--events", events, "--checkpoint", "10s", "--memory", "512MB"), flink(q.Name, events)))
	}
	keyed := z.scaled(50_000_000)
	few := z.scaled(10_000_000)
	sorted := z.scaled(10_000_000)
	return slices.Concat(ofSQL(z), ofViews(z), ofState(z), besideFastest(), besideClients(), ofReplication(), ofStreamStorage(), []page.Section{
		{Name: "nexmark", Title: "Nexmark: Go programs against Flink SQL", Metrics: []page.Metric{rate, perBusyCPU, memory}, NoRatio: memory.Name, Rows: queries,
			Text: `**This table compares [hand-written Go programs](../bench/nexmark) with Flink SQL, so it does not compare equal work.** For SQL against SQL, see
[the first table](#streams-sql-against-flink-sql), whose settings apply here, except that every query has ` + fmt.Sprint(float64(z.events)/1e6) + ` million events and the checkpoint
interval is 10 s. Most programs finish within that interval, and take only their final checkpoint. A program can use facts that the SQL does not declare: an
auction's id is unique, and a bid after the auction's end does not count. So q3, q4, q9 and q20 store less state than Flink's joins,
and q4 and q9 emit each winner once, where Flink emits an update for every leading bid. Weir runs in one process.

q19 stores ten rows of strings for each auction, and spends a third of its time writing and compacting them.`},
		{Name: "cases", Title: "Pipelines: Go programs against Flink DataStream", Metrics: []page.Metric{rate, perBusyCPU, memory}, NoRatio: memory.Name,
			Text: "These are cases of `weir bench`, at parallelism 2. Flink runs the same pipelines in its DataStream API, except `wordcount`, where a Go\n" +
				"program is compared with Flink SQL. State is in memory only, except in `keyed-durable`. In `group-batch`, both engines bring the\n" +
				"records of each key together, and neither produces a total order.",
			Rows: []page.Row{
				row("wordcount", "100 MB of text", weir("wordcount", "--no-floor", "--input", inputs+"text"), flink("wordcount", "0", "input="+inputs+"text")),
				row("keyed", "running sums of 100,000 keys, in memory", weir("keyed", "--no-floor", "--events", keyed), flink("keyed", keyed)),
				row("keyed-durable", "the same on disk, with a checkpoint every second",
					weir("keyed", "--no-floor", "--events", few, "--checkpoint", "1s"), flink("keyed", few, "state=rocksdb", "epoch=1")),
				row("window", "sums in windows of 10 s, in memory", weir("window", "--no-floor", "--events", keyed), flink("window", keyed)),
				row("group-batch", "records of 100 bytes, grouped by key in batch mode", weir("sort", "--events", sorted), flink("sort", sorted)),
				row("shuffle", "frames between two processes", weir("shuffle"),
					page.Side{Missing: "Flink cannot run its exchange alone; Weir's is compared with a bare TCP stream by `weir bench shuffle`"}),
			}},
		{Name: "latency", Title: "Latency", Metrics: []page.Metric{p50, p99, p999}, Text: "This is the time from generating a record to its arrival at the sink, through one exchange by key, at 10,000 records a second, without\ncheckpoints. Flink sends each record immediately (`execution.buffer-timeout.interval` is 0).",
			Rows: []page.Row{row("latency", "", weir("latency", "--events", "100000"), flink("latency", "100000"))}},
		{Name: "cluster", Title: "Clusters", Figures: true, NoRatio: "memory of an idle agent", Text: `The first two groups show the longest gap in a job's output when a process is killed or the job is rescaled. The job has a million keys,
100,000 records a second and a checkpoint every second. The third group shows start-up times. An executor is compared with a TaskManager,
which is killed twice: once with heartbeats every 0.5 s and immediate restarts, and once with Flink's default settings. The JobManager is not
killed, because it needs ZooKeeper or Kubernetes for high availability. Flink rescales with its adaptive scheduler, configured without delays.`,
			Rows: []page.Row{
				row("cluster-recovery", "a process is killed", weir("cluster-recovery"), flink("cluster-recovery", "0")),
				row("cluster-rescale", "the job is rescaled", weir("cluster-rescale"), flink("cluster-rescale", "0")),
				row("cluster-startup", "", weir("cluster-startup"), flink("cluster-startup", "0")),
			}},
		{Name: "scaling", Title: "The cost of distribution", Figures: true, Text: scalingText, Rows: []page.Row{
			scaling("keyed", "running sums of 100,000 keys over 100 million events, with a checkpoint every second"),
			scaling("tpch", "TPC-H at scale factor 1, a job for each query")}},
		{Name: "lookups", Title: "State lookups against Redis", Figures: true, Text: lookupsText, Rows: []page.Row{
			{Name: "lookups-redis", Sides: []page.Side{
				{Name: "Weir", Command: append([]string{"scripts/redis/server", "exec", ".cache/redis"}, weir("lookups").Command...)}, {Name: "Redis", Together: true}}}}},
		{Name: "beam", Title: "Beam pipelines against Prism", Metrics: []page.Metric{rate, perCPU, memory},
			Text: "Pipelines of Beam's Go SDK run on `weir beam --dev` and on Prism, Beam's own runner. CPU time and memory are those of the runner, and\nexclude the SDK workers, which are the same for both. The workers pre-aggregate values, so in `combine` the worker is the bottleneck\nunder both runners.",
			Rows: []page.Row{
				beam("wordcount", "words, counted", z.scaled(4_000_000)),
				beam("group", "values of 10,000 keys, grouped", z.scaled(1_000_000)),
				beam("combine", "the same, added up", z.scaled(1_000_000)),
				beam("pass", "elements through four functions", z.scaled(2_000_000)),
				beam("shuffle", "the same with three reshuffles", z.scaled(1_000_000)),
				beam("state", "a value for each of 10,000 keys", z.scaled(100_000)),
			}},
	})
}

const scalingText = `[The same jobs](../bench/scaling) run at parallelism 4 on one, two and four agents. The agents and one server each have a network namespace, and use
TLS. They share the cores of one machine, so the table shows CPU time, which is that of the server, the agents and their executors.
A process that is not counted carries the packets between the namespaces. The results are checked.`

const lookupsText = `A client on the same machine [reads the state](../bench/lookups.go) of a cluster job that sums 100,000 keys at half of its highest rate. It sends 5,000
requests a second for one key, and then 500 for 100 keys. Redis gets the same requests while the job keeps running, but does not receive the job's updates.`

func scaling(workload, what string) page.Row {
	return page.Row{Name: "scaling-" + workload, What: what, Sides: []page.Side{
		{Name: "Weir", Command: []string{".cache/bin/bench-scaling", workload}}, {Name: "one agent", Together: true}}}
}

func row(name, what string, ours, theirs page.Side) page.Row {
	theirs.Name = "Flink"
	return page.Row{Name: name, What: what, Sides: []page.Side{ours, theirs}}
}

// checkpointInterval is that of both engines where SQL is compared with Flink SQL. The length of the runs is
// proportional to it.
const checkpointInterval = time.Second

// againstFlink is a row of Nexmark in which both engines must complete three checkpoints before the end of the input.
func againstFlink(name, what string, ours, theirs page.Side) page.Row {
	theirs.Command = append(theirs.Command, fmt.Sprint("epoch=", checkpointInterval.Seconds()))
	theirs.Checkpoints = 3
	ours.Checkpoints = 4 // Weir also takes one at the end.
	return row(name, what, ours, theirs)
}

func weir(args ...string) page.Side {
	return page.Side{Name: "Weir", Command: slices.Concat([]string{"bin/weir", "bench"}, args, []string{"-o", "json"})}
}

func flink(args ...string) page.Side {
	return page.Side{Command: append([]string{"bench/peers/flink/run"}, args...)}
}

// beam is a pipeline that runs on Weir and on Prism.
func beam(name, what, elements string) page.Row {
	command := func(on string) []string { return []string{"bench/peers/prism/run", name, elements, on} }
	return page.Row{Name: name, What: what, Sides: []page.Side{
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
