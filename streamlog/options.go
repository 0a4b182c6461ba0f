package streamlog

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

// The errors of this package wrap one of these, or one of package batch.
var (
	ErrNotFound          = errors.New("no such stream or partition")
	ErrExists            = errors.New("the stream already exists")
	ErrInvalidName       = errors.New("invalid stream name")
	ErrInvalidPartitions = errors.New("invalid number of partitions")
	ErrInvalidConfig     = errors.New("invalid stream configuration")
	ErrOutOfRange        = errors.New("offset out of range")
	ErrOutOfSequence     = errors.New("sequence number out of order")
	ErrProducerFenced    = errors.New("the producer has a newer epoch")
	ErrUnknownTxn        = errors.New("unknown transactional id")
	ErrTxnState          = errors.New("invalid transaction state")
	ErrOffsetsFull       = errors.New("too many committed offsets")
	ErrNamespaceFull     = errors.New("a size limit has been reached")
	ErrReadOnly          = errors.New("the stream is read-only")
	// ErrConflict means that a request does not match the commit markers or the versions of a stream.
	ErrConflict = errors.New("conflict")
	// ErrUnavailable means that nothing was written, and that a retry may succeed.
	ErrUnavailable = errors.New("stream storage cannot accept writes")
	// ErrNotLeader means that another shard must execute the request, or that its partition is moving. Nothing was written.
	ErrNotLeader = errors.New("this broker is not the leader")
	// ErrUnreachable means that another machine has not answered. The outcome of a request to another shard is then
	// unknown, although the error also wraps ErrUnavailable.
	ErrUnreachable = journal.ErrUnreachable
	// ErrClosed means that the log was closed. A write that was in progress may or may not be stored.
	ErrClosed  = errors.New("stream storage is closed")
	ErrCorrupt = journal.ErrCorrupt
	// ErrBucket means that offloaded records cannot be read at the moment.
	ErrBucket   = errors.New("the bucket is unavailable")
	ErrNoObject = errors.New("the bucket has no such object")
)

// Limits that bound memory, and the size of a snapshot.
const (
	// MaxPartitions is the maximum number of partitions of all streams together.
	MaxPartitions = 100_000
	// MaxBatch is the maximum value of max.message.bytes.
	MaxBatch = 16 << 20

	maxEntry         = 8 << 20 // Append blocks while the pending entry has this size
	maxExtentBatches = 1 << 17 // the index of the active extent is in memory
	maxSpanBatches   = 4096    // the index of a span is read as a whole
	maxDecoders      = 4
)

// LeaderEpoch is the leader epoch in every batch, whatever [Log.CurrentEpoch] is. Clients use the epochs of batches to
// detect truncation, and a new leader never truncates what a client may have read.
const LeaderEpoch = 0

// Format is the newest format of the files that this release can open.
const Format = ShardFormat

// The formats that have added packs, blobs and shards.
const (
	PackFormat  = 1
	BlobFormat  = 2
	ShardFormat = 3
)

// DefaultIndexMemory is the default of Options.IndexMemory.
const DefaultIndexMemory = 256 << 20

// Options configure a [Log].
type Options struct {
	// Store holds the files, if they are replicated or in a bucket. Default: the directory Dir.
	Store journal.Store
	// Dir is the directory of the log. Its parent must exist. With Store, it must exist, and has only temporary files.
	Dir string
	// FS is the file system. Default: the operating system's.
	FS vfs.FS
	// Shard is the number of this log. Default: the root.
	Shard Shard
	// Peers reaches the other shards. Default: the log cannot spread.
	Peers Peers
	// Owner names the agent that opens the log. Other shards learn it after [Log.RaiseEpoch].
	Owner string
	// Eligible reports whether the root may give new partitions to a shard. If no shard is eligible, the root takes them.
	// It must not use the log. Default: true.
	Eligible func(Shard) bool
	// Quota is the total size of the files of all shards, in bytes, above which records are rejected. Default: no limit.
	Quota int64
	// MinFree is the free disk space, in bytes, below which records are rejected. Deleting data needs some space, for
	// the journal and for rewriting. Default: 0.
	MinFree int64
	// ExtentSize is the size in bytes at which a file is sealed, at most 1 GiB. Default: 128 MiB.
	ExtentSize int64
	// ExtentEntries is the number of entries at which an extent is sealed. Default: no limit.
	ExtentEntries int
	// MayRoll reports whether the store can create a file without waiting. Only the writer calls it. Default: true.
	MayRoll func(context.Context) bool
	// CommitInterval is the minimum time between the starts of two commits, unless the first was large. Default: 0.
	CommitInterval time.Duration
	// IndexMemory is the memory in bytes for the spans of recent files, and for caching and maintaining the packs that
	// have the others. Default: 256 MiB.
	IndexMemory int
	// MayPack reports whether all servers that may open the log support [PackFormat]. Until then, the first pack is not
	// written. It must not use the log. Default: true.
	MayPack func() bool
	// MayStoreBlobs is the same for [BlobFormat] and the first blob. Default: true.
	MayStoreBlobs func() bool
	// IndexCache is the part of IndexMemory that caches the indexes of sealed files, in bytes. Default: a sixteenth.
	IndexCache int
	// Bucket receives the older sealed files. Default: all files stay on the disk.
	Bucket Bucket
	// LocalBytes is the size of the newest sealed files that are not offloaded, at most a quarter of Quota. Default: 0.
	LocalBytes int64
	// BucketCache is the memory in bytes for blocks of offloaded files. Default: 64 MiB.
	BucketCache int
	// MaintenanceInterval is the time between runs of retention, rewriting and scrubbing. Default: 30 s.
	MaintenanceInterval time.Duration
	// Defaults has the values of the settings that neither a stream nor [Log.ChangeDefaults] has set. Default: those of [Settings].
	Defaults Config
	// CheckLocation may reject a new value of the setting iceberg.location. It must not use the log. Default: all are accepted.
	CheckLocation func(location string) error
	// Limits bound the tables that clients fill.
	Limits Limits
	// Now is the wall clock. Default: time.Now.
	Now func() time.Time
	// Log receives reports of corruption and of failed writes. Default: nothing is logged.
	Log *slog.Logger

	testing struct {
		maxSpans              int
		maxAborted, maxKeys   int
		maxInline, splitBytes int64
		blockSize             int64
		pack                  packLimits
		blobChunk, blobIndex  int64
		maxQueue              int64
		remoteIndexBatches    int
		manualPacking         bool
		manualOffload         bool
	}
}

