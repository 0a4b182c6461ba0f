//go:build unix

package main

import (
	"cmp"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/report/page"
)

// viewEvents is the size of a run of Nexmark over a topic, in which Flink completes three checkpoints of the simplest query.
const viewEvents = 4e6

// fewerViewEvents has the sizes for the queries that Flink runs much more slowly.
var fewerViewEvents = map[string]int64{
	"q4": 1e6, "q5": 1e6, "q7": 1e6, "q9": 1e6, "q11": 1e6, "q15": 2e6, "q16": 1e6, "q17": 2e6, "q18": 1e6, "q19": 1e6, "q20": 1e6, "q21": 2e6,
}

// ofViews has the sections about the SQL server.
func ofViews(z sizes) []page.Section {
	ours := func(args ...string) page.Side {
		return page.Side{Name: "Weir", Command: append([]string{".cache/bin/bench-views"}, args...)}
	}
	beside := func(workload, what string, peer page.Side) page.Row {
		peer.Name = "Peer"
		return page.Row{Name: "views-" + workload, What: what, Sides: []page.Side{ours(workload), peer}}
	}
	together := page.Side{Together: true}
	alone := page.Side{Missing: "no other system is measured"}
	failover := func(name, megabytes string) page.Row {
		return page.Row{Name: "failover-" + name, What: megabytes + " MB of tables and state",
			Sides: []page.Side{ours("failover", megabytes), {Name: "Peer", Missing: alone.Missing}}}
	}
	var queries []page.Row
	for _, q := range nexmark.Queries() {
		events := z.scaled(cmp.Or(fewerViewEvents[q.Name], viewEvents))
		queries = append(queries, againstFlink(q.Name+"-view", q.What+", "+millions(events),
			ours(q.Name, events), ours(q.Name, events, "flink", "parallelism=1", "warmup=45")))
	}
	return []page.Section{{
		Name: "views", Title: "Materialized views against PostgreSQL", Figures: true, Text: viewsText,
		Headlines: []page.Headline{{Workload: "Materialized views: a single-row `INSERT` below three views", Peers: "PostgreSQL without views",
			Row: "views-writes", Speeds: []page.Speed{{Name: "median latency", Metric: page.Metric{Name: "p50", Less: true}}}}},
		Rows: []page.Row{
			beside("reads", "a view of 250,000 rows, against PostgreSQL", together),
			beside("writes", "single-row INSERTs below three views, against PostgreSQL without views", together),
			beside("freshness", "1,000 records a second from a stream", alone),
			beside("written", "a million events from a stream, below an aggregating view", alone),
			beside("idle", "100 views of a table with 10,000 rows", alone),
			beside("backfill", "of a million rows, against Weir's batch query", together),
		},
	}, {
		Name: "views-nexmark", Title: "Nexmark: materialized views against Flink SQL", Text: storedNexmarkText,
		Metrics: nexmarkMetrics, NoRatio: memory.Name,
		Headlines: []page.Headline{{Workload: "Materialized views: 22 Nexmark queries over a stream, with the result stored",
			Peers: "Flink SQL, which reads the same stream and discards the result", Speeds: throughput}},
		Rows: queries,
	}, {
		Name: "views-failover", Title: "Failovers and backups of three servers", Figures: true, Text: failoverText,
		Rows: []page.Row{failover("small", "10"), failover("large", "300")},
	}}
}

const viewsText = `[The same client](../bench/views), pgx with prepared statements, uses one agent and one PostgreSQL, and checks the results. CPU time and memory are those
of all processes of a server. The view groups a million orders by account. In PostgreSQL it has a unique index, is stored in the order of that
index, and is **not maintained** when orders are inserted. PostgreSQL has 1 GB of shared buffers, and no parallel workers, which would raise its CPU time.

The point and range reads take a fast path: a prepared statement that only compares columns of the key or of an index with parameters
has [a special planner](../database/lookup.go), and skips the optimizer. Other queries are planned for each execution, and cost more.

The aggregate groups the whole view by region. Weir reads it from its column cache, and decodes again only the parts that have changed; the
first such query, or one after changes throughout the view, costs several times as much. During updates, one connection reads once a
millisecond, and another inserts 1,000 rows a second.

Freshness lasts from the broker's acknowledgement of a record until a read of the third view in a chain has counted it; the client polls every 5 ms.
The backfills meanwhile are those of the view above. Idle views are measured for 20 s, from 30 s after their last change; a dash for the bytes
written is 0. A failed read while the view is added fails the run. The CPU time of a backfill includes the compactions that follow it; one unmeasured
backfill comes first. The batch query runs for the first time, without the column cache, and sends its result to the client.`

const failoverText = `Three servers with default settings share this machine and its disk, and store the database on their stream replicas. Half of the data is
a table of random text, and half is the state of a join below an aggregating view. ` + "`go run ./bench/views failover MEGABYTES`" + ` measures any other size.

Each client sends a request every 5 ms, and reconnects if it must. A pause is the longest time between two successful requests of a client, and
each figure is the median of three events. When the leader changes, one client inserts below the view, and a read-only session on each of the
other two servers reads the view; a dash for the failed reads is 0. During a full backup, a Kafka producer runs too. The same clients are then measured
for the same time without a backup. The latencies of an INSERT into a table without views and of a record are measured on the leader, before the load.`

const storedNexmarkText = `Both engines read the same Avro records from one partition of a stream on Weir's broker, whose CPU time counts for both. The SQL and Flink's
settings are those of [the first table](#streams-sql-against-flink-sql), except that both run at parallelism 1. Weir stores each result durably as a view. Flink discards its results, also in q10.
Its JVMs are warmed up for 45 CPU seconds, because they are still compiling the Kafka and Avro code after 20.

Weir's clock starts when the Kafka transaction with all events commits, and stops when a query sees the last of them. Flink's figures are those
of a job that reads the whole stream, including the job's start. Weir has its default settings, with 1 GiB for the SQL server. A database has no checkpoint interval,
and commits as it reads; both engines must complete three checkpoints. Each view is checked with ` + "`VERIFY`" + `, except q12, whose windows of processing
time must count each bid once. The figure for other processes below includes the SQL server, which the harness does not wait for.`
