package database

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// eagerRedials is the time after a change of the primary during which a standby dials often.
	eagerRedials = 5 * time.Second
	// sweepInterval is how often a standby looks for local block files that it no longer needs.
	sweepInterval = time.Minute
)

var (
	errNotConnected = errors.New("it has not reached a primary yet")
	errCatchingUp   = errors.New("it is catching up")
)

// followState is the state of a copy that follows the primary.
type followState struct {
	confirmations rounds
	// stop and running belong to whoever changes the role.
	stop    context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// problem is nil while the copy follows.
	problem error
	// behind is when the copy last had all that it knew of, or zero if it has that now.
	behind time.Time
}

func (u *followState) status() (lag time.Duration, problem error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.behind.IsZero() {
		lag = time.Since(u.behind)
	}
	return lag, u.problem
}

// fallBehind records that the copy may lack commits. A problem replaces the previous one.
func (u *followState) fallBehind(problem error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.problem = cmp.Or(problem, u.problem)
	if u.behind.IsZero() {
		u.behind = time.Now()
	}
}

func (u *followState) catchUp() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.problem = nil
	u.behind = time.Time{}
}

// PrimaryChanged makes a standby drop its connections, and dial again at once. The previous primary may be frozen.
func (s *Server) PrimaryChanged() {
	next := &term{}
	next.ctx, next.end = context.WithCancelCause(s.ctx)
	if previous := s.remote.Swap(next); previous != nil {
		previous.end(nil)
	}
}

// untilPrimaryChanges returns a context that also ends with [Server.PrimaryChanged].
func (s *Server) untilPrimaryChanges(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.remote.Load().ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (c *localCopy) startFollowing() {
	u := &c.upstream
	u.mu.Lock()
	u.problem = errNotConnected
	u.behind = time.Now()
	u.mu.Unlock()
	f := &standby{localCopy: c, jobs: newJobMirror(c)}
	f.ctx, u.stop = context.WithCancel(c.reader.ctx)
	u.running.Go(f.run)
	u.running.Go(f.maintain)
	u.running.Go(f.mirrorBlockFiles)
	u.running.Go(func() { f.jobs.run(f.ctx) })
}

func (c *localCopy) stopFollowing() {
	if u := &c.upstream; u.stop != nil {
		u.stop()
		u.running.Wait()
	}
}

// standby applies the commits of one database, from one primary after another. It computes nothing.
type standby struct {
	*localCopy
	ctx  context.Context
	jobs *jobMirror
	// published indicates that the latest snapshot is the state of the store.
	published bool
	// obsolete has the first epoch that was seen not to need each local block file. It belongs to maintain.
	obsolete map[string]uint64

	// These describe the current connection. asked is the round whose confirmation has been requested.
	asked             atomic.Pointer[round]
	current, received atomic.Bool
}

func (f *standby) run() {
	since := time.Now()
	var logged time.Time
	for f.awaitDirectory(f.ctx) == nil && f.ctx.Err() == nil {
		ctx, cancel := f.server.untilPrimaryChanges(f.ctx)
		err := f.follow(ctx)
		f.upstream.fallBehind(err)
		if f.current.Swap(false) {
			since = time.Now()
		}
		pause := 20 * time.Millisecond
		if time.Since(since) > eagerRedials && ctx.Err() == nil {
			pause = 500 * time.Millisecond
			if time.Since(logged) > time.Minute {
				f.log.Warn("the standby cannot follow the primary, and keeps trying", "err", err)
				logged = time.Now()
			}
		}
		if retry.Sleep(ctx, pause) != nil {
			since = time.Now()
		}
		cancel()
	}
}

// dial returns a link that is closed when ctx ends.
func (c *localCopy) dial(ctx context.Context, flush bool) (standbyLink, error) {
	conn, err := c.server.o.DialPrimary(ctx)
	if err != nil {
		return standbyLink{}, err
	}
	link := newStandbyLink(conn)
	context.AfterFunc(ctx, link.hangUp)
	return link, link.send(&hello{Version: standbyProtocol, Database: c.id, Flush: flush})
}

// follow uses one connection until it fails.
func (f *standby) follow(ctx context.Context) error {
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error {
		link, err := f.dial(ctx, false)
		if err != nil {
			return err
		}
		f.jobs.reset()
		both.Go(func() error { return f.send(ctx, link) })
		return f.receive(link)
	})
	err := both.Wait()
	f.asked.Swap(nil).finish(nil)
	return err
}

