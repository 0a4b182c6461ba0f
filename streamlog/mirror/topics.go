package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

// topic is a topic with its stream.
type topic struct {
	name       string
	id         kadm.TopicID
	streamID   string
	partitions []partition
}

type partition struct {
	leader int32
	// start and stable are the log start offset and the last stable offset in Kafka, at the beginning of the pass.
	start, stable int64
	// first and next are the start and end offsets of the stream.
	first, next int64
}

func (m *mirror) names() (all []string) {
	for _, t := range m.topics {
		all = append(all, t.name)
	}
	return all
}

func listed(offsets kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	if err = cmp.Or(err, offsets.Error()); err != nil {
		return nil, fmt.Errorf("listing the offsets in Kafka: %w", err)
	}
	return offsets, nil
}

// discover finds the topics, and gives each a stream.
func (m *mirror) discover(ctx context.Context) error {
	metadata, err := m.admin.Metadata(ctx)
	if err != nil {
		return fmt.Errorf("listing the topics of Kafka: %w; check --brokers and --properties", err)
	}
	var topics []*topic
	for _, found := range metadata.Topics.Sorted() {
		if found.IsInternal || !m.Topics.MatchString(found.Topic) {
			continue
		}
		t, err := m.attach(ctx, metadata.Cluster, found)
		if err != nil {
			return fmt.Errorf("topic %q: %w", found.Topic, err)
		}
		topics = append(topics, t)
	}
	if topics == nil {
		return errors.New("no topic of Kafka matches; the pattern is a regular expression for the whole name, such as 'orders.*'")
	}
	m.topics = topics
	starts, err := listed(m.admin.ListStartOffsets(ctx, m.names()...))
	if err != nil {
		return err
	}
	stable, err := listed(m.admin.ListCommittedOffsets(ctx, m.names()...))
	for _, t := range topics {
		for i := range t.partitions {
			t.partitions[i].start = starts[t.name][int32(i)].Offset
			t.partitions[i].stable = stable[t.name][int32(i)].Offset
		}
	}
	return err
}

func (m *mirror) attach(ctx context.Context, cluster string, from kadm.TopicDetail) (*topic, error) {
	if from.Err != nil {
		return nil, from.Err
	}
	source := cluster + "/" + from.ID.String()
	partitions := int32(len(from.Partitions))
	info, err := m.Weir.Stream(ctx, from.Topic)
	if hasCode(err, api.CodeNotFound) {
		info, err = m.create(ctx, from.Topic, source, partitions)
	}
	switch {
	case err != nil:
	case info.Config[streamlog.MirrorSource] == "":
		err = errors.New("the stream with this name is not a mirror, or has already been promoted; leave the topic out of the pattern")
	case info.Config[streamlog.MirrorSource] != source:
		err = errors.New("the stream mirrors a topic that has been deleted since, or is in another cluster; delete the stream to copy this one")
	case info.Partitions < partitions:
		info, err = m.Weir.AlterStream(ctx, from.Topic, streams.Spec{Partitions: partitions})
	}
	if err != nil {
		return nil, err
	}
	t := &topic{name: from.Topic, id: from.ID, streamID: info.ID, partitions: make([]partition, partitions)}
	for _, r := range info.Ranges[:partitions] {
		t.partitions[r.Partition] = partition{leader: from.Partitions[r.Partition].Leader, first: r.Start, next: r.End}
	}
	return t, nil
}

// copiedSettings decide which records a topic accepts and retains. They are copied even if they have their defaults,
// because the cluster-wide defaults of Weir may differ.
var copiedSettings = []string{"cleanup.policy", "delete.retention.ms", "max.compaction.lag.ms", "max.message.bytes", "message.timestamp.type",
	"min.cleanable.dirty.ratio", "min.compaction.lag.ms", "retention.bytes", "retention.ms", "segment.ms", "compression.type",
	"max.decompressed.message.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "message.timestamp.difference.max.ms",
	"confluent.key.schema.validation", "confluent.value.schema.validation"}

func (m *mirror) create(ctx context.Context, name, source string, partitions int32) (streams.Info, error) {
	described, err := m.admin.DescribeTopicConfigs(ctx, name)
	var settings kadm.ResourceConfig
	if err == nil {
		settings, err = described.On(name, nil)
	}
	if err = cmp.Or(err, settings.Err); err != nil {
		return streams.Info{}, fmt.Errorf("reading its configuration: %w", err)
	}
	config := map[string]string{streamlog.MirrorSource: source}
	for _, s := range settings.Configs {
		value := s.MaybeValue()
		if size, _ := strconv.Atoi(value); s.Key == "max.message.bytes" && size > streamlog.MaxBatch {
			value = strconv.Itoa(streamlog.MaxBatch)
		}
		copied := slices.Contains(copiedSettings, s.Key) && streamlog.Config{s.Key: value}.Validate() == nil
		if copied {
			config[s.Key] = value
		} else if s.Source == kmsg.ConfigSourceDynamicTopicConfig {
			m.Say(fmt.Sprintf("topic %q: the setting %q is not copied", name, s.Key+"="+value))
		}
	}
	info, err := m.Weir.CreateStream(ctx, name, streams.Spec{Partitions: partitions, Config: config})
	if hasCode(err, api.CodeConflict) {
		return m.Weir.Stream(ctx, name)
	} else if err == nil {
		m.Say(fmt.Sprintf("created stream %q", name))
	}
	return info, err
}

// followStart gives a stream the start offsets of its topic.
func (m *mirror) followStart(ctx context.Context, t *topic) error {
	w := &writer{mirror: m, to: t}
	before := streams.Positions{ID: t.streamID}
	for i, p := range t.partitions {
		if p.next > 0 && p.next < p.start {
			m.Say(fmt.Sprintf("partition %d of topic %q: Kafka deleted the offsets %d to %d before they were copied", i, t.name, p.next, p.start-1))
		}
		if p.first < p.start {
			before.Items = append(before.Items, streams.Position{Partition: int32(i), Offset: p.start})
		}
		if err := w.add(ctx, int32(i), nil, p.start); err != nil {
			return err
		}
	}
	if err := w.flush(ctx); err != nil || before.Items == nil {
		return err
	}
	if _, err := m.Weir.TruncateStream(ctx, t.name, before); !hasCode(err, api.CodeConflict) { // An export still needs the records.
		return err
	}
	return nil
}
