package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/retry"
)

// Server holds all databases at one storage location.
type Server struct {
	o       Options
	storage store.Storage
	// root is the directory of the storage, or "".
	root    string
	cache   *pebble.Cache
	columns columnCache
	chunks  dataflow.ChunkBudget
	schemas streamSchemaCache
	holds   streamHolds
	backup  backupState
	// account is that of all jobs of views, sources and sinks. Each query has its own.
	account *mempool.Account
	ctx     context.Context
	fail    context.CancelCauseFunc
	// first has the list of the other databases in its catalog. It is a reader.
	first    *database
	sessions sessionTable

	// leading is held during [Server.Lead], and is taken before mu.
	leading sync.Mutex
	// term is the latest one of this server, and remote stands for that of the primary which it follows.
	term, remote atomic.Pointer[term]
	alone        atomic.Bool
	// listed has the values of mu.databases.
	listed   atomic.Pointer[[]*localCopy]
	removing sync.WaitGroup

	mu struct {
		sync.Mutex
		databases map[metadata.ID]*localCopy
		// removed has a channel for each dropped database whose copy still exists, which is closed after that.
		removed   map[metadata.ID]chan struct{}
		following bool
	}
}

// firstDatabase is the id of the database [DefaultName].
const firstDatabase metadata.ID = 1

// errClosed is the cause with which a server or a database ends on request.
var errClosed = &Error{Severity: "FATAL", Code: "57P01", Message: "the SQL server is shutting down", Hint: "connect again"}

var errDatabaseDropped = &Error{Severity: "FATAL", Code: "57P04", Message: "the database has been dropped"}

// Open restores the databases at a location, or creates the first one. A server that has the location open can then commit nothing
// more. Open returns when the data can be read; writes wait until the views have recovered.
//
// With [Options.DialPrimary], it returns a standby at once.
func Open(ctx context.Context, o Options) (_ *Server, err error) {
	if o.Location == "" || o.Work == "" || o.Host == nil {
		return nil, errors.New("database: the options Location, Work and Host are required")
	}
	o.Memory, o.Log = cmp.Or(o.Memory, 1<<30), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if err := prepareWork(o.Work); err != nil {
		return nil, fmt.Errorf("preparing the working directory: %w", err)
	}
	s := &Server{o: o}
	if err := s.holds.init(o.OwnStreams); err != nil {
		return nil, err
	}
	if s.storage, err = store.Open(ctx, o.Location); err != nil {
		return nil, err
	}
	if dir, ok := s.storage.(*store.Dir); ok {
		s.root = dir.String()
	}
	if o.testing.storage != nil {
		s.storage = o.testing.storage(s.storage)
	}
	s.storage = s.backup.watch(s.storage, o.Location)
	s.cache = pebble.NewCache(o.Memory / 5)
	s.account = mempool.Process().Open(0)
	s.account.ExcludesState = true
	s.columns.limit = o.Memory / cacheShare
	s.chunks.Limit = o.Memory / chunkShare
	s.account.Reserve("the views", "").Set(o.Memory/5 + s.columns.limit + StateMemory(o.Memory))
	s.ctx, s.fail = context.WithCancelCause(mempool.With(context.Background(), s.account))
	s.mu.databases = map[metadata.ID]*localCopy{}
	s.mu.removed = map[metadata.ID]chan struct{}{}
	s.SetAlone(o.DialPrimary == nil)
	s.PrimaryChanged()
	s.mu.Lock()
	s.mu.following = o.DialPrimary != nil
	s.first = s.copyLocked(&metadata.Object{ID: firstDatabase, Name: DefaultName}).reader
	s.mu.Unlock()
	if o.DialPrimary == nil {
		if err := s.promote(ctx, &term{s.ctx, s.fail}); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// copyLocked returns the copy of a database, which it adds if necessary.
func (s *Server) copyLocked(o *metadata.Object) *localCopy {
	c := s.mu.databases[o.ID]
	if c == nil {
		c = newLocalCopy(s, o.ID, o.Name)
		c.vacated = s.mu.removed[o.ID]
		if s.mu.following {
			c.startFollowing()
		}
		s.mu.databases[o.ID] = c
		s.listLocked()
	}
	return c
}

// reconcileDatabases adds and removes copies, so that they are those of the first database's catalog.
func (s *Server) reconcileDatabases() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	var wanted []*localCopy
	kept := []string{bootFile}
	for _, o := range s.databaseObjects() {
		wanted = append(wanted, s.copyLocked(o))
		kept = append(kept, fmt.Sprint(o.ID))
	}
	for _, c := range s.copies() {
		if !slices.Contains(wanted, c) {
			s.removeLocked(c)
		}
	}
	for id := range s.mu.removed {
		kept = append(kept, fmt.Sprint(id))
	}
	if err := removeExcept(filepath.Join(s.o.Work, copiesDirectory), kept...); err != nil {
		s.o.Log.Warn("removing the local copies of dropped databases", "err", err)
	}
}

// removeLocked ends the sessions of a database that another server has dropped, and then deletes its copy.
func (s *Server) removeLocked(c *localCopy) {
	removed := make(chan struct{})
	s.mu.removed[c.id] = removed
	delete(s.mu.databases, c.id)
	s.listLocked()
	c.reader.stop(errDatabaseDropped)
	s.removing.Go(func() {
		for c.connections.Load() > 0 {
			s.sessions.terminate(errDatabaseDropped, func(d *database) bool { return d.localCopy == c })
			_ = retry.Sleep(context.Background(), 20*time.Millisecond) // Its context never ends.
		}
		if c.vacated != nil {
			<-c.vacated
		}
		if err := c.close(false); err != nil {
			c.log.Warn("removing the local copy of the dropped database", "err", err)
		}
		close(removed) // The next copy may be waiting for this with the mutex held.
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.mu.removed[c.id] == removed {
			delete(s.mu.removed, c.id)
		}
	})
}

// primaryLocked returns a database of the current term, which it opens or creates if necessary.
func (s *Server) primaryLocked(o *metadata.Object) (*database, error) {
	t := s.currentTerm()
	if t == nil {
		return nil, errStandby
	}
	c := s.copyLocked(o)
	if d := c.writer.Load(); d != nil {
		return d, nil
	}
	return c.lead(t.ctx, t)
}

// attach returns the database with a name for a session that may write, and counts a connection to it.
func (s *Server) attach(name string) (*database, error) { return s.attachAs(name, false) }

// attachReader is like attach for [ConnOptions.Replica].
func (s *Server) attachReader(name string) (*database, error) {
	if err := s.first.confirm(s.ctx); err != nil {
		return nil, err
	}
	d, err := s.attachAs(name, true)
	if err != nil || d == s.first {
		return d, err
	}
	if err := d.confirm(s.ctx); err != nil {
		d.connections.Add(-1)
		return nil, err
	}
	return d, nil
}

func (s *Server) attachAs(name string, reader bool) (*database, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	} else if !reader && !s.IsPrimary() {
		return nil, errStandby
	}
	o := &metadata.Object{ID: firstDatabase}
	if name != DefaultName {
		o = s.first.catalog().Named(metadata.Database, name)
	}
	if o == nil {
		return nil, Errorf("3D000", "database %q does not exist", name).WithHint("connect to the database %s", DefaultName)
	}
	d, err := s.primaryLocked(o)
	if reader && (err == nil || !s.IsPrimary()) {
		d = s.copyLocked(o).reader
	} else if err != nil {
		return nil, err
	}
	d.connections.Add(1)
	return d, nil
}

