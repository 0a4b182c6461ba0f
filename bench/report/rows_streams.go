//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

// ofStreamStorage is the section about stored streams. Each row names its peer.
func ofStreamStorage() []page.Section {
	on := func(name, side string) page.Side {
		return page.Side{Command: []string{".cache/bin/bench-streams", name, side}}
	}
	beside := func(name, what, workload string, peer page.Side) page.Row {
		ours := on(workload, "weir")
		ours.Name, peer.Name = "Weir", "Peer"
		return page.Row{Name: name, What: what, Sides: []page.Side{ours, peer}}
	}
	alone := page.Side{Missing: "no other system is measured"}
	return []page.Section{{
		Name: "stream-storage", Title: "Stream storage against Kafka, BookKeeper and the disk", Figures: true,
		Text: `One franz-go client, with its default batching and without compression, produces 500,000 keyed records of 1 kB to one broker and
consumes them from the page cache. Client and broker share the cores. Weir syncs every write. Kafka does so only with ` + "`flush.messages=1`" + `;
it has a heap of 2 GB, and is warmed up with one round. The scan is a Weir job, with the stream connector (unordered) or the Kafka connector.

Latencies are those of one record at a time. The bare disk appends to a file, and syncs after each record or each 4 MB. All three replicas
are on that disk. BookKeeper's three bookies share a process with their client, which writes to them directly, and they do not wait to
group writes. For the failovers, the client's request timeout is 2 s, and a silent leader is a stopped process. The bucket is simulated,
with log-normal latencies whose median is 100 ms for an upload and 25 ms for other requests, and receives 200 records a second.`,
		Rows: []page.Row{
			beside("stream-fsync", "against Kafka with fsync", "throughput", on("throughput", "kafka-fsync")),
			beside("stream-default", "against Kafka without fsync", "throughput", on("throughput", "kafka")),
			beside("stream-scan", "a job reads one partition, against Kafka", "scan", on("scan", "kafka")),
			beside("stream-disk", "against the bare disk", "disk", on("disk", "disk")),
			beside("stream-replicated", "two of three replicas, against BookKeeper", "replicated", page.Side{Command: []string{"bench/peers/bookkeeper/run"}}),
			beside("stream-bucket", "bucket-only storage", "bucket", alone),
			beside("stream-idle", "10,000 idle partitions", "idle", alone),
		},
	}}
}
