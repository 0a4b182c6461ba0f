package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/database/internal/storage"
)

const (
	// lastCommitPatience is how long a primary that steps down waits for the commit in progress.
	lastCommitPatience = 500 * time.Millisecond
	// takeoverReplay bounds each of the two replays of a view's job after a takeover: that of its state's changelog, and that of the
	// changes since its checkpoint.
	takeoverReplay = 750 * time.Millisecond
)

var (
	errDemoted = &Error{Severity: "FATAL", Code: "57P01", Message: "the primary SQL server is moving to another agent", Hint: "connect again"}
	errDeposed = &Error{Severity: "FATAL", Code: "57P01", Message: storage.ErrFenced.Error(), Hint: "connect again"}
	errReplica = Errorf("25006", "cannot change the database in a session that reads a replica").WithHint("connect without default_transaction_read_only")
	errStandby = &Error{Severity: "FATAL", Code: "57P03", Message: "this SQL server is a standby", Hint: "connect again"}
)

// term is one period in which a server is the primary.
type term struct {
	ctx context.Context
	end context.CancelCauseFunc
}

// Role describes what a server does now.
type Role struct {
	Primary bool
	// Following indicates a standby that is connected, and has caught up with every database.
	Following bool
	// Readable indicates that the server has a copy of every database.
	Readable bool
	// Standbys is the number of those that are connected to a primary.
	Standbys int
	// Lag is the time since a standby last had all that it knew of, or has lost its primary.
	Lag time.Duration
	// Problem says why a standby does not follow.
	Problem string
	// DiskError is the error of a write to a local copy, which is being retried.
	DiskError error
}

// Role waits for no I/O.
func (s *Server) Role() Role {
	r := Role{Primary: s.IsPrimary(), Readable: true, Standbys: int(s.first.standbys.connected.Load())}
	r.Following = !r.Primary
	for _, c := range s.copies() {
		r.Readable = r.Readable && c.isLoaded()
		r.DiskError = cmp.Or(r.DiskError, c.store.DiskError())
		if r.Primary {
			continue
		}
		lag, problem := c.upstream.status()
		r.Lag = max(r.Lag, lag)
		if problem != nil {
			r.Following = false
			r.Problem = fmt.Sprintf("database %s: %v", c.name, problem)
		}
	}
	return r
}

// IsPrimary reports whether sessions can write.
func (s *Server) IsPrimary() bool { return s.currentTerm() != nil }

func (s *Server) currentTerm() *term {
	if t := s.term.Load(); t != nil && t.ctx.Err() == nil {
		return t
	}
	return nil
}

// copies returns those of all databases.
func (s *Server) copies() []*localCopy { return *s.listed.Load() }

func (s *Server) listLocked() { s.listed.Store(new(slices.Collect(maps.Values(s.mu.databases)))) }

// recoveryLimiter is a host that can shorten the recovery of its jobs.
type recoveryLimiter interface{ LimitRecovery(time.Duration) }

// SetAlone says whether the server is the only one that can be the primary. It then need not confirm reads, or prepare for a takeover.
func (s *Server) SetAlone(alone bool) {
	s.alone.Store(alone)
	if h, ok := s.o.Host.(recoveryLimiter); ok && alone {
		h.LimitRecovery(0)
	} else if ok {
		h.LimitRecovery(takeoverReplay)
	}
}

// Lead makes a standby the primary, and calls ready when sessions can write. It returns nil when ctx has ended, or the error with which
// the promotion has failed or another server has taken over. The server is then a standby again, and has ended its writing sessions.
func (s *Server) Lead(ctx context.Context, ready func()) error {
	if s.o.DialPrimary == nil {
		return errors.New("database: Lead requires the option DialPrimary")
	}
	s.leading.Lock()
	defer s.leading.Unlock()
	if s.ctx.Err() != nil {
		return s.Err()
	}
	t := &term{}
	t.ctx, t.end = context.WithCancelCause(s.ctx)
	defer s.demote(t)
	if err := s.promote(ctx, t); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	ready()
	select {
	case <-t.ctx.Done():
		return context.Cause(t.ctx)
	case <-ctx.Done():
		s.finishCommits()
		return nil
	}
}

// promote claims all databases, and starts their loops.
func (s *Server) promote(ctx context.Context, t *term) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	s.mu.Lock()
	s.mu.following = false
	s.mu.Unlock()
	for _, c := range s.copies() {
		c.stopFollowing()
	}
	s.holds.opened = make(chan struct{})
	first, err := s.first.lead(ctx, t)
	if err != nil {
		return err
	}
	s.reconcileDatabases()
	var others errgroup.Group
	others.SetLimit(16)
	for _, c := range s.copies() {
		if c != s.first.localCopy {
			others.Go(func() error {
				_, err := c.lead(ctx, t)
				return err
			})
		}
	}
	if err := others.Wait(); err != nil {
		return err
	}
	s.holds.start(t.ctx, s, first.unique)
	s.term.Store(t)
	return nil
}

// finishCommits ends each loop between two epochs, so that no client is left with an unknown outcome.
func (s *Server) finishCommits() {
	ctx, cancel := context.WithTimeout(s.ctx, lastCommitPatience)
	defer cancel()
	var loops sync.WaitGroup
	for _, c := range s.copies() {
		if d := c.primary(); d != nil {
			last := &request{alone: true, apply: func(*epoch) error {
				d.stop(errDemoted)
				return errDemoted
			}}
			loops.Go(func() { _ = d.submit(ctx, last, false) }) // The end of the term interrupts a slower epoch.
		}
	}
	loops.Wait()
}

// demote ends a term, and follows the next primary.
func (s *Server) demote(t *term) {
	t.end(errDemoted)
	s.holds.running.Wait()
	s.sessions.terminate(clientError(context.Cause(t.ctx), "", ""), func(d *database) bool { return d != d.reader })
	s.mu.Lock() // A database may still be opening.
	all := s.copies()
	s.mu.Unlock()
	for _, c := range all {
		c.stopWriter(errDemoted)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.following = true
	for _, c := range s.mu.databases {
		c.startFollowing()
	}
}

// terminate ends the sessions whose database matches.
func (t *sessionTable) terminate(cause *Error, matches func(*database) bool) {
	for _, c := range t.all() {
		if c.options.Interrupt != nil && matches(c.database()) {
			c.options.Interrupt(cause)
		}
	}
}

// database may be called from any goroutine.
func (c *Conn) database() *database {
	c.activity.Lock()
	defer c.activity.Unlock()
	return c.d
}

// BecomeWriter turns a session with [ConnOptions.Replica] into one without, if the server is the primary. It reports whether the session
// is one without.
func (c *Conn) BecomeWriter() bool {
	if c.d != c.d.reader {
		return true
	}
	d := c.d.primary()
	if d == nil || !d.server.IsPrimary() {
		return false
	}
	if c.txn != nil {
		c.txn.d = d
	}
	c.activity.Lock()
	defer c.activity.Unlock()
	c.d = d
	return true
}
