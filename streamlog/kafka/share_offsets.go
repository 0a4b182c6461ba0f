package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
	"github.com/weirflow/weir/streamlog/share"
)

// ResetShareGroup sets the start offsets of a share group without members. A negative offset deletes the position.
func (s *Server) ResetShareGroup(ctx context.Context, name string, offsets map[streamlog.Partition]int64) error {
	if len(s.DescribeGroup(name).Members) > 0 {
		return errorf(kerr.NonEmptyGroup, "group %.260q has active members; stop its consumers first", name)
	} else if err := cmp.Or(checkGroupName(name), s.checkGroupType(name, group.Share)); err != nil {
		return err
	}
	catalog := s.log.Catalog()
	starts := map[sharePartitionID]int64{}
	var set []streamlog.Partition
	for in, offset := range offsets {
		if _, err := s.log.Leader(in); err != nil {
			return err
		} else if offset >= 0 {
			set = append(set, in)
		}
		starts[sharePartitionID{catalog.ByName[in.Stream].ID, in.Index}] = offset
	}
	for i, status := range s.log.Describe(ctx, set) {
		if status.Err != nil {
			return status.Err
		} else if offsets[set[i]] > status.End {
			return fmt.Errorf("%w: %s ends at offset %d", streamlog.ErrOutOfRange, set[i], status.End)
		}
	}
	s.shares.lock()
	commit, err := s.shares.resetLocked(ctx, name, starts, s.log.ResetPositions)
	s.shares.mu.Unlock()
	if err != nil {
		return err
	}
	return cmp.Or(commit.Wait(ctx), s.log.AwaitPositions(ctx, name))
}

// deleteSharePositions deletes the positions of a share group in the topics that a function selects.
func (s *Server) deleteSharePositions(ctx context.Context, name string, selected func(topic string) bool) error {
	progress := s.sharePositions(name)
	deleted := map[streamlog.Partition]int64{}
	if len(progress) == 0 {
		return kerr.GroupIDNotFound
	}
	for in := range progress {
		if selected(in.Stream) {
			deleted[in] = -1
		}
	}
	return s.ResetShareGroup(ctx, name, deleted)
}

func (r *request) describeShareGroupOffsets(req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	named := seen{}
	for _, g := range req.Groups {
		if named.again(g.GroupID) {
			continue
		}
		out, progress, wanted := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}, r.ShareProgress(g.GroupID), map[string][]int32{}
		for _, t := range g.Topics {
			wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
		}
		for in := range progress {
			if g.Topics == nil {
				wanted[in.Stream] = append(wanted[in.Stream], in.Index)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: name, TopicID: r.log.Catalog().ByName[name].ID}
			for _, i := range slices.Sorted(slices.Values(wanted[name])) {
				p, ok := progress[streamlog.Partition{Stream: name, Index: i}]
				if !ok {
					p = share.Progress{Start: -1, Lag: -1}
				} else if p.Start < 0 {
					out.ErrorCode = kerr.CoordinatorLoadInProgress.Code
				}
				topic.Partitions = append(topic.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: i, StartOffset: p.Start, Lag: p.Lag})
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func (r *request) alterShareGroupOffsets(req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	offsets := map[streamlog.Partition]int64{}
	for _, t := range req.Topics {
		topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: r.log.Catalog().ByName[t.Topic].ID}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			out := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: r.checkPartition(Consume, name)}
			topic.Partitions = append(topic.Partitions, out)
			if out.ErrorCode == 0 {
				offsets[name] = p.StartOffset
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	detail := fmt.Sprintf("%d partitions", len(offsets))
	if err := r.administer(UseGroup, req.GroupID, detail, false, func() error { return r.ResetShareGroup(r.ctx, req.GroupID, offsets) }); err != nil {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: groupCode(err), ErrorMessage: message(err)}
	}
	return resp
}

func (r *request) deleteShareGroupOffsets(req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	selected := map[string]bool{}
	for _, t := range req.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: r.log.Catalog().ByName[t.Topic].ID,
			ErrorCode: r.checkPartition(Consume, streamlog.Partition{Stream: t.Topic})}
		resp.Topics = append(resp.Topics, out)
		selected[t.Topic] = out.ErrorCode == 0
	}
	if err := r.administer(UseGroup, req.GroupID, fmt.Sprintf("%d topics", len(selected)), false, func() error {
		return r.deleteSharePositions(r.ctx, req.GroupID, func(topic string) bool { return selected[topic] })
	}); err != nil {
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: groupCode(err), ErrorMessage: message(err)}
	}
	return resp
}
