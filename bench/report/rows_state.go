//go:build unix

package main

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/bench/report/page"
)

// ofState returns the sections that compare Weir with itself, to show what state on disk and SQL cost.
func ofState(z sizes) []page.Section {
	metrics := []page.Metric{{Name: cpu.Name, Of: cpu.Of, Less: true}, memory}
	// pair is a row whose two sides add flags to one command.
	pair := func(name, what, baseline string, command, ours, theirs []string) page.Row {
		return page.Row{Name: name, What: what, Sides: []page.Side{
			weir(slices.Concat(command, ours)...), {Name: baseline, Command: weir(slices.Concat(command, theirs)...).Command}}}
	}
	sums := func(name, what, events, keys string, flags ...string) page.Row {
		return pair(name, what, "no checkpoints", []string{"keyed", "--no-floor", "--events", events, "--keys", keys}, append(flags, "--checkpoint", "1s"), nil)
	}
	large := func(query, what string) page.Row {
		return pair(query+"-large", what, "in 8 GB", []string{"sql-state", "--query", query, "--events", z.scaled(4_000_000), "--checkpoint", "10s"},
			[]string{"--memory", "128MB"}, []string{"--memory", "8GB"})
	}
	var queries []page.Row
	for _, q := range []string{"q4", "q5", "q9", "q18", "q20"} {
		queries = append(queries, pair(q+"-go", "", "Go", []string{"nexmark", "--query", q, "--events", fmt.Sprint(z.events), "--checkpoint", "10s", "--memory", "512MB"},
			[]string{"--sql", "--time-bounds"}, nil))
	}
	return []page.Section{
		{Name: "epochs", Title: "The cost of checkpoints", Metrics: metrics, Text: checkpointsText, Headlines: []page.Headline{{
			Workload: "Go programs, state on disk, a checkpoint every second", Peers: "Weir with state in memory only", Speeds: cpuTime}}, Rows: []page.Row{
			sums("epochs-100k", "running sums of 100,000 keys", "50000000", "100000"),
			sums("epochs-1M", "of a million keys, in 512 MB", "30000000", "1000000", "--memory", "512MB"),
			sums("epochs-10M", "of ten million keys, in 2 GB", "30000000", "10000000", "--memory", "2GB"),
			sums("epochs-10M-small", "of ten million keys, in 512 MB", "30000000", "10000000", "--memory", "512MB"),
			sums("epochs-10M-spilled", "of ten million keys, in 256 MB, which holds less than half of them", "30000000", "10000000", "--memory", "256MB"),
		}},
		{Name: "idle", Title: "Idle jobs", Figures: true, Text: idleText, Rows: []page.Row{
			{Name: "idle-jobs", Sides: []page.Side{weir("idle"), {Name: "Peer", Missing: "no other system is measured"}}}}},
		{Name: "sql-state", Title: "SQL with more state than memory", Metrics: metrics, NoRatio: memory.Name, Text: largeStateText, Rows: []page.Row{
			large("join", "a regular join of two streams"), large("topn", "the top 3 rows of each key")}},
		{Name: "sql-go", Title: "Nexmark: SQL against Go programs", Metrics: metrics, Text: sqlGoText, Rows: queries},
	}
}

const checkpointsText = `The same job runs with its state on disk and an exactly-once checkpoint every second, and with its state in memory and no checkpoints.
Keys are uniformly random, so most of the state changes between two checkpoints. The first row has 50 million events, the others 30 million.`

const idleText = `[A job](../bench/idle.go) with its state on disk and a checkpoint every second has processed 1,000 records, and its source has no more for now.
After 25 s, its process is observed for 20 s. The job with 100 aggregations has 200 tasks with state. A dash means that no file was written. A source that polls adds its own cost.`

const largeStateText = `[The same streaming query](../bench/sql_state.go) runs with 128 MB of memory and with 8 GB, over 4 million rows of about 110 bytes, with a checkpoint
every 10 s. Keys are uniformly random, which is the worst case: in 128 MB most lookups of existing keys read from disk. The sum of the results is checked.`

const sqlGoText = `Weir runs [the SQL](../bench/peers/flink/sql) and [the hand-written Go program](../bench/nexmark) of a query, with the settings of
[the comparison of those programs with Flink](#nexmark-go-programs-against-flink-sql). In q4, q9 and q20 the SQL also declares that a bid is within a second of its auction, which makes the join
an interval join. **The work is not equal.** The programs of q4 and q9 emit each winner once and then forget the auction, where the SQL emits every
change and keeps the row. The program of q18 stores only a time and a price, where the SQL stores the row to retract it.`
