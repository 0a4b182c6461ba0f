package replica

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

// Options configure a [Store].
type Options struct {
	// Self is the id of this node, and Disk its disk.
	Self string
	Disk *Disk

	// Shard selects the directory on each disk. Each shard needs a catalog of its own. Default: 0, the root.
	Shard   int
	Catalog Catalog
	// AllFragments returns the number of fragments in the catalogs of all shards. Default: there is only one.
	AllFragments func() int
	// Nodes returns the nodes that have a disk. It is called every second.
	Nodes func() []Node
	// Dial opens an authenticated connection to [Disk.Serve] on another node.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// MinFree is the free space in bytes below which a node receives no new replicas.
	MinFree int64
	// RepairDelay is how long a node may be unusable before its replicas are restored on other nodes.
	RepairDelay time.Duration
	// UncleanRecovery continues with the replicas that can be reached, even if acknowledged entries may be missing.
	UncleanRecovery bool
	Log             *slog.Logger
}

// Store is the [journal.Store] of one epoch.
type Store struct {
	leader    *leader
	ctx       context.Context
	transport *transport
	woken     atomic.Bool
	status    atomic.Pointer[Status]
	writers   sync.Map // of *appender
	repairing sync.WaitGroup
}

// Open starts an epoch and recovers the files. The store works until ctx ends or another epoch starts. In the second
// case it calls resign, which must end ctx.
func Open(ctx context.Context, resign context.CancelCauseFunc, o Options) (*Store, error) {
	contents, err := o.Catalog.Claim(ctx)
	if err != nil {
		return nil, err
	}
	s := &Store{ctx: ctx, transport: newTransport(ctx, o.Dial)}
	s.leader = &leader{o: o, random: rand.Uint64N, resign: resign, wake: func() { s.woken.Store(true) }}
	if err := s.leader.load(contents); err != nil {
		return nil, err
	}
	s.leader.mu.now = time.Now()
	s.leader.setNodes(o.Nodes())
	if err := s.leader.recover(s.newPort()); err != nil {
		return nil, err
	}
	s.repairing.Go(s.runRepairs)
	return s, nil
}

// Wait returns when the store has stopped, after the end of its context.
func (s *Store) Wait() { s.repairing.Wait() }

// Status surveys the nodes.
func (s *Store) Status() (Status, error) {
	if s.leader.setNodes(s.leader.o.Nodes()) {
		s.woken.Store(true)
	}
	all := s.leader.fragments()
	found, err := s.leader.survey(s.newPort(), quickTimeout)
	return s.leader.status(all, found), err
}

// RecentStatus returns the result of the latest periodic survey, or nil before the first.
func (s *Store) RecentStatus() *Status { return s.status.Load() }

func (s *Store) runRepairs() {
	l := s.leader
	r := repairer{leader: l, port: s.newPort(), closeDegraded: s.closeDegraded, scrubbed: time.Now(), publish: func(status Status) { s.status.Store(&status) }}
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var due time.Time
	for {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		if changed := l.setNodes(l.o.Nodes()); !s.woken.Swap(false) && !changed && time.Now().Before(due) {
			continue
		}
		repaired, err := r.round(time.Now())
		if s.ctx.Err() != nil {
			return
		}
		if err != nil {
			l.o.Log.Error("cannot repair the stream replicas; the repair will be retried", "err", err)
		}
		due = time.Now()
		switch {
		case repaired:
		case err != nil || r.waiting || s.status.Load().UnderReplicated > 0:
			due = due.Add(quickTimeout)
		default:
			due = due.Add(scrubPause)
		}
	}
}

const maxBackoff = 10 * time.Minute

func (s *Store) closeDegraded() {
	for key := range s.writers.Range {
		a := key.(*appender)
		if !a.needsNewFragment() {
			continue
		}
		s.woken.Store(true)
		if !s.catalogAnswers() {
			return
		}
		a.replaceFragment()
	}
}

