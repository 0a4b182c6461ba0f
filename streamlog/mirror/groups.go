package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

type groupPartition struct {
	group, topic string
	partition    int32
}

// copyGroups copies the committed offsets of the consumer groups.
func (m *mirror) copyGroups(ctx context.Context) error {
	groups, err := m.admin.ListGroups(ctx)
	if err != nil {
		return fmt.Errorf("listing the groups of Kafka: %w", err)
	}
	var names []string
	for _, g := range groups.Sorted() {
		if g.ProtocolType == "share" {
			m.sayOnce("share group %q is not copied", g.Group)
		} else {
			names = append(names, g.Group)
		}
	}
	fetched := m.admin.FetchManyOffsets(ctx, names...)
	for _, name := range names {
		if err := fetched[name].Err; err != nil {
			return fmt.Errorf("reading the offsets of group %q in Kafka: %w", name, err)
		}
		offsets := fetched[name].Fetched
		if !slices.ContainsFunc(m.topics, func(t *topic) bool { return len(offsets[t.name]) > 0 }) {
			continue
		}
		if state := groups[name].State; m.Promote && state != "Empty" && state != "" {
			m.sayOnce("group %q still has members in Kafka; in Weir it will repeat what it consumes there from now on", name)
		}
		if err := m.copyGroup(ctx, name, offsets); hasCode(err, api.CodeConflict) {
			m.sayOnce("group %q has members in Weir, so its offsets are no longer copied", name)
		} else if err != nil {
			return fmt.Errorf("copying the offsets of group %q: %w", name, err)
		}
	}
	return nil
}

// copyGroup moves an offset back only if this process has seen it move in Kafka, because the group may have moved to Weir.
func (m *mirror) copyGroup(ctx context.Context, name string, offsets kadm.OffsetResponses) error {
	group, err := m.Weir.ConsumerGroup(ctx, name)
	if err != nil && !hasCode(err, api.CodeNotFound) {
		return err
	}
	current := map[groupPartition]int64{}
	for _, p := range group.Partitions {
		current[groupPartition{name, p.Stream, p.Partition}] = p.Committed
	}
	for _, t := range m.topics {
		to := streams.Positions{ID: t.streamID}
		for i, committed := range offsets[t.name] {
			if committed.Err != nil {
				return committed.Err
			} else if committed.At < 0 || int(i) >= len(t.partitions) {
				continue
			}
			key := groupPartition{name, t.name, i}
			p := t.partitions[i]
			want := min(max(committed.At, p.start), p.next)
			has, exists := current[key]
			if !exists || want > has || want < has && committed.At < m.groupOffsets[key] {
				to.Items = append(to.Items, streams.Position{Partition: i, Offset: want})
			} else if want < has {
				m.sayOnce("group %q is further in stream %q than in Kafka, and keeps its offsets", name, t.name)
			}
		}
		if to.Items != nil {
			if _, err := m.Weir.ResetConsumerGroup(ctx, name, t.name, to); err != nil {
				return err
			}
		}
		for i, committed := range offsets[t.name] {
			m.groupOffsets[groupPartition{name, t.name, i}] = committed.At
		}
	}
	return nil
}
