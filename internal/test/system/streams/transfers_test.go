//go:build integration

package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// outcome is what a producer knows about its transaction.
type outcome int

const (
	aborted outcome = iota // The producer has not asked to commit it.
	inDoubt
	committed
)

// transfers runs transactions across brokers. Transaction n writes n to each partition of the topic transfers, and commits
// n as an offset of the group transfers. Every third is aborted.
type transfers struct {
	*activity
	a       *agent
	options []kgo.Opt
	live    func(n int) []*kgo.Record
	// The activity owns these until it has stopped.
	client   *kgo.Client
	outcomes []outcome
}

func (a *agent) startTransfers(options ...kgo.Opt) *transfers {
	a.cli("stream", "create", "transfers", "--if-not-exists")
	w := &transfers{a: a, options: append(options, kgo.TransactionalID("transfers")), live: a.followTopic("transfers")}
	w.client = a.impatientClient(w.options...)
	w.activity = a.repeat("transactions", 100*time.Millisecond, func() error {
		err := w.transact()
		if err != nil { // The next producer aborts what this one has left open.
			w.client.Close()
			w.client = a.impatientClient(w.options...)
		}
		return err
	})
	return w
}

func (w *transfers) transact() error {
	ctx, cancel := context.WithTimeout(w.a.ctx, 10*time.Second) // The client keeps retrying a coordinator that is paused.
	defer cancel()
	n := len(w.outcomes)
	w.outcomes = append(w.outcomes, aborted)
	if err := w.client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for p := range int32(3) {
		records = append(records, &kgo.Record{Topic: "transfers", Partition: p, Value: fmt.Append(nil, n)})
	}
	if err := w.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if err := w.commitOffset(ctx, n); err != nil {
		return err
	}
	if n%3 == 2 {
		return w.client.EndTransaction(ctx, kgo.TryAbort)
	}
	w.outcomes[n] = inDoubt
	if err := w.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	w.outcomes[n] = committed
	w.checkVisible(records)
	return nil
}

func (w *transfers) checkVisible(records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(w.a.ctx, time.Second)
	defer cancel()
	stable, _ := kadm.NewClient(w.client).ListCommittedOffsets(ctx, "transfers") // Those brokers that answer must be right.
	for _, r := range records {
		if end, ok := stable.Lookup(r.Topic, r.Partition); ok && end.Err == nil && end.Offset <= r.Offset {
			w.a.t.Errorf("transaction %s has committed offset %d of partition %d, but the last stable offset is %d", r.Value, r.Offset, r.Partition, end.Offset)
		}
	}
}

func (w *transfers) commitOffset(ctx context.Context, n int) error {
	producer, epoch, err := w.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: "transfers", ProducerID: producer, ProducerEpoch: epoch, Group: "transfers"}
	added, err := add.RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	topics, err := kadm.NewClient(w.client).ListTopics(ctx, "transfers")
	if err := cmp.Or(kerr.ErrorForCode(added.ErrorCode), err); err != nil {
		return err
	}
	commit := kmsg.TxnOffsetCommitRequest{TransactionalID: "transfers", ProducerID: producer, ProducerEpoch: epoch, Group: "transfers", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "transfers", TopicID: topics["transfers"].ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(n), LeaderEpoch: -1}}}}}
	response, err := commit.RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// finish checks what a consumer has seen during the faults, and what a new one sees.
func (w *transfers) finish() {
	w.a.t.Helper()
	w.stop()
	stored := w.checkStored(w.a, len(w.outcomes))
	seen, err := checkTransfers(w.live(3*len(stored)), w.outcomes, len(w.outcomes))
	if err != nil || !slices.Equal(seen, stored) {
		w.a.t.Fatalf("a consumer has seen the transactions %v, but the topic has %v (%v)", seen, stored, err)
	}
}