// EnsureDefaults fills in the fields that are not set.
func (o *Options) EnsureDefaults() {
	o.Limits.EnsureDefaults()
	o.FS = cmp.Or(o.FS, vfs.Default)
	o.ExtentSize = min(cmp.Or(o.ExtentSize, 128<<20), 1<<30)
	o.IndexMemory = cmp.Or(o.IndexMemory, DefaultIndexMemory)
	o.IndexCache = cmp.Or(o.IndexCache, o.IndexMemory/16)
	if o.MayPack == nil {
		o.MayPack = func() bool { return true }
	}
	if o.MayStoreBlobs == nil {
		o.MayStoreBlobs = func() bool { return true }
	}
	if o.Eligible == nil {
		o.Eligible = func(Shard) bool { return true }
	}
	o.testing.maxQueue = cmp.Or(o.testing.maxQueue, maxQueue)
	o.testing.blobChunk = cmp.Or(o.testing.blobChunk, BlobChunk)
	o.testing.blobIndex = cmp.Or(o.testing.blobIndex, 256<<20)
	// A span takes 120 bytes, twice that in a slice that has just grown, and once more while it is being packed.
	o.testing.pack = cmp.Or(o.testing.pack, packLimits{spans: max(o.IndexMemory/512, 1), files: 1024, references: 8, pageSpans: 128})
	o.BucketCache = cmp.Or(o.BucketCache, 64<<20)
	if o.Quota > 0 {
		o.LocalBytes = min(o.LocalBytes, o.Quota/4)
	}
	if o.Quota > 0 && o.Bucket != nil { // an extent must be offloaded before the next ones reach the quota
		o.ExtentSize = min(o.ExtentSize, max(o.Quota/8, 1<<20))
	}
	o.MaintenanceInterval = cmp.Or(o.MaintenanceInterval, 30*time.Second)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Now == nil {
		o.Now = time.Now
	}
	o.testing.remoteIndexBatches = cmp.Or(o.testing.remoteIndexBatches, remoteIndexBatches)
	o.testing.maxInline = cmp.Or(o.testing.maxInline, maxEntry)
	o.testing.splitBytes = cmp.Or(o.testing.splitBytes, splitBytes)
	o.testing.blockSize = cmp.Or(o.testing.blockSize, 1<<20)
	o.testing.maxSpans = cmp.Or(o.testing.maxSpans, o.IndexMemory/128)
	o.testing.maxAborted = cmp.Or(o.testing.maxAborted, 400_000)
	o.testing.maxKeys = cmp.Or(o.testing.maxKeys, 6<<20) // in 128 MiB
}

// clock protects retention from jumps of the wall clock. It has two readings: the wall clock, and the wall clock at the
// start plus the monotonic time since. Records are stamped with the later reading and expire by the earlier one.
type clock struct {
	wall               func() time.Time
	startWall, started time.Time
}

// read returns both readings in Unix milliseconds.
func (c clock) read() (earlier, later int64) {
	wall := c.wall().UnixMilli()
	monotonic := c.startWall.Add(time.Since(c.started)).UnixMilli()
	return min(wall, monotonic), max(wall, monotonic)
}
