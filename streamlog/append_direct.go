package streamlog

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// If one other shard leads all partitions of [Log.AppendRecords], the root has nothing to decide, and that shard appends the
// records in one entry, as it does those of a Kafka producer. A ticket makes that happen at most once:
//
//  1. The root reserves a ticket. That writes nothing, so the outcome is known if the shard is down.
//  2. It sends the batches. The shard uses up the ticket, and stores the offsets as a receipt in the same entry.
//  3. If that returns no offsets, the root revokes the ticket, and gets the receipt from the shard's current owner.
//
// Tickets are not stored, so a late request finds none. If the shard has written nothing, the root stages the batches like
// those of any commit, which also reports the reason for a refusal.
const (
	reserveMethod Method[ticketRequest, ticket]          = "append.reserve"
	directMethod  Method[directRequest, map[int32]int64] = "append"
	revokeMethod  Method[ticket, map[int32]int64]        = "append.revoke"
)

// ticketRequest has the latest order of the shard, which it applies first.
type ticketRequest struct{ Cursor uint64 }

type ticket struct {
	// Number is above those of all commits. After is that of the shard's latest receipt when it issued the ticket.
	Number, After uint64
}

type directRequest struct {
	Ticket uint64
	Items  []stageItem
	// Epochs has the leader epoch of each partition. One that has left and returned may have yet to receive a parked pin.
	Epochs map[int32]int32
}

// appendDirectly reports false if the attempt has had no effect, and must be staged.
func (a *commitAttempt) appendDirectly(ctx context.Context) (done bool, _ error) {
	to, cursor, q := a.planDirectly(ctx)
	if to == Root {
		return false, nil
	}
	reserving, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	reserved, err := reserveMethod.Call(reserving, a.log, to, ticketRequest{cursor})
	if err != nil {
		return true, asInterruption(err)
	}
	q.Ticket = reserved.Number
	a.offsets, err = directMethod.Call(ctx, a.log, to, q)
	if err != nil || len(a.offsets) == 0 {
		err = repeatInterrupted(ctx, func() (err error) {
			a.offsets, err = revokeMethod.Call(ctx, a.log, to, reserved)
			return asInterruption(err)
		})
	}
	if err != nil {
		// The client must not take this for an error after which nothing has been written.
		return true, fmt.Errorf("%w on the leader of these partitions, which may have stored the records (%v)", ErrClosed, err) //nolint:errorlint // see above
	}
	return len(a.offsets) > 0, nil
}

// planDirectly returns the root unless one other shard can take all batches now.
func (a *commitAttempt) planDirectly(ctx context.Context) (to Shard, cursor uint64, q directRequest) {
	l := a.log
	if a.kind != recordsCommit || !l.Spread() {
		return Root, 0, q
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	targets, err := a.streamsLocked(ctx)
	if err != nil {
		return Root, 0, q
	}
	q.Epochs = map[int32]int32{}
	for i, b := range a.batches {
		id := partitionID{targets[0].Number, b.to.Index}
		p := l.mu.state.partition(id)
		shard, moving := l.routeLocked(id)
		if p == nil || moving || i > 0 && shard != to || l.admitShardLocked(shard) != nil {
			return Root, 0, q
		}
		to = shard
		q.Epochs[id.Index] = l.leaderLocked(p).Epoch
		q.Items = append(q.Items, stageItem{Partition: id, MaxTimestamp: b.maxTimestamp, Data: b.data})
	}
	return to, l.mu.state.shards.queues.Status(to).Last, q
}

func (l *Log) reserveTicket(ctx context.Context, q ticketRequest) (t ticket, _ error) {
	if err := l.awaitCursor(ctx, q.Cursor); err != nil {
		return t, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failure != nil {
		return t, l.mu.failure
	}
	tickets := l.mu.staging.tickets
	if len(tickets) >= maxUndecided {
		maps.DeleteFunc(tickets, func(_ uint64, issued time.Time) bool { return time.Since(issued) > callTimeout })
	}
	if len(tickets) >= maxUndecided {
		return t, errTooManyCommits
	}
	t = ticket{rand.Uint64() | 1<<63, l.mu.state.staging.appended.latest()}
	tickets[t.Number] = time.Now()
	return t, nil
}

// appendWithTicket returns no offsets if this request has written nothing.
func (l *Log) appendWithTicket(ctx context.Context, q directRequest) (offsets map[int32]int64, _ error) {
	part := &localPart{log: l, kind: recordsCommit}
	var ids []partitionID
	for _, item := range q.Items {
		b := newStagedBatch(item.Partition.Index, item.Data, item.MaxTimestamp)
		b.to = item.Partition
		part.add(b)
		ids = append(ids, item.Partition)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitUnblockedLocked(ctx, ids); err != nil {
		return nil, err
	}
	_, valid := l.mu.staging.tickets[q.Ticket]
	delete(l.mu.staging.tickets, q.Ticket)
	if !valid || !l.acceptsDirectlyLocked(part, q.Epochs) {
		return offsets, nil
	}
	appendTime, ok := commonAppendTime(l.mu.state.existing(ids), l.appendTimeLocked())
	if !ok {
		return offsets, nil
	}
	part.enqueueLocked(appendTime)
	return part.offsets, l.awaitLocked(ctx, l.queueLocked(&command{Staging: &stagingChange{End: &receipt{Number: q.Ticket, Starts: part.offsets}}}))
}

func (l *Log) acceptsDirectlyLocked(part *localPart, epochs map[int32]int32) bool {
	s := l.mu.state
	return !slices.ContainsFunc(part.batches, func(b stagedBatch) bool {
		p := s.partition(b.to)
		return p == nil || !p.leads() || l.leaderLocked(p).Epoch != epochs[b.to.Index] ||
			s.streams[b.to.Stream].policy.mirrors || l.admitStagedLocked(part.kind, b) != nil
	})
}

// commonAppendTime reports false if one time for all partitions would advance a clock that a staged commit has stopped.
func commonAppendTime(all []*partition, now int64) (common int64, ok bool) {
	next := func(p *partition) int64 {
		_, latest := p.tail()
		return max(latest, p.staging.clock(now))
	}
	for _, p := range all {
		common = max(common, next(p))
	}
	return common, !slices.ContainsFunc(all, func(p *partition) bool { return len(p.staging.stops) > 0 && next(p) < common })
}

// revokeTicket returns the offsets of the records of a ticket, or none if they will never be appended.
func (l *Log) revokeTicket(ctx context.Context, t ticket) (map[int32]int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.staging.tickets, t.Number)
	if err := l.awaitLocked(ctx, l.requestCommitLocked()); err != nil { // The records may be in flight.
		return nil, err
	}
	appended := &l.mu.state.staging.appended
	offsets := appended.find(t.Number).Starts
	switch {
	case len(offsets) > 0:
		return offsets, nil
	case !appended.hasAllAfter(t.After):
		return nil, errNoReceipt
	}
	return offsets, l.whileUnlocked(func() error { return l.confirmLeader(ctx) }) // A later owner may have issued the ticket.
}
