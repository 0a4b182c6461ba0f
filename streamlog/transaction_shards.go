package streamlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// A commit with batches for other shards has four steps, which the root drives:
//
//  1. It registers the commit, and sends those shards the order open.
//  2. Each shard stages its batches without offsets, stops the append clock of their partitions, and reports its time.
//  3. One entry of the root has the markers, the root's own batches and the orders end, with one time that no report exceeds.
//  4. Each shard appends its staged batches with that time, and lets the clock run again.
//
// Appending at once and hiding the records, as a Kafka transaction does, would save a write. However, consumers that read
// uncommitted would see aborted output, and a version could no longer be a single time.
//
// Only end discards staged batches. The root aborts an undecided commit when a shard fails or is silent, when one of its
// partitions moves, and when the root itself is opened.

// errInterrupted means that an attempt has had no effect, and that the root may repeat it.
var errInterrupted = errors.New("a partition is changing its leader")

// repeatInterrupted calls try until it is not interrupted, or for about leaderPatience.
func repeatInterrupted(ctx context.Context, try func() error) error {
	deadline := time.Now().Add(leaderPatience)
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: 250 * time.Millisecond}
	for tries := 1; ; tries++ {
		err := try()
		if !errors.Is(err, errInterrupted) {
			return err
		}
		if time.Now().After(deadline) || retry.Sleep(ctx, backoff.Limit(tries)) != nil {
			return fmt.Errorf("%w: %w; try again, and check the brokers with weir stream status", ErrUnavailable, err)
		}
	}
}

// asInterruption replaces an error that a move or a failover explains. It keeps only the text, because the outcome of the
// attempt is known even if that of a call is not.
func asInterruption(err error) error {
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w (%v)", errInterrupted, err) //nolint:errorlint // the cause must not match
	}
	return err
}

