package artifact

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var (
	// ErrNotFound means that the store does not have the program. Test for these errors with errors.Is.
	ErrNotFound = errors.New("not found")
	// ErrInUse means that the program is pinned.
	ErrInUse = errors.New("in use")
	// ErrTooLarge means that the program exceeds the size limit.
	ErrTooLarge = errors.New("too large")
	// ErrNoRoom means that the program does not fit into the budget or on the disk.
	ErrNoRoom = errors.New("out of space")
	// ErrCorrupt means that the content does not match the hash.
	ErrCorrupt = errors.New("corrupt")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("artifact: closed")
)

// Options configure a Store.
type Options struct {
	// Dir is the directory, which the Store must not share.
	Dir string
	// Budget bounds the total size of the programs, in bytes. Default: 4 GiB.
	Budget int64
	// MaxSize bounds the size of a fetched program, in bytes. Default: 1 GiB.
	MaxSize int64
	// Keep is how long a program is kept after it was last used, whatever the budget.
	// Default: 10 minutes.
	Keep time.Duration
	// Parallel bounds the concurrent fetches. Default: 2.
	Parallel int
	// FS is the file system of Dir. Default: the operating system's.
	FS vfs.FS

	testing struct {
		now func() time.Time
	}
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Budget == 0 {
		o.Budget = 4 << 30
	}
	if o.MaxSize == 0 {
		o.MaxSize = 1 << 30
	}
	if o.Keep == 0 {
		o.Keep = 10 * time.Minute
	}
	if o.Parallel == 0 {
		o.Parallel = 2
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.testing.now == nil {
		o.testing.now = time.Now
	}
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Dir == "":
		return errors.New("artifact: no directory given")
	case o.Budget < 0 || o.MaxSize < 0 || o.Keep < 0 || o.Parallel < 0:
		return fmt.Errorf("artifact: budget %d, maximum program size %d, retention %v and parallel fetches %d must not be negative",
			o.Budget, o.MaxSize, o.Keep, o.Parallel)
	}
	return nil
}

// Info describes a stored program.
type Info struct {
	Hash   Hash
	Size   int64
	Pinned bool
}

// Store holds programs. It guarantees that a path from Use has been verified against its hash, and stays valid until it
// is released. Sources therefore need not be trusted, and garbage collection cannot delete the program of a running
// executor.
type Store struct {
	o      Options
	slots  chan struct{} // a semaphore for fetches
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// files is held while a file is renamed or removed, so that a removal cannot delete a program that is being stored
	// again. It is locked before mu.
	files sync.Mutex
	mu    struct {
		sync.Mutex
		entries  map[Hash]*entry
		total    int64        // the size of all entries
		reserved int64        // bytes reserved for programs that are about to be added
		pins     map[Hash]int // separate from entries, so that a program can be pinned during its fetch
		wanted   map[Hash]bool
		flights  map[flightKey]*flight
		temp     uint64
		closed   bool
	}
}

type entry struct {
	size     int64
	used     time.Time
	verified bool // in this process
}

const tempPrefix = "tmp-"

// Open creates or scans the directory, and removes the temporary files of an earlier process. It starts no goroutine.
func Open(o Options) (*Store, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.EnsureDefaults()
	s := &Store{o: o, slots: make(chan struct{}, o.Parallel)}
	s.mu.entries = map[Hash]*entry{}
	s.mu.pins = map[Hash]int{}
	s.mu.wanted = map[Hash]bool{}
	s.mu.flights = map[flightKey]*flight{}
	if err := o.FS.MkdirAll(o.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("artifact: make the directory: %w", err)
	}
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("artifact: list %s: %w", o.Dir, err)
	}
	for _, name := range names {
		path := filepath.Join(o.Dir, name)
		if strings.HasPrefix(name, tempPrefix) {
			if err := o.FS.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				return nil, fmt.Errorf("artifact: remove files left by an earlier process: %w", err)
			}
			continue
		}
		h, err := parseName(name)
		if err != nil {
			continue // not a file of the store
		}
		info, err := o.FS.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("artifact: stat %s: %w", path, err)
		}
		s.mu.entries[h] = &entry{size: info.Size(), used: info.ModTime()}
		s.mu.total += info.Size()
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Close cancels the fetches and waits for them. The files of pinned programs remain.
func (s *Store) Close() error {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.cancel()
	s.wg.Wait()
	return nil
}

func (s *Store) path(h Hash) string { return filepath.Join(s.o.Dir, h.name()) }

// Has reports whether the store has the program, without verifying its content.
func (s *Store) Has(h Hash) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.entries[h] != nil
}

// List returns all programs, sorted by hash.
func (s *Store) List() []Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	infos := make([]Info, 0, len(s.mu.entries))
	for h, e := range s.mu.entries {
		infos = append(infos, Info{Hash: h, Size: e.size, Pinned: s.mu.pins[h] > 0})
	}
	slices.SortFunc(infos, func(a, b Info) int { return slices.Compare(a.Hash[:], b.Hash[:]) })
	return infos
}

// Get opens a program, which makes a Store a Source. The reader must verify the content.
func (s *Store) Get(_ context.Context, h Hash) (io.ReadCloser, error) {
	s.mu.Lock()
	e := s.mu.entries[h]
	if e != nil {
		e.used = s.o.testing.now()
	}
	s.mu.Unlock()
	if e == nil {
		return nil, fmt.Errorf("artifact: %v: %w", h, ErrNotFound)
	}
	f, err := s.o.FS.Open(s.path(h))
	if errors.Is(err, os.ErrNotExist) { // collected meanwhile
		return nil, fmt.Errorf("artifact: %v: %w", h, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("artifact: open %v: %w", h, err)
	}
	return f, nil
}

// Want replaces the set of programs that jobs reference. They are not collected.
func (s *Store) Want(hashes []Hash) {
	wanted := make(map[Hash]bool, len(hashes))
	for _, h := range hashes {
		wanted[h] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.wanted = wanted
}
