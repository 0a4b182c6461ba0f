package streamlog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/tenant"
)

// MaxTxnTimeout is the longest timeout that a producer may choose for its transactions.
const MaxTxnTimeout = time.Hour

// InitProducer makes the caller the owner of a transactional id, fences the previous one and aborts its transaction.
func (l *Log) InitProducer(ctx context.Context, by TxnProducer, timeout time.Duration) (ProducerEpoch, error) {
	return l.changeTxn(ctx, by.Name, func(now int64) (*txn, error) {
		return l.mu.txns.initialise(by, timeout.Milliseconds(), now, rand.Int64())
	})
}

// AddToTxn begins a transaction unless one is open, and lets it write to some partitions.
func (l *Log) AddToTxn(ctx context.Context, by TxnProducer, partitions []Partition) error {
	_, err := l.changeTxn(ctx, by.Name, func(now int64) (*txn, error) {
		var ids []partitionID
		for _, name := range partitions {
			_, p, err := l.mu.state.lookup(name)
			if err != nil {
				return nil, err
			}
			ids = append(ids, p.id)
		}
		return l.mu.txns.extend(by, true, ids, nil, now)
	})
	return err
}

// CommitOffsetsInTxn is like [Log.CommitOffsets], but the offsets take effect when the transaction commits.
func (l *Log) CommitOffsetsInTxn(ctx context.Context, by TxnProducer, group string, offsets map[Partition]Offset, fence func() error) error {
	_, err := l.changeTxn(ctx, by.Name, func(now int64) (*txn, error) {
		change, err := l.planOffsetsLocked(ctx, group, offsets, fence, false)
		if err != nil {
			return nil, err
		}
		return l.mu.txns.extend(by, by.Version2, nil, []offsetsChange{change}, now)
	})
	return err
}

// EndTxn commits or aborts a transaction, atomically in all its partitions. It returns the epoch for the next one, when
// all shards have stored their markers.
func (l *Log) EndTxn(ctx context.Context, by TxnProducer, outcome TxnState) (ProducerEpoch, error) {
	if strings.HasPrefix(by.Name, jobTxnPrefix) {
		if err := l.awaitJobCommits(ctx); err != nil {
			return NoEpoch, err
		}
	}
	return l.changeTxn(ctx, by.Name, func(now int64) (*txn, error) { return l.mu.txns.end(by, outcome, now, rand.Int64()) })
}

