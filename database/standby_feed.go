package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
)

const (
	// feedBytes bounds the commits that wait for one standby. It reads any others from the storage.
	feedBytes = 4 << 20
	// stepOverhead is what a commit counts for besides its operations.
	stepOverhead = 256
	// standbyGrace is how long the storage keeps what a silent or absent standby needs. It covers a restart of its host.
	standbyGrace = 5 * time.Minute
)

// standbyTable is what the primary knows about the standbys of one database. The commit loop never waits for them.
type standbyTable struct {
	connected atomic.Int32

	mu sync.Mutex
	// owner is the database of the current term, or nil.
	owner *database
	// last is the latest published commit, without its operations.
	last        storage.Step
	checkpoints uint64
	feeds       []*feed
	// absent has the holds of the standbys that are expected to connect again.
	absent []standbyHold
}

// standbyHold keeps entries of the log, base snapshots and block files in the storage.
type standbyHold struct {
	progress
	// expires is zero while the standby owes no report.
	expires time.Time
}

func (h standbyHold) expired() bool { return !h.expires.IsZero() && time.Now().After(h.expires) }

// feed is the connection of one standby. The table's mutex guards it.
type feed struct {
	standbyHold
	wake    chan struct{}
	pending primaryMessage
	bytes   int
}

// open begins a term. If there are other servers, their standbys and snapshots are not known yet.
func (t *standbyTable) open(d *database) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.owner = d
	t.last = d.store.TakeStep()
	t.absent = nil
	if !d.server.alone.Load() {
		t.absent = []standbyHold{{progress{Current: true}, d.server.endOfGrace()}}
	}
}

func (s *Server) endOfGrace() time.Time {
	return time.Now().Add(cmp.Or(s.o.testing.standbyGrace, standbyGrace))
}

func (t *standbyTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.owner = nil
}

// add returns nil if the term of d has ended. Otherwise that waits for [standbyTable.remove].
func (t *standbyTable) add(d *database) *feed {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.owner != d {
		return nil
	}
	f := &feed{wake: make(chan struct{}, 1), pending: primaryMessage{Steps: []storage.Step{t.last}, Checkpoints: t.checkpoints}}
	f.Flushed = d.store.Truncated()
	f.expires = d.server.endOfGrace()
	signal(f.wake)
	t.feeds = append(t.feeds, f)
	t.connected.Add(1)
	d.running.Add(1)
	return f
}

func (t *standbyTable) remove(d *database, f *feed) {
	defer d.running.Done()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.feeds = slices.DeleteFunc(t.feeds, func(other *feed) bool { return other == f })
	t.connected.Add(-1)
	if f.Current { // One that keeps failing must not renew its hold for ever.
		t.absent = append(slices.DeleteFunc(t.absent, standbyHold.expired), standbyHold{f.progress, d.server.endOfGrace()})
	}
}

// announce passes the last commit on. It runs in the loop, after the snapshot is published, so that no standby is ahead of its primary.
func (d *database) announce() {
	step := d.store.TakeStep()
	size := cap(step.Operations) + stepOverhead
	t := &d.standbys
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = step
	t.last.Operations = nil
	for _, f := range t.feeds {
		f.bytes += size
		if f.bytes > cmp.Or(d.server.o.testing.feedBytes, feedBytes) {
			f.pending.Steps = []storage.Step{t.last}
			f.bytes = 0
		} else {
			f.pending.Steps = append(f.pending.Steps, step)
		}
		if f.expires.IsZero() {
			f.expires = d.server.endOfGrace()
		}
		signal(f.wake)
	}
}

// checkpointed tells the standbys that the job of a view has new files.
func (t *standbyTable) checkpointed(job string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.checkpoints++
	for _, f := range t.feeds {
		f.pending.Checkpoints = t.checkpoints
		if !slices.Contains(f.pending.Jobs, job) {
			f.pending.Jobs = append(f.pending.Jobs, job)
		}
		signal(f.wake)
	}
}

