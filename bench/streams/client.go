//go:build unix

package main

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordSize includes the key of 8 bytes.
const recordSize = 1000

// records is the number of records in a topic. Only the flag of compare changes it.
var records = 500_000

func gigabytes() float64 { return float64(records) * recordSize / 1e9 }

var value = []byte(strings.Repeat(rand.Text(), 40))[:recordSize-8]

func recordOf(i int) *kgo.Record {
	return &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(i)), Value: value}
}

func (r *rig) client(options ...kgo.Opt) (*kgo.Client, error) {
	defaults := []kgo.Opt{kgo.SeedBrokers(r.brokers...), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}
	return kgo.NewClient(append(defaults, options...)...)
}

// create creates a topic, and returns its producer when all partitions have a leader.
func (r *rig) create(topic string, partitions int, options ...kgo.Opt) (*kgo.Client, error) {
	c, err := r.client(append(options, kgo.DefaultProduceTopic(topic))...)
	if err != nil {
		return nil, err
	}
	admin := kadm.NewClient(c)
	config := map[string]*string{}
	if r.side == "kafka-fsync" {
		config["flush.messages"] = new("1")
	}
	for _, err = admin.CreateTopic(r.ctx, int32(partitions), 1, config, topic); err == nil; err = r.ctx.Err() {
		if ends, err := admin.ListEndOffsets(r.ctx, topic); err == nil && ends.Error() == nil && len(ends[topic]) == partitions {
			return c, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.Close()
	return nil, err
}

// fill produces the records to a new topic.
func (r *rig) fill(topic string, partitions int) (wall, cpu float64, err error) {
	c, err := r.create(topic, partitions)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	return r.timed(func() error { return r.produceRange(c, 0, records) })
}

// produceRange returns when n records have been acknowledged.
func (r *rig) produceRange(c *kgo.Client, first, n int) error {
	var outcome kgo.FirstErrPromise
	for i := range n {
		c.Produce(r.ctx, recordOf(first+i), outcome.Promise())
	}
	return errors.Join(c.Flush(r.ctx), outcome.Err())
}

// checkKeys compares the sum of the keys that were read with that of the keys that fill writes.
func checkKeys(sum uint64) error {
	if want := uint64(records * (records - 1) / 2); sum != want {
		return fmt.Errorf("the keys add up to %d instead of %d", sum, want)
	}
	return nil
}

func (r *rig) consume(topic string, options ...kgo.Opt) error {
	c, err := r.client(append(options, kgo.ConsumeTopics(topic))...)
	if err != nil {
		return err
	}
	defer c.Close()
	var sum uint64
	for n := 0; n < records && err == nil; {
		fetches := c.PollFetches(r.ctx)
		fetches.EachRecord(func(record *kgo.Record) {
			n++
			sum += binary.BigEndian.Uint64(record.Key)
		})
		err = fetches.Err()
	}
	return cmp.Or(err, checkKeys(sum))
}

// configure changes the settings of a topic.
func (r *rig) configure(c *kgo.Client, topic string, settings map[string]string) error {
	var changes []kadm.AlterConfig
	for name, value := range settings {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	results, err := kadm.NewClient(c).AlterTopicConfigs(r.ctx, changes, topic)
	if err != nil {
		return err
	}
	return results[0].Err
}

// syncInternal makes Kafka with fsync also sync the topic of a coordinator, which must exist.
func (r *rig) syncInternal(c *kgo.Client, topic string) error {
	if r.side != "kafka-fsync" {
		return nil
	}
	return r.configure(c, topic, map[string]string{"flush.messages": "1"})
}

const acknowledgement = "acknowledgement, p50"

// latency reports the median time of a write, after as many to warm up.
func (r *rig) latency(what string, write func(i int) error) error {
	took := make([]time.Duration, 2000)
	for i := range 2 * len(took) {
		started := time.Now()
		if err := write(i); err != nil {
			return err
		}
		took[i%len(took)] = time.Since(started)
	}
	r.reportMedian(what, took)
	return nil
}

func (r *rig) produceOne(c *kgo.Client) func(int) error {
	return func(i int) error { return c.ProduceSync(r.ctx, recordOf(i)).FirstErr() }
}
