package streamlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// moveOrder has the command that its shard commits.
type moveOrder = moveChange

// fetchHandovers returns the handovers of the first of some partitions. It fails with [ErrConflict] unless the shard has
// released them in that move.
const fetchHandovers Method[handoverRequest, []handover] = "handover"

type handoverRequest struct {
	Move       uint64
	Partitions []partitionID
}

// maxHandoverBytes is the size at which a reply of fetchHandovers ends.
const maxHandoverBytes = 1 << 20

func adoptTag(to Shard) string { return fmt.Sprint("adopt/", to) }

// startMoves serves the requests about moves and reads, and resumes the moves of an earlier root.
func (l *Log) startMoves() {
	fetchHandovers.Handle(l, l.serveHandovers)
	probeMethod.Handle(l, func(context.Context, struct{}) (struct{}, error) { return struct{}{}, nil })
	requestTrims.Handle(l, l.orderTrims)
	forwardedRead.Handle(l, l.serveRead)
	describePartitions.Handle(l, l.serveDescriptions)
	awaitChanges.Handle(l, l.serveWatch)
	wantHeldRecords.Handle(l, l.serveWantedRecords)
	l.serveClosedRanges()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.moves = moveShell{started: map[uint64]time.Time{}, adopting: map[partitionID]Move{}, silentUntil: map[Shard]time.Time{}}
	movers := map[uint64]*mover{}
	for _, m := range l.mu.queues.Moves() {
		if movers[m.Number] == nil {
			movers[m.Number] = &mover{log: l, number: m.Number, from: m.From}
		}
		movers[m.Number].remaining = append(movers[m.Number].remaining, m.Partition)
	}
	for _, number := range slices.Sorted(maps.Keys(movers)) {
		movers[number].startLocked()
	}
}

// mover is the root's goroutine that passes on the handovers of one move.
type mover struct {
	log       *Log
	number    uint64
	from      Shard
	remaining []partitionID
}

func (m *mover) releaseTag() string { return fmt.Sprint("release/", m.number) }

func (m *mover) orderReleaseLocked() {
	m.log.orderShardsLocked(&order{Move: &moveOrder{Number: m.number, Release: m.remaining}}, m.releaseTag(), m.from)
}

func (m *mover) startLocked() {
	l := m.log
	l.mu.moves.started[m.number] = time.Now()
	l.goroutines.Go(func() {
		defer l.inspect(func(*state) { delete(l.mu.moves.started, m.number) })
		m.run(l.ctx)
	})
}

func (m *mover) run(ctx context.Context) {
	backoff := retry.Backoff{Min: 5 * time.Millisecond, Max: 250 * time.Millisecond}
	for failures := 0; len(m.remaining) > 0 && ctx.Err() == nil; {
		err := m.step(ctx)
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures == 4*reportedFailures {
			m.log.o.Log.Warn("partitions accept no writes until their move can continue", "partitions", len(m.remaining), "shard", m.from, "err", err)
		}
		_ = retry.Sleep(ctx, backoff.Limit(failures)) // The loop ends with the context.
	}
}

// step hands over some of the remaining partitions.
func (m *mover) step(ctx context.Context) error {
	l := m.log
	ready, err := m.awaitRelease(ctx)
	if len(ready) == 0 {
		return err
	}
	handovers, failure := fetchHandovers.Call(ctx, l, m.from, handoverRequest{m.number, ready})
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil {
		return err
	}
	if errors.Is(failure, ErrConflict) { // An unclean recovery may have lost the release. A repetition is harmless.
		m.orderReleaseLocked()
	}
	if failure != nil {
		return failure
	}
	byTarget := map[Shard][]handover{}
	for _, h := range handovers {
		if moving := l.mu.queues.Moving(h.Partition); moving != nil {
			byTarget[moving.To] = append(byTarget[moving.To], h)
		}
	}
	for _, to := range slices.Sorted(maps.Keys(byTarget)) {
		if l.admitShardLocked(to) == nil {
			m.handOverLocked(to, byTarget[to])
		}
	}
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

// awaitRelease returns the remaining partitions whose targets can take them, and the reason if there are others. A target
// that has missed some definitions may lack a hold, and must not lead before it has caught up.
func (m *mover) awaitRelease(ctx context.Context) (ready []partitionID, refusal error) {
	l := m.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitOrdersLocked(ctx, m.releaseTag()); err != nil {
		return nil, err
	}
	m.remaining = slices.DeleteFunc(m.remaining, func(id partitionID) bool {
		moving := l.mu.queues.Moving(id)
		return moving == nil || moving.Number != m.number
	})
	for _, id := range m.remaining {
		if err := l.admitShardLocked(l.mu.queues.Moving(id).To); err != nil {
			refusal = err
		} else {
			ready = append(ready, id)
		}
	}
	return ready, refusal
}

func (m *mover) handOverLocked(to Shard, handovers []handover) {
	l := m.log
	var ids []partitionID
	var moves []Move
	for _, h := range handovers {
		move := l.describeMoveLocked(l.mu.queues.Moving(h.Partition))
		l.mu.moves.adopting[h.Partition] = move
		ids = append(ids, h.Partition)
		moves = append(moves, move)
	}
	l.finishMoveLocked(ids, m.number, &order{Move: &moveOrder{Number: m.number, Adopt: handovers}}, adoptTag(to))
	adoption := l.mu.queues.Status(to).Last
	if to != m.from {
		l.orderShardsLocked(&order{Move: &moveOrder{Number: m.number, Forget: ids}}, "", m.from)
	}
	l.goroutines.Go(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for l.hasOrdersLocked(adoptTag(to)) && l.mu.queues.Status(to).Confirmed < adoption {
			if l.awaitProgressLocked(l.ctx) != nil {
				return
			}
		}
		for i, id := range ids {
			l.mu.moves.finish(id, moves[i])
		}
		l.progressLocked()
	})
}

// obeyMoveLocked refuses writes from the moment at which it queues a release, so that this follows all of them.
func (l *Log) obeyMoveLocked(ctx context.Context, o *moveOrder) error {
	s := l.mu.state
	if err := l.awaitUnblockedLocked(ctx, o.Release); err != nil { // The segments of a large commit already have their offsets.
		return err
	}
	for _, id := range o.Release {
		if p := s.partition(id); p != nil {
			p.releasing = true
		}
	}
	l.queueLocked(&command{Move: o})
	return nil
}

func (l *Log) serveHandovers(_ context.Context, q handoverRequest) (all []handover, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	for i, size := 0, 0; i < len(q.Partitions) && size < maxHandoverBytes; i++ {
		p := s.partition(q.Partitions[i])
		if p == nil || p.moves.Released != q.Move {
			return nil, fmt.Errorf("%w: shard %d has no handover of move %d", ErrConflict, s.shard, q.Move)
		}
		all = append(all, s.handoverOf(p))
		size += all[i].size()
	}
	return all, nil
}
