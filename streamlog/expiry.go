package streamlog

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/streamlog/tenant"
)

// How long idle entries are kept if their token has used half of its share. That is still longer than clients retry by
// default. Offsets never expire early, because their group would skip or repeat records.
const (
	crowdedProducerExpiry = 15 * time.Minute
	crowdedTxnExpiry      = time.Hour
)

const (
	// groupActivity has a time for each group with offsets, after which it has had no members and no commits.
	groupActivity Namespace = "activity of groups"
	// producerCutoffs has, by token, a time that replaces that of the command ExpireProducers in the same entry.
	producerCutoffs Namespace = "expiry of producers"

	// offsetsExpiryKey is the property with the default of [Limits.OffsetsExpiry]. Only a new log receives it.
	offsetsExpiryKey     = "offsets.retention.ms"
	defaultOffsetsExpiry = 7 * 24 * time.Hour
)

// loadClients initialises what the log keeps ahead of its state. No other goroutine uses the log yet.
func (l *Log) loadClients() {
	s := l.mu.state
	l.mu.txns = newTxnTable()
	for _, c := range s.txns.commands() {
		l.mu.txns.apply(c)
	}
	l.mu.activeUntil = map[string]int64{}
	for group := range s.values[groupActivity] {
		l.mu.activeUntil[group] = s.number(groupActivity, group)
	}
	l.o.Limits.OffsetsExpiry = cmp.Or(l.o.Limits.OffsetsExpiry, time.Duration(s.number(properties, offsetsExpiryKey))*time.Millisecond, -1)
}

// hasRoomLocked reports whether expiry may queue a command. The next run does what remains.
func (l *Log) hasRoomLocked() bool { return l.mu.failure == nil && l.mu.pending.Size() < maxEntry }

// activityLease is how far ahead the activity of a group is recorded, so that few commits need to record it.
func (l *Log) activityLease() time.Duration {
	if l.o.Limits.OffsetsExpiry < 0 {
		return time.Hour
	}
	return min(l.o.Limits.OffsetsExpiry/8, time.Hour)
}

// OffsetsCheckInterval is how often the group coordinator must call [Log.ExpireOffsets].
func (l *Log) OffsetsCheckInterval() time.Duration { return min(l.activityLease()/4, time.Minute) }

// KeepOffsets records that a group is in use.
func (l *Log) KeepOffsets(group string) {
	l.inspect(func(s *state) {
		if s.offsets[group] != nil && l.mu.failure == nil {
			l.keepOffsetsLocked(group)
		}
	})
}

func (l *Log) keepOffsetsLocked(group string) {
	_, now := l.clock.read()
	if lease := l.activityLease().Milliseconds(); l.mu.activeUntil[group] < now+lease/2 {
		l.mu.activeUntil[group] = now + lease
		l.queueLocked(&command{Values: putNumber(groupActivity, group, now+lease)})
	}
}

// ExpireOffsets queues the deletion of the offsets of the groups that have been unused for [Limits.OffsetsExpiry]. The
// function hasMembers must not use the log.
func (l *Log) ExpireOffsets(hasMembers func(group string) bool) {
	var expired []string
	now, _ := l.clock.read()
	expiry := l.o.Limits.OffsetsExpiry
	l.inspect(func(s *state) {
		for group, offsets := range s.offsets {
			switch until := l.mu.activeUntil[group]; {
			case !l.hasRoomLocked():
				return
			case until == 0 || l.hasStagedLocked(group) || hasMembers(group):
				l.keepOffsetsLocked(group)
			case expiry > 0 && now-until > expiry.Milliseconds():
				l.queueLocked(&command{Commit: &offsetsChange{Group: group, Delete: slices.Collect(maps.Keys(offsets))}})
				expired = append(expired, group)
			}
		}
	})
	if expired != nil {
		l.o.Log.Info("deleting the offsets of groups that have been unused for streams.expiry.offsets",
			"count", len(expired), "first", expired[:min(len(expired), 20)])
	}
}

func (l *Log) hasStagedLocked(group string) bool {
	return l.mu.txns.staged[group] != nil || l.mu.state.txns.staged[group] != nil
}

