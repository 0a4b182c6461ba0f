//go:build unix

package main

import (
	"fmt"
	"strconv"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/report/page"
)

// sqlRates has the events per second that Weir's SQL reaches on two cores, rounded up. They size the runs.
var sqlRates = map[string]float64{
	"q0": 9e6, "q1": 9e6, "q2": 10e6, "q3": 7e6, "q4": 1.2e6, "q5": 3.4e6, "q7": 6e6, "q8": 4.8e6,
	"q9": 0.6e6, "q10": 2.2e6, "q11": 3e6, "q12": 4.8e6, "q13": 4e6, "q14": 6e6, "q15": 3.2e6, "q16": 0.4e6,
	"q17": 2.8e6, "q18": 1.1e6, "q19": 1e6, "q20": 0.8e6, "q21": 1.7e6, "q22": 4e6,
}

// intervals is the length of Weir's runs in checkpoint intervals, which leaves a margin above three checkpoints.
const intervals = 5

// nexmarkMetrics are those of the tables that compare SQL with Flink SQL, which have no plots.
var nexmarkMetrics = []page.Metric{{Name: perCPU.Name, Of: perCPU.Of}, {Name: rate.Name, Of: rate.Of}, memory}

// millions describes a number of events.
func millions(events string) string {
	n, _ := strconv.ParseFloat(events, 64) // It comes from [sizes.scaled].
	return fmt.Sprint(n/1e6, " M events")
}

// ofSQL are the sections about SQL.
func ofSQL(z sizes) []page.Section {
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
		events := z.scaled(int64(sqlRates[q.Name] * intervals * checkpointInterval.Seconds()))
		streams = append(streams, againstFlink(q.Name+"-sql", q.What+", "+millions(events),
			weir("nexmark", "--sql", "--query", q.Name, "--events", events, "--checkpoint", checkpointInterval.String(), "--memory", "512MB"),
			flink(q.Name, events)))
	}
	return []page.Section{
		{Name: "sql-streams", Title: "Streams: SQL against Flink SQL", Metrics: nexmarkMetrics, NoRatio: memory.Name, Rows: streams,
			Without: []string{"q5-sql", "q7-sql"}, Headlines: []page.Headline{{Peers: "Flink SQL with RocksDB", Speeds: throughput[:1],
				Workload: "SQL jobs: 22 Nexmark queries in `sdk/sql`, from a generator to a discarding sink, exactly once"}},
			Text: `Both engines run [the same SQL](../bench/peers/flink/sql) over the same events of [Nexmark](https://github.com/nexmark/nexmark), an auction
benchmark. The rows are all of its queries except q6, which the benchmark does not define for Flink. Weir runs the SQL as a job in one Go
program, with package ` + "`sdk/sql`" + `. [Materialized views](#nexmark-materialized-views-against-flink-sql) are measured separately, and are slower.

On both engines, a generator within the job fills [one table](../bench/peers/flink/sql/source.sql), whose watermark is 4 s behind its events. Unlike
Nexmark's own table, it has no nested rows. Generating the events is part of the measured work. q10 writes CSV files. The other
results are discarded, not compared.

Both engines run at parallelism 2, keep state on disk and take an exactly-once checkpoint every ` + fmt.Sprint(checkpointInterval.Seconds()) + ` s. That is far more often than
is usual with Flink, whose RocksDB flushes for each checkpoint. Each query has enough events for three checkpoints on the faster engine, and
a run with fewer fails. Weir's count includes one more at the end. The runs are short, so their state is small.

Flink uses RocksDB, the settings that Nexmark recommends, and object reuse, which makes it faster; its heap state backend is
not measured. Its JVMs are warmed up on the query for 20 CPU seconds first. Memory is that of all processes of an engine, and follows from the settings:
Weir may use 512 MB, and Flink's TaskManager 4 GB.

q5 and q7 join rows with the maximum of their window. Weir's optimizer recognises that shape and stores only the leading rows, so these
rows measure a rule of the optimizer as much as the engine. The table therefore also has the mean without them.`},
		{Name: "sql", Title: "Files: SQL against DuckDB", Metrics: []page.Metric{{Name: cpu.Name, Of: cpu.Of, Less: true}, memory},
			Headlines: []page.Headline{{Workload: "SQL over files: TPC-H, SSB, TPC-DS, ClickBench, everyday and analyst's queries", Peers: "DuckDB", Speeds: cpuTime}},
			Text: "Each engine [runs all queries](../bench/peers/sql/run) of a suite in turn, over Parquet, with two threads. TPC-H, the Star Schema\n" +
				"Benchmark and TPC-DS have scale factor 1. The [everyday queries](../bench/peers/sql/everyday.sql) are window functions, full and range\n" +
				"joins, `DISTINCT` aggregates, set operations and percentiles over 2 million rows. The [analyst's queries](../bench/peers/sql/analyst.sql) are\n" +
				"cohorts, funnels, sessions, pivots and searches of text over [2 million synthetic trips](../bench/peers/sql/rides.sql) with skewed keys.\n\n" +
				"The clickbench row is not comparable with published results. It has the queries of [ClickBench](https://github.com/ClickHouse/ClickBench)\n" +
				"over [2 million synthetic rows](../bench/peers/sql/hits.sql) with 25 columns. On both engines `STRLEN` is replaced by `LENGTH`, and a query with a\n" +
				"`LIMIT` also orders by its output columns, so that ties are broken alike.\n\n" +
				"The queries are local `SELECT` statements; an `INSERT INTO` job uses the same plan. Each result is compared with DuckDB's by\n" +
				"its number of rows, its strings and the sums of its numeric columns. The README names the worst single query of those that take\n" +
				"Weir at least 0.1 CPU seconds; shorter ones cannot be separated from the start of its process.\n\n" +
				"Weir is built without profile-guided optimization. With a profile of these same queries, that saves only 3 % of their CPU time\n" +
				"(one paired run of each query at scale factor 1), and it compiles every dependency again.",
			Rows: []page.Row{suite("tpch", "22 queries"), large, suite("ssb", "13 queries"), suite("tpcds", "99 queries"),
				suite("clickbench", "43 queries"), suite("everyday", "24 queries"), suite("analyst", "30 queries")}},
	}
}
