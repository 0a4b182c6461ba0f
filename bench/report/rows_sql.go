//go:build unix

package main

import (
	"fmt"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/report/page"
)

// ofSQL are the sections about SQL.
func ofSQL(z sizes) []page.Section {
	events, millions := fmt.Sprint(z.events), fmt.Sprint(float64(z.events)/1e6)
	suite := func(name, what string, scaleAndMemory ...string) page.Row {
		on := func(title, engine string) page.Side {
			return page.Side{Name: title, Command: append([]string{"bench/peers/sql/run", engine, name}, scaleAndMemory...)}
		}
		return page.Row{Name: name, What: what, Sides: []page.Side{on("Weir", "weir"), on("DuckDB", "duckdb")}}
	}
	large := suite("tpch", "at scale factor 10, in 1 GB", "10", "1GB")
	large.Name = "tpch-10"
	var streams []page.Row
	for _, q := range nexmark.Queries() {
		streams = append(streams, row(q.Name+"-sql", q.What,
			weir("nexmark", "--sql", "--query", q.Name, "--events", events, "--checkpoint", "10s", "--memory", "512MB"), flink(q.Name, events)))
	}
	return []page.Section{
		{Name: "sql-streams", Title: "Streams: SQL against Flink SQL", Metrics: []page.Metric{{Name: perCPU.Name, Of: perCPU.Of}, {Name: rate.Name, Of: rate.Of}, memory}, Rows: streams,
			Headline: page.Headline{Workload: "SQL over streams, state on disk, exactly once", Peers: "Flink SQL with RocksDB", Speed: "events per CPU second"},
			Text: `Both engines run [the same SQL](../bench/peers/flink/sql) over the same ` + millions + ` million events of [Nexmark](https://github.com/nexmark/nexmark), an auction
benchmark. The rows are all of its queries except q6, which the benchmark does not define for Flink. Both engines run at parallelism 2, keep
state on disk and take an exactly-once checkpoint every 10 s. Weir may use 512 MB of memory, Flink's TaskManager 4 GB; Flink's peak
memory follows from that setting, and is not the least that it could run in. Flink uses RocksDB, the settings that Nexmark recommends,
and object reuse, which makes it faster. Its JVMs are warmed up on the query for 20 CPU seconds first. Generating the events is part
of the measured work. Memory is that of all processes of an engine. q10 writes CSV files. The other results are discarded, not compared.

q5 and q7 join rows with the maximum of their window. Weir's optimizer recognises that shape and stores only the leading rows, so these
rows measure a rule of the optimizer as much as the engine. q7 raises the geometric mean considerably. In q0, about two thirds of Weir's
time go to generating the events.`},
		{Name: "sql", Title: "Files: SQL against DuckDB", Metrics: []page.Metric{{Name: cpu.Name, Of: cpu.Of, Less: true}, memory},
			Headline: page.Headline{Workload: "SQL over files: TPC-H, SSB, TPC-DS, ClickBench and everyday queries", Peers: "DuckDB", Speed: "CPU time"},
			Text: "Each engine [runs all queries](../bench/peers/sql/run) of a suite in turn, over Parquet, with two threads. TPC-H, the Star Schema\n" +
				"Benchmark and TPC-DS have scale factor 1. The [everyday queries](../bench/peers/sql/everyday.sql) are window functions, full and range\n" +
				"joins, `DISTINCT` aggregates, set operations and percentiles over 2 million rows.\n\n" +
				"The clickbench row is not comparable with published results. It has the queries of [ClickBench](https://github.com/ClickHouse/ClickBench)\n" +
				"over [2 million synthetic rows](../bench/peers/sql/hits.sql) with 25 columns. On both engines `STRLEN` is replaced by `LENGTH`, and a query with a\n" +
				"`LIMIT` also orders by its output columns, so that ties are broken alike.\n\n" +
				"The queries are local `SELECT` statements; an `INSERT INTO` job uses the same plan. Each result is compared with DuckDB's by\n" +
				"its number of rows, its strings and the sums of its numeric columns.",
			Rows: []page.Row{suite("tpch", "22 queries"), large, suite("ssb", "13 queries"), suite("tpcds", "99 queries"),
				suite("clickbench", "43 queries"), suite("everyday", "24 queries")}},
	}
}