// checkStored checks a cluster that has the outcomes of at least the first transactions, and returns the committed ones.
func (w *transfers) checkStored(in *agent, first int) []int {
	in.t.Helper()
	in.eventually(func() error { // After this, only a hanging transaction is open, and readAll reports it.
		c := in.kafkaClient(w.options...)
		defer c.Close()
		_, _, err := c.ProducerID(in.ctx)
		return err
	})
	stored, err := checkTransfers(in.readAll("transfers"), w.outcomes, first)
	in.must(err)
	var offsets kadm.OffsetResponses
	admin := kadm.NewClient(in.kafkaClient())
	in.eventually(func() (err error) {
		offsets, err = admin.FetchOffsets(in.ctx, "transfers")
		return cmp.Or(err, offsets.Error())
	})
	if got := offsets["transfers"][0].At; len(stored) == 0 || got != int64(stored[len(stored)-1]) {
		in.t.Fatalf("the group has the offset of transaction %d, but the topic has the records of %v", got, stored)
	}
	return stored
}

// checkTransfers returns the transactions that a consumer with read_committed has seen. They must be whole and in order. No
// committed one may be missing among the first, or before one that was seen.
func checkTransfers(records []*kgo.Record, outcomes []outcome, first int) ([]int, error) {
	var seen [3][]int
	for _, r := range records {
		n, err := strconv.Atoi(string(r.Value))
		before := seen[r.Partition]
		if err != nil || n >= len(outcomes) || outcomes[n] == aborted || len(before) > 0 && n <= before[len(before)-1] {
			return nil, fmt.Errorf("offset %d of partition %d has %q, which is aborted or out of order after %v", r.Offset, r.Partition, r.Value, before)
		}
		seen[r.Partition] = append(before, n)
		first = max(first, n)
	}
	if !slices.Equal(seen[0], seen[1]) || !slices.Equal(seen[0], seen[2]) {
		return nil, fmt.Errorf("a transaction is torn: the partitions have %v", seen)
	}
	for n, o := range outcomes[:first] {
		if o == committed && !slices.Contains(seen[0], n) {
			return nil, fmt.Errorf("the committed transaction %d is missing from %v", n, seen[0])
		}
	}
	return seen[0], nil
}

// readAll waits until a topic has no open transaction, and returns its committed records.
func (a *agent) readAll(topic string) (records []*kgo.Record) {
	a.t.Helper()
	c := a.kafkaClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
	defer c.Close()
	unread := map[int32]int64{}
	a.eventually(func() error {
		ends, err := kadm.NewClient(c).ListEndOffsets(a.ctx, topic)
		stable, stableErr := kadm.NewClient(c).ListCommittedOffsets(a.ctx, topic)
		if err := errors.Join(err, stableErr, ends.Error(), stable.Error()); err != nil {
			return err
		}
		for p, end := range ends[topic] {
			if stable[topic][p].Offset < end.Offset {
				return fmt.Errorf("a transaction hangs at offset %d of partition %d of %s", stable[topic][p].Offset, p, topic)
			}
			if end.Offset > 0 {
				unread[p] = end.Offset
			}
		}
		return nil
	})
	for len(unread) > 0 {
		if a.ctx.Err() != nil {
			a.t.Fatalf("a consumer of %s has not reached the end offsets %v", topic, unread)
		}
		for _, r := range c.PollFetches(a.ctx).Records() {
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

func TestTransferChecker(t *testing.T) {
	outcomes := []outcome{committed, inDoubt, aborted, committed}
	for partitions, valid := range map[[3]string]bool{
		{"03", "03", "03"}: true, {"013", "013", "013"}: true, {"013", "03", "013"}: false, {"023", "023", "023"}: false,
		{"0", "0", "0"}: false, {"30", "30", "30"}: false, {"003", "003", "003"}: false,
	} {
		var records []*kgo.Record
		for p, digits := range partitions {
			for _, digit := range []byte(digits) {
				records = append(records, &kgo.Record{Partition: int32(p), Value: []byte{digit}})
			}
		}
		if _, err := checkTransfers(records, outcomes, len(outcomes)); valid != (err == nil) {
			t.Errorf("%v: the error is %v", partitions, err)
		}
	}
}
