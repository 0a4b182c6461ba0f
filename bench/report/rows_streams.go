//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

// ofStreamStorage has the sections about stored streams. Each row names its peer.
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
		Headlines: []page.Headline{{Workload: "Stream storage: one broker, which syncs every write", Peers: "Kafka, which by default does not sync",
			Row: "stream-default", Speeds: []page.Speed{{Name: "MB/s produced", Metric: page.Metric{Name: "produced"}},
				{Name: "broker CPU time", Metric: page.Metric{Name: "broker CPU to produce and consume", Less: true}}}}},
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
	}, {
		Name: "stream-features", Title: "Transactions, compaction and share groups against Kafka", Figures: true, NoRatio: "peak memory of the broker",
		Text: `The client and the brokers are those of the previous section, and each broker is warmed up on the workload. For transactions and share
groups, Kafka syncs every write to the topic and to its coordinator's topic. One producer writes 500,000 records of 1 kB to 8 partitions, in
transactions of 1,000 records, and then commits one record at a time. Kafka answers a commit before it writes the markers, for which the next
write then waits. Kafka (` + "`add.partitions.to.txn.retry.backoff.ms`" + `) and the client therefore retry after 1 ms, instead of 20 ms by default.
The share group has one member, which accepts 500,000 records of 1 kB from 4 partitions.

The compacted partition has 10 million keys in uncompressed records of 40 bytes, and a second record for every other key. Both brokers have
files of 128 MiB and a key index of 128 MiB. The CPU time is per GB before compaction, and includes the idle time until it starts.
Kafka's memory follows from its heap of 2 GB. Every run reads its records back and checks them.`,
		Rows: []page.Row{
			beside("stream-transactions", "transactions, against Kafka with fsync", "transactions", on("transactions", "kafka-fsync")),
			beside("stream-compaction", "compaction of 10 million keys", "compaction", on("compaction", "kafka")),
			beside("stream-share", "a share group, against Kafka with fsync", "share", on("share", "kafka-fsync")),
		},
	}, ofBrokers(), {Name: "stream-history", Title: "The history of a stream against Kafka", Text: historyText}}
}

// historyText includes its results, because a test measures them.
const historyText = "A topic has 3 million Avro records of 20 fields, compressed with LZ4, and is mirrored to a stream with an Iceberg table. `weir sql` groups by\n" +
	"one field and sums another. It takes 2.4 to 3.2 CPU seconds over the topic, and 0.29 to 0.43 over the stream: a ratio of 0.12 (0.11–0.13) in\n" +
	"three pairs of runs. The brokers' CPU time is not counted. `TestHistorySpeed` in\n" +
	"`internal/test/system/streams` measures this with `WEIR_HISTORY_RECORDS=3000000`."
