package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
)

// copiesDirectory is the part of [Options.Work] that outlives the process.
const copiesDirectory = "copies"

// localCopy is what a server has of a database in either role: its store and its snapshots. These advance by the commit loop of a term,
// or by following the primary.
type localCopy struct {
	server *Server
	id     metadata.ID
	name   string
	dir    string // for spilled changes and the working files of jobs
	log    *slog.Logger
	store  *storage.Store
	files  *fileCollector
	// format is the version in the header.
	format atomic.Int32
	nextID atomic.Uint32
	// connections counts the open connections.
	connections atomic.Int64
	stall       atomic.Pointer[stall]

	// reader serves the sessions that outlast a change of the role. It has neither a loop nor workers.
	reader *database
	// writer belongs to the latest term, which may have ended.
	writer   atomic.Pointer[database]
	standbys standbyTable
	upstream followState

	// vacated, unless nil, is closed when an earlier copy of the database has removed its directories.
	vacated <-chan struct{}
	// loaded is closed when there is a snapshot.
	loaded chan struct{}
	latest struct {
		sync.Mutex
		snapshot *snapshot
	}
}

// newLocalCopy does no I/O.
func newLocalCopy(s *Server, id metadata.ID, name string) *localCopy {
	c := &localCopy{server: s, id: id, name: name, dir: filepath.Join(s.o.Work, fmt.Sprint(id)), log: s.o.Log.With("database", name),
		files: newFileCollector(), loaded: make(chan struct{})}
	c.store = storage.New(storage.Options{Storage: s.storage, Prefix: c.prefix(), Dir: filepath.Join(c.keptDir(), "store"), Cache: s.cache,
		Root: s.root, Splits: [][]byte{{rowKeys}, {rowKeys + 1}}, Stalled: c.stalled, Needed: c.standbys.needed, Log: c.log,
		BaseEntries: s.o.testing.baseEntries, PartBytes: s.o.testing.partBytes})
	c.reader = &database{localCopy: c}
	c.reader.ctx, c.reader.stop = context.WithCancelCause(s.ctx)
	c.upstream.confirmations.wake = make(chan struct{}, 1)
	return c
}

func (c *localCopy) prefix() string    { return fmt.Sprintf("databases/%d/", c.id) }
func (c *localCopy) jobPrefix() string { return fmt.Sprintf("database-%d-", c.id) }

func (c *localCopy) keptDir() string {
	return filepath.Join(c.server.o.Work, copiesDirectory, fmt.Sprint(c.id))
}

func (c *localCopy) awaitDirectory(ctx context.Context) error {
	if c.vacated == nil {
		return nil
	}
	return c.wait(ctx, c.vacated)
}

// primary returns the database that has the loop and the workers, or nil on a standby.
func (c *localCopy) primary() *database {
	if d := c.writer.Load(); d != nil && d.ctx.Err() == nil {
		return d
	}
	return nil
}

func (c *localCopy) isLoaded() bool {
	select {
	case <-c.loaded:
		return true
	default:
		return false
	}
}

// acquire returns the latest snapshot, which the caller must release.
func (c *localCopy) acquire() *snapshot {
	c.latest.Lock()
	defer c.latest.Unlock()
	return c.latest.snapshot.retain()
}

// peek returns the latest snapshot without its rows, or nil if there is none yet.
func (c *localCopy) peek() *snapshot {
	c.latest.Lock()
	defer c.latest.Unlock()
	return c.latest.snapshot
}

// catalog returns the latest catalog.
func (c *localCopy) catalog() *metadata.Catalog { return c.peek().catalog }

// publish makes a snapshot the latest, and takes it over.
func (c *localCopy) publish(next *snapshot) {
	c.files.opened(next)
	c.latest.Lock()
	previous := c.latest.snapshot
	c.latest.snapshot = next
	c.latest.Unlock()
	if previous == nil {
		close(c.loaded)
		return
	}
	close(previous.superseded)
	previous.release()
}

var errStorageReplaced = &Error{Severity: "FATAL", Code: "57P02", Message: "the storage of the database has been replaced while the server was running",
	Hint: "connect again"}

// load returns the state of the store. A new database gets its first epoch with its first statement.
func (c *localCopy) load() (*snapshot, header, error) {
	s := c.reader.newSnapshot()
	h, err := s.load()
	previous := c.peek()
	if err == nil && previous != nil && s.epoch < previous.epoch { // Sessions and caches rely on the order of epochs.
		c.server.fail(errStorageReplaced)
		err = errStorageReplaced
	}
	if err == nil {
		err = os.MkdirAll(c.dir, 0o700)
	}
	if err != nil {
		s.release()
		return nil, h, err
	}
	if s.epoch == 0 {
		h.NextID = uint32(metadata.FirstID)
		s.catalog.Put(&metadata.Object{ID: metadata.Public, Kind: metadata.Schema, Name: "public"})
	}
	if previous == nil {
		c.reader.unique = h.Unique
	}
	c.format.Store(int32(h.Version))
	c.nextID.Store(h.NextID)
	return s, h, nil
}

// loadAfter is like load, if only one batch was applied since the latest snapshot. Unless that changes the format, it reads no key.
func (c *localCopy) loadAfter(operations []byte) (*snapshot, error) {
	previous := c.peek()
	all := previous.stats.clone()
	objects := map[metadata.ID]*metadata.Object{}
	var h header
	for r := batchrepr.Read(operations); len(r) > 0; {
		_, key, value, _, err := r.Next()
		switch {
		case err != nil:
		case key[0] == objectKeys && len(value) == 0:
			objects[idOfKey(key)] = nil
		case key[0] == objectKeys:
			o := &metadata.Object{}
			err = json.Unmarshal(value, o)
			objects[idOfKey(key)] = o
		case key[0] == headerKey:
			err = json.Unmarshal(value, &h)
		case key[0] == statsKeys && len(value) == 0:
			all.Set(idOfKey(key), nil)
		case key[0] == statsKeys:
			var one stats
			err = json.Unmarshal(value, &one)
			all.put(idOfKey(key), one)
		}
		if err != nil {
			return nil, err
		}
	}
	if h.Version != int(c.format.Load()) {
		s, _, err := c.load()
		return s, err
	}
	s := c.reader.newSnapshot()
	s.setHeader(h)
	s.catalog = previous.catalog
	s.stale = previous.stale
	if len(objects) > 0 {
		s.catalog = s.catalog.With(objects)
		s.stale = slices.ContainsFunc(s.catalog.Objects(), isStale)
	}
	s.stats = all
	return s, nil
}

// stopWriter ends the loop and the workers of the latest term, if there are any.
func (c *localCopy) stopWriter(cause error) {
	if d := c.writer.Swap(nil); d != nil {
		d.stop(cause)
		c.standbys.close()
		d.running.Wait()
	}
	c.store.Resign()
	c.stall.Store(nil)
}

// close requires that no session is left.
func (c *localCopy) close(keep bool) error {
	c.reader.stop(errClosed)
	c.stopFollowing()
	c.stopWriter(errClosed)
	c.peek().release()
	err := errors.Join(c.store.Close(), os.RemoveAll(c.dir))
	if !keep {
		err = errors.Join(err, os.RemoveAll(c.keptDir()))
	}
	return err
}

// removeExcept empties a directory, if it exists, but for some names.
func removeExcept(dir string, names ...string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !slices.Contains(names, e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
