//go:build unix

package main

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/streamlog/batch"
)

const (
	compactedKeys      = 10_000_000
	compactedValueSize = 32
	// recordsPerBatch makes batches of about 250 kB.
	recordsPerBatch = 5000
)

// compaction compacts one partition in which every second key has been updated, so that each older batch must be rewritten.
// A smaller topic first warms up the broker.
func (r *rig) compaction() error {
	if err := r.start(); err != nil {
		return err
	}
	if err := r.compactKeys("warm-up", compactedKeys/10); err != nil {
		return err
	}
	r.Figures = nil
	return r.compactKeys("table", compactedKeys)
}

func (r *rig) compactKeys(topic string, keys int) error {
	c, err := r.create(topic, 1, kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer c.Close()
	if err := r.fillTable(c, topic, keys); err != nil {
		return err
	}
	before, err := r.sizeOf(c, topic)
	if err != nil {
		return err
	}
	var peak float64
	_, cpu, err := r.timed(func() (err error) {
		if err = r.configure(c, topic, map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}); err == nil {
			peak, err = r.awaitCompaction(c, topic, before*68/100)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.report("broker CPU", cpu/(float64(before)/1e9), "s/GB")
	r.report("peak memory of the broker", peak, "MB")
	return r.checkTable(topic, keys)
}

// fillTable writes all keys with a value that begins with 0, and the odd ones again with 1. It builds the batches itself,
// which is several times cheaper than the producer.
func (r *rig) fillTable(c *kgo.Client, topic string, keys int) error {
	if err := r.configure(c, topic, map[string]string{"segment.bytes": "134217728"}); err != nil {
		return err
	}
	details, err := kadm.NewClient(c).ListTopics(r.ctx, topic)
	if err != nil {
		return err
	}
	var b batch.Builder
	record := batch.Record{Key: make([]byte, 8), Value: make([]byte, compactedValueSize), Timestamp: time.Now().UnixMilli()}
	for version := range 2 {
		record.Value[0] = byte(version)
		for key := version; key < keys; {
			for range recordsPerBatch {
				binary.BigEndian.PutUint64(record.Key, uint64(key))
				b.Add(&record)
				key += 1 + version
			}
			resp, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: topic, TopicID: details[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Finish(batch.NoProducer)}}},
			}}).RequestWith(r.ctx, c.Broker(int(details[topic].Partitions[0].Leader)))
			if err != nil {
				return err
			} else if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
				return err
			}
		}
	}
	// Kafka does not compact its active segment, and starts a new one only for a write.
	if err := r.configure(c, topic, map[string]string{"segment.ms": "1000"}); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	return c.ProduceSync(r.ctx, &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(keys)), Value: make([]byte, compactedValueSize)}).FirstErr()
}

func (r *rig) sizeOf(c *kgo.Client, topic string) (size int64, _ error) {
	all, err := kadm.NewClient(c).DescribeAllLogDirs(r.ctx, kadm.TopicsSet{topic: {0: {}}})
	all.Each(func(dir kadm.DescribedLogDir) { size += dir.Size() })
	return size, err
}

// awaitCompaction returns the broker's peak memory when a topic has shrunk to a size, and the broker is idle again.
func (r *rig) awaitCompaction(c *kgo.Client, topic string, size int64) (peak float64, _ error) {
	for {
		before := bench.CPUOf(r.pid)
		for range 40 {
			time.Sleep(50 * time.Millisecond)
			peak = max(peak, bench.RSSOf(r.pid))
		}
		idle := bench.CPUOf(r.pid)-before < 200*time.Millisecond // An idle Kafka broker uses a few percent of a core.
		if now, err := r.sizeOf(c, topic); err != nil || idle && now <= size {
			return peak, err
		}
	}
}

// checkTable requires exactly the latest record of each key, including the even key that fillTable has written last.
func (r *rig) checkTable(topic string, keys int) error {
	c, err := r.client(kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer c.Close()
	seen, n := make([]bool, keys+1), 0
	for !seen[keys] && err == nil {
		fetches := c.PollFetches(r.ctx)
		fetches.EachRecord(func(record *kgo.Record) {
			key := binary.BigEndian.Uint64(record.Key)
			if seen[key] || record.Value[0] != byte(key%2) {
				err = fmt.Errorf("offset %d has a superseded record", record.Offset)
			}
			seen[key] = true
			n++
		})
		err = cmp.Or(err, fetches.Err())
	}
	if err == nil && n != len(seen) {
		return fmt.Errorf("%d of %d keys remain", n, len(seen))
	}
	return err
}
