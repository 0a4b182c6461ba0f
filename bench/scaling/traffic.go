//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	partitions = 48
	// recordSize includes the key of 8 bytes.
	recordSize = 1000
	// runLength is the number of consecutive records that go to one partition: 16 kB, like a batch of Kafka's sticky partitioner.
	runLength = 16
)

// traffic is an idempotent producer that loads all partitions of a topic equally, and consumers that check every record.
type traffic struct {
	// ctx ends with the first error as its cause.
	ctx      context.Context
	fail     context.CancelCauseFunc
	producer *kgo.Client
	value    []byte
	sent     int64
	// consumed is the sum over all consumers.
	consumed  atomic.Int64
	consumers int64
}

// withTraffic creates a topic, and calls f. Each consumer has a group of its own, unless it is the only one.
func (b *brokers) withTraffic(ctx context.Context, topic string, consumers int64, f func(*traffic) error) (err error) {
	if err := b.create(ctx, topic); err != nil {
		return err
	}
	t := &traffic{value: valueOf("a new record"), consumers: consumers}
	var running sync.WaitGroup
	defer running.Wait()
	t.ctx, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	if t.producer, err = b.client(kgo.DefaultProduceTopic(topic)); err != nil {
		return err
	}
	defer t.producer.Close()
	for i := range consumers {
		options := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500 * time.Millisecond)}
		if consumers > 1 {
			options = append(options, kgo.ConsumerGroup(fmt.Sprint(topic, i)))
		}
		c, err := b.client(options...)
		if err != nil {
			return err
		}
		running.Go(func() { t.consume(c) })
	}
	return f(t)
}

// valueOf pads a text to the size of a value.
func valueOf(text string) []byte {
	return append([]byte(text), bytes.Repeat([]byte{'.'}, recordSize-8-len(text))...)
}

func (t *traffic) consume(c *kgo.Client) {
	defer c.Close()
	var next [partitions]uint64
	for t.ctx.Err() == nil {
		fetches := c.PollFetches(t.ctx)
		fetches.EachError(func(_ string, _ int32, err error) { t.fail(err) })
		fetches.EachRecord(func(r *kgo.Record) {
			if got := binary.BigEndian.Uint64(r.Key); got != next[r.Partition] {
				t.fail(fmt.Errorf("partition %d has record %d where %d is next", r.Partition, got, next[r.Partition]))
			}
			next[r.Partition]++
		})
		t.consumed.Add(int64(fetches.NumRecords()))
	}
}

// sendRun produces the next run. A record's key is its number within the partition.
func (t *traffic) sendRun() {
	run := t.sent / runLength
	for i := range int64(runLength) {
		key := binary.BigEndian.AppendUint64(nil, uint64(run/partitions*runLength+i))
		t.producer.Produce(t.ctx, &kgo.Record{Partition: int32(run % partitions), Key: key, Value: t.value}, t.acknowledged)
	}
	t.sent += runLength
}

func (t *traffic) acknowledged(_ *kgo.Record, err error) {
	if err != nil {
		t.fail(err)
	}
}

// awaitBacklog waits until the consumers are at most some bytes behind the producer.
func (t *traffic) awaitBacklog(limit int64) error {
	for t.ctx.Err() == nil && (t.sent-t.consumed.Load()/t.consumers)*recordSize > limit {
		time.Sleep(2 * time.Millisecond)
	}
	return context.Cause(t.ctx)
}

// transfer produces some bytes as fast as possible, and waits until they have been consumed.
func (t *traffic) transfer(size int) error {
	for range size / recordSize / runLength {
		t.sendRun()
	}
	return t.awaitBacklog(0)
}

// during calls f while the producer sends a run after each pause, unless the backlog exceeds a limit.
func (t *traffic) during(pause time.Duration, backlog int64, f func() error) error {
	ctx, stop := context.WithCancel(t.ctx)
	var producing sync.WaitGroup
	producing.Go(func() {
		for ctx.Err() == nil && retry.Sleep(ctx, pause) == nil && t.awaitBacklog(backlog) == nil {
			t.sendRun()
		}
	})
	err := f()
	stop()
	if err != nil {
		t.fail(err)
	}
	producing.Wait()
	return t.awaitBacklog(0)
}
