package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/operator"
)

// consumed holds a copy of the reader's positions for Backlog, which runs on another goroutine. The task updates it
// once per batch.
type consumed struct {
	mu struct {
		sync.Mutex
		client    *kgo.Client
		positions map[Partition]position
	}
}

// publish records the position of a partition, or removes the partition if it has been read to its end.
func (c *consumed) publish(client *kgo.Client, o *open) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.positions == nil {
		c.mu.positions = map[Partition]position{}
	}
	c.mu.client = client
	if o.done() {
		delete(c.mu.positions, o.partition())
	} else {
		c.mu.positions[o.partition()] = o.position
	}
}

// Backlog returns the consumer lag of the subtask's partitions: the number of offsets between the reader's position and
// the last stable offset, or the high watermark with ReadUncommitted. It implements [operator.BacklogReader].
//
// It asks the brokers, because the offsets in fetch responses stop advancing as soon as the reader's buffer is full.
func (r *reader[T]) Backlog(ctx context.Context) (operator.Backlog, error) {
	r.consumed.mu.Lock()
	client, positions := r.consumed.mu.client, slices.Collect(maps.Values(r.consumed.mu.positions))
	r.consumed.mu.Unlock()
	if len(positions) == 0 {
		return operator.BacklogRecords(0), nil
	}
	admin := kadm.NewClient(client)
	topics := topicsOf(positions)
	list := admin.ListCommittedOffsets
	if r.uncommitted {
		list = admin.ListEndOffsets
	}
	// An error may concern only other subtasks' partitions, so it counts only where an offset is missing.
	ends, endsErr := list(ctx, topics...)
	var starts kadm.ListedOffsets
	var startsErr error
	if slices.ContainsFunc(positions, func(p position) bool { return p.Earliest }) {
		starts, startsErr = admin.ListStartOffsets(ctx, topics...)
	}
	var lag int64
	for _, p := range positions {
		end, err := listedOffset(ends, endsErr, p.partition())
		if err == nil && p.Earliest {
			p.Next, err = listedOffset(starts, startsErr, p.partition())
		}
		if err != nil {
			return operator.Backlog{}, fmt.Errorf("kafka: listing the offsets of partition %s: %w", p.id(), err)
		}
		if p.End >= 0 {
			end = min(end, p.End)
		}
		lag += max(end-p.Next, 0)
	}
	return operator.BacklogRecords(lag), nil
}

// listedOffset returns a partition's offset from the result of a ListOffsets request.
func listedOffset(offsets kadm.ListedOffsets, listErr error, p Partition) (int64, error) {
	o, ok := offsets.Lookup(p.Topic, p.Partition)
	switch {
	case ok:
		return o.Offset, o.Err
	case listErr != nil:
		return 0, listErr
	}
	return 0, kerr.UnknownTopicOrPartition
}
