//go:build unix

package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/web/token"
)

// throughput produces and consumes at each number of partitions, after one round that warms up the broker.
func (r *rig) throughput() error {
	err := r.start()
	for round, partitions := range []int{100, 1, 100, 1000} {
		var wall, producing, consuming float64
		topic := fmt.Sprint("topic", round)
		if err == nil {
			wall, producing, err = r.fill(topic, partitions)
		}
		if err == nil {
			_, consuming, err = r.timed(func() error { return r.consume(topic) })
		}
		if round > 0 {
			r.report(fmt.Sprintf("%d-partition topic: produced", partitions), gigabytes()*1000/wall, "MB/s")
			r.report(fmt.Sprintf("%d-partition topic: broker CPU to produce and consume", partitions), (producing+consuming)/gigabytes(), "s/GB")
		}
	}
	return err
}

// scan runs a job in this process that reads one partition. The first of four runs warms up the broker.
func (r *rig) scan() error {
	if err := r.start(); err != nil {
		return err
	}
	if _, _, err := r.fill("history", 1); err != nil {
		return err
	}
	for round := range 4 {
		before := bench.CPUOf(os.Getpid())
		wall, cpu, err := r.timed(r.scanJob)
		if err != nil {
			return err
		}
		if round > 0 {
			r.report("read", gigabytes()*1000/wall, "MB/s")
			r.report("CPU of job and broker", (cpu+(bench.CPUOf(os.Getpid())-before).Seconds())/gigabytes(), "s/GB")
		}
	}
	return nil
}

func (r *rig) scanJob() error {
	var sum atomic.Uint64
	add := func(key []byte) (uint64, error) { return sum.Add(binary.BigEndian.Uint64(key)), nil }
	source := kafka.Source(r.brokers, []string{"history"}, func(r kafka.Record) (uint64, error) { return add(r.Key) }, kafka.EndLatest())
	if r.cluster != nil {
		o := stream.SourceOptions{Connection: stream.Connection{Address: r.cluster.Servers()[0].HTTP}, Bounded: true, Unordered: true}
		source = stream.Source("history", func(r stream.Record) (uint64, error) { return add(r.Key) }, o)
	}
	p := sdk.New("scan")
	sdk.Write(sdk.Read(p, source), blackhole.New[uint64]())
	err := run.Run(r.ctx, p, run.Options{})
	return cmp.Or(err, checkKeys(sum.Load()))
}

// disk compares one partition with appends to a file.
func (r *rig) disk() error {
	if r.side == "disk" {
		return r.bareDisk()
	}
	if err := r.start(); err != nil {
		return err
	}
	producer, err := r.create("single", 1, kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := r.latency(acknowledgement, r.produceOne(producer)); err != nil {
		return err
	}
	consumer, err := r.client(kgo.ConsumeTopics("single"))
	if err != nil {
		return err
	}
	defer consumer.Close()
	err = r.latency("delivery to a waiting consumer, p50", func(i int) error {
		sent, err := producer.ProduceSync(r.ctx, recordOf(i)).First()
		for arrived := false; err == nil && !arrived; {
			fetches := consumer.PollFetches(r.ctx)
			fetches.EachRecord(func(got *kgo.Record) { arrived = got.Offset == sent.Offset })
			err = fetches.Err()
		}
		return err
	})
	wall, _, fillErr := r.fill("bulk", 1)
	r.report("written", gigabytes()*1000/wall, "MB/s")
	return errors.Join(err, fillErr)
}

func (r *rig) bareDisk() error {
	file, err := vfs.Default.Create(filepath.Join(r.dir, "file"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer file.Close()
	const recordsPerSync = 4000
	data := bytes.Repeat([]byte{1}, recordsPerSync*recordSize)
	write := func(size int) error {
		_, err := file.Write(data[:size])
		return errors.Join(err, file.SyncData())
	}
	err = r.latency(acknowledgement, func(int) error { return write(recordSize) })
	started := time.Now()
	for i := 0; i < records && err == nil; i += recordsPerSync {
		err = write(len(data))
	}
	r.report("written", gigabytes()*1000/time.Since(started).Seconds(), "MB/s")
	return err
}

// idle restarts an agent whose 10,000 partitions all have records.
func (r *rig) idle() error {
	if err := r.start(); err != nil {
		return err
	}
	if _, _, err := r.fill("wide", 10_000); err != nil {
		return err
	}
	node := r.cluster.Servers()[0]
	if err := node.Kill(); err != nil {
		return err
	}
	started := time.Now()
	if err := errors.Join(node.Start(r.ctx), r.cluster.Ready(r.ctx)); err != nil {
		return err
	}
	if info, err := node.Client(token.Read).Stream(r.ctx, "wide"); info.Records != int64(records) {
		return errors.Join(fmt.Errorf("the stream has %d records", info.Records), err)
	}
	r.report("start after a kill", time.Since(started).Seconds()*1000, "ms")
	r.pid = node.PID()
	wall, cpu, err := r.timed(func() error {
		time.Sleep(35 * time.Second) // this includes one run of maintenance
		return nil
	})
	r.report("memory", bench.RSSOf(r.pid), "MB")
	r.report("CPU", 100*cpu/wall, "% of a core")
	return err
}
