package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/share"
)

type sharePartitionID struct {
	topic uuid.UUID
	index int32
}

func (id sharePartitionID) key(group string) streamlog.PositionKey {
	return streamlog.PositionKey{Stream: id.topic, Index: id.index, Group: group}
}

type sharePartition struct {
	*share.Partition
	// reading is held from choosing an offset until its records are acquired, so that members do not read the same batches.
	// It is taken before the lock of shares.
	reading sync.Mutex
}

type shareGroup struct {
	partitions map[sharePartitionID]*sharePartition
	// changed is closed and replaced when records may have become available again.
	changed chan struct{}
}

// shareSessions has the share sessions of a broker. Its lock also guards the shares of all its shards, and is taken before
// that of a log.
type shareSessions struct {
	exhausted atomic.Int64
	mu        struct {
		sync.Mutex
		sessions map[shareMember]*shareSession
	}
}

// shares has the positions of share groups in one shard; see [streamlog.Positions].
type shares struct {
	*shareSessions
	log    *streamlog.Log
	warn   func(message string, args ...any)
	groups map[string]*shareGroup
	// catalog is the one with which the groups were last compared.
	catalog *streamlog.Catalog
}

// loadLocked installs stored positions, and forgets the deliveries that are in progress there.
func (s *shares) loadLocked(stored streamlog.Positions) (failure error) {
	for key, value := range stored {
		p, err := share.Decode(value)
		if err != nil && len(value) > 0 {
			failure = fmt.Errorf("group %q: %w; run the release that has written it", key.Group, err)
		}
		s.installLocked(key.Group, sharePartitionID{key.Stream, key.Index}, p)
	}
	return failure
}

// installLocked sets the state of a partition or, with nil, deletes it.
func (s *shares) installLocked(group string, id sharePartitionID, p *share.Partition) {
	if s.groups[group] == nil {
		s.groups[group] = &shareGroup{map[sharePartitionID]*sharePartition{}, make(chan struct{})}
	}
	g := s.groups[group]
	g.partitions[id] = (&sharePartition{Partition: p})
	if p == nil {
		delete(g.partitions, id)
	}
	if len(g.partitions) == 0 {
		delete(s.groups, group)
	}
}

// partitionLocked returns nil if the group has no position in the partition.
func (s *shares) partitionLocked(group string, id sharePartitionID) *sharePartition {
	if g := s.groups[group]; g != nil {
		return g.partitions[id]
	}
	return nil
}

// putPositions is one of the log's methods that queue positions. It removes those that it refuses from the map.
type putPositions func(context.Context, streamlog.Positions) (*streamlog.Commit, error)

// resetLocked sets the start offsets of a group, and forgets its deliveries. A negative offset deletes the position.
func (s *shares) resetLocked(ctx context.Context, group string, starts map[sharePartitionID]int64, store putPositions) (*streamlog.Commit, error) {
	put := streamlog.Positions{}
	for id, start := range starts {
		put[id.key(group)] = nil
		if start >= 0 {
			put[id.key(group)] = share.New(start).Encode()
		}
	}
	commit, err := store(ctx, put)
	if err != nil {
		return nil, err
	}
	return commit, s.loadLocked(put)
}

// lock takes the lock, and brings the positions up to date.
func (s *shares) lock() *streamlog.Catalog {
	s.mu.Lock()
	return s.refreshLocked()
}

// followLocked installs the positions that moves and the root have changed.
func (s *shares) followLocked() {
	if err := s.loadLocked(s.log.TakePositions()); err != nil {
		s.warn("cannot read the position of a share group", "err", err)
	}
}

// refreshLocked is like followLocked, and also deletes the positions in topics that no longer exist.
func (s *shares) refreshLocked() *streamlog.Catalog {
	s.followLocked()
	catalog := s.log.Catalog()
	if catalog == s.catalog {
		return catalog
	}
	s.catalog = catalog
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for name, g := range s.groups {
		deleted := map[sharePartitionID]int64{}
		for id := range g.partitions {
			if _, ok := catalog.ByID[id.topic]; !ok {
				deleted[id] = -1
			}
		}
		if len(deleted) > 0 {
			if _, err := s.resetLocked(ctx, name, deleted, s.log.UpdatePositions); err != nil {
				s.catalog = nil // the next call tries again
			}
		}
	}
	return catalog
}

// consumes reports whether a group has a position in any partition of a topic.
func (s *shares) consumes(group string, st streamlog.Stream) bool {
	s.lock()
	defer s.mu.Unlock()
	for i := range st.Partitions {
		if s.partitionLocked(group, sharePartitionID{st.ID, i}) != nil {
			return true
		}
	}
	return false
}

// begin durably sets the start offsets in the partitions that have no position. It replaces the others in the slice.
func (s *shares) begin(ctx context.Context, of sharedTopic, starts []int64, store putPositions) error {
	s.lock()
	missing := map[sharePartitionID]int64{}
	for i := range starts {
		id := sharePartitionID{of.Topic, int32(i)}
		if p := s.partitionLocked(of.Group, id); p != nil {
			starts[i] = p.Start()
		} else {
			missing[id] = starts[i]
		}
	}
	commit, err := s.resetLocked(ctx, of.Group, missing, store)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return commit.Wait(ctx)
}

// storeLocked queues those of some partitions that have changed, and returns those that have left the shard instead. The
// commit is nil if none has changed.
func (s *shares) storeLocked(ctx context.Context, group string, ids []sharePartitionID) (commit *streamlog.Commit, gone []sharePartitionID, err error) {
	put := streamlog.Positions{}
	var changed []sharePartitionID
	for _, id := range ids {
		if p := s.partitionLocked(group, id); p != nil && p.Changed {
			put[id.key(group)] = p.Encode()
			changed = append(changed, id)
			if p.Exhausted > 0 {
				s.warn("a share group gives up records that have reached share.delivery.count.limit", "group", group,
					"stream", s.log.Catalog().ByID[id.topic].Name, "partition", id.index, "records", p.Exhausted)
				s.exhausted.Add(p.Exhausted)
				p.Exhausted = 0
			}
		}
	}
	if changed == nil {
		return nil, nil, nil
	}
	commit, err = s.log.UpdatePositions(ctx, put)
	if err != nil {
		return nil, nil, err
	}
	g := s.groups[group]
	for _, id := range changed {
		g.partitions[id].Changed = false
		if put[id.key(group)] == nil {
			gone = append(gone, id)
		}
	}
	close(g.changed)
	g.changed = make(chan struct{})
	return commit, gone, nil
}

func (s *shares) names() []string {
	s.lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.groups))
}

func (s *shares) has(group string) bool {
	s.lock()
	defer s.mu.Unlock()
	return s.groups[group] != nil
}

// Exhausted returns the number of records that share groups have given up at their delivery limit, since the broker started.
func (h *host) Exhausted() int64 { return h.sharing.exhausted.Load() }
