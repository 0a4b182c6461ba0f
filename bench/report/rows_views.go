//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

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
	// Flink is the faster engine in most of these queries, and takes at least three seconds for the events.
	query := func(name, what string, n int64) page.Row {
		events := z.scaled(n)
		return againstFlink(name+"-view", what+", "+millions(events), name, events, ours(name, events))
	}
	return []page.Section{{
		Name: "views", Title: "Materialized views against PostgreSQL", Figures: true, Text: viewsText,
		Headlines: []page.Headline{{Workload: "Materialized views: a single-row `INSERT` below three views", Peers: "PostgreSQL without views",
			Row: "views-writes", Speeds: []page.Speed{{Name: "median latency", Metric: page.Metric{Name: "p50", Less: true}}}}},
		Rows: []page.Row{
			beside("reads", "a view of 250,000 rows, against PostgreSQL", together),
			beside("writes", "single-row INSERTs below three views, against PostgreSQL without views", together),
			beside("freshness", "1,000 records a second from a stream", alone),
			beside("idle", "100 views of a table with 10,000 rows", alone),
			beside("backfill", "of a million rows, against Weir's batch query", together),
		},
	}, {
		Name: "views-nexmark", Title: "Nexmark: materialized views against Flink SQL", Text: storedNexmarkText,
		Metrics: nexmarkMetrics, NoRatio: memory.Name,
		Headlines: []page.Headline{{Workload: "Materialized views: 6 Nexmark queries over a stream, with input and result stored",
			Peers: "Flink SQL, which stores neither", Speeds: throughput}},
		Rows: []page.Row{
			query("q1", "bids in euros", 5e6), query("q3", "who sells what in three states", 5e6), query("q4", "average price by category", 2e6),
			query("q5", "auctions with the most bids", 2e6), query("q17", "prices by auction and day", 2e6), query("q19", "ten highest bids for each auction", 2e6),
		},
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

const storedNexmarkText = `Six queries run over the same events, with the SQL and Flink's settings of [the first table](#streams-sql-against-flink-sql). **Weir does more
work here than Flink.** Flink generates the events in its job, and discards the results. Weir reads them as Avro from a stream, stores them
durably in a source, and stores the view and its change log. The clock starts when the Kafka transaction with all events commits, and stops when a
query sees the last of them. Weir has its default settings: 1 GiB for the SQL server, and parallelism 1. A database has no checkpoint interval,
and commits as it reads; both engines must complete three checkpoints. Each view is checked with ` + "`VERIFY`.\n\n" +
	"Reading and storing the events takes most of Weir's time in q3 and q4. In q1 and q19, storing the large result costs as much again.\n" +
	"The figure for other processes below includes the SQL server, which the harness does not wait for."
