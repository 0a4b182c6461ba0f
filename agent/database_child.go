package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

const (
	// stableAfter is how long a child must run, or lead, to reset the backoff.
	stableAfter = 30 * time.Second
	// discardAfter is the number of failures in a row after which a child starts without the local copy, which may be their cause.
	discardAfter = 4
	// keptWorkDir is the part of databaseWorkDir that outlasts a child.
	keptWorkDir = "jobs"
)

// childBackoff paces the restarts and promotions of a child that fails.
var childBackoff = retry.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// supervise runs the child until ctx ends, and restarts it with backoff. No child runs under a leader that it cannot follow, so that
// its clients connect again and are relayed.
func (s *sqlServer) supervise(ctx context.Context) {
	backoff := childBackoff
	for s.changes.await(ctx, func() bool { return s.checkLeader() == nil }) == nil {
		started := time.Now()
		s.childLocation.Store(new(s.location()))
		running, stop := s.changes.until(ctx, func() bool { return s.checkLeader() != nil || s.hasMoved() })
		err := s.runChild(running, backoff.Failures() >= discardAfter)
		stopped := running.Err() != nil
		stop()
		if stopped {
			continue
		} else if time.Since(started) > stableAfter {
			backoff.Reset()
		}
		s.pauseAfter(ctx, err, &backoff)
	}
}

// pauseAfter records why the child cannot serve, and waits until it is time to try again.
func (s *sqlServer) pauseAfter(ctx context.Context, err error, backoff *retry.Backoff) {
	s.problem.Store(new(err.Error()))
	s.restarts.Add(1)
	delay := backoff.Next()
	s.agent.log.Error("the SQL server is unavailable", "err", err, "retry_in", delay)
	_ = retry.Sleep(ctx, delay) // The caller checks ctx.
}

// checkLeader returns an error if a leader is known that this server cannot follow.
func (s *sqlServer) checkLeader() error {
	self, _ := s.agent.member(string(s.agent.node.ID))
	switch m, ok := s.agent.member(s.reign.Load().leader); {
	case !ok || m.Node.ID == s.agent.node.ID:
		return nil
	case !m.Database.Standbys:
		return fmt.Errorf("the leader %s serves no standbys; upgrade it, and set its listen.postgres", m.Node.Name)
	case m.Database.Checksum != self.Database.Checksum:
		return fmt.Errorf("the leader %s has another database.storage or database.secret_key_file", m.Node.Name)
	}
	return nil
}

// runChild runs the child until it exits or ctx ends. Its error is never nil.
func (s *sqlServer) runChild(ctx context.Context, discard bool) error {
	a, c := s.agent, &s.agent.o.Config
	credentials, err := a.credentials()
	if err != nil {
		return err
	}
	location := *s.childLocation.Load()
	if err := s.noteMove(location); err != nil {
		return err
	}
	work := a.dir(databaseWorkDir)
	child := sqlserver.Config{
		StandbyStorage: location, Work: filepath.Join(work, keptWorkDir), Memory: int64(c.Database.Memory), MaxConnections: c.Database.MaxConnections,
		SecretKey: s.key, Policy: a.sqlPolicy(credentials), TLS: a.id != nil, Passwords: a.tokens != nil, LogJSON: c.Log.Format == "json",
		Lease: 2 * time.Duration(c.Lease), Dir: a.o.WorkingDir,
	}
	if err := errors.Join(child.LogLevel.UnmarshalText([]byte(cmp.Or(c.Log.Level, "info"))), s.prepareWork(work, discard)); err != nil {
		return err
	}
	if a.streams != nil {
		var stop func()
		if child.Streams, stop, err = s.serveStreams(ctx); err != nil {
			return err
		}
		defer stop()
	}
	p, err := sqlserver.Start(sqlserver.Command{Program: a.o.Program, Dir: work, User: a.user.Credential(), Env: s.storageEnv()})
	if err != nil {
		return err
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, exited := context.WithCancel(ctx)
	defer exited()
	return p.Run(ctx, child, childRequests{s}, func() { watching.Go(func() { s.watchChild(ctx, p) }) })
}

// prepareWork deletes the temporary files of the previous child. It keeps the local copy, unless that belongs to another user.
func (s *sqlServer) prepareWork(work string, discard bool) error {
	owner := uint32(os.Geteuid())
	if u := s.agent.user; u != nil {
		owner = u.UID
	}
	if err := s.makeChildDir(work); err != nil {
		return err
	}
	entries, err := os.ReadDir(work)
	for _, e := range entries {
		info, statErr := e.Info()
		if discard || statErr != nil || e.Name() != keptWorkDir || info.Sys().(*syscall.Stat_t).Uid != owner {
			err = errors.Join(err, os.RemoveAll(filepath.Join(work, e.Name())))
		}
	}
	return err
}

// watchChild makes a child available until ctx ends. It tells the child about the other servers, and looks at its status. Orders fail
// only if the child is ending.
func (s *sqlServer) watchChild(ctx context.Context, p *sqlserver.Process) {
	a := s.agent
	alone := s.isAlone()
	reign := s.reign.Load()
	_ = p.SetAlone(ctx, alone)
	s.process.Store(p)
	s.changes.notify()
	defer s.changes.notify()
	defer s.process.Store(nil)
	for following := false; ; {
		changed := s.changes.next() // at least every reconcileEvery
		if now := s.isAlone(); now != alone && p.SetAlone(ctx, now) == nil {
			alone = now
		}
		if now := s.reign.Load(); now != reign {
			reign = now
			_ = p.PrimaryChanged(ctx)
		}
		if !alone {
			status, _ := p.Status(ctx)
			if status.CannotWrite {
				a.disk.reportFailure()
			}
			if status.Following && !following {
				s.problem.Store(nil)
				a.log.Info("the standby is ready", "pid", p.PID())
			}
			following = status.Following
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// isAlone reports whether no other server can take over the databases.
func (s *sqlServer) isAlone() bool {
	return s.agent.o.Config.Server.BootstrapExpect <= 1 && len(s.agent.raft.Servers()) <= 1 && len(s.otherServers()) == 0
}

// broadcast wakes the goroutines that wait for a condition. Its zero value is ready.
type broadcast struct {
	mu      sync.Mutex
	changed chan struct{}
}

// next returns a channel that the next notify closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return b.changed
}

func (b *broadcast) notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// await returns nil when a condition holds, or an error when ctx has ended.
func (b *broadcast) await(ctx context.Context, holds func() bool) error {
	for ctx.Err() == nil {
		changed := b.next()
		if holds() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// until returns a context that also ends when a condition holds.
func (b *broadcast) until(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		defer cancel()
		_ = b.await(ctx, holds)
	})
	return ctx, func() {
		cancel()
		waiting.Wait()
	}
}
