package streamlog

import (
	"context"
	"time"
)

// A deposed owner that goes on running still has the values of keys that its successor deletes. That is harmless while the
// successor has their tombstones, which it keeps for delete.retention.ms. An owner therefore returns records of a compacted
// stream only within a fraction of that time after it has confirmed its epoch.
const (
	minReadLease = 10 * time.Millisecond
	maxReadLease = time.Second
	// leaseRetry is how long a failed renewal also fails other reads, so that a request does not wait for each of its partitions.
	leaseRetry = 100 * time.Millisecond
)

// readLease is renewed only by the reads that need it.
type readLease struct {
	// confirmed is when the latest successful renewal began.
	confirmed time.Time
	// renewal is the latest one, and failed the time at which one has last failed.
	renewal *Commit
	failed  time.Time
}

func (p *policy) readLease() time.Duration {
	return max(time.Duration(min(p.tombstoneMillis/4, maxReadLease.Milliseconds()))*time.Millisecond, minReadLease)
}

// confirmWithin is like confirmLeader, but accepts a recent confirmation. Concurrent calls share a round trip.
func (l *Log) confirmWithin(age time.Duration) error {
	oldest := time.Now().Add(-age)
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := &l.mu.lease
	for lease.confirmed.Before(oldest) {
		if lease.renewal == nil || lease.renewal.Done() && time.Since(lease.failed) >= leaseRetry {
			l.renewLeaseLocked()
		}
		if err := l.awaitUnlessClosedLocked(context.WithoutCancel(l.ctx), lease.renewal); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) renewLeaseLocked() {
	lease := &l.mu.lease
	lease.renewal = &Commit{done: make(chan struct{})}
	began := time.Now()
	err := l.whileUnlocked(func() error { return l.confirmLeader(l.ctx) })
	if err == nil {
		lease.confirmed = began
	} else {
		lease.failed = time.Now()
	}
	lease.renewal.finish(err)
}
