package kafka

import (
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
	from := readers{committed: req.IsolationLevel == readCommitted}
	defer from.close()
	confirmed := confirmations{}
	resp := kmsg.NewPtrListOffsetsResponse()
	for _, t := range req.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			var found streamlog.Timestamped
			at, _, err := r.confirmedLeader(confirmed, name, p.CurrentLeaderEpoch)
			if err == nil {
				found, err = at.findOffset(from.of(at), name, p.Timestamp)
				err = at.readError(err)
			}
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

func (s *Server) findOffset(reader *streamlog.Reader, in streamlog.Partition, timestamp int64) (streamlog.Timestamped, error) {
	offsets, stable, err := s.log.LocalRange(in)
	if reader.Committed {
		offsets.End = stable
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

// confirmedLeader is like leaderFor, for requests that must not report outdated offsets.
func (r *request) confirmedLeader(confirmed confirmations, name streamlog.Partition, known int32) (*Server, int32, error) {
	at, epoch, err := r.leaderFor(name, known)
	if err == nil {
		err = confirmed.confirm(r, at)
	}
	return at, epoch, err
}

// offsetForLeaderEpoch returns the current end for every epoch so far, because no leader has truncated the partition.
func (r *request) offsetForLeaderEpoch(req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	confirmed := confirmations{}
	for _, t := range req.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			var offsets streamlog.Range
			at, epoch, err := r.confirmedLeader(confirmed, name, p.CurrentLeaderEpoch)
			if err == nil {
				offsets, _, err = at.log.LocalRange(name)
			}
			out := kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: p.Partition, ErrorCode: code(err), LeaderEpoch: -1, EndOffset: -1}
			if err == nil && p.LeaderEpoch >= 0 && p.LeaderEpoch <= epoch {
				out.LeaderEpoch = p.LeaderEpoch
				out.EndOffset = offsets.End
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
