// Package storage is the durable key-value store of a database: a Pebble database on local disk, whose write-ahead log and base
// snapshots are in checkpoint storage. docs/format/database.md specifies both.
//
// Pebble's own log is disabled, because it would tie a database to one disk. Here the local directory is only a cache, so any
// process that reaches the storage can take over.
//
// Invariants:
//
//  1. A batch is committed when its last log entry or its record in a tail is stored, and reaches Pebble only after that.
//  2. Each entry takes the next sequence number with a conditional write. [Open] takes one too, with a claim, so the previous
//     writer's next commit fails with [ErrFenced]. Claims outlive the truncation of the log.
//  3. Entries hold only idempotent operations. A base snapshot may therefore contain a prefix of the entries after its
//     sequence number, and is taken while commits continue.
//
// One goroutine writes batches. Any goroutine may read snapshots.
package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/weirflow/weir/checkpoint/store"
)

// ErrFenced is returned by a commit after another process has opened the store.
var ErrFenced = errors.New("another SQL server has taken over the database")

// Options configure a [Store].
type Options struct {
	// Storage has the store's keys below Prefix, which ends with a slash.
	Storage store.Storage
	Prefix  string
	// Root is the directory of Storage, or "" if that is not one.
	Root string
	// Dir is the local directory, which Open empties.
	Dir string
	// Cache is the block cache. Default: a small one.
	Cache *pebble.Cache
	// Stalled, if set, is called with the error of a write to the log, which is retried, and with nil when it has succeeded.
	Stalled func(error)
	Log     *slog.Logger
	// Splits are ascending keys that separate unrelated data. No file of a large flush spans one.
	Splits [][]byte
	// BaseEntries is the number of log entries after which a base snapshot is due. Default: 1,000.
	BaseEntries uint64
	// PartBytes is the size at which a batch is divided into several entries. Default: 8 MiB.
	PartBytes int
}

// baseBytes is the size of the log after which a base snapshot is due.
const baseBytes = 128 << 20

// Store is an open store.
type Store struct {
	o      Options
	db     *pebble.DB
	writer [16]byte
	// applied is the sequence number of the last entry whose commits Pebble has. It is never that of a tail.
	applied atomic.Uint64
	// written is the last entry that this writer has stored, and attempted the last that it has sent.
	written, attempted atomic.Uint64
	// flushingEarly is set while a base snapshot flushes memtables that may be nearly empty.
	flushingEarly atomic.Bool
	// serials counts the results of NextSerial.
	serials atomic.Uint64

	// These belong to the goroutine that commits.
	next               uint64
	dueFrom, logLength uint64
	// records counts the commits in tails since dueFrom, and smallCommits the last ones in a row that would fit into one.
	records, smallCommits uint64
	tailsAllowed          bool
	tail                  *tail
	unsealed              *foundTail

	// base is the latest base snapshot. After Open it belongs to the goroutine that takes them.
	base       base
	claim      uint64
	due        chan struct{}
	background context.Context
	stop       context.CancelFunc
	running    sync.WaitGroup
}

// errMoved means that another writer has changed the log while it was being read.
var errMoved = errors.New("the log has changed while it was read")

// Open restores a store, or creates it, and becomes its only writer.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.BaseEntries == 0 {
		o.BaseEntries = 1000
	}
	if o.PartBytes == 0 {
		o.PartBytes = 8 << 20
	}
	if o.Stalled == nil {
		o.Stalled = func(error) {}
	}
	const attempts = 5
	for attempt := 1; ; attempt++ {
		s := &Store{o: o, due: make(chan struct{}, 1)}
		_, _ = rand.Read(s.writer[:]) // It never fails.
		err := s.restore(ctx)
		if err == nil {
			s.background, s.stop = context.WithCancel(context.Background())
			s.running.Go(func() { s.takeBases(s.background) })
			return s, nil
		}
		if s.db != nil {
			err = errors.Join(err, s.db.Close())
		}
		if attempt == attempts || !errors.Is(err, errMoved) && !errors.Is(err, store.ErrNotFound) {
			return nil, fmt.Errorf("restoring the database at %s: %w", o.Prefix, err)
		}
		if err := s.fence(ctx); err != nil {
			return nil, fmt.Errorf("stopping the previous writer of the database at %s: %w", o.Prefix, err)
		}
	}
}

