package agent

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/replica"
)

var (
	streamsServing         = agentDesc("streams_serving", "1 while this server serves the streams; otherwise 0. That server is the leader, and reports the other metrics of the streams for all brokers.")
	streamsUnderReplicated = agentDesc("streams_under_replicated_fragments", "Fragments of stream files with fewer than three complete and reachable replicas.")
	streamsDisk            = agentDesc("streams_disk_bytes", "Size of the files of stream storage on the disk.")
	streamsBucket          = agentDesc("streams_bucket_bytes", "Size of the files of stream storage in the bucket.")
	streamsStorageLimit    = agentDesc("streams_storage_limit_used_ratio", "Share of a limit of stream storage that is in use: disk, quota, fragments, spans, partitions, objects, aborted_transactions or commit_markers.", "limit")
	streamsOffloadFails    = agentDesc("streams_offload_failing", "1 if the latest attempt to move files to the bucket, or to delete them from it, has failed; otherwise 0.")
	streamsCompactionFails = agentDesc("streams_compaction_failing", "1 if the latest run of compaction has failed; otherwise 0.")
	streamsOpenTxns        = agentDesc("streams_open_transactions", "Transactions of Kafka producers that have neither committed nor aborted.")
	streamsUndeliverable   = agentDesc("streams_undeliverable_records_total", "Records that share groups have given up at their delivery limit.")
	streamsRejecting       = agentDesc("streams_rejecting", "1 while stream storage rejects records, because of its quota or a full or failing disk; otherwise 0.")
	streamsCorrupt         = agentDesc("streams_corrupt_files", "Files of stream storage that are known to be corrupt or missing.")
	streamsCommits         = agentDesc("streams_commits_total", "Group commits of the stream journal. Each is one write and one sync.")
	streamsCommitTime      = agentDesc("streams_commit_seconds_total", "Time spent in the group commits of the stream journal.")
	streamsWritten         = agentDesc("streams_written_bytes_total", "Bytes that stream storage has written, by cause (commit or rewrite).", "cause")
	storageObjects         = agentDesc("storage_objects", "Objects at weir://: the files of checkpoints, savepoints and databases.")
	storageBytes           = agentDesc("storage_bytes", "Size of the objects at weir://, without their replicas.")
	storageWritten         = agentDesc("storage_written_bytes_total", "Bytes that have been written to objects at weir://.")
	streamsConnections     = agentDesc("streams_connections", "Open connections of Kafka clients.")
	streamRecords          = agentDesc("stream_records_total", "Records appended to the stream since it was created.", "stream")
	streamBytes            = agentDesc("stream_bytes", "Approximate size of the records that the stream retains.", "stream")
	streamExportLag        = agentDesc("stream_export_lag_records", "Offsets of the stream that its Iceberg table does not cover yet.", "stream")
	streamExportFails      = agentDesc("stream_export_failing", "1 if the latest attempt to export the stream to its Iceberg table has failed; otherwise 0.", "stream")
	streamHoldOverdue      = agentDesc("stream_hold_overdue_records", "Offsets of the stream that the holds of sources keep from compaction, or have kept from two runs of retention.", "stream")
	streamLag              = agentDesc("stream_group_lag_records", "Retained records after a consumer group's committed offsets, in the partitions that have one.", "stream", "group")
)

// streamCollector reads the metrics of stream storage. It has no series for single partitions.
type streamCollector struct{ *streams }

// Describe lists the families.
func (streamCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{streamsServing, streamsUnderReplicated, streamsDisk, streamsBucket, streamsOffloadFails, streamsRejecting, streamsCorrupt, streamsCommits, streamsCommitTime,
		streamsWritten, streamsConnections, streamRecords, streamBytes, streamLag, streamsCompactionFails, streamsOpenTxns, streamsUndeliverable,
		streamsTableSize, streamsTableLimit, streamsTokenShare, streamsStorageLimit, streamExportLag, streamExportFails, streamHoldOverdue,
		storageObjects, storageBytes, storageWritten} {
		to <- d
	}
	for _, d := range brokerDescs {
		to <- d
	}
}

