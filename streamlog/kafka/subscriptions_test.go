package kafka

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/share"
)

// configureGroup changes a setting of the group g.
func (b *broker) configureGroup(name, value string) error {
	w := b.connect()
	defer w.Close()
	return kerr.ErrorForCode(w.call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func TestServerSideAssignment(t *testing.T) {
	for assignor, balancer := range map[string]kgo.GroupBalancer{"range": kgo.RangeBalancer(), "uniform": kgo.StickyBalancer()} {
		b := start(t, Options{})
		b.topic("t", 4)
		b.is(b.configureGroup("consumer.heartbeat.interval.ms", "100"), nil)
		producer := b.client()
		admin := kadm.NewClient(producer)
		join := func() *kgo.Client {
			return b.client(kgo.ConsumerGroup("g"), kgo.ServerSideBalancer(), kgo.Balancers(balancer), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		}
		await := func(partitions ...int) {
			b.eventually(fmt.Sprint("the members have ", partitions, " partitions"), func() bool {
				d := must(admin.DescribeConsumerGroups(b.ctx, "g"))["g"]
				var sizes []int
				for _, m := range d.Members {
					sizes = append(sizes, len(m.Assignment["t"]))
				}
				return d.State == "Stable" && d.AssignorName == assignor && slices.Equal(sizes, partitions)
			})
		}
		first := join()
		await(4)
		second := join()
		await(2, 2)
		b.equal(must(admin.ListGroupsByType(b.ctx, []string{"consumer"})).Groups(), "[g]")
		b.is(must(admin.UpdatePartitions(b.ctx, 6, "t")).Error(), nil)
		await(3, 3)

		sent := sample("t", 120, 6)
		b.is(b.client().ProduceSync(b.ctx, sent...).FirstErr(), nil)
		got := b.poll(first, 20)
		b.is(first.CommitRecords(b.ctx, got...), nil)
		b.is(must(admin.DeleteGroups(b.ctx, "g")).Error(), kerr.NonEmptyGroup)
		first.Close()
		await(6)
		b.equal(byPartition(append(got, b.poll(second, 100)...)), byPartition(sent))
	}
}

func TestPartitionMovesAfterItsRevocation(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	epochs := map[string]int32{}
	// beat reports some partitions as owned, and returns the assignment or the error.
	beat := func(member string, owned ...int32) any {
		resp := w.call(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: member, MemberEpoch: epochs[member], RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"t"}, ServerAssignor: new("range"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: b.log.Catalog().ByName["t"].ID, Partitions: owned}},
		}).(*kmsg.ConsumerGroupHeartbeatResponse)
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		var assigned []int32
		for _, topic := range resp.Assignment.Topics {
			assigned = append(assigned, topic.Partitions...)
		}
		epochs[member] = resp.MemberEpoch
		return assigned
	}
	commit := func(member string, epoch int32) error {
		return kerr.ErrorForCode(w.call(&kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: member, Generation: epoch,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1}}}},
		}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
	b.equal([]any{beat("a"), beat("b"), beat("a", 0, 1), beat("b")}, "[[0 1] [] [0] []]")
	before := epochs["a"]
	b.is(commit("a", before), nil)
	b.equal([]any{beat("a", 0), beat("b")}, "[[0] [1]]")
	b.is(commit("a", before), kerr.StaleMemberEpoch)
	epochs["a"] = before
	b.equal(beat("a", 0, 1), kerr.FencedMemberEpoch)
}

