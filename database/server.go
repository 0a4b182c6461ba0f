package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/mempool"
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
	// account is that of all jobs of views, sources and sinks. Each query has its own.
	account *mempool.Account
	ctx     context.Context
	fail    context.CancelCauseFunc
	// first has the list of the other databases in its catalog.
	first    *database
	sessions sessionTable

	mu struct {
		sync.Mutex
		databases map[metadata.ID]*database
	}
}

// firstDatabase is the id of the database [DefaultName].
const firstDatabase metadata.ID = 1

// errClosed is the cause with which a server or a database ends on request.
var errClosed = &Error{Severity: "FATAL", Code: "57P01", Message: "the SQL server is shutting down", Hint: "connect again"}

// Open restores the databases at a location, or creates the first one. A server that has the location open can then commit nothing
// more. Open returns when the data can be read; writes wait until the views have recovered.
func Open(ctx context.Context, o Options) (_ *Server, err error) {
	if o.Location == "" || o.Work == "" || o.Host == nil {
		return nil, errors.New("database: the options Location, Work and Host are required")
	}
	o.Memory, o.Log = cmp.Or(o.Memory, 1<<30), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if err := errors.Join(os.RemoveAll(o.Work), os.MkdirAll(o.Work, 0o700)); err != nil {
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
	s.cache = pebble.NewCache(o.Memory / 5)
	s.account = mempool.Process().Open(0)
	s.account.ExcludesState = true
	s.columns.limit = o.Memory / cacheShare
	s.chunks.Limit = o.Memory / chunkShare
	s.account.Reserve("the views", "").Set(o.Memory/5 + s.columns.limit + StateMemory(o.Memory))
	s.ctx, s.fail = context.WithCancelCause(mempool.With(context.Background(), s.account))
	s.mu.databases = map[metadata.ID]*database{}
	if s.first, err = s.database(ctx, firstDatabase, DefaultName); err == nil {
		err = s.openOthers(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.holds.start(s)
	return s, nil
}

func (s *Server) openOthers(ctx context.Context) error {
	for _, o := range s.first.catalog().Objects() {
		if o.Kind == metadata.Database {
			if _, err := s.database(ctx, o.ID, o.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// database returns a database, which it opens or creates if necessary.
func (s *Server) database(ctx context.Context, id metadata.ID, name string) (*database, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.databaseLocked(ctx, id, name)
}

func (s *Server) databaseLocked(ctx context.Context, id metadata.ID, name string) (*database, error) {
	if d := s.mu.databases[id]; d != nil {
		return d, nil
	}
	d, err := openDatabase(ctx, s, id, name)
	if err == nil {
		s.mu.databases[id] = d
	}
	return d, err
}

// attach returns the database with a name, and counts a connection to it.
func (s *Server) attach(name string) (*database, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	}
	id := firstDatabase
	if name != DefaultName {
		o := s.first.catalog().Named(metadata.Database, name)
		if o == nil {
			return nil, Errorf("3D000", "database %q does not exist", name).WithHint("connect to the database %s", DefaultName)
		}
		id = o.ID
	}
	d, err := s.databaseLocked(s.ctx, id, name)
	if err == nil {
		d.connections.Add(1)
	}
	return d, err
}

// dropDatabase removes a database to which nobody is connected.
func (s *Server) dropDatabase(ctx context.Context, o *metadata.Object) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.mu.databases[o.ID]
	if d != nil && d.connections.Load() > 0 {
		return Errorf("55006", "database %q is being accessed by other users", o.Name).WithHint("close its connections first")
	}
	if err := s.first.edit(ctx, false, func(c *metadata.Catalog) error { c.Delete(o.ID); return nil }); err != nil || d == nil {
		return err
	}
	delete(s.mu.databases, o.ID)
	return errors.Join(d.close(), s.deleteKeys(s.ctx, d.prefix(), nil), d.deleteJobs(s.ctx, func(string) bool { return false }))
}

// deleteKeys deletes the keys with a prefix from the storage, except those that keep reports.
func (s *Server) deleteKeys(ctx context.Context, prefix string, keep func(key string) bool) error {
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
	s.holds.running.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.databases == nil {
		return nil
	}
	for _, d := range s.mu.databases {
		err = errors.Join(err, d.close())
	}
	s.mu.databases = nil
	s.cache.Unref()
	s.account.Close()
	return errors.Join(err, s.holds.close(), s.storage.Close())
}