func (t *standbyTable) holds() []standbyHold {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Clone(t.absent)
	for _, f := range t.feeds {
		all = append(all, f.standbyHold)
	}
	return slices.DeleteFunc(all, standbyHold.expired)
}

// needed implements [storage.Options.Needed].
func (t *standbyTable) needed(limit uint64) (n storage.Need, ok bool) {
	n.From = math.MaxUint64
	for _, h := range t.holds() {
		if h.Flushed >= limit {
			n.From = min(n.From, h.Flushed)
			n.Files = n.Files || !h.Current
			ok = true
		}
	}
	return n, ok
}

// oldestSnapshot returns the least epoch that a standby may read.
func (t *standbyTable) oldestSnapshot() uint64 {
	oldest := uint64(math.MaxUint64)
	for _, h := range t.holds() {
		oldest = min(oldest, h.Oldest)
	}
	return oldest
}

// ServeStandby serves a connection that [Options.DialPrimary] of another server has opened, and closes it. It returns when that breaks,
// or ctx ends, or the server is not the primary.
func (s *Server) ServeStandby(ctx context.Context, conn net.Conn) error {
	link := newStandbyLink(conn)
	defer link.hangUp()
	defer context.AfterFunc(ctx, link.hangUp)()
	defer context.AfterFunc(s.ctx, link.hangUp)()
	var h hello
	if err := link.receive(&h); err != nil {
		return err
	}
	d, err := s.requestedBy(h)
	if err == nil && h.Flush {
		err = d.flush(ctx)
	}
	switch {
	case err != nil:
		return errors.Join(err, link.send(&primaryMessage{Error: clientError(err, "", "")}))
	case h.Flush:
		return link.send(&primaryMessage{})
	}
	return d.feed(ctx, link)
}

// requestedBy returns the database that a standby asks for.
func (s *Server) requestedBy(h hello) (*database, error) {
	if h.Version != standbyProtocol {
		return nil, Errorf("08P01", "the primary cannot serve version %d of the standby protocol", h.Version).WithHint("upgrade it")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.IsPrimary() {
		return nil, errStandby
	}
	for _, o := range s.databaseObjects() {
		if o.ID == h.Database {
			return s.primaryLocked(o)
		}
	}
	return nil, errDatabaseDropped
}

func (d *database) feed(ctx context.Context, link standbyLink) error {
	t := &d.standbys
	f := t.add(d)
	if f == nil {
		return errStandby
	}
	defer t.remove(d, f)
	both, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, link.hangUp)()
	defer context.AfterFunc(d.ctx, link.hangUp)()
	both.Go(func() error { return d.answerStandby(ctx, link, f) })
	both.Go(func() error {
		for {
			if err := d.wait(ctx, f.wake); err != nil {
				return err
			}
			t.mu.Lock()
			m := f.pending
			f.pending = primaryMessage{}
			f.bytes = 0
			t.mu.Unlock()
			if err := link.send(&m); err != nil {
				return err
			}
		}
	})
	return both.Wait()
}

func (d *database) answerStandby(ctx context.Context, link standbyLink, f *feed) error {
	t := &d.standbys
	for {
		var m standbyMessage
		if err := link.receive(&m); err != nil {
			return err
		}
		if p := m.Progress; p != nil {
			t.mu.Lock()
			p.Flushed = max(p.Flushed, f.Flushed)
			f.standbyHold = standbyHold{progress: *p}
			t.mu.Unlock()
		}
		if !m.Confirm {
			continue
		}
		if err := d.confirmClaim(ctx); err != nil {
			return err
		}
		answer := d.confirmation()
		t.mu.Lock()
		f.pending.Confirmation = answer
		t.mu.Unlock()
		signal(f.wake)
	}
}

// viewJobs returns the names of the workers whose jobs must be restored before a database can commit.
func viewJobs(c *metadata.Catalog) (names []string) {
	for name, spec := range workersWith(c, nil) {
		if spec.object.Kind == metadata.MaterializedView && len(spec.version.Inputs) > 0 {
			names = append(names, name)
		}
	}
	return names
}
