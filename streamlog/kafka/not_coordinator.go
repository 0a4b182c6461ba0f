package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/group"
)

// notCoordinator returns the response that makes a consumer or a producer find its coordinator again, or nil for a request
// of an administrator.
func notCoordinator(req kmsg.Request) kmsg.Response {
	refused := kerr.NotCoordinator.Code
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		return group.JoinError(refused, req.MemberID)
	case *kmsg.SyncGroupRequest:
		return &kmsg.SyncGroupResponse{ErrorCode: refused}
	case *kmsg.HeartbeatRequest:
		return &kmsg.HeartbeatResponse{ErrorCode: refused}
	case *kmsg.LeaveGroupRequest:
		return &kmsg.LeaveGroupResponse{ErrorCode: refused}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: refused}
	case *kmsg.ShareGroupHeartbeatRequest:
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: refused}
	case *kmsg.InitProducerIDRequest:
		return &kmsg.InitProducerIDResponse{ErrorCode: refused, ProducerID: -1, ProducerEpoch: -1}
	case *kmsg.AddOffsetsToTxnRequest:
		return &kmsg.AddOffsetsToTxnResponse{ErrorCode: refused}
	case *kmsg.EndTxnRequest:
		return &kmsg.EndTxnResponse{ErrorCode: refused, ProducerID: -1, ProducerEpoch: -1}
	case *kmsg.OffsetCommitRequest:
		return refuseOffsetCommit(req, refused)
	case *kmsg.OffsetFetchRequest:
		return refuseOffsetFetch(req, refused)
	case *kmsg.AddPartitionsToTxnRequest:
		return refuseAddPartitions(req, refused)
	case *kmsg.TxnOffsetCommitRequest:
		return refuseTxnOffsetCommit(req, refused)
	}
	return nil
}

func refuseOffsetCommit(req *kmsg.OffsetCommitRequest, code int16) kmsg.Response {
	resp := kmsg.NewPtrOffsetCommitResponse()
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// refuseOffsetFetch sets the code for the partitions, the response and the groups, because versions differ in which they have.
func refuseOffsetFetch(req *kmsg.OffsetFetchRequest, code int16) kmsg.Response {
	resp := &kmsg.OffsetFetchResponse{ErrorCode: code}
	for _, g := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: code})
	}
	for _, t := range req.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, i := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition{Partition: i, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func refuseAddPartitions(req *kmsg.AddPartitionsToTxnRequest, code int16) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, i := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: i, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func refuseTxnOffsetCommit(req *kmsg.TxnOffsetCommitRequest, code int16) kmsg.Response {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range req.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