// changeTxn commits the command that decide returns, and returns the resulting owner of the id. A request without a command
// waits too, because it may repeat one that is in flight.
func (l *Log) changeTxn(ctx context.Context, name string, decide func(now int64) (*txn, error)) (ProducerEpoch, error) {
	if l.Shard() != Root {
		return NoEpoch, errNotRoot
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitTxnEndLocked(ctx, name); err != nil { // A new root has to collect the last confirmations again.
		return NoEpoch, err
	}
	if err := l.awaitTxnPartitionsLocked(ctx, name); err != nil {
		return NoEpoch, err
	}
	c, err := decide(l.appendTimeLocked())
	if err == nil {
		err = l.admitTxnLocked(ctx, c)
	}
	if err != nil {
		return NoEpoch, err
	}
	l.queueTxnLocked(c)
	owner := l.mu.txns.all[name].Status.Producer
	if err := l.awaitLocked(ctx, l.requestCommitLocked()); err != nil {
		return owner, err
	}
	if err := l.awaitTxnEndLocked(ctx, name); err != nil {
		return NoEpoch, err
	}
	return owner, nil
}

// awaitTxnPartitionsLocked is like awaitRoomLocked, and also waits until the root can write its markers of a transaction.
func (l *Log) awaitTxnPartitionsLocked(ctx context.Context, name string) error {
	for {
		err := l.awaitRoomLocked(ctx)
		t := l.mu.txns.ongoing[name]
		if err != nil || t == nil {
			return err
		}
		switch blocker := l.blockerLocked(t.Partitions); {
		case blocker != nil:
			err = l.awaitLocked(ctx, blocker)
		case l.isCatchingUpLocked(t.Partitions):
			err = l.awaitProgressLocked(ctx)
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// admitTxnLocked charges a command, which may be nil, to the request's token. A transaction can always end.
func (l *Log) admitTxnLocked(ctx context.Context, c *txn) error {
	if c == nil {
		return nil
	}
	if c.Status.State == TxnOngoing && l.isEndingLocked(c.Name) {
		return stillEnding(c.Name)
	}
	if err := l.admitOrdersLocked(c.Partitions); err != nil {
		return err
	}
	all := &l.mu.state.ledgers
	token := tenant.FromContext(ctx)
	if l.mu.txns.all[c.Name] == nil {
		if err := all.txnIDs.Admit(l.txnIDsLimit(), token, tenant.Cost(c.Name, txnIDCost)); err != nil {
			return fmt.Errorf("%w: %w; reuse transactional ids instead of creating new ones", ErrUnavailable, err)
		}
	}
	if err := all.openTxns.Admit(l.openTxnsLimit(), token, all.openTxns.Growth(c.Name, c.contentBytes())); err != nil {
		return fmt.Errorf("%w: %w; end transactions sooner", ErrUnavailable, err)
	}
	l.claimLocked(ctx, txnOwners, c.Name)
	return nil
}

// txnEnding describes the markers of a transaction.
type txnEnding struct {
	Producer ProducerEpoch `msgpack:"producer"`
	Commit   bool          `msgpack:"commit,omitempty"`
}

// queueTxnLocked queues a command, unless it is nil, with its orders, and with the root's markers of the transaction that it ends.
func (l *Log) queueTxnLocked(c *txn) {
	if c == nil {
		return
	}
	if t := l.mu.txns.ongoing[c.Name]; t != nil && c.Status.State != TxnOngoing {
		end := txnEnding{t.Status.Producer, c.Status.State == TxnCommitted}
		if c.Status.Producer != t.Status.Producer {
			end.Producer.Epoch++ // The marker fences the producer in its partition.
		}
		direct, ordered := l.divideDirectLocked(t.Partitions)
		l.queueMarkersLocked(end, direct)
		if len(ordered) > 0 {
			l.orderLocked(&order{Txn: &txnOrder{End: &end}}, endTxnTag(c.Name), ordered)
		}
	}
	l.orderOpenLocked(admission{c.Name, c.Status.Producer}, c.Partitions)
	l.mu.txns.apply(c)
	l.queueLocked(&command{Txn: c})
	signal(l.txnChanged)
}

func (l *Log) queueMarkersLocked(end txnEnding, ids []partitionID) {
	now := l.appendTimeLocked()
	marker := batch.TransactionMarker(end.Producer.ID, end.Producer.Epoch, end.Commit, now)
	for _, id := range ids {
		if p := l.mu.state.partition(id); p != nil {
			op := p.nextAppend(marker, noTimestamp, p.staging.clock(now))
			op.kind = kindAbort
			if end.Commit {
				op.kind = kindCommit
			}
			l.enqueueLocked(policy{}, p, op, marker)
		}
	}
}

// joinTxnLocked verifies that a transactional batch belongs to an open transaction. It returns the command that must precede
// the batch, or nil.
func (l *Log) joinTxnLocked(ctx context.Context, by TxnProducer, p *partition, op appendOp) (c *txn, err error) {
	by.ProducerEpoch = ProducerEpoch{op.producer.ID, op.producer.Epoch}
	if l.Shard() == Root {
		c, err = l.mu.txns.extend(by, by.Version2, []partitionID{p.id}, nil, l.appendTimeLocked())
	} else if !p.admits(by) {
		err = errNotAdmitted
	}
	if err != nil {
		return nil, err
	}
	// At the limit, only the partitions with more than their part of the aborted transactions wait.
	s := l.mu.state
	if limit := l.o.testing.maxAborted; s.aborted >= 2*limit || s.aborted >= limit && len(p.txns.Aborted)*s.partitions >= limit {
		return nil, fmt.Errorf("%w: it must first delete the records of %d aborted transactions", ErrUnavailable, s.aborted)
	}
	return c, l.admitTxnLocked(ctx, c)
}

// runTxnTimeouts looks for expired transactions once a second, while any are open.
func (l *Log) runTxnTimeouts(ctx context.Context) {
	for open := true; ctx.Err() == nil; {
		if !open {
			select {
			case <-l.txnChanged:
			case <-ctx.Done():
			}
		}
		if retry.Sleep(ctx, time.Second) == nil {
			open = l.abortExpired()
		}
	}
}

// abortExpired reports whether any transactions remain open. It raises the epoch of those that it aborts, so that their
// producers cannot commit the rest of their records.
func (l *Log) abortExpired() (open bool) {
	var names []string
	l.inspect(func(*state) {
		now := l.appendTimeLocked()
		for name, t := range l.mu.txns.ongoing {
			// A transaction seems to begin in the future if the clock of the previous leader was ahead.
			t.Status.Since = min(t.Status.Since, now)
			if now-t.Status.Since > t.Status.TimeoutMillis && l.blockerLocked(t.Partitions) == nil && l.mu.pending.Size() < maxEntry {
				c, _ := l.mu.txns.end(TxnProducer{name, t.Status.Producer, true}, TxnAborted, now, rand.Int64()) // its owner may always abort
				l.queueTxnLocked(c)
				names = append(names, name)
			}
		}
		open = len(l.mu.txns.ongoing) > 0
	})
	slices.Sort(names)
	if names != nil {
		l.o.Log.Warn("aborting transactions that have exceeded transaction.timeout.ms", "count", len(names), "first", names[0])
	}
	return open
}