func (s *Store) restore(ctx context.Context) (err error) {
	dir := filepath.Join(s.o.Dir, "db")
	if err := errors.Join(os.RemoveAll(s.o.Dir), os.MkdirAll(dir, 0o700), os.Mkdir(filepath.Join(s.o.Dir, blockDirectory), 0o700)); err != nil {
		return err
	}
	if s.base, err = s.latestBase(ctx); err != nil {
		return err
	}
	for name, key := range s.base.Files {
		if err := s.o.Storage.Fetch(ctx, s.o.Prefix+key, filepath.Join(dir, filepath.Base(name))); err != nil {
			return fmt.Errorf("reading the base snapshot: %w", err)
		}
	}
	if s.db, err = pebble.Open(dir, s.pebbleOptions()); err != nil {
		return err
	}
	if err := s.replayAndClaim(ctx); err != nil {
		return err
	}
	// A writer that has published a base in the meantime may delete the files of the one that was restored.
	latest, err := s.latestBase(ctx)
	if err == nil && latest.Sequence != s.base.Sequence {
		return errMoved
	}
	return err
}

func (s *Store) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		Cache: s.o.Cache, DisableWAL: true, Logger: logger{s.o.Log}, MemTableSize: 16 << 20, MemTableStopWritesThreshold: 4,
		// What is stored in base snapshots must not change with the library's version.
		FormatMajorVersion:    pebble.FormatValueSeparation,
		L0StopWritesThreshold: 64, LBaseMaxBytes: 256 << 20, MaxManifestFileSize: 1 << 16,
	}
	o.TargetFileSizes[0] = 8 << 20
	o.Levels[0] = pebble.LevelOptions{BlockSize: 8 << 10, FilterPolicy: bloom.FilterPolicy(10)}
	// Large values, which are mostly the blocks of change logs, are written once. They are read in order, so a table may refer to many files.
	o.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{Enabled: true, MinimumSize: 4 << 10, MaxBlobReferenceDepth: 1000,
			RewriteMinimumAge: 10 * time.Minute, TargetGarbageRatio: 0.3}
	}
	o.Experimental.SpanPolicyFunc = s.endOfFile
	return o
}

// endOfFile returns the key before which a file must end. A file that spanned a split would overlap all data in between, and its
// compaction would rewrite that. Small flushes are not split, because their files would never be merged.
func (s *Store) endOfFile(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if i := slices.IndexFunc(s.o.Splits, func(key []byte) bool { return string(key) > string(start) }); i >= 0 && !s.flushingEarly.Load() {
		end = s.o.Splits[i]
	}
	return pebble.SpanPolicy{}, end, nil
}

// Snapshot returns the state after the last commit. The caller must close it before the store.
func (s *Store) Snapshot() *pebble.Snapshot { return s.db.NewSnapshot() }

// Boundaries returns keys that divide a range into parts of at least some bytes on disk.
func (s *Store) Boundaries(from, to []byte, bytes uint64) (keys [][]byte) {
	levels, _ := s.db.SSTables(pebble.WithKeyRangeFilter(from, to)) // Without them, the range is one part.
	var largest []pebble.SSTableInfo
	for _, level := range levels[min(len(levels), 1):] { // The tables of level 0 overlap.
		if len(level) >= len(largest) {
			largest = level
		}
	}
	var size uint64
	for _, t := range largest {
		if key := t.Smallest.UserKey; size >= bytes && string(key) > string(from) && string(key) < string(to) {
			keys = append(keys, key)
			size = 0
		}
		size += t.Size
		if len(t.GetBlobReferenceFiles()) > 0 { // Its values count towards the size at which a table ends.
			size += bytes
		}
	}
	return keys
}

// Close releases the local files. No batch may be open.
func (s *Store) Close() error {
	s.stop()
	s.running.Wait()
	s.closeTail()
	return errors.Join(s.db.Close(), os.RemoveAll(s.o.Dir))
}

// logger passes Pebble's errors on.
type logger struct{ log *slog.Logger }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.log.Error("the local copy of the database: " + fmt.Sprintf(format, args...))
}

// Fatalf ends the process, whose successor restores the store.
func (l logger) Fatalf(format string, args ...any) {
	l.Errorf(format, args...)
	pebble.DefaultLogger.Fatalf(format, args...)
}
