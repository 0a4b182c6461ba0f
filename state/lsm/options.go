package lsm

import (
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Options configure a Store.
type Options struct {
	// Dir is the store's own directory, on local disk.
	Dir string
	// FS is the file system that Dir is on. Default: the operating system's. With any
	// other, files of snapshots are copied, not linked.
	FS vfs.FS
	// MaxParallelism is the number of key groups of the job. Default:
	// flow.DefaultMaxParallelism.
	MaxParallelism int
	// KeyGroups is what the store's task owns of them. Default: all.
	KeyGroups flow.KeyGroupRange
	// Tell is told what people should know of a state, on the goroutine of its task. Default:
	// nobody is.
	Tell func(d state.Descriptor, text string)
	// ExportRows is asked at each barrier whether a release without tables of rows may have to restore the snapshot. A store
	// with such tables then writes a portable snapshot, in which their exporters have converted them. Default: never.
	ExportRows func() bool
}

// EnsureDefaults fills what is not set.
func (o *Options) EnsureDefaults() {
	if o.MaxParallelism == 0 {
		o.MaxParallelism = flow.DefaultMaxParallelism
	}
	if o.KeyGroups == (flow.KeyGroupRange{}) {
		o.KeyGroups.End = flow.KeyGroup(o.MaxParallelism)
	}
	if o.Tell == nil {
		o.Tell = func(state.Descriptor, string) {}
	}
}

// Validate refuses what cannot be.
func (o *Options) Validate() error {
	if o.Dir == "" {
		return errors.New("state/lsm: no directory is set")
	}
	if o.MaxParallelism < 1 || o.MaxParallelism > flow.MaxMaxParallelism {
		return fmt.Errorf("state/lsm: max parallelism is %d, not 1 to %d", o.MaxParallelism, flow.MaxMaxParallelism)
	}
	if o.KeyGroups.First > o.KeyGroups.End || int(o.KeyGroups.End) > o.MaxParallelism {
		return fmt.Errorf("state/lsm: key groups %s are out of range for max parallelism %d", o.KeyGroups, o.MaxParallelism)
	}
	return nil
}

// tableFile is the size at which a table that is written in order is ended.
const tableFile = 32 << 20

const (
	// blockSize is small, because a lookup reads and decompresses a whole block.
	blockSize = 4 << 10
	// filterPolicy has 10 bits per key.
	filterPolicy = bloom.FilterPolicy(10)
)

// pebbleOptions are those of a store's database.
func (s *Store) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		Cache:        s.env.blocks,
		FileCache:    s.env.files,
		DisableWAL:   true,
		FS:           s.fs,
		Logger:       logger{s},
		Comparer:     pebble.DefaultComparer,
		MemTableSize: 64 << 10,
		// Every checkpoint copies the list of tables, which grows by each cut. Pebble begins a
		// new one as soon as it has this size and more edits than there are tables.
		MaxManifestFileSize: 1 << 10,
		// What is stored in snapshots must not change with the library's version.
		FormatMajorVersion: pebble.FormatTableFormatV6,
		LBaseMaxBytes:      64 << 20,
		// A cut is a layer of L0. With more layers compaction writes less, and lookups
		// are kept from most of them by filters. Pebble counts each twice, so it wants to
		// compact from six on; Store.compact says whether it may.
		L0CompactionThreshold: 12,
		// That counts only the layers over a single key. Tables that each overlap just the next one also form layers.
		L0CompactionFileThreshold: 2 * mostSublevels,
		// Pebble must not make a flush wait for a compaction, which the store may never grant. Store.admit bounds the layers.
		L0StopWritesThreshold: math.MaxInt32,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { s.fail(s.wrap("background work", err)) },
			DataCorruption: func(i pebble.DataCorruptionInfo) {
				s.fail(fmt.Errorf("%w: state/lsm: %s: %w", state.ErrCorrupt, i.Path, i.Details))
			},
			CompactionEnd: func(pebble.CompactionInfo) {
				s.points.stale.Store(true)
				signal(s.compacted)
			},
		},
	}
	o.Experimental.CompactionScheduler = newCompactions()
	// An ingested table must be in the list of SSTs when Ingest returns; see pointReader.
	o.Experimental.DisableIngestAsFlushable = func() bool { return true }
	o.TargetFileSizes[0] = 4 << 20
	o.Levels[0] = pebble.LevelOptions{
		BlockSize:    blockSize,
		FilterPolicy: filterPolicy,
		Compression:  func() *sstable.CompressionProfile { return sstable.SnappyCompression },
	}
	o.EnsureDefaults()
	return o
}

// logger keeps Pebble from writing to the log, and from ending the process.
type logger struct{ s *Store }

func (logger) Infof(string, ...any)  {}
func (logger) Errorf(string, ...any) {}

// Fatalf is called where Pebble cannot go on, as when its list of files could not be
// written. It must not return: the goroutine ends, and Pebble is left alone from then
// on.
func (l logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("state/lsm: %s: "+format, append([]any{l.s.opts.Dir}, args...)...)
	for _, a := range args {
		if cause, ok := a.(error); ok {
			err = fmt.Errorf("%w (%w)", err, cause)
		}
	}
	l.s.fail(err)
	l.s.abandon()
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