// expireClients forgets idle producers and transactional ids, and the owners of what has been deleted.
func (l *Log) expireClients(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return err
	}
	now, _ := l.clock.read()
	before := l.mu.pending.Size()
	l.expireProducersLocked(now)
	l.expireTxnIDsLocked(now)
	l.forgetOwnersLocked()
	if l.mu.pending.Size() == before {
		return nil
	}
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

func (l *Log) forgetOwnersLocked() {
	s := l.mu.state
	for _, owners := range []Namespace{groupOwners, producerOwners, txnOwners} {
		for key := range s.ledgers.of(owners).Empty() {
			if l.hasRoomLocked() && (owners != groupOwners || !l.hasStagedLocked(key)) {
				l.queueValueLocked(owners, key, "")
			}
		}
	}
	for group := range s.values[groupActivity] {
		if s.offsets[group] == nil && !l.hasStagedLocked(group) && l.hasRoomLocked() {
			delete(l.mu.activeUntil, group)
			l.queueValueLocked(groupActivity, group, "")
		}
	}
}

// expireTxnIDsLocked deletes the oldest ids first, so that a crowded token keeps those that it has used last.
func (l *Log) expireTxnIDsLocked(now int64) {
	ledger := &l.mu.state.ledgers.txnIDs
	excess := map[string]int64{}
	for token := range ledger.ByToken {
		excess[token] = ledger.Excess(l.txnIDsLimit(), token)
	}
	expires := func(t *txn) bool {
		idle := now - t.Status.Since
		return idle > l.o.Limits.TxnIDExpiry.Milliseconds() || idle > crowdedTxnExpiry.Milliseconds() && excess[ledger.Owner(t.Name)] > 0
	}
	var candidates []*txn
	for _, t := range l.mu.txns.all {
		if t.Status.State != TxnOngoing && expires(t) {
			candidates = append(candidates, t)
		}
	}
	slices.SortFunc(candidates, func(a, b *txn) int { return cmp.Compare(a.Status.Since, b.Status.Since) })
	for _, t := range candidates {
		if expires(t) && l.hasRoomLocked() {
			excess[ledger.Owner(t.Name)] -= tenant.Cost(t.Name, txnIDCost)
			l.queueTxnLocked(&txn{Name: t.Name})
		}
	}
}

func (l *Log) expireProducersLocked(now int64) {
	s := l.mu.state
	cutoff := now - l.o.Limits.ProducerExpiry.Milliseconds()
	crowded := map[string]int64{}
	used := l.producersUsedLocked()
	for token := range s.ledgers.producers.ByToken {
		if used.Excess(l.producersLimit(), token) > 0 {
			crowded[token] = now - crowdedProducerExpiry.Milliseconds()
		}
	}
	found := false
	s.idleProducers(cutoff, crowded, func(*partition, int64) { found = true })
	if !found {
		return
	}
	for token, t := range crowded {
		l.queueValueLocked(producerCutoffs, token, strconv.FormatInt(t, 10))
	}
	l.queueLocked(&command{ExpireProducers: cutoff})
	for token := range crowded {
		l.queueValueLocked(producerCutoffs, token, "")
	}
}

// idleProducers visits the producers that have not written to a partition since the cutoff, or since that of their token.
func (s *state) idleProducers(cutoff int64, byToken map[string]int64, visit func(p *partition, id int64)) {
	latest := slices.Max(append(slices.Collect(maps.Values(byToken)), cutoff))
	for p := range s.streamPartitions() {
		for id, known := range p.Producers {
			t := known.latest().AppendTime
			if t < latest && p.txns.openIndex(id) < 0 && (t < cutoff || t < byToken[s.ledgers.producers.Owner(producerKey(id))]) {
				visit(p, id)
			}
		}
	}
}

func (s *state) expireProducers(cutoff int64) {
	byToken := map[string]int64{}
	for token := range s.values[producerCutoffs] {
		byToken[token] = s.number(producerCutoffs, token)
	}
	s.idleProducers(cutoff, byToken, func(p *partition, id int64) {
		delete(p.Producers, id)
		s.ledgers.producers.Grow(producerKey(id), -producerCost)
	})
}
