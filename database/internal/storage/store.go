// Package storage is the durable key-value store of a database: a Pebble database on local disk, whose write-ahead log and base
// snapshots are in checkpoint storage. docs/format/database.md specifies both.
//
// Pebble's own log is disabled, because it would tie a database to one disk. Here the local directory is only a cache, so any
// process that reaches the storage can take over.
//
// Invariants:
//
//  1. A batch is committed when its last log entry or its record in a tail is stored, and reaches Pebble only after that.
//  2. Each entry takes the next sequence number with a conditional write. [Store.Claim] takes one too, with a claim, so the previous
//     writer's next commit fails with [ErrFenced]. Claims outlive the truncation of the log.
//  3. Entries hold only idempotent operations. A base snapshot may therefore contain a prefix of the entries after its
//     sequence number, and is taken while commits continue.
//  4. A local copy has only committed batches, and their [Position]. It is used only if the log has passed through that.
//
// One goroutine writes batches, or follows another store's. Any goroutine may read snapshots.
package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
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
	// Dir is the local directory, whose copy is used again if it belongs to the log in Storage.
	Dir string
	// Cache is the block cache. Default: a small one.
	Cache *pebble.Cache
	// Stalled, if set, is called with the error of a write to the log, which is retried, and with nil when it has succeeded.
	Stalled func(error)
	// Needed, if set, returns what the followers need. It ignores those that need entries before limit, and ok is false if none is left.
	Needed func(limit uint64) (n Need, ok bool)
	Log    *slog.Logger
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
	o Options
	// replacing guards retired, and db against goroutines other than the one that replaces it.
	replacing sync.RWMutex
	db        *pebble.DB
	retired   []retiredCopy
	writer    [16]byte
	// applied is the sequence number of the last entry whose commits Pebble has. It is never that of a tail.
	applied atomic.Uint64
	// written is the last entry that this writer has stored, and attempted the last that it has sent.
	written, attempted atomic.Uint64
	// flushingEarly is set while a base snapshot flushes memtables that may be nearly empty.
	flushingEarly atomic.Bool
	// serials counts the results of NextSerial.
	serials atomic.Uint64
	// committedBytes is the size of this process's log up to the last base snapshot that became due.
	committedBytes     atomic.Uint64
	flushed, truncated atomic.Uint64
	diskError          atomic.Pointer[error]

	// These belong to the goroutine that commits or follows.
	// Pebble has all commits up to position, and none after reached. They differ within a large commit, and after a restore.
	position, reached Position
	step              Step
	flushAt           uint64
	// unusable indicates that a base snapshot must replace the copy, and unmarked that one has, and is not marked as complete yet.
	unusable, unmarked bool
	next               uint64
	dueFrom, logLength uint64
	// records counts the commits in tails since dueFrom, and smallCommits the last ones in a row that would fit into one.
	records, smallCommits uint64
	tailsAllowed          bool
	tail                  *tail
	unsealed              *Position

	// flushing is held while the copy is saved or a base snapshot is taken, and guards the next three fields.
	flushing  sync.Mutex
	marker    marker
	retention retention
	// filesChecked indicates that the files of base are known to exist.
	filesChecked bool

	// base is the latest base snapshot. After a claim it belongs to the goroutine that takes them.
	base       base
	claim      uint64
	due        chan struct{}
	background context.Context
	stop       context.CancelFunc
	running    sync.WaitGroup
}

// New returns a store without data. [Store.Follow] or [Store.Claim] must succeed before it is read.
func New(o Options) *Store {
	if o.BaseEntries == 0 {
		o.BaseEntries = 1000
	}
	if o.PartBytes == 0 {
		o.PartBytes = 8 << 20
	}
	if o.Stalled == nil {
		o.Stalled = func(error) {}
	}
	s := &Store{o: o, due: make(chan struct{}, 1)}
	s.background, s.stop = context.WithCancel(context.Background())
	return s
}

// Open restores a store, or creates it, and becomes its only writer.
func Open(ctx context.Context, o Options) (*Store, error) {
	s := New(o)
	if err := s.Claim(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Store) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		Cache: s.o.Cache, DisableWAL: true, Logger: logger{s}, MemTableSize: 16 << 20, MemTableStopWritesThreshold: 4,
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
	o.EventListener = &pebble.EventListener{
		FlushEnd:      func(info pebble.FlushInfo) { s.noteDiskWrite(info.Err) },
		CompactionEnd: func(info pebble.CompactionInfo) { s.noteDiskWrite(info.Err) },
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
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	if s.db == nil {
		return nil
	}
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

// DiskError returns the error with which the local disk has refused the last flush or compaction, or nil. Any goroutine may call it.
func (s *Store) DiskError() error {
	if err := s.diskError.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *Store) noteDiskWrite(err error) {
	if err == nil {
		s.diskError.Store(nil)
	} else if errors.As(err, new(syscall.Errno)) {
		s.diskError.Store(&err)
	}
}

// Close leaves the local copy for the next process. No batch may be open.
func (s *Store) Close() error {
	s.Resign()
	s.stop()
	if s.db == nil {
		return s.CloseRetired()
	}
	return errors.Join(s.db.Close(), s.CloseRetired())
}

// logger passes Pebble's errors on.
type logger struct{ s *Store }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.s.o.Log.Error("the local copy of the database: " + fmt.Sprintf(format, args...))
}

// Fatalf ends the process, whose successor restores the store.
func (l logger) Fatalf(format string, args ...any) {
	l.Errorf(format, args...)
	_ = l.s.removeMarker() // The copy may be damaged. Nothing more can be done if this fails.
	pebble.DefaultLogger.Fatalf(format, args...)
}
