package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLeaderEpoch(t *testing.T) {
	m := newMachine(t)
	m.topic("t", 1)
	c := m.client(m.dial, kgo.ConsumeTopics("t"))
	for i := range 3 {
		m.is(c.ProduceSync(m.ctx, sample("t", 1, 1)...).FirstErr(), nil)
		m.equal(m.poll(c, 1)[0].Offset, i) // The consumer validates its position, and finds no truncation.
		m.is(m.log.RaiseEpoch(m.ctx, 5), nil)
		m.cutPower()
	}
	w := m.connect()
	m.equal(w.call(&kmsg.MetadataRequest{Version: 7}).(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch, 7)
	endOf := func(current, epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
		return w.call(&kmsg.OffsetForLeaderEpochRequest{Version: 3, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: current, LeaderEpoch: epoch}}},
		}}).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
	}
	for epoch, want := range map[int32]int64{-1: -1, 0: 3, 6: 3, 7: 3, 8: -1} {
		m.equal(endOf(7, epoch).EndOffset, want)
	}
	for current, want := range map[int32]int16{-1: 0, 6: kerr.FencedLeaderEpoch.Code, 7: 0, 8: kerr.UnknownLeaderEpoch.Code} {
		m.equal(endOf(current, 0).ErrorCode, want)
		m.equal(w.call(&kmsg.FetchRequest{Version: 11, Topics: []kmsg.FetchRequestTopic{
			{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: current}}},
		}}).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, want)
		m.equal(w.call(&kmsg.ListOffsetsRequest{Version: 4, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: current}}},
		}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode, want)
	}
}
