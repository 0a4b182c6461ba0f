package streamlog

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// A decided commit that finds no room holds up the later orders of its shard, including the deletions that would make room.
// The shard therefore asks the root for those, and discards their records at once. A durable deletion is final, so even
// a late answer or that of a deposed root is valid. The orders themselves still follow in sequence.

// deletionsMethod returns what users have deleted from a shard.
const deletionsMethod Method[deletionsRequest, deletions] = "deletions"

type deletionsRequest struct {
	Shard   Shard
	Streams []uint32
}

type deletions struct {
	// Streams are those of the request that no longer exist. Trims are those in the queue of the shard.
	Streams []uint32
	Trims   []trim
}

func (l *Log) listDeletions(_ context.Context, q deletionsRequest) (d deletions, _ error) {
	var queue []queuedOrder
	l.inspect(func(s *state) {
		d.Streams = slices.DeleteFunc(q.Streams, func(number uint32) bool { return number > s.lastStream || s.streams[number] != nil })
		if last := s.shards.queues.Status(q.Shard).Last; last > 0 {
			queue = l.mu.queues.Next(q.Shard, last, math.MaxInt64)
		}
	})
	for _, queued := range queue {
		if !strings.HasPrefix(queued.Tag, trimPrefix) {
			continue
		}
		var o order
		if err := decodeStrictly(queued.Body, &o); err != nil {
			return deletions{}, err
		}
		d.Trims = append(d.Trims, o.Trim...)
	}
	return d, nil
}

// anticipateDeletionsLocked discards deleted records, whose space the next maintenance reclaims. It releases the lock.
func (l *Log) anticipateDeletionsLocked(ctx context.Context, c *stagedCommit) error {
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	q := deletionsRequest{l.o.Shard, slices.Sorted(maps.Keys(l.mu.state.streams))}
	return l.whileUnlocked(func() error {
		d, err := deletionsMethod.Call(ctx, l, Root, q)
		if err != nil {
			return err
		}
		return l.execute(ctx, func(s *state) (*command, error) {
			for _, number := range d.Streams {
				c.deleted = withEntry(c.deleted, number, true)
				delete(c.sizes, number)
			}
			return s.anticipate(d), nil
		})
	})
}

// anticipate returns nil if there is nothing to discard. The definitions stay, because earlier orders may refer to them.
func (s *state) anticipate(d deletions) *command {
	trims := slices.DeleteFunc(d.Trims, func(t trim) bool {
		p := s.partition(t.Partition)
		return p == nil || !p.leads() || min(t.Start, p.End) <= p.Start
	})
	for p := range s.streamPartitions() {
		if _, deleted := slices.BinarySearch(d.Streams, p.id.Stream); deleted && p.Start < p.End {
			trims = append(trims, trim{Partition: p.id, Start: p.End})
		}
	}
	if len(trims) == 0 {
		return nil
	}
	return &command{Trim: trims}
}

// checkSegmentRoomLocked keeps a large commit from taking the space that deleting needs. It releases the lock.
func (l *Log) checkSegmentRoomLocked(c *stagedCommit) error {
	var size int64
	for _, n := range c.sizes {
		size += n
	}
	if size == 0 {
		return nil
	}
	return l.whileUnlocked(func() error {
		if needed := size + l.o.MinFree/2; l.store.Free() < needed {
			return fmt.Errorf("%w: a job's commit needs %d bytes of free disk space; delete streams or records, or provide more space", ErrUnavailable, needed)
		}
		return nil
	})
}

// measure sets sizes.
func (c *stagedCommit) measure(s *state, batches []stagedBatch) {
	c.sizes = map[uint32]int64{}
	for _, b := range batches {
		if s.partition(b.to) != nil && !c.deleted[b.to.Stream] {
			c.sizes[b.to.Stream] += int64(b.size)
		}
	}
}
