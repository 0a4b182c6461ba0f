package streamlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

// A partition moves by ending in one log and continuing in another. Each step is a journal entry, so the next owner of any
// of the three shards continues where its predecessor has stopped:
//
//  1. The root numbers the move, orders the release, and parks all further orders for the partition.
//  2. The old shard releases the partition. Its state no longer changes, and the root fetches it as the handover.
//  3. The root publishes the new leader, and sends it the handover and the parked orders.
//  4. The new shard adopts the partition, and the old one forgets everything but the records.
//
// A move never skips the handover: a silent shard may still be accepting writes, so it must fail over first. A move that is
// cancelled takes the same steps, with the old shard as its target.

// ErrNoMove means that a partition is not moving, or that its new leader has already been published.
var ErrNoMove = errors.New("no reassignment is in progress")

// Move is a change of the shard that leads a partition.
type Move struct {
	// Number is shared by the partitions that leave a shard together.
	Number    uint64
	Partition Partition
	// From and To are equal if the move was cancelled.
	From, To Shard
	// FromOwner and ToOwner are the owners of those shards at the time of the handover.
	FromOwner, ToOwner string
	// Started is when this root began or resumed the move.
	Started time.Time
	// Pause is the time from then until the new leader has confirmed, or 0. The partition has refused writes for part of it.
	Pause time.Duration
}

// MoveStats counts the partitions that have moved since the root was opened.
type MoveStats struct {
	Finished   int64
	InProgress int
	// Paused is the sum of their pauses.
	Paused, LongestPause time.Duration
}

const maxRecentMoves = 256

// moveShell is what a log knows about moves and leaders without storing it.
type moveShell struct {
	started map[uint64]time.Time
	// adopting has the moves whose handovers are on their way to the new leaders.
	adopting map[partitionID]Move
	recent   []Move
	stats    MoveStats
	// silentUntil has the shards that [Log.sampleLeaders] does not ask.
	silentUntil map[Shard]time.Time
}

// Move starts to move partitions to other shards, and returns when that decision is durable. It starts all moves or none. A
// partition that is already moving gets the new target. Only the root has this method and the other ones about moves.
func (l *Log) Move(ctx context.Context, to map[Partition]Shard) error {
	return l.decideMoves(ctx, func(s *state) (map[partitionID]Shard, error) {
		targets := map[partitionID]Shard{}
		for name, target := range to {
			_, p, err := s.lookup(name)
			if err != nil {
				return nil, err
			}
			if err := l.admitMoveLocked(p.id, target); err != nil {
				return nil, fmt.Errorf("moving %s: %w", name, err)
			}
			targets[p.id] = target
		}
		return targets, nil
	})
}

// CancelMoves returns moving partitions to their old shards. If any is not moving, it returns [ErrNoMove] and cancels none.
func (l *Log) CancelMoves(ctx context.Context, of []Partition) error {
	return l.decideMoves(ctx, func(s *state) (map[partitionID]Shard, error) {
		targets := map[partitionID]Shard{}
		for _, name := range of {
			_, p, err := s.lookup(name)
			if err != nil {
				return nil, err
			}
			m := l.mu.queues.Moving(p.id)
			if m == nil {
				return nil, fmt.Errorf("%w for %s", ErrNoMove, name)
			}
			targets[p.id] = m.From
		}
		return targets, nil
	})
}

// admitMoveLocked refuses a target that is known to be down, because the partition would have to wait for its failover.
func (l *Log) admitMoveLocked(id partitionID, to Shard) error {
	from, moving := l.routeLocked(id)
	switch target := l.mu.shards.links[to]; {
	case to == from:
		return nil
	case target == nil:
		return fmt.Errorf("%w: there is no shard %d", ErrInvalidConfig, to)
	case target.silent:
		return fmt.Errorf("%w: the broker %q does not answer; choose another, or try again later", ErrUnavailable, l.publishedOwnerLocked(to).Name)
	case moving:
		return l.admitShardLocked(to)
	}
	return errors.Join(l.admitShardLocked(from), l.admitShardLocked(to))
}