// forShards runs f for all shards at once. The first error cancels the others.
func forShards[T any](ctx context.Context, all map[Shard]T, f func(context.Context, Shard, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var calls sync.WaitGroup
	for _, shard := range slices.Sorted(maps.Keys(all)) {
		calls.Go(func() {
			if err := f(ctx, shard, all[shard]); err != nil {
				cancel(err)
			}
		})
	}
	calls.Wait()
	return context.Cause(ctx)
}

// awaitOrdersBrieflyLocked is like awaitOrdersLocked, but gives up after leaderPatience.
func (l *Log) awaitOrdersBrieflyLocked(ctx context.Context, tag string) error {
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	return l.awaitOrdersLocked(ctx, tag)
}

// commitAttempt is a transaction under one placement of its partitions.
type commitAttempt struct {
	*Transaction
	// number is 0 unless the attempt has been registered.
	number uint64
	// routes has the shard of each partition.
	routes map[partitionID]Shard
	local  localPart
	remote map[Shard]*remotePart
	// alterations is that of a mirror when its batches were divided.
	alterations int
	// endTag is that of the orders that commit the attempt.
	endTag string
}

func (t *Transaction) run(ctx context.Context) error {
	if t.log.Shard() != Root {
		return errNotRoot
	}
	return repeatInterrupted(ctx, func() error {
		a := &commitAttempt{Transaction: t, routes: map[partitionID]Shard{}, local: localPart{log: t.log, kind: t.kind}, remote: map[Shard]*remotePart{}}
		return a.try(ctx)
	})
}

func (a *commitAttempt) try(ctx context.Context) error {
	l := a.log
	if done, err := a.appendDirectly(ctx); done {
		return err
	}
	held, err := a.findUploads(ctx)
	if err != nil {
		return err
	}
	defer l.inspect(func(*state) { l.abortCommitLocked(a.number) })
	if err := a.open(ctx, held); err != nil {
		return err
	}
	if len(a.remote) > 0 {
		if err := forShards(ctx, a.remote, a.stage); err != nil {
			return asInterruption(err)
		}
	}
	err = a.decide(ctx)
	if err == nil || errors.Is(err, errUnreadable) {
		l.discardUploads(a.uploadKeys())
	}
	if err != nil || len(a.remote) == 0 {
		return err
	}
	if err := a.awaitShards(ctx); err != nil {
		// The client must not take this for an error after which nothing has been written.
		return fmt.Errorf("%w on a broker of this commit, which has been decided and will become visible (%v)", ErrClosed, err) //nolint:errorlint // see above
	}
	return nil
}

// open divides the batches among the shards, and returns when the other shards are ready to stage theirs.
func (a *commitAttempt) open(ctx context.Context, held []uploadLocation) error {
	l := a.log
	l.mu.Lock()
	defer l.mu.Unlock()
	targets, err := a.streamsLocked(ctx)
	if err != nil {
		return err
	}
	if a.kind == copiesCommit {
		if !targets[0].policy.mirrors {
			return fmt.Errorf("%w: stream %q is not a mirror, or has been promoted", ErrConflict, targets[0].Name)
		}
		a.alterations = targets[0].alterations
	}
	if err := a.divideLocked(targets, held); err != nil || len(a.remote) == 0 {
		return err
	}
	if err := l.registerCommitLocked(a); err != nil {
		return err
	}
	return asInterruption(l.awaitOrdersBrieflyLocked(ctx, openCommitTag(a.number)))
}

// divideLocked keeps the order in which batches and uploads were added.
func (a *commitAttempt) divideLocked(targets []*stream, held []uploadLocation) error {
	for _, index := range slices.Sorted(maps.Keys(a.after)) {
		if _, err := a.includeLocked(targets[0], index); err != nil {
			return err
		}
	}
	next := 0
	for i, u := range a.uploads {
		if err := a.divideBatchesLocked(targets, a.batches[next:u.after]); err != nil {
			return err
		}
		if err := a.divideUploadLocked(targets[u.write], held[i]); err != nil {
			return err
		}
		next = u.after
	}
	return a.divideBatchesLocked(targets, a.batches[next:])
}

func (a *commitAttempt) divideBatchesLocked(targets []*stream, batches []stagedBatch) error {
	for _, b := range batches {
		b.to.Stream = targets[b.write].Number
		switch shard, err := a.includeLocked(targets[b.write], b.to.Index); {
		case err != nil:
			return err
		case shard == Root:
			a.local.add(b)
		default:
			part := a.remote[shard]
			part.items = append(part.items, remoteItem{stagedBatch: b})
			part.size += int64(b.size)
			part.relayed += int64(b.size)
		}
	}
	return nil
}

// includeLocked adds a partition to the attempt, and returns its shard.
func (a *commitAttempt) includeLocked(st *stream, index int32) (Shard, error) {
	id := partitionID{st.Number, index}
	if shard, ok := a.routes[id]; ok {
		return shard, nil
	}
	if _, _, err := a.log.mu.state.lookup(Partition{st.Name, index}); err != nil {
		return Root, err
	}
	shard, moving := a.log.routeLocked(id)
	if moving {
		return Root, errInterrupted
	}
	a.routes[id] = shard
	if shard != Root {
		if a.remote[shard] == nil {
			a.remote[shard] = new(remotePart)
		}
		a.remote[shard].partitions = append(a.remote[shard].partitions, id)
	}
	return shard, nil
}

// decide returns nil when the entry that commits the attempt is durable.
func (a *commitAttempt) decide(ctx context.Context) error {
	l := a.log
	l.transactions.RLock()
	defer l.transactions.RUnlock()
	if err := a.prepareLocal(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	targets, err := a.awaitStreamsLocked(ctx)
	if err != nil {
		return err
	}
	c, err := a.planLocked(targets)
	if err != nil {
		return err
	}
	err = a.local.queueLocked(ctx, targets, c, func() error {
		if _, err := a.streamsLocked(ctx); err != nil {
			return err
		}
		return a.checkRoutesLocked()
	})
	if err != nil {
		return err
	}
	if a.number != 0 {
		a.endTag = endCommitTag(a.number, c.Markers)
		l.endCommitLocked(commitEnding{a.number, c.Time}, a.endTag, a.shards())
		for id := range a.routes { // Another commit may have been staged with an earlier report.
			l.mu.state.partition(id).staging.notBefore(c.Time)
		}
	}
	if a.kind == sinkCommit {
		ctx = context.WithoutCancel(ctx) // After an error, the markers must reveal the outcome.
	}
	a.offsets = a.local.offsets
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

func (a *commitAttempt) prepareLocal() error {
	l := a.log
	if l.isLarge(a.kind, a.local.size) {
		if len(a.uploads) == 0 { // Begin has admitted all batches.
			return nil
		}
		return l.checkRoom(a.local.size, l.store.Free())
	}
	for i := range a.local.batches {
		if err := a.local.batches[i].load(); err != nil {
			return err
		}
	}
	return nil
}

// checkRoutesLocked returns an error if a move has overtaken the attempt.
func (a *commitAttempt) checkRoutesLocked() error {
	l := a.log
	if a.number != 0 && l.mu.staging.undecided[a.number] == nil {
		return errInterrupted
	}
	for id, shard := range a.routes {
		if shard == Root && !l.directLocked(id) {
			return errInterrupted
		}
	}
	return nil
}

// planLocked checks the markers and the limits, and chooses the append time of all batches.
func (a *commitAttempt) planLocked(targets []*stream) (*publication, error) {
	l := a.log
	s := l.mu.state
	if err := a.checkRoutesLocked(); err != nil {
		return nil, err
	}
	if a.kind == copiesCommit && a.alterations != targets[0].alterations { // The stream may have accepted producers meanwhile.
		return nil, errInterrupted
	}
	c, err := a.planMarkersLocked(targets)
	if err != nil {
		return nil, err
	}
	for _, b := range a.local.batches {
		if err := l.admitStagedLocked(a.kind, b); err != nil {
			return nil, err
		}
	}
	for id, shard := range a.routes {
		p := s.partition(id)
		c.Time = p.staging.clock(c.Time)
		if shard != Root {
			c.Time = max(c.Time, a.remote[shard].stopped)
			continue
		}
		if err := s.checkEnd(p, a.after); err != nil {
			return nil, err
		}
		_, latest := p.tail()
		c.Time = max(c.Time, latest)
	}
	return c, nil
}

// admitStagedLocked applies the limits to a batch whose stream exists. A mirror accepts whatever size its source has.
func (l *Log) admitStagedLocked(kind commitKind, b stagedBatch) error {
	if kind == copiesCommit {
		return l.checkSpaceLocked()
	}
	return l.admitLocked(l.mu.state.streams[b.to.Stream], b.size)
}
