package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// keepSnapshots is the number of retained snapshots: the latest, and a fallback in case it is corrupt.
	keepSnapshots = 2
	// cachedEntries are kept in memory, for followers that are nearly up to date.
	cachedEntries = 256
)

// storage holds a server's log store, stable store and snapshot store.
type storage struct {
	logs      hraft.LogStore
	stable    hraft.StableStore
	snapshots hraft.SnapshotStore
	logStore  *logStore // nil for in-memory storage
	retrier   *retrier
	close     func() error
}

// openStorage opens the storage in Options.Dir, or in memory.
func openStorage(o *Options) (*storage, error) {
	s := &storage{retrier: newRetrier(o.Logger)}
	if o.Dir == "" {
		m := hraft.NewInmemStore()
		s.logs = m
		s.stable = m
		s.snapshots = hraft.NewInmemSnapshotStore()
		s.close = func() error { return nil }
		return s, nil
	}
	dir := filepath.Join(o.Dir, "log")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("raft: open %s: %w", o.Dir, err)
	}
	unlock, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	if s.logStore, err = openLogStore(dir, o, s.retrier); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: open the log in %s: %w", dir, err), unlock())
	}
	s.close = func() error { return errors.Join(s.logStore.Close(), unlock()) }
	if s.snapshots, err = hraft.NewFileSnapshotStoreWithLogger(o.Dir, keepSnapshots, newLogger(o.Logger)); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: open the snapshots in %s: %w", o.Dir, err), s.close())
	}
	if s.logs, err = hraft.NewLogCache(cachedEntries, s.logStore); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: cache of the log: %w", err), s.close())
	}
	s.stable = retryingStore{stableStore{s.logStore}, s.retrier}
	return s, nil
}

// stableStore keeps the term and the vote in the log's metadata file.
type stableStore struct{ j *logStore }

func (v stableStore) Set(key, value []byte) error    { return v.j.current().Set(key, value) }
func (v stableStore) Get(key []byte) ([]byte, error) { return v.j.current().Get(key) }
func (v stableStore) SetUint64(key []byte, value uint64) error {
	return v.j.current().SetUint64(key, value)
}
func (v stableStore) GetUint64(key []byte) (uint64, error) { return v.j.current().GetUint64(key) }

// content summarises a server's stored state.
type content struct {
	// Last is the last index. Lost is the index of the first unreadable entry, or 0, and Err its error.
	Last, Lost uint64
	Err        error
	// Servers is the latest configuration.
	Servers []hraft.Server
}

// scan reads all log entries that the server might need after a start.
func (s *storage) scan() (c content, err error) {
	all, err := s.snapshots.List() // newest first
	if err != nil {
		return c, fmt.Errorf("raft: list the snapshots: %w", err)
	}
	from := uint64(1)
	if len(all) > 0 {
		c.Last = all[0].Index
		c.Servers = all[0].Configuration.Servers
		from = all[len(all)-1].Index + 1 // the server may have to fall back to the oldest snapshot
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return c, fmt.Errorf("raft: read the log: %w", err)
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return c, fmt.Errorf("raft: read the log: %w", err)
	}
	newest := c.Last
	c.Last = max(c.Last, last)
	for i := max(from, first); i <= last && last > 0; i++ {
		var l hraft.Log
		if err := s.logs.GetLog(i, &l); err != nil {
			c.Lost = i
			c.Err = err
			return c, nil
		}
		if l.Type == hraft.LogConfiguration && i > newest {
			c.Servers = hraft.DecodeConfiguration(l.Data).Servers
		}
	}
	return c, nil
}

// retryingStore is a stable store that retries storing the term until it succeeds. The library panics if that write
// fails (hashicorp/raft, raft.go: setCurrentTerm), which would end the agent and all its executors. If a vote cannot be
// stored, the library withholds the vote.
type retryingStore struct {
	hraft.StableStore
	retrier *retrier
}

// SetUint64 also returns nil if the server is closed first. Its connections are closed by then, so no peer can observe
// a term that was not stored.
func (p retryingStore) SetUint64(key []byte, value uint64) error {
	store := func() error { return p.StableStore.SetUint64(key, value) }
	if err := store(); err != nil {
		_ = p.retrier.until("the term cannot be stored", err, store)
	}
	return nil
}

// retrier retries writes that must not fail. Meanwhile the server is unresponsive, and its peers treat it as failed.
type retrier struct {
	log    *slog.Logger
	ctx    context.Context
	giveUp context.CancelFunc // ends all retries
}

func newRetrier(log *slog.Logger) *retrier {
	ctx, cancel := context.WithCancel(context.Background())
	return &retrier{log: log, ctx: ctx, giveUp: cancel}
}

// until calls again until it succeeds. If the server is closed first, until returns the last error.
func (w *retrier) until(what string, err error, again func() error) error {
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 2 * time.Second}
	for err != nil {
		w.log.Error("raft: "+what+"; the server retries until it succeeds", "error", err)
		if backoff.Wait(w.ctx) != nil {
			return err
		}
		err = again()
	}
	return nil
}
