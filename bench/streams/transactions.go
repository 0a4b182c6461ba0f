//go:build unix

package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	txnPartitions = 8
	txnRecords    = 1000
)

// transactional returns the options of a producer that retries after 1 ms, and then twice as late each time.
func transactional(id string) []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(id), kgo.ConcurrentTransactionsBackoff(time.Millisecond),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Millisecond << min(max(tries-1, 0), 7) })}
}

// transactions measures large transactions after one round that warms up the broker, and then those of one record.
func (r *rig) transactions() error {
	// A write retries until Kafka has completed the previous transaction. The default pause of 20 ms would be most of its time.
	if err := r.start("add.partitions.to.txn.retry.backoff.ms=1"); err != nil {
		return err
	}
	for round := range 2 {
		wall, cpu, err := r.fillInTransactions(fmt.Sprint("topic", round))
		if err != nil {
			return err
		} else if round > 0 {
			r.report("transactions of 1 MB: produced", gigabytes()*1000/wall, "MB/s")
			r.report("transactions of 1 MB: broker CPU", cpu/gigabytes(), "s/GB")
		}
	}
	c, err := r.create("single", 1, append(transactional("single"), kgo.ProducerLinger(0))...)
	if err != nil {
		return err
	}
	defer c.Close()
	whole, commits := make([]time.Duration, 500), make([]time.Duration, 500)
	for i := range 2 * len(whole) {
		started := time.Now()
		if commits[i%len(whole)], err = r.transact(c, i, 1); err != nil {
			return err
		}
		whole[i%len(whole)] = time.Since(started)
	}
	r.reportMedian("transactions of one record: commit, p50", commits)
	r.reportMedian("transactions of one record: write and commit, p50", whole)
	return nil
}

func (r *rig) fillInTransactions(topic string) (wall, cpu float64, err error) {
	c, err := r.create(topic, txnPartitions, transactional(topic)...)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	if _, _, err := c.ProducerID(r.ctx); err != nil {
		return 0, 0, err
	} else if err := r.syncInternal(c, "__transaction_state"); err != nil {
		return 0, 0, err
	}
	wall, cpu, err = r.timed(func() (err error) {
		for first := 0; first < records && err == nil; first += txnRecords {
			_, err = r.transact(c, first, txnRecords)
		}
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	return wall, cpu, r.consume(topic, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

// transact writes n records in one transaction, and returns the time that the commit has taken.
func (r *rig) transact(c *kgo.Client, first, n int) (time.Duration, error) {
	if err := c.BeginTransaction(); err != nil {
		return 0, err
	}
	if err := r.produceRange(c, first, n); err != nil {
		return 0, err
	}
	started := time.Now()
	err := c.EndTransaction(r.ctx, kgo.TryCommit)
	return time.Since(started), err
}
