package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/share"
)

// shareStates has the keys TOPIC_ID/PARTITION/GROUP.
const shareStates streamlog.Namespace = "positions of share groups"

type sharePartitionID struct {
	topic uuid.UUID
	index int32
}

func (id sharePartitionID) key(group string) string {
	return id.topic.String() + "/" + strconv.Itoa(int(id.index)) + "/" + group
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

// shares gives the states of share groups their lock and their storage. The lock is taken before the log's.
type shares struct {
	log       *streamlog.Log
	warn      func(message string, args ...any)
	exhausted atomic.Int64
	mu        struct {
		sync.Mutex
		groups map[string]*shareGroup
		// catalog is the one with which the groups were last compared.
		catalog  *streamlog.Catalog
		sessions map[shareMember]*shareSession
	}
}

func loadShares(log *streamlog.Log, warn func(string, ...any)) (*shares, error) {
	s := &shares{log: log, warn: warn}
	s.mu.groups = map[string]*shareGroup{}
	s.mu.sessions = map[shareMember]*shareSession{}
	for key, value := range log.Values(shareStates) {
		topic, rest, _ := strings.Cut(key, "/")
		number, group, _ := strings.Cut(rest, "/")
		id, _ := uuid.Parse(topic) // The journal's checksum covers the key.
		index, _ := strconv.ParseInt(number, 10, 32)
		p, err := share.Decode(value)
		if err != nil {
			return nil, fmt.Errorf("group %q: %w; run the release that has written it", group, err)
		}
		s.installLocked(group, sharePartitionID{id, int32(index)}, p)
	}
	return s, nil
}

// installLocked sets the state of a partition or, with nil, deletes it.
func (s *shares) installLocked(group string, id sharePartitionID, p *share.Partition) {
	if s.mu.groups[group] == nil {
		s.mu.groups[group] = &shareGroup{map[sharePartitionID]*sharePartition{}, make(chan struct{})}
	}
	g := s.mu.groups[group]
	g.partitions[id] = (&sharePartition{Partition: p})
	if p == nil {
		delete(g.partitions, id)
	}
	if len(g.partitions) == 0 {
		delete(s.mu.groups, group)
	}
}

// partitionLocked returns nil if the group has no position in the partition.
func (s *shares) partitionLocked(group string, id sharePartitionID) *sharePartition {
	if g := s.mu.groups[group]; g != nil {
		return g.partitions[id]
	}
	return nil
}

// resetLocked sets the start offsets of a group, and forgets its deliveries. A negative offset deletes the position.
func (s *shares) resetLocked(ctx context.Context, group string, starts map[sharePartitionID]int64) (*streamlog.Commit, error) {
	put := map[string][]byte{}
	states := map[sharePartitionID]*share.Partition{}
	for id, start := range starts {
		put[id.key(group)], states[id] = nil, nil
		if start >= 0 {
			states[id] = share.New(start)
			put[id.key(group)] = states[id].Encode()
		}
	}
	commit, err := s.log.PutOwnedValues(ctx, shareStates, put)
	if err == nil {
		for id, p := range states {
			s.installLocked(group, id, p)
		}
	}
	return commit, err
}

// lock takes the lock, and deletes the positions in topics that no longer exist.
func (s *shares) lock() *streamlog.Catalog {
	s.mu.Lock()
	catalog := s.log.Catalog()
	if catalog == s.mu.catalog {
		return catalog
	}
	s.mu.catalog = catalog
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for name, g := range s.mu.groups {
		deleted := map[sharePartitionID]int64{}
		for id := range g.partitions {
			if _, ok := catalog.ByID[id.topic]; !ok {
				deleted[id] = -1
			}
		}
		if len(deleted) > 0 {
			if _, err := s.resetLocked(ctx, name, deleted); err != nil {
				s.mu.catalog = nil // the next call tries again
			}
		}
	}
	return catalog
}

// beginLocked gives a group a position in each partition of a topic that lacks one. A partition that is added to a topic
// which the group already consumes begins at its first record.
func (s *shares) beginLocked(ctx context.Context, group string, st streamlog.Stream, latest bool) (*streamlog.Commit, error) {
	starts := map[sharePartitionID]int64{}
	for i := range st.Partitions {
		if id := (sharePartitionID{st.ID, i}); s.partitionLocked(group, id) == nil {
			starts[id] = 0
		}
	}
	for id := range starts {
		r, err := s.log.StableRange(streamlog.Partition{Stream: st.Name, Index: id.index})
		starts[id] = r.Start
		if err != nil {
			return nil, err
		} else if latest && len(starts) == int(st.Partitions) {
			starts[id] = r.End
		}
	}
	return s.resetLocked(ctx, group, starts)
}

// storeLocked queues those of some partitions that have changed. The commit is nil if there are none.
func (s *shares) storeLocked(ctx context.Context, group string, ids []sharePartitionID) (commit *streamlog.Commit, err error) {
	put := map[string][]byte{}
	changed := []*sharePartition(nil)
	for _, id := range ids {
		if p := s.partitionLocked(group, id); p != nil && p.Changed {
			put[id.key(group)], changed = p.Encode(), append(changed, p)
			if p.Exhausted > 0 {
				s.warn("a share group gives up records that have reached share.delivery.count.limit", "group", group,
					"stream", s.log.Catalog().ByID[id.topic].Name, "partition", id.index, "records", p.Exhausted)
				s.exhausted.Add(p.Exhausted)
				p.Exhausted = 0
			}
		}
	}
	if changed == nil {
		return commit, nil
	}
	commit, err = s.log.PutValues(ctx, shareStates, put)
	for _, p := range changed {
		p.Changed = err != nil
	}
	if g := s.mu.groups[group]; err == nil {
		close(g.changed)
		g.changed = make(chan struct{})
	}
	return commit, err
}

func (s *shares) names() []string {
	s.lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.mu.groups))
}

func (s *shares) has(group string) bool {
	s.lock()
	defer s.mu.Unlock()
	return s.mu.groups[group] != nil
}

// Exhausted returns the number of records that share groups have given up at their delivery limit, since the server started.
func (s *Server) Exhausted() int64 { return s.shares.exhausted.Load() }
