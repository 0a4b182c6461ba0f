//go:build integration

package differential

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/batch"
)

const firstTimestamp = 1_700_000_000_000

// records returns a few records with a few keys, some of them tombstones.
func (c *client) records() []batch.Record {
	all := make([]batch.Record, 1+c.IntN(3))
	for i := range all {
		all[i] = batch.Record{Timestamp: firstTimestamp + c.Int64N(1000), Key: []byte{'a' + byte(c.IntN(8))}, Value: mostly(c, fmt.Append(nil, c.IntN(100)), nil)}
	}
	return all
}

func produceRequest(topic string, partition int32, data []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 3, Acks: -1, TimeoutMillis: timeoutMillis, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: data}}},
	}}
}

func stored(resp kmsg.Response) bool {
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
}

func fetchRequest(topic string, partition int32, offset int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 4
	req.ReplicaID = -1
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition = partition
	from.FetchOffset = offset
	from.PartitionMaxBytes = 1 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	return req
}

func (c *client) leaderEpoch() int32 { return mostly[int32](c, -1, 0, 3) }

func (c *client) listOffsets(timestamp int64) {
	c.call(&kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: int8(c.IntN(2)), Topics: []kmsg.ListOffsetsRequestTopic{{Topic: c.topic(),
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: c.partition(), CurrentLeaderEpoch: c.leaderEpoch(), Timestamp: timestamp}},
	}}})
}

func produceScript(c *client) func() {
	c.createTopic("max.message.bytes", "2000")
	write := idempotentWriter(c)
	follow := sessionReader(c)
	steps := 0
	return func() {
		steps++
		// Kafka's lookups by time and its producers depend on which segments it has deleted, so deletions come last.
		deleting := steps > 60
		switch n := c.IntN(20); {
		case n < 7 && deleting:
			c.call(&kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: c.topic(),
				Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: c.partition(), Offset: mostly(c, c.Int64N(8), -5, 1000)}},
			}}})
		case n < 7:
			write()
		case n < 9:
			c.call(produceRequest(c.topic(), c.partition(), batch.Build(batch.NoProducer, c.records()...)))
		case n < 10:
			c.produceInvalid()
		case n < 13:
			req := fetchRequest(c.topic(), c.partition(), c.Int64N(15))
			req.Topics[0].Partitions[0].PartitionMaxBytes = pick[int32](c, 1, 200, 1<<20)
			req.Topics[0].Partitions[0].CurrentLeaderEpoch = c.leaderEpoch()
			c.call(req)
		case n < 16:
			follow()
		case n < 17:
			c.call(&kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: c.topic(),
				Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: c.partition(), CurrentLeaderEpoch: c.leaderEpoch(), LeaderEpoch: c.Int32N(3) - 1}},
			}}})
		case n < 18 || deleting:
			c.listOffsets(pick[int64](c, -1, -2))
		default:
			c.listOffsets(pick(c, -3, firstTimestamp+c.Int64N(1100)))
		}
	}
}

func (c *client) produceInvalid() {
	valid := batch.Build(batch.NoProducer, c.records()...)
	corrupt := slices.Clone(valid)
	corrupt[len(corrupt)-2] ^= 1
	large := batch.Build(batch.NoProducer, batch.Record{Timestamp: firstTimestamp, Value: make([]byte, 3000)})
	future := batch.Build(batch.NoProducer, batch.Record{Timestamp: 1000 * firstTimestamp})
	req := produceRequest(c.name, 0, pick[[]byte](c, corrupt, large, future, slices.Concat(valid, valid), batch.AppendEmpty(nil, 0, 1)))
	if c.IntN(6) == 0 {
		req = produceRequest(c.name, 0, valid)
		req.Acks = 2
	}
	c.call(req)
}

// idempotentWriter returns a function that writes the next batch, retries an earlier one, skips one, or changes the epoch.
func idempotentWriter(c *client) func() {
	next := batch.Producer{ID: c.call(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ProducerID}
	var sent []batch.Batch
	return func() {
		p := next
		switch n := c.IntN(10); {
		case sent == nil:
		case n < 3:
			c.call(produceRequest(c.name, 0, pick(c, sent...)))
			return
		case n < 4:
			p.Sequence += 2
		case n < 5:
			p.Epoch++
			p.Sequence = c.Int32N(2)
		}
		b := batch.Build(p, c.records()...)
		if stored(c.call(produceRequest(c.name, 0, b))) {
			sent = append(sent, b)
			next = p
			next.Sequence += b.Count()
		}
	}
}

// sessionReader returns a function that sends the next request of a fetch session.
func sessionReader(c *client) func() {
	var id, epoch int32
	var ends [2]int64
	return func() {
		partition := c.Int32N(2)
		req := fetchRequest(c.name, partition, ends[partition])
		req.Version = 7
		req.SessionID = id
		req.SessionEpoch = mostly(c, epoch, -1, 0, epoch+5)
		if req.SessionEpoch > 0 && c.IntN(4) == 0 {
			req.Topics = nil
			req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: c.name, Partitions: []int32{partition}}}
		}
		resp := c.call(req).(*kmsg.FetchResponse)
		if resp.ErrorCode != 0 {
			return
		}
		id = resp.SessionID
		epoch = req.SessionEpoch + 1
		if id == 0 {
			epoch = 0
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					ends[p.Partition] = p.HighWatermark
				}
			}
		}
	}
}

// compactionScript compares the records that remain when each key has only one. The brokers keep different markers.
func compactionScript(c *client) func() {
	c.createTopic("cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	return func() {
		p := c.newProducer("a")
		for range 10 {
			c.call(produceRequest(c.name, 0, batch.Build(batch.NoProducer, mostly(c, c.records(), []batch.Record{{Timestamp: firstTimestamp}})...)))
			p.write(0, true)
			p.end(c.IntN(2) == 0)
		}
		c.call(setConfig(kmsg.ConfigResourceTypeTopic, c.name, "segment.ms", "1"))
		c.awaitMetadata()
		// This record closes Kafka's segment.
		c.call(produceRequest(c.name, 0, batch.Build(batch.NoProducer, batch.Record{Key: []byte("last"), Timestamp: firstTimestamp + 100_000})))
		var remaining []string
		c.await("compaction", func() bool {
			if c.log != nil {
				c.must(c.log.Compact(c.t.Context()))
			}
			remaining = c.readAll()
			distinct := map[string]bool{}
			for _, r := range remaining {
				distinct[strings.Split(r, "=")[0]] = true
			}
			return len(distinct) == len(remaining)
		})
		c.transcript = append(c.transcript, exchange{api: "Fetch", reply: fields{".Records": fmt.Sprint(remaining)}})
		c.listOffsets(-1)
		c.listOffsets(-2)
	}
}

func (c *client) readAll() (all []string) {
	for offset := int64(0); ; {
		data := c.ask(fetchRequest(c.name, 0, offset)).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
		if len(data) == 0 {
			return all
		}
		for b, rest, err := batch.Cut(data); err == nil; b, rest, err = batch.Cut(rest) {
			all = append(all, c.recordsOf(b)...)
			offset = b.End()
		}
	}
}