// send requests confirmations, and reports the progress. It sends nothing while the database is idle.
func (f *standby) send(ctx context.Context, link standbyLink) error {
	reports := time.NewTicker(cmp.Or(f.server.o.testing.reportInterval, maintenanceInterval))
	defer reports.Stop()
	var reported progress
	for due := false; ctx.Err() == nil; {
		var m standbyMessage
		if f.asked.Load() == nil {
			r := f.upstream.confirmations.take()
			f.asked.Store(r)
			m.Confirm = r != nil
		}
		if due {
			now := progress{Current: f.current.Load(), Flushed: f.store.Flushed(), Fetched: f.jobs.progress()}
			if f.isLoaded() {
				now.Oldest = f.files.oldestSnapshot()
			}
			if f.received.Swap(false) || !now.Current || now != reported {
				m.Progress = &now
				reported = now
			}
		}
		if m != (standbyMessage{}) {
			if err := link.send(&m); err != nil {
				return err
			}
		}
		due = true
		select {
		case <-f.upstream.confirmations.wake:
			due = false
		case <-reports.C:
		case <-f.jobs.progressed:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

func (f *standby) receive(link standbyLink) error {
	for {
		var m primaryMessage
		if err := link.receive(&m); err != nil {
			return err
		} else if m.Error != nil {
			return m.Error
		}
		for _, step := range m.Steps {
			if err := f.apply(step); err != nil {
				return err
			}
		}
		if m.Checkpoints > 0 {
			f.jobs.request(m.Checkpoints, m.Jobs)
		}
		if m.Confirmation != nil {
			f.reader.noteFailures(m.Confirmation.Failing)
			f.asked.Swap(nil).finish(m.Confirmation)
			signal(f.upstream.confirmations.wake)
		}
	}
}

// apply publishes the snapshot after a step. A change of the primary does not interrupt it, because the storage stays the same.
func (f *standby) apply(step storage.Step) error {
	f.received.Store(true)
	if f.current.Load() {
		f.upstream.fallBehind(nil)
	} else {
		f.upstream.fallBehind(errCatchingUp)
	}
	continues := f.published && f.store.Continues(step)
	f.published = false
	if current, err := f.store.Follow(f.ctx, step); !current {
		return err
	}
	var next *snapshot
	var err error
	if continues {
		next, err = f.loadAfter(step.Operations)
	} else {
		next, _, err = f.load()
	}
	if err != nil {
		return err
	}
	previous := f.peek()
	f.publish(next)
	f.published = true
	f.current.Store(true)
	if previous == nil || previous.catalog != next.catalog {
		signal(f.jobs.wake)
		if f.id == firstDatabase {
			f.server.reconcileDatabases()
		}
	}
	f.upstream.catchUp()
	return nil
}

// maintain frees local space, and ends the sessions of a standby that stays cut off, whose subscriptions would seem idle.
func (f *standby) maintain() {
	var sweptAt time.Time
	var sweptEpoch uint64
	for retry.Sleep(f.ctx, cmp.Or(f.server.o.testing.reportInterval, maintenanceInterval)) == nil {
		if lag, problem := f.upstream.status(); problem != nil && lag > f.server.patience() {
			f.server.sessions.terminate(errNoPrimary, func(d *database) bool { return d == f.reader })
		}
		if !f.isLoaded() {
			continue
		}
		err := f.store.CloseRetired()
		oldest := f.files.oldestSnapshot()
		if oldest != sweptEpoch && time.Since(sweptAt) > cmp.Or(f.server.o.testing.reportInterval, sweepInterval) {
			sweptAt = time.Now()
			sweptEpoch = oldest
			err = errors.Join(err, f.sweepLocalFiles())
		}
		if err != nil {
			f.log.Warn("maintaining the local copy of the database", "err", err)
		}
	}
}

// flushPrimary runs FLUSH for a session of the reader. Its next statement waits for the result.
func (c *localCopy) flushPrimary(ctx context.Context) error {
	for {
		if err := c.confirm(ctx); err != nil {
			return err
		}
		var err error
		if d := c.primary(); d != nil {
			err = d.flush(ctx)
		} else {
			err = c.requestFlush(ctx)
		}
		if e, ok := errors.AsType[*Error](err); err == nil || ok && e.Severity != "FATAL" {
			return err
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func (c *localCopy) requestFlush(ctx context.Context) error {
	if c.server.o.DialPrimary == nil {
		return errClosed
	}
	ctx, cancel := c.server.untilPrimaryChanges(ctx)
	defer cancel()
	link, err := c.dial(ctx, true)
	if err != nil {
		return err
	}
	var m primaryMessage
	if err := link.receive(&m); err != nil || m.Error == nil {
		return err
	}
	return m.Error
}