// catalogAnswers keeps a writer from waiting for an election, while it could continue with two replicas. The root ends
// with the leadership anyway.
func (s *Store) catalogAnswers() bool {
	ctx, cancel := context.WithTimeout(s.ctx, quickTimeout)
	defer cancel()
	return s.leader.o.Shard == rootShard || s.leader.o.Catalog.Confirm(ctx, s.leader.epoch) == nil
}

// needsNewFragment backs off, because a disk that lists its files, but writes slowly or not at all, would otherwise cause a new
// fragment in each round.
func (a *appender) needsNewFragment() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := &a.writer
	return w.current.Open && (time.Since(a.degraded) >= a.backoff || w.rearranged()) && (w.needsRepair() || w.misplaced(w.current.Nodes))
}

func (a *appender) replaceFragment() {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := &a.writer
	if !w.current.Open || w.closeIfDegraded() != nil || w.current.Open {
		return
	}
	if !w.rearranged() {
		a.backoff = min(2*a.backoff+time.Second, maxBackoff)
		if time.Since(a.degraded) > 2*maxBackoff {
			a.backoff = time.Second
		}
		a.degraded = time.Now()
	}
	if w.o.Shard != rootShard && a.size > 0 { // The next append may come during an election.
		_ = w.openFragment() // An error has ended the epoch.
	}
}

// List implements [journal.Store].
func (s *Store) List() (names []string, err error) {
	l := s.leader
	l.locked(func() {
		names = slices.Collect(maps.Keys(l.mu.files))
		err = l.mu.failure
	})
	return names, err
}

// Create implements [journal.Store].
func (s *Store) Create(name string, _ journal.Durability) journal.Appender {
	return s.newAppender(name, 0)
}

// Resume implements [journal.Store].
func (s *Store) Resume(name string, apply func(position int64, metadata []byte) error) (journal.Appender, error) {
	size, err := s.leader.replay(s.newPort(), name, apply)
	if err != nil {
		return nil, err
	}
	return s.newAppender(name, size), nil
}

// Open implements [journal.Store].
func (s *Store) Open(name string) (journal.Handle, error) {
	r, err := s.leader.newReader(s.newPort(), name)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Remove implements [journal.Store].
func (s *Store) Remove(name string) error { return s.leader.remove(s.newPort(), name) }

// Free implements [journal.Store].
func (s *Store) Free() int64 { return s.leader.free() }

// Confirm implements [journal.Store].
func (s *Store) Confirm(ctx context.Context) error {
	if s.leader.o.Shard != rootShard && s.leader.confirm(s.newPort()) {
		return nil
	}
	if err := s.leader.o.Catalog.Confirm(ctx, s.leader.epoch); err != nil {
		return fmt.Errorf("%w: this server cannot confirm that it is the leader: %w", journal.ErrUnreachable, err)
	}
	return nil
}

// appender lets the repairs use a writer between two appends.
type appender struct {
	store  *Store
	mu     sync.Mutex
	writer writer
	size   int64
	// degraded is when a fragment was last closed for a repair, and backoff the time until the next may be.
	degraded time.Time
	backoff  time.Duration
}

func (s *Store) newAppender(name string, size int64) *appender {
	a := &appender{store: s, size: size, writer: writer{leader: s.leader, port: s.newPort(), current: fragment{File: name, End: size}}}
	s.writers.Store(a, nil)
	return a
}

func (a *appender) Append(e *journal.Entry) (err error) {
	if e.Size() == 0 {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.size == 0 {
		err = a.store.Remove(a.writer.current.File)
	}
	if err == nil {
		err = a.writer.append(e.Encode(a.size))
	}
	a.size = a.writer.current.End
	return err
}

func (a *appender) Size() int64 { return a.size }

// MarkEnd does nothing, because recovery compares the replicas.
func (*appender) MarkEnd() error { return nil }

// Close cannot fail: the entries are durable, and the next leader closes any fragment that remains open.
func (a *appender) Close() error {
	a.store.writers.Delete(a)
	a.mu.Lock()
	defer a.mu.Unlock()
	_ = a.writer.closeFragment()
	return nil
}
