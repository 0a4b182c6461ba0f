package database

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/weirflow/weir/database/internal/metadata"
)

// lockMode is what the lock of a table permits. Each mode includes those before it.
type lockMode uint8

const (
	// insertLock conflicts only with exclusiveLock. The commit finds the insertions that have the same key.
	insertLock lockMode = iota + 1
	// updateLock also conflicts with itself. It is needed to retract rows.
	updateLock
	// exclusiveLock conflicts with every mode. It is needed for a definition that all rows must satisfy.
	exclusiveLock
)

func (m lockMode) conflicts(other lockMode) bool {
	return max(m, other) == exclusiveLock || min(m, other) == updateLock
}

// lockTable has the locks of the transactions that change tables.
type lockTable struct {
	mu      sync.Mutex
	tables  map[metadata.ID]*tableLock
	waiting map[*transaction]*lockRequest
}

type tableLock struct {
	holders map[*transaction]lockMode
	// updater is the holder whose mode is above insertLock, or nil.
	updater *transaction
	queue   []*lockRequest
}

type lockRequest struct {
	lock    *tableLock
	txn     *transaction
	mode    lockMode
	granted chan struct{}
}

// blockers yields the transactions that a request must wait for, some of them twice. A holder does not wait for the queue, which may be
// waiting for it.
func (r *lockRequest) blockers() iter.Seq[*transaction] {
	return func(yield func(*transaction) bool) {
		l := r.lock
		if r.mode == exclusiveLock {
			for holder := range l.holders {
				if holder != r.txn && !yield(holder) {
					return
				}
			}
		} else if u := l.updater; u != nil && u != r.txn && r.mode.conflicts(l.holders[u]) && !yield(u) {
			return
		}
		if l.holders[r.txn] != 0 {
			return
		}
		for _, earlier := range l.queue {
			if earlier == r || r.mode.conflicts(earlier.mode) && !yield(earlier.txn) {
				return
			}
		}
	}
}

// grant reports whether the transaction now holds the lock.
func (r *lockRequest) grant() bool {
	for range r.blockers() {
		return false
	}
	r.lock.holders[r.txn] = r.mode
	if r.mode > insertLock {
		r.lock.updater = r.txn
	}
	return true
}

// acquire waits until a transaction holds the lock of a table in a higher mode than before. Conflicting requests are granted in order.
func (t *lockTable) acquire(ctx context.Context, txn *transaction, table metadata.ID, mode lockMode) error {
	r, err := t.request(txn, table, mode)
	if r == nil {
		return err
	}
	select {
	case <-r.granted:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting[txn] == nil { // It was granted meanwhile.
		return nil
	}
	delete(t.waiting, txn)
	r.lock.queue = slices.DeleteFunc(r.lock.queue, func(other *lockRequest) bool { return other == r })
	t.advanceLocked(table)
	return context.Cause(ctx)
}

// request returns nil if the lock is granted or refused at once.
func (t *lockTable) request(txn *transaction, table metadata.ID, mode lockMode) (*lockRequest, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tables == nil {
		t.tables = map[metadata.ID]*tableLock{}
		t.waiting = map[*transaction]*lockRequest{}
	}
	if t.tables[table] == nil {
		t.tables[table] = &tableLock{holders: map[*transaction]lockMode{}}
	}
	r := &lockRequest{lock: t.tables[table], txn: txn, mode: mode}
	if r.grant() {
		return nil, nil
	}
	// A transaction that is granted a lock is not waiting, so a cycle can only be closed by a request, of a transaction that holds a lock.
	if len(txn.locked) > 0 && t.waitsForLocked(r, txn, map[*transaction]bool{}) {
		return nil, Errorf("40P01", "deadlock detected").WithHint("run the transaction again, and change tables in the same order everywhere")
	}
	r.granted, r.lock.queue, t.waiting[txn] = make(chan struct{}), append(r.lock.queue, r), r
	return r, nil
}

// waitsForLocked reports whether a request waits for a transaction, directly or not.
func (t *lockTable) waitsForLocked(r *lockRequest, txn *transaction, seen map[*transaction]bool) bool {
	for blocker := range r.blockers() {
		if blocker == txn {
			return true
		} else if next := t.waiting[blocker]; next != nil && !seen[blocker] {
			seen[blocker] = true
			if t.waitsForLocked(next, txn, seen) {
				return true
			}
		}
	}
	return false
}

// blockers returns the sorted process IDs of the connections for which a connection waits.
func (t *lockTable) blockers(processID int32) (ids []int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for txn, r := range t.waiting {
		if txn.processID == processID {
			for blocker := range r.blockers() {
				ids = append(ids, blocker.processID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// release releases all locks of a transaction.
func (t *lockTable) release(txn *transaction) {
	if len(txn.locked) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for table := range txn.locked {
		l := t.tables[table]
		delete(l.holders, txn)
		if l.updater == txn {
			l.updater = nil
		}
		t.advanceLocked(table)
	}
	txn.locked = nil
}

// advanceLocked grants the requests for a table that need not wait any longer.
func (t *lockTable) advanceLocked(table metadata.ID) {
	l := t.tables[table]
	for i := 0; i < len(l.queue); {
		if r := l.queue[i]; r.grant() {
			l.queue = slices.Delete(l.queue, i, i+1)
			delete(t.waiting, r.txn)
			close(r.granted)
		} else {
			i++
		}
	}
	if len(l.holders) == 0 {
		delete(t.tables, table)
	}
}
