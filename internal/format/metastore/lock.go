package metastore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

var (
	lock      = method{"lock", []Kind{errTransaction, errTransaction}, false}
	checkLock = method{"check_lock", []Kind{errTransaction, errTransaction, ErrNoLock}, true}
	heartbeat = method{"heartbeat", []Kind{ErrNoLock, errTransaction, errTransaction}, true}
	unlock    = method{"unlock", []Kind{ErrNoLock, errTransaction}, true}
	showLocks = method{"show_locks", nil, true}
)

// The values of the enums LockType, LockLevel and LockState.
const (
	exclusive, tableLevel int32 = 3, 2
	acquired, waiting     int32 = 1, 2
)

const (
	firstLockPoll, lastLockPoll = 20 * time.Millisecond, 2 * time.Second
	// unlockTimeout limits the release of a lock, which continues after its caller's context has ended.
	unlockTimeout = 10 * time.Second
)

// Lock is an exclusive lock on a table. The server releases it after metastore.txn.timeout without a heartbeat.
type Lock struct {
	c  *Client
	id int64
}

// Lock locks a table as Iceberg's HiveCatalog does, and waits at most for the given time.
func (c *Client) Lock(ctx context.Context, database, name string, patience time.Duration) (*Lock, error) {
	host, _ := os.Hostname() // It is only displayed.
	agent := "Weir-" + rand.Text()
	component := Struct{1: exclusive, 2: tableLevel, 3: database, 4: name}
	result, err := c.call(ctx, lock, Struct{1: Struct{1: ListOf(component), 3: User(), 4: host, 5: agent}})
	if err != nil {
		c.releaseUnknown(ctx, database, name, agent)
		return nil, err
	}
	l := &Lock{c, Field[int64](Field[Struct](result, 0), 1)}
	if err := l.await(ctx, result, patience); err != nil {
		l.Release(ctx)
		return nil, fmt.Errorf("locking the table %s.%s: %w", database, name, err)
	}
	return l, nil
}

// await polls until the lock is acquired. Each poll is also a heartbeat.
func (l *Lock) await(ctx context.Context, result Struct, patience time.Duration) (err error) {
	deadline := time.Now().Add(patience)
	backoff := retry.Backoff{Min: firstLockPoll, Max: lastLockPoll}
	for err == nil {
		switch state := Field[int32](Field[Struct](result, 0), 2); {
		case state == acquired:
			return nil
		case state != waiting:
			return fmt.Errorf("the Hive Metastore %s has refused the lock, with the state %d", l.c.Config, state)
		case time.Now().After(deadline):
			return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: fmt.Errorf("another writer has held its lock for %v; "+
				"find it with SHOW LOCKS in Hive, and check that the metastore's housekeeping threads remove expired locks", patience)}
		}
		if backoff.Wait(ctx) != nil {
			return ctx.Err()
		}
		result, err = l.c.call(ctx, checkLock, Struct{1: Struct{1: l.id}})
	}
	return err
}

// releaseUnknown releases the lock that a request may have created although its response was lost.
func (c *Client) releaseUnknown(ctx context.Context, database, name, agent string) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	result, _ := c.call(limited, showLocks, Struct{1: Struct{1: database, 2: name}}) // Otherwise the lock expires.
	for _, held := range Items[Struct](Field[Struct](result, 0), 1) {
		if Field[string](held, 13) == agent {
			(&Lock{c, Field[int64](held, 1)}).Release(ctx)
		}
	}
}

// Renew returns an error unless the lock is still held, and restarts its timeout.
func (l *Lock) Renew(ctx context.Context) error {
	_, err := l.c.call(ctx, heartbeat, Struct{1: Struct{1: l.id}})
	if errors.Is(err, ErrNoLock) {
		return fmt.Errorf("the lock on the table has expired: %w", err)
	}
	return err
}

// Release releases the lock, even if ctx has ended. If that fails, the lock expires.
func (l *Lock) Release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	_, _ = l.c.call(ctx, unlock, Struct{1: Struct{1: l.id}})
}
