package database

import (
	"context"
	"sync"

	"github.com/weirflow/weir/sql/internal/metadata"
)

// lockTable has the locks that serialize the transactions which update or delete rows of one table.
type lockTable struct {
	mu      sync.Mutex
	tables  map[metadata.ID]*tableLock
	waiting map[*transaction]*tableLock
}

type tableLock struct {
	holder *transaction
	queue  []*lockWaiter
}

type lockWaiter struct {
	txn     *transaction
	granted chan struct{}
}

// acquire waits until a transaction holds the lock of a table. Locks are granted in the order of the requests.
func (t *lockTable) acquire(ctx context.Context, txn *transaction, table metadata.ID) error {
	waiter, err := t.request(txn, table)
	if waiter == nil {
		return err
	}
	select {
	case <-waiter.granted:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.tables[table]; l.holder == txn {
		t.releaseLocked(table)
	}
	delete(t.waiting, txn) // This withdraws it from the queue.
	waiter.txn = nil
	return context.Cause(ctx)
}

// request returns a nil waiter if the lock is granted or refused at once.
func (t *lockTable) request(txn *transaction, table metadata.ID) (*lockWaiter, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.tables[table]
	if l == nil {
		if t.tables == nil {
			t.tables, t.waiting = map[metadata.ID]*tableLock{}, map[*transaction]*tableLock{}
		}
		t.tables[table] = &tableLock{holder: txn}
		return nil, nil
	}
	// A transaction that is granted a lock is not waiting, so a cycle can only be closed by a request.
	for blocker := l; blocker != nil; blocker = t.waiting[blocker.holder] {
		if blocker.holder == txn {
			return nil, Errorf("40P01", "deadlock detected").WithHint("run the transaction again, and change tables in the same order everywhere")
		}
	}
	waiter := &lockWaiter{txn, make(chan struct{})}
	l.queue, t.waiting[txn] = append(l.queue, waiter), l
	return waiter, nil
}

// blockers returns the process IDs of the holder of the lock for which a connection waits, and of those ahead of it in the queue.
func (t *lockTable) blockers(processID int32) []int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	for txn, l := range t.waiting {
		if txn.processID != processID {
			continue
		}
		ids := []int32{l.holder.processID}
		for _, waiter := range l.queue {
			if waiter.txn == txn {
				break
			} else if waiter.txn != nil {
				ids = append(ids, waiter.txn.processID)
			}
		}
		return ids
	}
	return nil
}

func (t *lockTable) release(tables []metadata.ID) {
	if len(tables) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, table := range tables {
		t.releaseLocked(table)
	}
}

func (t *lockTable) releaseLocked(table metadata.ID) {
	for l := t.tables[table]; len(l.queue) > 0; {
		next := l.queue[0]
		if l.queue = l.queue[1:]; next.txn != nil {
			l.holder = next.txn
			delete(t.waiting, next.txn)
			close(next.granted)
			return
		}
	}
	delete(t.tables, table)
}
