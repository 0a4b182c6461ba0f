package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

func (r *request) createTopics(req *kmsg.CreateTopicsRequest) kmsg.Response {
	resp := kmsg.NewPtrCreateTopicsResponse()
	l := r.newLayout()
	for _, t := range req.Topics {
		plan := l.newReassignment()
		st, err := r.requestedStream(t, plan)
		if err == nil {
			st, err = r.create(r.ctx, st, req.ValidateOnly)
		}
		if err == nil && !req.ValidateOnly {
			err = plan.complete(r.ctx)
		}
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic = t.Topic
		out.ErrorCode = code(err)
		out.ErrorMessage = message(err)
		if err == nil {
			out.TopicID = st.ID
			out.NumPartitions = st.Partitions
			out.ReplicationFactor = int16(len(l.own.all))
			for _, c := range r.topicConfigs(st) {
				out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: c.Name, Value: c.Value, Source: int8(c.Source)})
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (r *request) requestedStream(t kmsg.CreateTopicsRequestTopic, plan *reassignment) (streamlog.Stream, error) {
	st := streamlog.Stream{Name: t.Topic, Partitions: t.NumPartitions, Config: streamlog.Config{}}
	switch n := t.ReplicationFactor; {
	case n == -1 || n == 1 || r.log.Redundant() && (n == 2 || n == 3):
	case r.log.Redundant():
		return st, errorf(kerr.InvalidReplicationFactor, "set the replication factor to at most 3, or omit it")
	default:
		return st, errorf(kerr.InvalidReplicationFactor, "streams are stored on one agent; set the replication factor to 1, or omit it")
	}
	if st.Partitions == -1 {
		st.Partitions = r.o.Partitions
	}
	for _, a := range t.ReplicaAssignment {
		st.Partitions = int32(len(t.ReplicaAssignment))
		if a.Partition < 0 || a.Partition >= st.Partitions {
			return st, errorf(kerr.InvalidReplicaAssignment, "the assigned partitions must be numbered from 0")
		}
		if err := plan.add(streamlog.Partition{Stream: t.Topic, Index: a.Partition}, a.Replicas); err != nil {
			return st, err
		}
	}
	for _, c := range t.Configs {
		if c.Value != nil {
			st.Config[c.Name] = *c.Value
		}
	}
	return st, nil
}

func (r *request) create(ctx context.Context, st streamlog.Stream, dryRun bool) (created streamlog.Stream, err error) {
	detail := fmt.Sprintf("%d partitions%s", st.Partitions, describeChanges(streamlog.Settings, st.Config, nil))
	err = r.administer(Create, st.Name, detail, dryRun, func() (err error) {
		created, err = r.log.Create(ctx, st, dryRun)
		return err
	})
	return created, err
}

func (r *request) deleteTopics(req *kmsg.DeleteTopicsRequest) kmsg.Response {
	for _, name := range req.TopicNames {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for _, t := range req.Topics {
		st, err := r.findTopic(t.Topic, t.TopicID)
		if err == nil {
			err = r.administer(Manage, st.Name, "", false, func() error { return r.log.Delete(r.ctx, st) })
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteTopicsResponseTopic{Topic: &st.Name, TopicID: st.ID, ErrorCode: code(err), ErrorMessage: message(err)})
	}
	return resp
}

func (r *request) createPartitions(req *kmsg.CreatePartitionsRequest) kmsg.Response {
	resp := kmsg.NewPtrCreatePartitionsResponse()
	l := r.newLayout()
	for _, t := range req.Topics {
		plan := l.newReassignment()
		err := r.alter(t.Topic, fmt.Sprintf("%d partitions", t.Count), req.ValidateOnly, func(st *streamlog.Stream) error {
			if t.Count <= st.Partitions {
				return errorf(kerr.InvalidPartitions, "topic %q already has %d partitions, and their number can only grow", st.Name, st.Partitions)
			}
			for i, a := range t.Assignment[:min(len(t.Assignment), int(t.Count-st.Partitions))] {
				if err := plan.add(streamlog.Partition{Stream: t.Topic, Index: st.Partitions + int32(i)}, a.Replicas); err != nil {
					return err
				}
			}
			st.Partitions = t.Count
			return nil
		})
		if err == nil && !req.ValidateOnly {
			err = plan.complete(r.ctx)
		}
		resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: code(err), ErrorMessage: message(err)})
	}
	return resp
}

func (r *request) alter(name, detail string, dryRun bool, change func(*streamlog.Stream) error) error {
	return r.administer(Manage, name, detail, dryRun, func() error { return r.log.Alter(r.ctx, name, dryRun, change) })
}

func (r *request) deleteRecords(req *kmsg.DeleteRecordsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	for _, t := range req.Topics {
		topic := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
		before := map[streamlog.Partition]int64{}
		var records int64
		var names []streamlog.Partition
		for _, p := range t.Partitions {
			names = append(names, streamlog.Partition{Stream: t.Topic, Index: p.Partition})
		}
		for i, offsets := range r.log.Describe(r.ctx, names) {
			p := t.Partitions[i]
			err := offsets.Err
			if p.Offset == latestOffset {
				p.Offset = offsets.End
			}
			if err == nil && (p.Offset < 0 || p.Offset > offsets.End) {
				err = kerr.OffsetOutOfRange
			}
			out := kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1, ErrorCode: code(err)}
			if err == nil {
				before[names[i]] = p.Offset
				out.LowWatermark = max(p.Offset, offsets.Start)
				records += out.LowWatermark - offsets.Start
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		detail := fmt.Sprintf("%d records in %d partitions", records, len(before))
		if err := r.administer(Manage, t.Topic, detail, false, func() error { return r.truncate(t.Topic, before) }); err != nil {
			for i := range topic.Partitions {
				topic.Partitions[i].LowWatermark = -1
				topic.Partitions[i].ErrorCode = code(err)
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// truncate refuses a topic that is only compacted, as Kafka does, because its oldest records may be the latest of their keys.
func (r *request) truncate(topic string, before map[streamlog.Partition]int64) error {
	if st, err := r.log.Stream(topic); err == nil && !st.Config.HasPolicy("delete") {
		return errorf(kerr.PolicyViolation, "the cleanup.policy of topic %q does not include delete", topic)
	}
	return r.log.DeleteRecords(r.ctx, before)
}
