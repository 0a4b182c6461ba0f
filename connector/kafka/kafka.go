// Package kafka reads and writes topics of Apache Kafka and of systems that implement its protocol.
//
// It uses Kafka's terms: a topic has partitions, and a partition is a log of records with offsets. A split is a
// partition from a start offset, with or without an end offset. The same source is unbounded without an end offset and
// bounded with one. An outage is a period in which no broker responds.
//
// Invariants:
//
//  1. Each record of a split is returned once, in offset order. A position is the offset after the last entry that was
//     consumed, whether that was a record, a transaction marker or a skipped bad record.
//  2. An outage only delays reading, which resumes at the position. A position that the brokers no longer have is an
//     error, never a silent offset reset. This includes the case in which they have lost the records before the
//     position and have other records at those offsets.
//  3. Records that are fetched but not yet read are bounded in bytes, and so are records that are written but not yet
//     acknowledged. The records of a paused split do not block the fetching of other splits.
//  4. A sink writes the records of a checkpoint in one transaction, after the checkpoint has completed, together with a
//     commit marker. No transaction is open between checkpoints. With AtLeastOnce, all records written before a
//     checkpoint have been acknowledged by all in-sync replicas when the checkpoint is taken.
//  5. A position belongs to a topic id, not to a topic name: a recreated topic is an error.
//
// On a cluster with ACLs, the job's user needs READ on the topics of a source, and WRITE and DESCRIBE_CONFIGS on the
// topics of a sink. An exactly-once sink also needs READ on its topics, WRITE on the transactional id and READ on the
// consumer group, both of which are named weir-JOB-OPERATOR ([TransactionPrefix]). If a sink is not allowed to read a
// topic's configuration, it assumes Kafka's defaults; see docs/guide/kafka.md.
//
// A reader owns one client and one goroutine, which polls the client and puts the records into the reader's inbox. A
// second goroutine commits the offsets of a consumer group if that is configured, and a third checks whether any
// records remain before the end offsets. Close stops them all. Everything else runs on the goroutine of the task or of
// the committer, except for the client's hooks, which run on the client's goroutines.
package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
)

// Record is the input of a decoder. Its memory stays valid and may be retained, but must not be modified.
type Record struct {
	Topic     string
	Partition int32
	Offset    int64
	Key       []byte // nil if the record has no key
	Value     []byte // nil for a tombstone
	Headers   []Header
	// Time is the record's timestamp, as set by the producer or the broker, or flow.MinTime if it has none.
	Time flow.Time
}

// Header is a record header: a key and a value.
type Header = kgo.RecordHeader

// Where returns the record's topic, partition and offset, for use in messages.
func (r *Record) Where() string { return where(r.Topic, r.Partition, r.Offset) }

func where(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("topic %q, partition %d, offset %d", topic, partition, offset)
}

// Partition identifies one partition of a topic.
type Partition struct {
	Topic     string
	Partition int32
}

// String returns "topic/partition".
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Partition) }

// Message is the output of an encoder. Its memory must not be modified until the next checkpoint.
type Message struct {
	// Topic is the destination topic; "" means the sink's default topic.
	Topic string
	// Key determines the partition, in the same way as in Kafka's own clients. Records without a key are spread across
	// the partitions.
	Key     []byte
	Value   []byte
	Headers []Header
	// Time is the record's timestamp. If it is 0, the record's event time is used. If the record has no event time, or
	// one that Kafka does not accept, the time of writing is used.
	Time flow.Time
}
