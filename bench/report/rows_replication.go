//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

// ofReplication has the section about REPLICATE.
func ofReplication() []page.Section {
	beside := func(workload, what string, peer page.Side) page.Row {
		peer.Name = "Peer"
		return page.Row{Name: "replicate-" + workload, What: what,
			Sides: []page.Side{{Name: "Weir", Command: []string{".cache/bin/bench-replication", workload}}, peer}}
	}
	return []page.Section{{
		Name: "replication", Title: "Replication against a PostgreSQL subscription and Debezium", Figures: true, Text: replicationText,
		Rows: []page.Row{
			beside("pgbench", "pgbench at scale factor 5", page.Side{Together: true}),
			beside("distinct", "no key repeats", page.Side{Together: true}),
			beside("tables", "100 tables of 20,000 rows; a million updated rows", page.Side{Missing: "no other system is measured"}),
		},
	}}
}

const replicationText = `[Each consumer](../bench/replication) takes a snapshot and is stopped. The source then commits 100,000 of pgbench's transactions, each with
three updates and an insert. Each consumer applies that backlog alone, and all values in its target are compared with the source. Times
last until the final transaction is visible, and include the start of Weir's process, which takes a checkpoint every second (10 s for Iceberg).

The subscription has the default settings, and commits each transaction. Weir commits each checkpoint, and writes only the last of
several updates of a key, so **only the second workload has both write the same rows**. The target is a second server on the same machine.

In Kafka, both write one uncompressed JSON message without a schema for each change. Debezium runs in standalone Kafka Connect, with
` + "`ExtractNewRecordState`" + `, larger batches than its defaults, and no headers. Its JVM is already running, and has been warmed up on an equal
backlog. The messages differ in their timestamps, which are numbers in Debezium's and strings in Weir's. Debezium writes at least once, and Weir exactly once.`
