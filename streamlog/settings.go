package streamlog

import (
	"fmt"
	"math"
	"strings"

	"github.com/weirflow/weir/streamlog/batch"
)

const timestampDifference = "message.timestamp.difference.max.ms"

const (
	sharedFiles    = "Affects only how soon compaction includes the latest records, because partitions share their files."
	alwaysSyncs    = "Has no effect: every write is synced before it is acknowledged."
	fixedLevel     = "Has no effect: each codec has a fixed level."
	noSegments     = "Has no effect: a partition has no files of its own."
	noReassignment = "Has no effect: a reassignment copies no records."
	sharedTiers    = "Has no effect: streams.bucket and streams.local_size decide for all streams which files are offloaded."
	oneFormat      = "Has no effect: only record batches of format 2 are stored and served."
)

var booleans = []string{"false", "true"}

// Settings lists the keys of a [Config]. Stored streams depend on the defaults, which therefore must not change.
var Settings = []Setting{
	{Name: "cleanup.policy", Default: "delete", Values: []string{"delete", "compact", "compact,delete", "delete,compact", ""},
		About: "With delete, retention removes the oldest records. With compact, a record is removed once a later one has the same key."},
	{Name: "compression.gzip.level", Default: "-1", Min: -1, Max: 9, Broker: "compression.gzip.level", About: fixedLevel},
	{Name: "compression.lz4.level", Default: "9", Min: 1, Max: 17, Broker: "compression.lz4.level", About: fixedLevel},
	{Name: "compression.type", Default: "producer", Values: append([]string{"producer"}, batch.Codecs[:]...), Broker: "compression.type",
		About: "The codec in which the batches of Kafka producers are stored."},
	{Name: "compression.zstd.level", Default: "3", Min: -131072, Max: 22, Broker: "compression.zstd.level", About: fixedLevel},
	{Name: "confluent.key.schema.validation", Default: "false", Values: booleans,
		About: "Whether each key must match a schema of the subject STREAM-key."},
	{Name: "confluent.value.schema.validation", Default: "false", Values: booleans,
		About: "Whether each value must match a schema of the subject STREAM-value."},
	{Name: "delete.retention.ms", Default: "86400000", Max: math.MaxInt64, Broker: "log.cleaner.delete.retention.ms",
		About: "How long a tombstone is retained after it was first compacted."},
	{Name: "errors.deadletterqueue.group.enable", Default: "false", Boolean: true,
		About: "Has no effect: a share group cannot have a dead-letter queue."},
	{Name: "file.delete.delay.ms", Default: "60000", Max: math.MaxInt64, Broker: "log.segment.delete.delay.ms", About: noSegments},
	{Name: "flush.messages", Default: "1", Min: 1, Max: math.MaxInt64, Broker: "log.flush.interval.messages", About: alwaysSyncs},
	{Name: "flush.ms", Default: "0", Max: math.MaxInt64, Broker: "log.flush.interval.ms", About: alwaysSyncs},
	{Name: "follower.replication.throttled.replicas", Text: true, Max: 4096, About: noReassignment},
	{Name: IcebergInterval, Default: "60000", Min: 1000, Max: 86_400_000, About: "The time between two commits to the Iceberg table."},
	{Name: IcebergLocation, Text: true, Max: 1024, About: "The absolute path or the URL of the Iceberg table to which the records are exported."},
	{Name: "index.interval.bytes", Default: "4096", Max: math.MaxInt32, Broker: "log.index.interval.bytes", About: noSegments},
	{Name: "leader.replication.throttled.replicas", Text: true, Max: 4096, About: noReassignment},
	{Name: "local.retention.bytes", Default: "-2", Min: -2, Max: math.MaxInt64, Broker: "log.local.retention.bytes", About: sharedTiers},
	{Name: "local.retention.ms", Default: "-2", Min: -2, Max: math.MaxInt64, Broker: "log.local.retention.ms", About: sharedTiers},
	{Name: "max.compaction.lag.ms", Default: "9223372036854775807", Min: 1, Max: math.MaxInt64, Broker: "log.cleaner.max.compaction.lag.ms",
		About: "The age of a record at which compaction is due."},
	{Name: "max.decompressed.message.bytes", Default: "2147483639", Min: 1, Max: 2147483639, Broker: "max.decompressed.message.bytes",
		About: "The maximum size of a record in a compressed batch of a Kafka producer."},
	{Name: "max.message.bytes", Default: "1048588", Max: MaxBatch, Broker: "message.max.bytes",
		About: "The maximum size of a batch after compression."},
	{Name: "message.downconversion.enable", Default: "true", Boolean: true, Legacy: true, About: oneFormat},
	{Name: "message.format.version", Default: "3.0-IV1", Text: true, Max: 20, Legacy: true, About: oneFormat},
	{Name: "message.timestamp.after.max.ms", Default: "3600000", Max: math.MaxInt64, Broker: "log.message.timestamp.after.max.ms",
		About: "How far the timestamp of a Kafka producer's record may be ahead of the server's clock."},
	{Name: "message.timestamp.before.max.ms", Default: "9223372036854775807", Max: math.MaxInt64, Broker: "log.message.timestamp.before.max.ms",
		About: "How far the timestamp of a Kafka producer's record may be behind the server's clock."},
	{Name: timestampDifference, Default: "9223372036854775807", Max: math.MaxInt64, Legacy: true,
		About: "How far the timestamp of a Kafka producer's record may differ from the server's clock."},
	{Name: "message.timestamp.type", Default: "CreateTime", Values: []string{"CreateTime", "LogAppendTime"}, Broker: "log.message.timestamp.type",
		About: "Whether a record has the producer's timestamp or the time at which it was appended."},
	{Name: "min.cleanable.dirty.ratio", Default: "0.5", Ratio: true, Broker: "log.cleaner.min.cleanable.ratio",
		About: "The share of uncompacted bytes at which compaction is due."},
	{Name: "min.compaction.lag.ms", Default: "0", Max: math.MaxInt64, Broker: "log.cleaner.min.compaction.lag.ms",
		About: "How long a record is left out of compaction after it was appended."},
	{Name: "min.insync.replicas", Default: "1", Values: []string{"1", "2"}, Broker: "min.insync.replicas",
		About: "Replicated storage acknowledges a write after two disks have synced it, with either value."},
	{Name: MirrorSource, Text: true, Max: 1024, About: "Set by weir stream mirror. While it is set, no other client can write to the stream."},
	{Name: "preallocate", Default: "false", Boolean: true, Broker: "log.preallocate", About: noSegments},
	{Name: "remote.copy.lag.bytes", Default: "-1", Min: -1, Max: math.MaxInt64, Broker: "log.remote.copy.lag.bytes", About: sharedTiers},
	{Name: "remote.copy.lag.ms", Default: "0", Min: -1, Max: math.MaxInt64, Broker: "log.remote.copy.lag.ms", About: sharedTiers},
	{Name: "remote.log.copy.disable", Default: "false", Boolean: true, About: sharedTiers},
	{Name: "remote.log.delete.on.disable", Default: "false", Boolean: true, About: sharedTiers},
	{Name: "remote.storage.enable", Default: "false", Boolean: true, About: sharedTiers},
	{Name: "retention.bytes", Default: "-1", Min: -1, Max: math.MaxInt64, Broker: "log.retention.bytes",
		About: "How many bytes each partition retains; -1 means no limit."},
	{Name: "retention.ms", Default: "-1", Min: -1, Max: math.MaxInt64, Broker: "log.retention.ms",
		About: "How long a record is retained after it was appended; -1 means no limit."},
	{Name: "segment.bytes", Default: "134217728", Min: 1, Max: math.MaxInt32, Broker: "log.segment.bytes", About: sharedFiles},
	{Name: "segment.index.bytes", Default: "10485760", Min: 4, Max: math.MaxInt32, Broker: "log.index.size.max.bytes", About: noSegments},
	{Name: "segment.jitter.ms", Default: "0", Max: math.MaxInt64, Broker: "log.roll.jitter.ms", About: noSegments},
	{Name: "segment.ms", Default: "604800000", Min: 1, Max: math.MaxInt64, Broker: "log.roll.ms", About: sharedFiles},
	{Name: "unclean.leader.election.enable", Default: "false", Boolean: true, Broker: "unclean.leader.election.enable",
		About: "A new leader always has all acknowledged records."},
}

// checkPromises rejects the values that promise something that this storage does not do. It accepts those that were set
// before, so that a stream can still be altered after it has been restored to another kind of storage.
func (l *Log) checkPromises(before, next Config) error {
	for _, c := range []struct {
		name, value string
		misleads    bool
		remedy      string
	}{
		{"min.insync.replicas", "2", !l.Redundant(), "must be 1, because streams.storage is local"},
		{"remote.storage.enable", "true", l.o.Bucket == nil, "must be false, because streams.bucket is not set"},
		{"remote.log.copy.disable", "true", l.o.Bucket != nil, "must be false, because the files of all streams move to streams.bucket"},
		{"unclean.leader.election.enable", "true", l.Redundant(), "must be false, because only streams.unclean_recovery lets a leader lose records"},
	} {
		if c.misleads && strings.EqualFold(next[c.name], c.value) && next[c.name] != before[c.name] {
			return fmt.Errorf("%w: %s %s", ErrInvalidConfig, c.name, c.remedy)
		}
	}
	return nil
}