func TestShareGroup(t *testing.T) {
	b := start(t, Options{})
	b.topic("t", 2)
	b.is(b.configureGroup("share.auto.offset.reset", "by_duration:PT1H"), kerr.InvalidConfig)
	b.is(b.configureGroup("share.auto.offset.reset", "earliest"), nil)
	b.is(b.configureGroup("share.delivery.count.limit", "3"), nil)
	producer := b.client(kgo.TransactionalID("p"))
	b.begin(producer, "aborted")
	b.is(producer.EndTransaction(b.ctx, kgo.TryAbort), nil)
	b.begin(producer, "accepted", "rejected", "released")
	b.is(producer.EndTransaction(b.ctx, kgo.TryCommit), nil)

	c, admin := b.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t")), kadm.NewClient(b.client())
	var got [2][]string
	for range 10 {
		r := b.poll(c, 1)[0]
		got[r.Partition] = append(got[r.Partition], fmt.Sprint(string(r.Value), r.DeliveryCount()))
		r.Ack(map[string]kgo.AckStatus{"accepted": kgo.AckAccept, "rejected": kgo.AckReject, "released": kgo.AckRelease}[string(r.Value)])
		b.is(c.FlushAcks(b.ctx), nil)
	}
	want := []string{"accepted1", "rejected1", "released1", "released2", "released3"}
	b.equal(got, [2][]string{want, want})
	b.eventually("all records are done", func() bool {
		offsets := must(admin.DescribeShareGroupOffsets(b.ctx, "g"))["g"].Offsets["t"]
		return offsets[0].StartOffset == 6 && offsets[1].StartOffset == 6
	})
	b.equal(b.Exhausted(), 2)
	b.equal(len(must(admin.DescribeShareGroups(b.ctx, "g"))["g"].Members), 1)
	at := kadm.Offsets{"t": {0: {Topic: "t", At: 4}}}
	b.is(must(admin.CommitOffsets(b.ctx, "g", at)).Error(), kerr.GroupIDNotFound)
	b.is(b.ResetShareGroup(b.ctx, "g", nil), kerr.NonEmptyGroup)

	c.Close()
	must(admin.AlterShareGroupOffsets(b.ctx, "g", at))
	again := b.poll(b.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t")), 1)[0]
	b.equal([]any{again.Partition, again.Offset, again.DeliveryCount()}, "[0 4 1]")
}

// worker is a member of the share group g that consumes partition 0 of the topic t.
type worker struct {
	wire
	name  string
	topic [16]byte
	epoch int32
}

func (b *broker) worker(name string) *worker {
	return &worker{wire: b.connect(), name: name, topic: b.log.Catalog().ByName["t"].ID}
}

// acquire returns up to n records as OFFSET*DELIVERIES.
func (w *worker) acquire(n int32) (all []string) {
	resp := w.call(&kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: &w.name, ShareSessionEpoch: w.epoch, MaxBytes: 10_000,
		MaxRecords: n, ShareAcquireMode: 1, MaxWaitMillis: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}).(*kmsg.ShareFetchResponse)
	w.epoch++
	for _, r := range must(resp, kerr.ErrorForCode(resp.ErrorCode)).Topics[0].Partitions[0].AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			all = append(all, fmt.Sprint(offset, "*", r.DeliveryCount))
		}
	}
	return all
}

func (w *worker) acknowledge(offset int64, outcome share.Outcome) error {
	resp := w.call(&kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new("g"), MemberID: &w.name, ShareSessionEpoch: w.epoch, IsRenewAck: outcome == share.Renew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(outcome)}},
			},
		}}}},
	}).(*kmsg.ShareAcknowledgeResponse)
	w.epoch++
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// enqueue stores a batch of n records in partition 0 of the topic t.
func (b *broker) enqueue(n int) {
	b.is(must(b.log.Append(b.ctx, streamlog.Partition{Stream: "t"}, batch.Build(batch.NoProducer, make([]batch.Record, n)...))).Wait(b.ctx), nil)
}

func TestShareLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := pipe(t, vfs.NewMem())
		first, second := b.worker("first"), b.worker("second")
		b.enqueue(1)
		b.equal(first.acquire(9), "[]") // a new group begins at the end
		b.enqueue(4)
		b.equal([]any{first.acquire(3), second.acquire(9)}, "[[1*1 2*1 3*1] [4*1]]")
		b.is(second.acknowledge(1, share.Accept), kerr.InvalidRecordState)
		b.is(second.acknowledge(4, share.Accept), nil)
		time.Sleep(29 * time.Second)
		b.is(first.acknowledge(2, share.Renew), nil)
		b.equal(second.acquire(9), "[]")
		time.Sleep(time.Second)
		b.is(first.acknowledge(1, share.Accept), kerr.InvalidRecordState)
		b.equal(second.acquire(9), "[1*2 3*2]")

		b.is(first.Close(), nil)
		synctest.Wait()
		b.equal(second.acquire(9), "[2*2]")
	})
}

func TestShareGroupAfterPowerFailure(t *testing.T) {
	m := newMachine(t)
	m.topic("t", 1)
	m.is(m.configureGroup("share.auto.offset.reset", "earliest"), nil)
	m.is(m.configureGroup("share.delivery.count.limit", "2"), nil)
	m.enqueue(5)
	w := m.worker("w")
	m.equal(w.acquire(4), "[0*1 1*1 2*1 3*1]")
	for offset, outcome := range map[int64]share.Outcome{1: share.Accept, 2: share.Release, 3: share.Reject} {
		m.is(w.acknowledge(offset, outcome), nil)
	}
	m.cutPower()

	w = m.worker("w")
	w.epoch = 4
	m.is(w.acknowledge(0, share.Accept), kerr.ShareSessionNotFound)
	w.epoch = 0
	m.equal(w.acquire(9), "[0*1 2*2 4*1]") // the interrupted delivery does not count
	m.is(w.acknowledge(2, share.Release), nil)
	m.equal([]any{w.acquire(9), m.Exhausted(), m.ShareProgress("g")[streamlog.Partition{Stream: "t"}]}, "[[] 1 {0 2}]")
}
