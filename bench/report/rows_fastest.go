//go:build unix

package main

import (
	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

var cpu = page.Metric{Name: "CPU s", Of: func(r bench.Result) float64 { return r.CPUS }, Plot: "CPU seconds", Less: true}

// besideFastest are the sections where Weir is compared with the fastest engine of each kind.
func besideFastest() []page.Section {
	metrics := []page.Metric{cpu, memory}
	return []page.Section{
		{Name: "files", Title: "Files: Go programs against DuckDB and Polars", Metrics: metrics, Text: filesText,
			Headlines: []page.Headline{{Workload: "Go programs over files", Peers: "DuckDB and Polars", Speeds: cpuTime}}, Rows: []page.Row{
				table("group-100k", "20 M rows of Parquet, grouped by 100,000 keys", "group", "numbers-100k", "20000000"),
				table("group-1M", "by a million keys", "group", "numbers-1M", "20000000"),
				table("group-10M", "by ten million keys", "group", "numbers-10M", "20000000"),
				table("group-100k-batch", "by 100,000 keys, in batch mode", "group", "numbers-100k", "20000000", "--mode", "batch"),
				table("group-1M-batch", "by a million, in batch mode", "group", "numbers-1M", "20000000", "--mode", "batch"),
				table("group-10M-batch", "by ten million, in batch mode", "group", "numbers-10M", "20000000", "--mode", "batch"),
				table("group-csv", "10 M rows of CSV, grouped by 100,000 keys", "group", "numbers-csv", "10000000"),
				table("group-jsonl", "10 M rows of JSON Lines", "group", "numbers-jsonl", "10000000"),
				table("window-parquet", "20 M rows of Parquet, in windows of 10 s", "window", "numbers-100k", "20000000"),
				tables("words", "100 MB of text, counted", weir("wordcount", "--no-floor", "--input", inputs+"text"), "words", "text"),
				nexmarkFiles("q3"), nexmarkFiles("q8"), nexmarkFiles("q20"),
				table("jsonl-to-parquet", "10 M rows", "copy-numbers", "numbers-jsonl", "10000000"),
				table("parquet-to-parquet", "10 M rows of 100 bytes", "copy-records", "records", "10000000"),
				sorted(),
			}},
		{Name: "streams", Title: "Streams: Go programs against timely dataflow", Metrics: metrics, Text: streamsText,
			Headlines: []page.Headline{{Workload: "Go programs over streams, state in memory only", Peers: "timely and differential dataflow", Speeds: cpuTime}}, Rows: []page.Row{
				stream("sum-100k", "running sums of 100,000 keys", "keyed", "50000000", "100000", true),
				stream("sum-10M", "of ten million keys", "keyed", "50000000", "10000000", true),
				stream("window-10s", "sums in windows of 10 s", "window", "50000000", "100000", false),
				stream("join-1M", "20 M events joined with a stream of a million rows", "join", "20000000", "1000000", true),
			}},
	}
}

const filesText = `These are queries over files of 10 or 20 million rows, with two threads for each engine. **In Weir they are [Go programs](../bench/files_queries.go),
not SQL**, in streaming mode unless the row says batch mode, with state in memory and no checkpoints. [DuckDB](../bench/peers/tables/on_duckdb.py)
runs them as SQL, and [Polars](../bench/peers/tables/on_polars.py) as lazy frames on its streaming engine. All engines must return the same number of
rows and the same checksum. q3, q8 and q20 are Nexmark queries over a Parquet file of 10 million events. In the sort, Weir and
DuckDB both spill within a memory limit, and both verify that the result is in a total order.`

const streamsText = "These are the cases `keyed`, `window` and `join` of `weir bench`" + `, and the same dataflows [written by hand in timely dataflow](../bench/peers/timely/src),
with two workers each. **All engines keep their state in memory only, without checkpoints.** They generate the same events and must return
the same results. In the join, all engines store every record of both inputs; Weir stores the key with each value, timely once. Differential dataflow does less work in the sums: it emits
one update per key for each 65,536 events of a worker, where the others emit one per event. It has no windows.`

// table is a query of `weir bench files`.
func table(name, what, query, input, rows string, more ...string) page.Row {
	args := append([]string{"files", "--query", query, "--input", inputs + input, "--events", rows}, more...)
	return tables(name, what, weir(args...), query, input)
}

// tables is a row whose peers run a query over an input.
func tables(name, what string, ours page.Side, query, input string) page.Row {
	peer := func(name, engine string) page.Side {
		return page.Side{Name: name, Command: []string{"bench/peers/tables/run", engine, query, inputs + input}}
	}
	return page.Row{Name: name, What: what, Sides: []page.Side{ours, peer("DuckDB", "duckdb"), peer("Polars", "polars")}}
}

func nexmarkFiles(query string) page.Row {
	return tables(query+"-parquet", "Nexmark's "+query, weir("nexmark", "--query", query, "--input", inputs+"events", "--events", "10000000"), query, "events")
}

// sorted gives DuckDB less memory than Weir, because its limit does not cover its whole process.
func sorted() page.Row {
	r := table("sort-256MB", "10 M rows of 100 bytes, sorted in 256 MB", "sort", "records", "10000000", "--memory", "256MB")
	r.Sides[1].Command = append(r.Sides[1].Command, "200MB")
	r.Sides[2] = page.Side{Name: "Polars", Missing: "it has no memory limit"}
	return r
}

// stream is a case of weir bench that timely dataflow has too, and perhaps differential dataflow.
func stream(name, what, of, events, keys string, differential bool) page.Row {
	peer := func(name, engine string) page.Side {
		return page.Side{Name: name, Command: []string{"bench/peers/timely/run", engine, of, events, keys}}
	}
	r := page.Row{Name: name, What: what, Sides: []page.Side{
		weir(of, "--no-floor", "--events", events, "--keys", keys), peer("timely", "timely"), {Name: "differential", Missing: "it has no windows"},
	}}
	if differential {
		r.Sides[2] = peer("differential", "differential")
	}
	return r
}