// dropDatabase removes a database to which nobody is connected. With purge, it cannot be restored.
func (s *Server) dropDatabase(ctx context.Context, o *metadata.Object, purge bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.first.primary()
	if first == nil {
		return errDemoted
	}
	d := s.mu.databases[o.ID]
	if d != nil && d.connections.Load() > 0 {
		return Errorf("55006", "database %q is being accessed by other users", o.Name).WithHint("close its connections first")
	}
	keep := !purge && first.keepsDropped(first.catalog())
	drop := dropCascade(o.ID)
	if keep {
		drop = s.parkDatabase(o.ID, d)
	}
	if err := first.edit(ctx, false, drop); err != nil || d == nil {
		return err
	}
	delete(s.mu.databases, o.ID)
	s.listLocked()
	if keep {
		return d.close(false)
	}
	owner := d.reader.withJobs()
	return errors.Join(d.close(false), s.deleteKeys(s.ctx, d.prefix(), nil), owner.deleteJobs(s.ctx, func(string) bool { return false }))
}

// deleteKeys deletes the keys with a prefix from the storage, except those that keep reports.
func (s *Server) deleteKeys(ctx context.Context, prefix string, keep func(key string) bool) error {
	if err := s.backup.jobs.Enter(ctx); err != nil { // A backup must not find half of a job.
		return err
	}
	defer s.backup.jobs.Leave()
	var keys []string
	for info, err := range s.storage.List(ctx, prefix) {
		if err != nil {
			return err
		} else if keep == nil || !keep(info.Key) {
			keys = append(keys, info.Key)
		}
	}
	for _, key := range keys {
		if err := s.storage.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// Done is closed when the server has failed or is closed. Its process should then end.
func (s *Server) Done() <-chan struct{} { return s.ctx.Done() }

// Err returns the reason why Done is closed, or nil.
func (s *Server) Err() error { return context.Cause(s.ctx) }

// Close ends all jobs. The connections must have been closed.
func (s *Server) Close() (err error) {
	s.fail(errClosed)
	s.leading.Lock()
	defer s.leading.Unlock()
	s.holds.running.Wait()
	s.mu.Lock()
	all := s.mu.databases
	s.mu.databases = nil
	s.mu.Unlock()
	if all == nil {
		return nil
	}
	for _, c := range all {
		err = errors.Join(err, c.close(!s.o.Embedded))
	}
	s.removing.Wait()
	s.cache.Unref()
	s.account.Close()
	return errors.Join(err, s.holds.close(), s.storage.Close())
}
