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

// checkPartition returns a Kafka error code unless the partition exists and the client may apply an action to it.
func (r *request) checkPartition(action Action, name streamlog.Partition) int16 {
	err := r.authorise(action, name.Stream)
	if err == nil {
		_, err = r.log.Leader(name)
	}
	return code(err)
}

// offsetCommit collects the valid offsets of a request.
type offsetCommit struct {
	request   *request
	mayCommit func(*group.Coordinator, time.Time) int16
	rejected  int16
	offsets   map[streamlog.Partition]streamlog.Offset
	// results are the error codes of those offsets in the response.
	results []*int16
}

func (r *request) newOffsetCommit(name string, mayCommit func(*group.Coordinator, time.Time) int16) *offsetCommit {
	c := &offsetCommit{request: r, mayCommit: mayCommit, offsets: map[streamlog.Partition]streamlog.Offset{}}
	c.rejected = cmp.Or(r.inGroup(name, mayCommit), code(r.checkGroupType(name, group.Consumer)))
	return c
}

func (c *offsetCommit) add(name streamlog.Partition, offset int64, metadata *string, result *int16) {
	o := streamlog.Offset{Offset: offset, Metadata: *cmp.Or(metadata, new(""))}
	*result = cmp.Or(c.request.checkPartition(Consume, name), c.rejected)
	if c.rejected == kerr.GroupAuthorizationFailed.Code {
		*result = c.rejected
	}
	if *result == 0 && len(o.Metadata) > maxOffsetMetadata {
		*result = kerr.OffsetMetadataTooLarge.Code
	} else if *result == 0 {
		c.offsets[name], c.results = o, append(c.results, result)
	}
}

// fence keeps a commit that has waited for the journal from overwriting that of a partition's next owner.
func (c *offsetCommit) fence() (err error) {
	c.request.groups.with(func(g *group.Coordinator, now time.Time) { err = kerr.ErrorForCode(c.mayCommit(g, now)) })
	return err
}

func (c *offsetCommit) finish(store func() int16) {
	if len(c.offsets) > 0 {
		outcome := store()
		for _, result := range c.results {
			*result = outcome
		}
	}
}

func (r *request) offsetCommit(req *kmsg.OffsetCommitRequest) kmsg.Response {
	commit := r.newOffsetCommit(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		return c.MayCommit(now, req.Group, group.Identity{Member: req.MemberID, Instance: req.InstanceID}, req.Generation)
	})
	resp := kmsg.NewPtrOffsetCommitResponse()
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))}
		for i, p := range t.Partitions {
			topic.Partitions[i].Partition = p.Partition
			commit.add(streamlog.Partition{Stream: t.Topic, Index: p.Partition}, p.Offset, p.Metadata, &topic.Partitions[i].ErrorCode)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	commit.finish(func() int16 {
		err := r.log.CommitOffsets(r.ctx, req.Group, commit.offsets, commit.fence)
		if err != nil {
			r.warn("cannot commit offsets", "group", req.Group, "err", err)
		}
		return groupCode(err)
	})
	return resp
}

func (r *request) offsetFetch(req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	named := seen{}
	for _, g := range req.Groups {
		if named.again(g.Group) {
			continue
		}
		wanted := map[string][]int32{}
		for _, t := range g.Topics {
			wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
		}
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: r.committed(g.Group, wanted, g.Topics == nil, req.RequireStable)})
	}
	if req.Version >= 8 {
		return resp
	}
	// Earlier versions have one group, with the same fields in other types.
	wanted := map[string][]int32{}
	for _, t := range req.Topics {
		wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
	}
	for _, t := range r.committed(req.Group, wanted, req.Topics == nil && req.Version >= 2, req.RequireStable) {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// committed returns a group's offsets in the wanted partitions, or all of them. With stable, the client must ask again
// for a partition whose offset an open transaction may change.
func (r *request) committed(name string, wanted map[string][]int32, all, stable bool) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	var pending map[streamlog.Partition]bool
	if stable {
		pending = r.log.PendingOffsets(name)
	}
	offsets := r.log.Offsets(name)
	for p := range pending {
		offsets[p] = streamlog.Offset{Offset: -1}
	}
	if all {
		for p := range offsets {
			wanted[p.Stream] = append(wanted[p.Stream], p.Index)
		}
	}
	for _, stream := range slices.Sorted(maps.Keys(wanted)) {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: stream}
		slices.Sort(wanted[stream])
		for _, index := range slices.Compact(wanted[stream]) {
			p := streamlog.Partition{Stream: stream, Index: index}
			o, ok := offsets[p]
			out := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: index, Offset: o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata}
			if !ok {
				out.Offset = -1
			} else if pending[p] {
				out.ErrorCode = kerr.UnstableOffsetCommit.Code
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		topics = append(topics, topic)
	}
	return topics
}

func (r *request) offsetDelete(req *kmsg.OffsetDeleteRequest) kmsg.Response {
	var subscribed map[string]bool
	resp := kmsg.NewPtrOffsetDeleteResponse()
	stored := len(r.log.Offsets(req.Group)) > 0
	resp.ErrorCode = r.inGroup(req.Group, func(c *group.Coordinator, _ time.Time) int16 {
		subscribed = c.Subscriptions(req.Group)
		if !stored && !c.HasMembers(req.Group) {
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
			out := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: r.checkPartition(Consume, name)}
			if out.ErrorCode == 0 && subscribed[t.Topic] {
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
