package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
)

// maxOffsetMetadata is Kafka's offset.metadata.max.bytes.
const maxOffsetMetadata = 4096

// checkConsumable returns a Kafka error code unless the partition exists and the client may consume it.
func (r *request) checkConsumable(name streamlog.Partition) int16 {
	err := r.authorise(Consume, name.Stream)
	if err == nil {
		_, err = r.log.Range(name)
	}
	return code(err)
}

func (r *request) offsetCommit(req *kmsg.OffsetCommitRequest) kmsg.Response {
	mayCommit := func(c *group.Coordinator, now time.Time) int16 {
		return c.MayCommit(now, req.Group, group.Identity{Member: req.MemberID, Instance: req.InstanceID}, req.Generation)
	}
	// A commit may have to wait for the journal, and must not then overwrite that of a partition's next owner.
	fence := func() (err error) {
		r.groups.with(func(c *group.Coordinator, now time.Time) { err = kerr.ErrorForCode(mayCommit(c, now)) })
		return err
	}
	rejected := r.inGroup(req.Group, mayCommit)
	resp, offsets := kmsg.NewPtrOffsetCommitResponse(), map[streamlog.Partition]streamlog.Offset{}
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name, metadata := streamlog.Partition{Stream: t.Topic, Index: p.Partition}, *cmp.Or(p.Metadata, new(""))
			out := kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: cmp.Or(rejected, r.checkConsumable(name))}
			if len(metadata) > maxOffsetMetadata {
				out.ErrorCode = kerr.OffsetMetadataTooLarge.Code
			} else if out.ErrorCode == 0 {
				offsets[name] = streamlog.Offset{Offset: p.Offset, Metadata: metadata}
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if len(offsets) == 0 {
		return resp
	}
	if err := r.log.CommitOffsets(r.ctx, req.Group, offsets, fence); err != nil {
		r.warn("cannot commit offsets", "group", req.Group, "err", err)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				t.Partitions[i].ErrorCode = cmp.Or(t.Partitions[i].ErrorCode, groupCode(err))
			}
		}
	}
	return resp
}

func (r *request) offsetFetch(req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp, named := kmsg.NewPtrOffsetFetchResponse(), seen{}
	for _, g := range req.Groups {
		if named.again(g.Group) {
			continue
		}
		wanted := map[string][]int32{}
		for _, t := range g.Topics {
			wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
		}
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: r.committed(g.Group, wanted, g.Topics == nil)})
	}
	if req.Version >= 8 {
		return resp
	}
	// Earlier versions have one group, with the same fields in other types.
	wanted := map[string][]int32{}
	for _, t := range req.Topics {
		wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
	}
	for _, t := range r.committed(req.Group, wanted, req.Topics == nil && req.Version >= 2) {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// committed returns a group's offsets in the wanted partitions, or all of them.
func (r *request) committed(name string, wanted map[string][]int32, all bool) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	offsets := r.log.Offsets(name)
	if all {
		for p := range offsets {
			wanted[p.Stream] = append(wanted[p.Stream], p.Index)
		}
	}
	for _, stream := range slices.Sorted(maps.Keys(wanted)) {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: stream}
		slices.Sort(wanted[stream])
		for _, index := range slices.Compact(wanted[stream]) {
			o, ok := offsets[streamlog.Partition{Stream: stream, Index: index}]
			if !ok {
				o.Offset = -1
			}
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: index, Offset: o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata,
			})
		}
		topics = append(topics, topic)
	}
	return topics
}

func (r *request) offsetDelete(req *kmsg.OffsetDeleteRequest) kmsg.Response {
	var subscribed map[string]bool
	resp, stored := kmsg.NewPtrOffsetDeleteResponse(), len(r.log.Offsets(req.Group)) > 0
	resp.ErrorCode = r.inGroup(req.Group, func(c *group.Coordinator, _ time.Time) int16 {
		if subscribed = c.Subscriptions(req.Group); !stored && !c.HasMembers(req.Group) {
			return kerr.GroupIDNotFound.Code
		}
		return 0
	})
	if resp.ErrorCode != 0 {
		return resp
	}
	var names []streamlog.Partition
	for _, t := range req.Topics {
		topic := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			out := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: r.checkConsumable(name)}
			if subscribed[t.Topic] {
				out.ErrorCode = kerr.GroupSubscribedToTopic.Code
			} else if out.ErrorCode == 0 {
				names = append(names, name)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	err := r.log.DeleteOffsets(r.ctx, req.Group, names)
	r.audit(AuditEvent{Subject: req.Group, Detail: fmt.Sprintf("%d partitions", len(names)), Err: err})
	resp.ErrorCode = groupCode(err)
	return resp
}
