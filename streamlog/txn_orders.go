package streamlog

import (
	"context"
	"maps"
	"slices"
	"time"
)

// txnOrder is an order about a producer's transaction, a commit or a version. One field is set.
type txnOrder struct {
	// These go to partitions, and follow them through moves.
	Open *admission `msgpack:"open,omitempty"`
	End  *txnEnding `msgpack:"end,omitempty"`
	Pin  *pinOrder  `msgpack:"pin,omitempty"`
	// These go to shards other than the root.
	OpenCommit *commitOpening `msgpack:"open_commit,omitempty"`
	EndCommit  *commitEnding  `msgpack:"end_commit,omitempty"`
}

// stagingShell is what the log keeps for those orders beside its state.
type stagingShell struct {
	// last and undecided are ahead of the root's state by the commands in flight.
	last      uint64
	undecided map[uint64]*commitAttempt
	// opened is closed and replaced when a transaction has been admitted.
	opened  chan struct{}
	uploads uploadTable
	// tickets has the time at which each unused [ticket] was issued.
	tickets map[uint64]time.Time
}

// startStaging also aborts the commits that were undecided when the root was last open.
func (l *Log) startStaging() {
	l.inspect(func(s *state) {
		l.mu.staging = stagingShell{
			last: s.staging.last, undecided: map[uint64]*commitAttempt{}, opened: make(chan struct{}), tickets: map[uint64]time.Time{},
			uploads: uploadTable{byKey: map[uploadKey]*sinkUpload{}, share: l.o.Limits.TokenShare, added: make(chan struct{}, 1)},
		}
		for _, number := range slices.Sorted(maps.Keys(s.staging.undecided)) {
			l.endCommitLocked(commitEnding{Number: number}, "", s.staging.undecided[number])
		}
	})
	joinMethod.Handle(l, l.join)
	uploadsMethod.Handle(l, l.describeUploads)
	stageMethod.Handle(l, l.stage)
	receiptMethod.Handle(l, l.findReceipt)
	reserveMethod.Handle(l, l.reserveTicket)
	directMethod.Handle(l, l.appendWithTicket)
	revokeMethod.Handle(l, l.revokeTicket)
	splitsMethod.Handle(l, l.pinnedSplits)
	renewMethod.Handle(l, l.renewForShard)
	l.goroutines.Go(func() { l.runUploadExpiry(l.ctx) })
}

// obeyTxnLocked queues the effect of an order. It may release the lock before that, but not afterwards.
func (l *Log) obeyTxnLocked(ctx context.Context, o *txnOrder, ids []partitionID) error {
	if err := l.awaitUnblockedLocked(ctx, ids); err != nil {
		return err
	}
	switch {
	case o.Open != nil:
		l.admitToPartitionsLocked(*o.Open, ids)
	case o.End != nil:
		l.queueMarkersLocked(*o.End, ids)
	case o.Pin != nil:
		l.queuePinLocked(*o.Pin, ids)
	case o.OpenCommit != nil:
		l.queueLocked(&command{Staging: &stagingChange{Open: o.OpenCommit}})
	case o.EndCommit != nil:
		return l.endStagedLocked(ctx, o.EndCommit)
	}
	return nil
}

// staysInRootLocked reports whether the root leads a partition, or will once it has applied the orders in its own queue.
func (l *Log) staysInRootLocked(id partitionID) bool {
	to, moving := l.routeLocked(id)
	return to == Root && !moving
}

// isCatchingUpLocked reports whether the root has orders in its own queue for any of some partitions, as after a move. New
// work waits for them. If it joined the queue, that might never empty, and commits would never get their turn.
func (l *Log) isCatchingUpLocked(ids []partitionID) bool {
	return l.Spread() && slices.ContainsFunc(ids, func(id partitionID) bool { return l.mu.queues.HasPartition(id) && l.staysInRootLocked(id) })
}

// divideDirectLocked separates the partitions on which the root acts in the deciding entry from those that need an order.
func (l *Log) divideDirectLocked(ids []partitionID) (direct, ordered []partitionID) {
	if !l.Spread() {
		return ids, nil
	}
	for _, p := range l.mu.state.existing(ids) {
		if l.directLocked(p.id) {
			direct = append(direct, p.id)
		} else {
			ordered = append(ordered, p.id)
		}
	}
	return direct, ordered
}

// blockerLocked returns a large commit of a job that keeps any of some partitions from accepting batches, or nil.
func (l *Log) blockerLocked(ids []partitionID) *Commit {
	for _, id := range ids {
		if st := l.mu.state.streams[id.Stream]; st != nil && st.blocked {
			return st.transaction
		}
	}
	return nil
}

// awaitUnblockedLocked is like awaitRoomLocked, and also waits until some partitions have no blocker.
func (l *Log) awaitUnblockedLocked(ctx context.Context, ids []partitionID) error {
	for {
		err := l.awaitRoomLocked(ctx)
		blocker := l.blockerLocked(ids)
		if err != nil || blocker == nil {
			return err
		}
		if err := l.awaitLocked(ctx, blocker); err != nil {
			return err
		}
	}
}
