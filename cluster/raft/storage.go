package raft

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

const (
	// keepSnapshots is how many are kept: the newest, and one in case that is broken.
	keepSnapshots = 2
	// cachedEntries are kept in memory, for followers that are nearly up to date.
	cachedEntries = 256
)

// storage is where a server's log, votes and snapshots are.
type storage struct {
	logs      hraft.LogStore
	stable    hraft.StableStore
	snapshots hraft.SnapshotStore
	journal   *journal // nil: in memory
	wait      *retrier
	close     func() error
}

// openStorage opens a directory, or memory.
func openStorage(o *Options) (*storage, error) {
	s := &storage{wait: newWaiter(o.Logger)}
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
	if s.journal, err = openJournal(dir, o, s.wait); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: open the log in %s: %w", dir, err), unlock())
	}
	s.close = func() error { return errors.Join(s.journal.Close(), unlock()) }
	if s.snapshots, err = hraft.NewFileSnapshotStoreWithLogger(o.Dir, keepSnapshots, newLogger(o.Logger)); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: open the snapshots in %s: %w", o.Dir, err), s.close())
	}
	if s.logs, err = hraft.NewLogCache(cachedEntries, s.journal); err != nil {
		return nil, errors.Join(fmt.Errorf("raft: cache of the log: %w", err), s.close())
	}
	s.stable = retryingStore{votes{s.journal}, s.wait}
	return s, nil
}

// votes are beside the log, in its file of metadata.
type votes struct{ j *journal }

func (v votes) Set(key, value []byte) error              { return v.j.now().Set(key, value) }
func (v votes) Get(key []byte) ([]byte, error)           { return v.j.now().Get(key) }
func (v votes) SetUint64(key []byte, value uint64) error { return v.j.now().SetUint64(key, value) }
func (v votes) GetUint64(key []byte) (uint64, error)     { return v.j.now().GetUint64(key) }

// content is what a server has stored.
type content struct {
	// Last is the newest entry, Lost the oldest one that can't be read, for the reason Err.
	Last, Lost uint64
	Err        error
	// Servers are those of the newest configuration.
	Servers []hraft.Server
}

// look reads through what the server would go on with.
func (s *storage) look() (c content, err error) {
	all, err := s.snapshots.List() // the newest first
	if err != nil {
		return c, fmt.Errorf("raft: list the snapshots: %w", err)
	}
	from := uint64(1)
	if len(all) > 0 {
		c.Last = all[0].Index
		c.Servers = all[0].Configuration.Servers
		from = all[len(all)-1].Index + 1 // it may have to go on from there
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

// retryingStore is a stable store that does not fail to store the term. The library panics if it
// does (hashicorp/raft, raft.go: setCurrentTerm), which would end the agent and all executors with it. So it is tried
// again until it works. A vote that cannot be stored is refused by the library.
type retryingStore struct {
	hraft.StableStore
	wait *retrier
}

// SetUint64 returns nil, too, when the server is being closed: its connections are then
// closed already, so nobody hears of a term that is not stored.
func (p retryingStore) SetUint64(key []byte, value uint64) error {
	store := func() error { return p.StableStore.SetUint64(key, value) }
	if err := store(); err != nil {
		_ = p.wait.until("the term cannot be stored", err, store)
	}
	return nil
}

// retrier does again what has to work. Meanwhile the server is silent, as if it were dead, and others go on without it.
type retrier struct {
	log       *slog.Logger
	closing   chan struct{}
	closeOnce sync.Once
}

func newWaiter(log *slog.Logger) *retrier { return &retrier{log: log, closing: make(chan struct{})} }

// until returns when again does not fail, or with its error when the server is being closed.
func (w *retrier) until(what string, err error, again func() error) error {
	for pause := 10 * time.Millisecond; err != nil; pause = min(2*pause, 2*time.Second) {
		w.log.Error("raft: "+what+"; the server retries until it succeeds", "error", err)
		select {
		case <-w.closing:
			return err
		case <-time.After(pause):
			err = again()
		}
	}
	return nil
}

// giveUp ends the waiting.
func (w *retrier) giveUp() { w.closeOnce.Do(func() { close(w.closing) }) }
