package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A shard other than the root accepts a transactional batch only between the orders open and end of its transaction. Asking the
// root whether the transaction is open would not do: the answer may arrive after the marker, and the batch would then begin
// a transaction that nobody ends (KIP-890). The orders share a queue, so every open has an end behind it.

// ErrTxnEnding means that a transaction has been decided, and that a shard has yet to store its markers. The request may be repeated.
var ErrTxnEnding = errors.New("the transaction is still ending")

// errNotAdmitted means that a partition has no order open for a transaction.
var errNotAdmitted = fmt.Errorf("%w: the coordinator has not added the partition to the transaction; try again", ErrUnavailable)

const (
	// joinTimeout bounds the wait for an order open, and joinInterval is how often the shard asks for it.
	joinTimeout  = 5 * time.Second
	joinInterval = time.Second
)

func openTxnTag(name string) string { return "open txn " + name }
func endTxnTag(name string) string  { return "end txn " + name }

// admits takes the markers in flight into account.
func (p *partition) admits(by TxnProducer) bool {
	a, ok := p.staging.admitted[by.ID]
	return ok && a == admission{by.Name, by.ProducerEpoch} &&
		!slices.ContainsFunc(p.inFlight, func(op appendOp) bool { return op.isMarker() && op.producer.ID == by.ID })
}

// JoinTxn prepares for [Log.AppendInTxn] in several partitions, each of which might otherwise wait for the root in turn. The
// appends report any error.
func (l *Log) JoinTxn(ctx context.Context, by TxnProducer, partitions []Partition) {
	if l.Shard() != Root {
		_ = l.awaitAdmission(ctx, by, partitions)
	}
}

// awaitAdmission returns nil when those of the partitions that this shard leads admit a transaction.
func (l *Log) awaitAdmission(ctx context.Context, by TxnProducer, partitions []Partition) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var asked time.Time
	for {
		redefined := l.Redefined() // a partition may move away
		missing, opened := l.unadmitted(by, partitions)
		if len(missing) == 0 {
			return nil
		}
		if time.Since(asked) >= joinInterval {
			_, err := joinMethod.Call(ctx, l, Root, joinRequest{by, missing, !asked.IsZero()})
			if errors.Is(asInterruption(err), errInterrupted) {
				return errNotAdmitted
			} else if err != nil {
				return err
			}
			asked = time.Now()
		}
		select {
		case <-opened:
		case <-redefined:
		case <-time.After(joinInterval - time.Since(asked)):
		case <-l.Closed():
			return ErrClosed
		case <-ctx.Done():
			return errNotAdmitted
		}
	}
}

// unadmitted also returns a channel that the next order open closes.
func (l *Log) unadmitted(by TxnProducer, partitions []Partition) (missing []partitionID, opened <-chan struct{}) {
	l.inspect(func(s *state) {
		opened = l.mu.staging.opened
		for _, name := range partitions {
			if _, p, err := s.lookupLed(name); err == nil && !p.admits(by) {
				missing = append(missing, p.id)
			}
		}
	})
	return missing, opened
}

// joinMethod asks the root for an order open. The answer itself admits nothing.
const joinMethod Method[joinRequest, struct{}] = "join"

type joinRequest struct {
	By         TxnProducer
	Partitions []partitionID
	// Again asks for an order even if one seems to be on its way.
	Again bool
}

func (l *Log) join(ctx context.Context, q joinRequest) (struct{}, error) {
	_, err := l.changeTxn(ctx, q.By.Name, func(now int64) (*txn, error) {
		if len(l.mu.state.existing(q.Partitions)) < len(q.Partitions) {
			return nil, fmt.Errorf("%w: the stream has been deleted", ErrNotFound)
		}
		c, err := l.mu.txns.extend(q.By, q.By.Version2, q.Partitions, nil, now)
		if err != nil || !q.Again && l.hasOrdersLocked(openTxnTag(q.By.Name)) {
			return c, err
		}
		// A partition has had no order if the root was leading it when it was added.
		known := slices.DeleteFunc(slices.Clone(q.Partitions), func(id partitionID) bool {
			_, found := l.mu.txns.all[q.By.Name].find(id)
			return !found
		})
		if err := l.admitOrdersLocked(known); err != nil {
			return nil, err
		}
		l.orderOpenLocked(admission{q.By.Name, q.By.ProducerEpoch}, known)
		return c, nil
	})
	if err != nil { // A refusal ends the producer, which may have its epoch or its transaction from a later root.
		err = cmp.Or(l.confirmLeader(ctx), err)
	}
	return struct{}{}, err
}

// orderOpenLocked admits an open transaction to some of its partitions.
func (l *Log) orderOpenLocked(a admission, ids []partitionID) {
	if ordered := slices.DeleteFunc(slices.Clone(ids), l.staysInRootLocked); len(ordered) > 0 {
		l.orderLocked(&order{Txn: &txnOrder{Open: &a}}, openTxnTag(a.Name), ordered)
	}
}

func (l *Log) admitToPartitionsLocked(a admission, ids []partitionID) {
	if l.Shard() == Root {
		return
	}
	l.queueLocked(&command{Staging: &stagingChange{Admit: &admissionChange{a, ids}}})
	l.mu.pending.applied = append(l.mu.pending.applied, func(*state) {
		close(l.mu.staging.opened)
		l.mu.staging.opened = make(chan struct{})
	})
}

// isEndingLocked reports whether a shard has yet to confirm the end of the latest transaction of an id.
func (l *Log) isEndingLocked(name string) bool {
	return l.Spread() && l.hasOrdersLocked(endTxnTag(name))
}

func stillEnding(name string) error {
	return fmt.Errorf("%w: a broker has not yet stored the outcome for %.100q; try again", ErrTxnEnding, name)
}

// awaitTxnEndLocked returns nil when all markers of an id are visible. With protocol version 1 the next transaction has the
// same epoch, so it would otherwise write under the old admission, and be ended by the old marker.
func (l *Log) awaitTxnEndLocked(ctx context.Context, name string) error {
	if !l.isEndingLocked(name) {
		return nil
	}
	err := l.awaitOrdersBrieflyLocked(ctx, endTxnTag(name))
	if errors.Is(err, context.DeadlineExceeded) {
		return stillEnding(name)
	}
	return err
}