// Collect reads the metrics.
func (c streamCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v int64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	counter := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
	}
	open := c.open.Load()
	if open == nil {
		gauge(streamsServing, 0)
		if c.sharded.Load() {
			collectTables(to, c.router.Tables())
		}
		return
	}
	stats := open.Log.Stats()
	counters, gauges, connections := c.totals(open, stats)
	gauge(streamsServing, 1)
	collectTables(to, open.server.Tables())
	if status := c.recentReplicas(open); status != nil {
		gauge(streamsUnderReplicated, int64(status.UnderReplicated))
		gauges.Limits["fragments"] = float64(status.Fragments) / replica.MaxFragments
	}
	for name, used := range gauges.Limits {
		to <- prometheus.MustNewConstMetric(streamsStorageLimit, prometheus.GaugeValue, used, name)
	}
	gauge(streamsDisk, gauges.DiskBytes)
	gauge(storageObjects, int64(stats.Blobs))
	gauge(storageBytes, stats.BlobBytes)
	counter(storageWritten, float64(stats.BlobWrittenBytes))
	gauge(streamsBucket, gauges.BucketBytes)
	gauge(streamsOffloadFails, oneIf(gauges.OffloadFails))
	gauge(streamsCompactionFails, oneIf(gauges.CompactionFails))
	gauge(streamsOpenTxns, int64(stats.OpenTxns))
	counter(streamsUndeliverable, float64(counters.Undeliverable))
	gauge(streamsRejecting, oneIf(gauges.Rejecting))
	gauge(streamsCorrupt, gauges.CorruptFiles)
	gauge(streamsConnections, connections)
	counter(streamsCommits, float64(counters.Commits))
	counter(streamsCommitTime, counters.CommitTime.Seconds())
	counter(streamsWritten, float64(counters.WrittenBytes), "commit")
	counter(streamsWritten, float64(counters.RewrittenBytes), "rewrite")
	c.collectBrokers(to, open.Log)
	described := describePartitions(open.Log)
	for _, st := range open.Log.Streams() {
		if len(described[st.Name]) == 0 {
			continue
		}
		var records, bytes int64
		for _, p := range described[st.Name] {
			records += p.End
			bytes += p.Bytes
		}
		counter(streamRecords, float64(records), st.Name)
		gauge(streamBytes, bytes, st.Name)
		gauge(streamHoldOverdue, open.Log.OverdueRecords(st), st.Name)
		if st.Config[streamlog.IcebergLocation] != "" {
			gauge(streamExportLag, open.Log.ExportLag(st), st.Name)
			gauge(streamExportFails, oneIf(open.exporter.Failure(st) != nil), st.Name)
		}
	}
	for labels, lag := range open.groupLags(described) {
		gauge(streamLag, lag, labels[:]...)
	}
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}

// describeTimeout keeps a scrape from failing as a whole while a broker does not answer.
const describeTimeout = 2 * time.Second

// describePartitions omits a stream of which a partition has no leader, because its sums would be too low.
func describePartitions(root *streamlog.Log) map[string][]streamlog.PartitionStatus {
	ctx, cancel := context.WithTimeout(context.Background(), describeTimeout)
	defer cancel()
	var all []streamlog.Partition
	for _, st := range root.Streams() {
		for i := range st.Partitions {
			all = append(all, streamlog.Partition{Stream: st.Name, Index: i})
		}
	}
	described := map[string][]streamlog.PartitionStatus{}
	for i, status := range root.Describe(ctx, all) {
		described[all[i].Stream] = append(described[all[i].Stream], status)
	}
	maps.DeleteFunc(described, func(_ string, partitions []streamlog.PartitionStatus) bool {
		return slices.ContainsFunc(partitions, func(p streamlog.PartitionStatus) bool { return p.Err != nil })
	})
	return described
}

// groupLags returns the lags by stream and group.
func (o *openStreams) groupLags(described map[string][]streamlog.PartitionStatus) map[[2]string]int64 {
	lags := map[[2]string]int64{}
	for _, group := range o.server.Groups() {
		label := strings.ToValidUTF8(group, "\uFFFD") // as Prometheus requires
		for p, progress := range o.server.ShareProgress(group) {
			if described[p.Stream] != nil {
				lags[[2]string{p.Stream, label}] += progress.Lag
			}
		}
		for p, committed := range o.Log.Offsets(group) {
			if partitions := described[p.Stream]; int(p.Index) < len(partitions) {
				lags[[2]string{p.Stream, label}] += partitions[p.Index].Lag(committed.Offset)
			}
		}
	}
	return lags
}
