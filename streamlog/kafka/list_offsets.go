package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// Special timestamps of ListOffsets.
const (
	latestOffset      = -1
	earliestOffset    = -2
	greatestTimestamp = -3
)

func (r *request) listOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	reader := r.log.NewReader()
	defer reader.Close()
	reader.Committed = req.IsolationLevel == readCommitted
	resp := kmsg.NewPtrListOffsetsResponse()
	for _, t := range req.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			found, err := r.findOffset(reader, name, p.Timestamp)
			err = cmp.Or(err, r.checkEpoch(name, p.CurrentLeaderEpoch))
			out := kmsg.NewListOffsetsResponseTopicPartition()
			out.Partition = p.Partition
			out.ErrorCode = code(err)
			if err == nil && found.Offset >= 0 {
				out.Offset = found.Offset
				out.Timestamp = found.Timestamp
				out.LeaderEpoch = streamlog.LeaderEpoch
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func (r *request) findOffset(reader *streamlog.Reader, in streamlog.Partition, timestamp int64) (streamlog.Timestamped, error) {
	offsets, err := r.log.Range(in)
	if reader.Committed {
		offsets, err = r.log.StableRange(in)
	}
	switch {
	case timestamp == latestOffset:
		return streamlog.Timestamped{Offset: offsets.End, Timestamp: -1}, err
	case timestamp == earliestOffset:
		return streamlog.Timestamped{Offset: offsets.Start, Timestamp: -1}, err
	case timestamp == greatestTimestamp:
		return reader.Latest(in)
	case timestamp < 0:
		return streamlog.Timestamped{}, kerr.UnsupportedVersion
	}
	return reader.FirstAt(in, timestamp)
}

// checkEpoch rejects a request that was meant for an earlier or a later leader. A negative epoch matches any leader.
func (s *Server) checkEpoch(of streamlog.Partition, known int32) error {
	if known < 0 || known == s.leaderEpoch {
		return nil
	}
	if _, err := s.log.Range(of); err != nil {
		return err
	}
	if known < s.leaderEpoch {
		return kerr.FencedLeaderEpoch
	}
	return kerr.UnknownLeaderEpoch
}

// offsetForLeaderEpoch returns the current end for every epoch so far, because no leader has truncated the partition.
func (r *request) offsetForLeaderEpoch(req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for _, t := range req.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			offsets, err := r.log.Range(name)
			err = cmp.Or(err, r.checkEpoch(name, p.CurrentLeaderEpoch))
			out := kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: p.Partition, ErrorCode: code(err), LeaderEpoch: -1, EndOffset: -1}
			if err == nil && p.LeaderEpoch >= 0 && p.LeaderEpoch <= r.leaderEpoch {
				out.LeaderEpoch = p.LeaderEpoch
				out.EndOffset = offsets.End
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
