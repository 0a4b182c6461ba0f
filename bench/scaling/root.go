//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/test/kit/leaders"
)

const (
	rootTopic = "root"
	// rootClients is the number of clients that keep the root busy, each with one operation at a time.
	rootClients = 64
)

// root measures what the root decides: moves, transactions and offset commits. The links are not capped.
func (s *series) root(ctx context.Context) error {
	return withWeir(ctx, 3, 0, func(b *brokers) error {
		if err := b.create(ctx, rootTopic); err != nil {
			return err
		}
		for _, part := range []func(context.Context, *brokers) error{s.pauses, s.offsetCommits, s.transactions} {
			if err := part(ctx, b); err != nil {
				return err
			}
		}
		return nil
	})
}

// pauses moves a partition from broker to broker, nine times in a round.
func (s *series) pauses(ctx context.Context, b *brokers) error {
	p, err := leaders.Find(ctx, b.control, rootTopic)
	if err != nil {
		return err
	}
	c, err := b.client(kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	at := slices.Index(p.Brokers, p.Leaders[rootTopic][0])
	return s.repeat(func(int) error {
		pauses := make([]float64, 9)
		for i := range pauses {
			at = (at + 1) % len(p.Brokers)
			pause, err := slowestWrite(ctx, c, func() error {
				return leaders.Reassign(ctx, b.control, leaders.Move{Topic: rootTopic, To: p.Brokers[at]})
			})
			if err != nil {
				return err
			}
			pauses[i] = pause.Seconds() * 1000
		}
		slices.Sort(pauses)
		s.report("pause of a partition that moves, p50", pauses[len(pauses)/2], "ms")
		s.report("pause of a partition that moves, longest of nine", slices.Max(pauses), "ms")
		return nil
	})
}

// slowestWrite writes one record at a time to partition 0, from before a move until after it.
func slowestWrite(ctx context.Context, c *kgo.Client, move func() error) (slowest time.Duration, err error) {
	value := valueOf("")
	write := func() error { return c.ProduceSync(ctx, &kgo.Record{Topic: rootTopic, Value: value}).FirstErr() }
	err = write()
	moved := make(chan error, 1)
	go func() { moved <- move() }()
	for last := false; !last && err == nil; {
		last = len(moved) > 0
		started := time.Now()
		err = write()
		slowest = max(slowest, time.Since(started))
	}
	return slowest, errors.Join(err, <-moved)
}

func (s *series) offsetCommits(ctx context.Context, b *brokers) error {
	topics, err := kadm.NewClient(b.control).ListTopics(ctx, rootTopic)
	if err != nil {
		return err
	}
	return s.ceiling(ctx, b, "offset commits", func(name string) (func() error, error) {
		c, err := b.client()
		request := kmsg.OffsetCommitRequest{Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: rootTopic, TopicID: topics[rootTopic].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}}
		return func() error {
			request.Topics[0].Partitions[0].Offset++
			response, err := request.RequestWith(ctx, c)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}, err
	})
}

// transactions writes one record to each of the two brokers that do not have the root.
func (s *series) transactions(ctx context.Context, b *brokers) error {
	p, err := leaders.Find(ctx, b.control, rootTopic)
	if err != nil {
		return err
	}
	others := p.Except(p.Controller)
	err = leaders.Reassign(ctx, b.control, leaders.Move{Topic: rootTopic, To: others[0]}, leaders.Move{Topic: rootTopic, Partition: 1, To: others[1]})
	if err != nil {
		return err
	}
	return s.ceiling(ctx, b, "transactions", func(name string) (func() error, error) {
		c, err := b.client(kgo.TransactionalID(name), kgo.DefaultProduceTopic(rootTopic), kgo.ProducerLinger(0))
		return func() error {
			if err := c.BeginTransaction(); err != nil {
				return err
			}
			if err := c.ProduceSync(ctx, &kgo.Record{Value: []byte(name)}, &kgo.Record{Partition: 1, Value: []byte(name)}).FirstErr(); err != nil {
				return err
			}
			return c.EndTransaction(ctx, kgo.TryCommit)
		}, err
	})
}

// ceiling repeats an operation of each client. The clients and all agents share the cores, so it also reports the rate per
// CPU second of the root's agent.
func (s *series) ceiling(ctx context.Context, b *brokers, what string, connect func(name string) (func() error, error)) error {
	root, err := b.leader(ctx)
	operations := make([]func() error, rootClients)
	for i := 0; i < len(operations) && err == nil; i++ {
		operations[i], err = connect(fmt.Sprint("client", i))
	}
	if err == nil {
		_, err = repeatForASecond(operations) // It opens the connections.
	}
	if err != nil {
		return err
	}
	return s.repeat(func(int) error {
		var done float64
		u, err := b.measure(ctx, func() (err error) {
			done, err = repeatForASecond(operations)
			return err
		})
		s.report(what+" per second", done/u.seconds, "")
		s.report(what+" per CPU second of the root's agent", done/u.cpu[root], "")
		return err
	})
}

// repeatForASecond runs the operations concurrently, and returns how many have completed.
func repeatForASecond(operations []func() error) (float64, error) {
	var done atomic.Int64
	var running sync.WaitGroup
	failures := make([]error, len(operations))
	started := time.Now()
	for i, operation := range operations {
		running.Go(func() {
			for failures[i] == nil && time.Since(started) < time.Second {
				failures[i] = operation()
				done.Add(1)
			}
		})
	}
	running.Wait()
	return float64(done.Load()), cmp.Or(failures...)
}
