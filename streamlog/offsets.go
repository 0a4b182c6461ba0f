package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/streamlog/tenant"
)

// Offset is the committed position of a consumer group in a partition.
type Offset struct {
	// Offset is that of the next record to consume.
	Offset   int64
	Metadata string
}

// CommitOffsets stores offsets of a group atomically, and returns when they are durable. They are kept until they
// expire or are deleted. If fence is not nil, it may reject the commit at the moment when its order among other
// commits is decided; it must not use the log.
func (l *Log) CommitOffsets(ctx context.Context, group string, offsets map[Partition]Offset, fence func() error) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		// Idle consumers commit the same offsets again and again. An entry in flight or a transaction may change them, however.
		change, err := l.planOffsetsLocked(ctx, group, offsets, fence, l.mu.writing == nil && l.mu.pending.Size() == 0 && s.txns.staged[group] == nil)
		if err != nil || len(change.Put) == 0 {
			return nil, err
		}
		return &command{Commit: &change}, nil
	})
}

// planOffsetsLocked admits a commit, and records the owner and the activity of its group.
func (l *Log) planOffsetsLocked(ctx context.Context, group string, offsets map[Partition]Offset, fence func() error, skipUnchanged bool) (offsetsChange, error) {
	s := l.mu.state
	change := offsetsChange{Group: group}
	var growth int64
	if fence != nil {
		if err := fence(); err != nil {
			return change, err
		}
	}
	for name, o := range offsets {
		_, p, err := s.lookup(name)
		if err != nil {
			return change, err
		}
		next := storedOffset{p.id, o.Offset, o.Metadata}
		old, exists := s.offsets[group][p.id]
		if exists && old == next && skipUnchanged {
			continue
		}
		if exists {
			growth -= old.cost()
		}
		growth += next.cost()
		change.Put = append(change.Put, next)
	}
	ledger := &s.ledgers.offsets
	if err := ledger.Admit(l.offsetsLimit(), tenant.FromContext(ctx), ledger.Growth(group, growth)); err != nil {
		return change, fmt.Errorf("%w: %w; delete unused consumer groups", ErrOffsetsFull, err)
	}
	l.claimLocked(ctx, groupOwners, group)
	l.keepOffsetsLocked(group)
	return change, nil
}

// DeleteOffsets deletes the offsets of a group in the given partitions, including those of open transactions.
func (l *Log) DeleteOffsets(ctx context.Context, group string, partitions []Partition) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		change := &offsetsChange{Group: group}
		for _, name := range partitions {
			if _, p, err := s.lookup(name); err == nil {
				change.Delete = append(change.Delete, p.id)
			}
		}
		l.mu.txns.staged.supersede(change)
		return &command{Commit: change}, nil
	})
}

// Offsets returns the committed offsets of a group.
func (l *Log) Offsets(group string) map[Partition]Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[Partition]Offset{}
	for id, o := range l.mu.state.offsets[group] {
		out[Partition{l.mu.state.streams[id.Stream].Name, id.Index}] = Offset{o.Offset, o.Metadata}
	}
	return out
}

// Groups returns the sorted names of the groups that have committed offsets.
func (l *Log) Groups() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.mu.state.offsets))
}

// cost estimates the memory of an offset.
func (o storedOffset) cost() int64 { return 64 + int64(len(o.Metadata)) }

func (s *state) changeOffsets(c *offsetsChange) {
	for _, id := range c.Delete {
		s.deleteOffset(c.Group, id)
	}
	for _, o := range c.Put {
		if s.partition(o.Partition) == nil {
			continue
		}
		growth := o.cost()
		if old, ok := s.offsets[c.Group][o.Partition]; ok {
			growth -= old.cost()
		}
		if s.offsets[c.Group] == nil {
			s.offsets[c.Group] = map[partitionID]storedOffset{}
		}
		s.offsets[c.Group][o.Partition] = o
		s.ledgers.offsets.Grow(c.Group, growth)
	}
}

func (s *state) deleteOffset(group string, id partitionID) {
	offsets := s.offsets[group]
	if o, ok := offsets[id]; ok {
		s.ledgers.offsets.Grow(group, -o.cost())
		delete(offsets, id)
	}
	if len(offsets) == 0 {
		delete(s.offsets, group)
	}
}
