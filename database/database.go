package database

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
)

// testOptions make rare events frequent.
type testOptions struct {
	storage            func(store.Storage) store.Storage
	checkpointInterval time.Duration
	baseEntries        uint64
	partBytes          int
	fileBytes          int
	sliceBytes         int64
	holdPrefix         string
	stallPatience      time.Duration
}

// database is one database of a server.
type database struct {
	server *Server
	id     metadata.ID
	name   string
	// unique tells the database from all others, in the names that it gives to replication slots.
	unique string
	dir    string // for spilled changes and the working files of jobs
	log    *slog.Logger
	store  *storage.Store
	files  *fileCollector
	// format is the version in the header.
	format atomic.Int32

	ctx     context.Context
	stop    context.CancelCauseFunc
	running sync.WaitGroup

	requests chan *request
	// wake makes the loop look at the views, one of which has output or has ended.
	wake   chan struct{}
	stall  atomic.Pointer[stall]
	nextID atomic.Uint32
	// connections counts the open connections.
	connections atomic.Int64
	// committing is when the loop began its current epoch, in microseconds since 1970, or 0.
	committing atomic.Int64
	// retrying counts the workers whose jobs are failing.
	retrying atomic.Int64
	locks    lockTable
	// restored is the epoch at which the database was opened, and checkedSinks has the names of the sinks that have started since.
	restored     uint64
	checkedSinks sync.Map

	// followers are the views and indexes in the loop, by their storage. They belong to the loop.
	followers map[metadata.ID]*follower

	mu struct {
		sync.Mutex
		current *snapshot
		// workers are written only by the loop.
		workers map[string]*worker
		// deleting has a channel for each job whose checkpoints are being deleted, which is closed after that.
		deleting  map[string]chan struct{}
		sequences map[metadata.ID]int64
	}
}

func (d *database) prefix() string    { return fmt.Sprintf("databases/%d/", d.id) }
func (d *database) jobPrefix() string { return fmt.Sprintf("database-%d-", d.id) }

func openDatabase(ctx context.Context, s *Server, id metadata.ID, name string) (_ *database, err error) {
	d := &database{server: s, id: id, name: name, dir: filepath.Join(s.o.Work, fmt.Sprint(id)), log: s.o.Log.With("database", name),
		requests: make(chan *request, maxBatch), wake: make(chan struct{}, 1), followers: map[metadata.ID]*follower{}}
	d.files = newFileCollector()
	d.mu.workers = map[string]*worker{}
	d.mu.deleting = map[string]chan struct{}{}
	d.mu.sequences = map[metadata.ID]int64{}
	d.store, err = storage.Open(ctx, storage.Options{Storage: s.storage, Prefix: d.prefix(), Dir: filepath.Join(d.dir, "store"), Cache: s.cache,
		Root: s.root, Splits: [][]byte{{rowKeys}, {rowKeys + 1}}, Stalled: d.stalled, Log: d.log,
		BaseEntries: s.o.testing.baseEntries, PartBytes: s.o.testing.partBytes})
	if err != nil {
		return nil, err
	}
	d.ctx, d.stop = context.WithCancelCause(s.ctx)
	if d.mu.current, err = d.load(); err == nil {
		d.restored = d.mu.current.epoch
		d.sweepEarlierFiles()
		err = errors.Join(d.deleteUnusedJobs(ctx), d.raiseFormat(d.mu.current, s.allowedFormat()))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening database %s: %w", name, err), d.close())
	}
	d.running.Go(func() {
		if err := d.run(); d.ctx.Err() == nil {
			d.log.Error("the database has failed", "err", err)
			s.fail(&Error{Severity: "FATAL", Code: "57P02", Message: err.Error(), Hint: "connect again"})
		}
	})
	return d, nil
}

// load reads the catalog and the statistics. A new database gets its first epoch with its first statement.
func (d *database) load() (*snapshot, error) {
	s := d.newSnapshot()
	h, err := s.load()
	d.files.opened(s)
	if s.epoch == 0 && err == nil {
		h.NextID = uint32(metadata.FirstID)
		h.Unique = strings.ToLower(rand.Text()[:8])
		s.catalog.Put(&metadata.Object{ID: metadata.Public, Kind: metadata.Schema, Name: "public"})
	}
	d.unique = h.Unique
	d.useFormat(h.Version)
	d.nextID.Store(h.NextID)
	return s, err
}

func (d *database) close() error {
	d.stop(errClosed)
	d.running.Wait()
	d.mu.current.release()
	return errors.Join(d.store.Close(), os.RemoveAll(d.dir))
}

// newID returns an unused id. It becomes durable with the next epoch, before which nothing is stored under it.
func (d *database) newID() metadata.ID { return metadata.ID(d.nextID.Add(1) - 1) }

// acquire returns the latest snapshot, which the caller must release.
func (d *database) acquire() *snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.current.retain()
}

// catalog returns the latest catalog.
func (d *database) catalog() *metadata.Catalog {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.current.catalog
}

// await returns the first snapshot for which done is true, or the first error.
func (d *database) await(ctx context.Context, done func(*snapshot) (bool, error)) (*snapshot, error) {
	for {
		s := d.acquire()
		ok, err := done(s)
		if ok && err == nil {
			return s, nil
		}
		s.release()
		if err != nil {
			return nil, err
		}
		select {
		case <-s.superseded:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-d.ctx.Done():
			return nil, context.Cause(d.ctx)
		}
	}
}

// nextValues reserves n values of a table's identity columns, and returns the first.
func (d *database) nextValues(table metadata.ID, n int) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, used := d.mu.sequences[table]
	if !used {
		last = d.mu.current.stats[table].Sequence
	}
	d.mu.sequences[table] = last + int64(n)
	return last + 1
}

// setSequence sets the last value of a table's identity columns.
func (d *database) setSequence(table metadata.ID, last int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.sequences[table] = last
}

// stall is an error that keeps the loop from committing, and that it retries.
type stall struct {
	since time.Time
	err   error
}

// stalled records the error that the loop is retrying, or that there is none.
func (d *database) stalled(err error) {
	switch previous := d.stall.Load(); {
	case err == nil:
		d.stall.Store(nil)
	case previous == nil:
		d.log.Error("the database cannot commit, and keeps trying", "err", err)
		d.stall.Store(&stall{time.Now(), err})
	default:
		d.stall.Store(&stall{previous.since, err})
	}
}

// signal sends to a channel with a buffer of one, unless that is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