// decideMoves commits the targets that choose returns. The partitions that leave one shard share their steps.
func (l *Log) decideMoves(ctx context.Context, choose func(*state) (map[partitionID]Shard, error)) error {
	if l.o.Shard != Root {
		return errNotRoot
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil {
		return err
	}
	if l.ctx.Err() != nil {
		return ErrClosed
	}
	targets, err := choose(l.mu.state)
	if err != nil {
		return err
	}
	all := slices.SortedFunc(maps.Keys(targets), partitionID.compare)
	leaving := map[Shard][]partitionID{}
	for _, id := range all {
		if from, moving := l.routeLocked(id); !moving && from != targets[id] {
			leaving[from] = append(leaving[from], id)
		}
	}
	for _, from := range slices.Sorted(maps.Keys(leaving)) {
		ids := leaving[from]
		l.abortJobCommitsLocked(ids)
		m := &mover{log: l, number: l.beginMoveLocked(ids, targets[ids[0]]), from: from, remaining: ids}
		m.orderReleaseLocked()
		m.startLocked()
	}
	var redirected []orders.Move[partitionID]
	for _, id := range all {
		if m := l.mu.queues.Moving(id); m != nil && m.To != targets[id] {
			redirected = append(redirected, orders.Move[partitionID]{Partition: id, Number: m.Number, From: m.From, To: targets[id]})
		}
	}
	if redirected != nil {
		l.changeQueuesLocked(&queuesChange{Begin: redirected})
	}
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

// AwaitMoves returns when some partitions, or with nil all that are moving, are served by their new leaders, and the other
// shards know that.
func (l *Log) AwaitMoves(ctx context.Context, of []Partition) error {
	if l.o.Shard != Root {
		return errNotRoot
	}
	if of == nil {
		for _, m := range l.Moves() {
			of = append(of, m.Partition)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range of {
		_, p, err := l.mu.state.lookup(name)
		if err != nil {
			continue // The deletion of a stream ends its moves.
		}
		for l.mu.queues.Moving(p.id) != nil || l.mu.moves.adopting[p.id].Number != 0 {
			if err := l.awaitProgressLocked(ctx); err != nil {
				return err
			}
		}
		if err := l.awaitOrdersLocked(ctx, adoptTag(p.home.Shard)); err != nil { // An earlier root may have sent the handover.
			return err
		}
	}
	return l.awaitCopiesLocked(ctx)
}

// Moves returns the moves in progress, sorted by the age of the stream and by partition.
func (l *Log) Moves() (all []Move) {
	l.inspect(func(s *state) {
		moves := maps.Clone(l.mu.moves.adopting)
		for _, m := range s.shards.queues.Moves() {
			moves[m.Partition] = l.describeMoveLocked(m)
		}
		for _, id := range slices.SortedFunc(maps.Keys(moves), partitionID.compare) {
			if s.partition(id) != nil {
				all = append(all, moves[id])
			}
		}
	})
	return all
}

func (l *Log) describeMoveLocked(m *orders.Move[partitionID]) Move {
	return Move{Number: m.Number, Partition: l.mu.state.nameOf(m.Partition), From: m.From, To: m.To, Started: l.mu.moves.started[m.Number],
		FromOwner: l.publishedOwnerLocked(m.From).Name, ToOwner: l.publishedOwnerLocked(m.To).Name}
}

// RecentMoves returns the latest moves that this root has finished, oldest first.
func (l *Log) RecentMoves() (all []Move) {
	l.inspect(func(*state) { all = slices.Clone(l.mu.moves.recent) })
	return all
}

// MoveStats returns the current statistics.
func (l *Log) MoveStats() (stats MoveStats) {
	l.inspect(func(*state) { stats = l.mu.moves.stats })
	stats.InProgress = len(l.Moves())
	return stats
}

func (s *moveShell) finish(id partitionID, m Move) {
	if s.adopting[id].Number == m.Number {
		delete(s.adopting, id)
	}
	m.Pause = time.Since(m.Started)
	s.recent = append(s.recent[max(len(s.recent)+1-maxRecentMoves, 0):], m)
	s.stats.Finished++
	s.stats.Paused += m.Pause
	s.stats.LongestPause = max(s.stats.LongestPause, m.Pause)
}
