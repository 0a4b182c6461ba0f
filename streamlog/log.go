package streamlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/internal/base/gate"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/internal/orders"
	"github.com/weirflow/weir/streamlog/journal"
)

// Partition names a partition of a stream.
type Partition struct {
	Stream string
	Index  int32
}

func (p Partition) String() string {
	return fmt.Sprintf("partition %d of stream %.260q", p.Index, p.Stream)
}

// Log is the stream storage of one store.
type Log struct {
	o     Options
	clock clock
	store journal.Store
	// dir is also the store, unless the options name another.
	dir     journal.Dir
	lock    io.Closer
	indexes *cache[[]byte]
	// directories has those of packs, whose pages are in indexes.
	directories *cache[*packDirectory]
	blocks      *blocks
	decoders    chan *batch.Decoder
	lastFile    atomic.Uint64
	// compressors apply compression.type. Each holds its result until that has been queued.
	compressors chan *batch.Rewriter
	// schemaCheck is nil until the schema registry has started.
	schemaCheck atomic.Pointer[SchemaCheck]
	// uploads has an element for each large blob that is being written.
	uploads chan struct{}
	// handlers has a handler for the name of each [Method].
	handlers sync.Map
	// spread and changes follow the state.
	spread  atomic.Bool
	changes atomic.Int64
	// obeying has an element while orders are being applied, and syncs one for each shard that is receiving all definitions.
	obeying, syncs chan struct{}
	// placing has an element while the balancer or a user starts moves.
	placing chan struct{}
	// used wakes runReports.
	used chan struct{}
	// wake tells the writer that there is a pending entry.
	wake chan struct{}
	// rolled tells runOffload that an extent has been sealed.
	rolled chan struct{}
	// indexGrown wakes runPacking.
	indexGrown chan struct{}
	// txnChanged wakes runTxnTimeouts.
	txnChanged chan struct{}
	// compacting serialises compaction. It is taken before maintaining.
	compacting sync.Mutex
	// offloading serialises changes to the bucket. It is taken before maintaining.
	offloading struct {
		sync.Mutex
		// checked means that the bucket is that of earlier runs. failed is about the latest upload.
		checked, failed bool
	}
	// maintaining serialises the rewriting and deletion of files. It is taken before mu.
	maintaining sync.Mutex
	// retained is guarded by maintaining.
	retained map[partitionID]retained
	// transactions is held for reading during a commit, so that Close can wait for its segments.
	transactions sync.RWMutex
	// jobCommits is closed while a backup reads the checkpoints of jobs.
	jobCommits gate.Gate
	// durable guards durableFile. It is taken before mu.
	durable struct {
		sync.Mutex
		recorded durablePosition
	}

	ctx        context.Context
	stop       context.CancelFunc
	goroutines sync.WaitGroup

	// extent belongs to the writer's goroutine.
	extent struct {
		journal.Appender
		entries int
		// snapshotSize does not count towards ExtentSize.
		snapshotSize int64
	}

	mu struct {
		sync.Mutex
		state *state
		// txns is ahead of the state's table by the commands in flight.
		txns    *txnTable
		catalog *Catalog
		// activeUntil is likewise ahead of the table groupActivity.
		activeUntil map[string]int64
		// lastBlob is likewise ahead of the latest id of a blob.
		lastBlob uint64
		// queues are likewise ahead of the state's.
		queues *orders.Queues[partitionID]
		shards shardShell

		staging stagingShell

		moves moveShell

		cut cutShell

		lease readLease

		// pending collects operations while the writer writes the entry before it.
		pending, writing *groupCommit
		// defining is the latest entry that changes a definition, the placement, or a value for which [Namespace.defines] holds.
		defining *Commit
		// failure is set while the journal cannot be written.
		failure error
		// free is the free disk space at the latest measurement, minus what has been written since.
		free  int64
		stats Stats
		// pins counts the uploads and backups that need a file.
		pins map[*file]int
		// archiveReaders counts the backups that need archived files. No object is deleted meanwhile.
		archiveReaders int
		// cutVersion is [CutFile.Version].
		cutVersion string
		// settled is the latest append time of which a version has been read. New records get a later one.
		settled int64
		// creating names the segments that are being written.
		creating map[string]bool
	}
}

// Open recovers the log, or creates it. It starts goroutines for writing, maintenance, compaction, transaction
// timeouts, packing, offloading and the work between shards, which run until Close.
func Open(o Options) (*Log, error) {
	o.EnsureDefaults()
	l := newLog(o)
	if err := errors.Join(o.Defaults.ValidateDefaults(), l.checkPromises(nil, o.Defaults)); err != nil {
		return nil, fmt.Errorf("streams.defaults: %w", err)
	}
	err := l.lockAndRecover()
	if err == nil {
		err = l.checkShard(o.Shard)
	}
	if err != nil {
		l.stop()
		return nil, errors.Join(err, l.closeFiles())
	}
	l.mu.state.configureDefaults(o.Defaults)
	l.measureFreeSpace()
	l.loadClients()
	l.recoverBlobs()
	l.startShards()
	l.goroutines.Go(func() { l.runWriter(l.ctx) })
	l.goroutines.Go(func() { l.runMaintenance(l.ctx) })
	l.goroutines.Go(func() { l.runCompaction(l.ctx) })
	l.goroutines.Go(func() { l.runTxnTimeouts(l.ctx) })
	if !o.testing.manualPacking {
		l.goroutines.Go(func() { l.runPacking(l.ctx) })
	}
	if o.Bucket != nil && !o.testing.manualOffload {
		signal(l.rolled)
		l.goroutines.Go(func() { l.runOffload(l.ctx) })
	}
	return l, nil
}

func newLog(o Options) *Log {
	l := &Log{
		o: o, clock: clock{o.Now, o.Now(), time.Now()}, indexes: newCache[[]byte](o.IndexCache),
		directories: newCache[*packDirectory](2 * o.IndexCache), indexGrown: make(chan struct{}, 1),
		wake: make(chan struct{}, 1), rolled: make(chan struct{}, 1), txnChanged: make(chan struct{}, 1),
		decoders: make(chan *batch.Decoder, min(runtime.GOMAXPROCS(0), maxDecoders)), uploads: make(chan struct{}, maxUploads),
		obeying: make(chan struct{}, 1), syncs: make(chan struct{}, maxSyncs), used: make(chan struct{}, 1),
	}
	l.placing = make(chan struct{}, 1)
	l.compressors = make(chan *batch.Rewriter, cap(l.decoders))
	for range cap(l.decoders) {
		l.compressors <- new(batch.Rewriter)
		l.decoders <- new(batch.Decoder)
	}
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.blocks = newBlocks(l.ctx, &o)
	l.dir = journal.Dir{FS: o.FS, Path: o.Dir, Log: o.Log}
	if l.store = o.Store; l.store == nil {
		l.store = l.dir
	}
	l.mu.pending = newGroupCommit(journal.Entry{})
	l.mu.pins = map[*file]int{}
	l.mu.creating = map[string]bool{}
	return l
}

// signal wakes the receiver of a channel whose capacity is 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Close stops the log. Writes that are not yet durable fail with [ErrClosed].
func (l *Log) Close() error {
	l.inspect(func(*state) { l.stop() }) // With the lock, so that no request adds a goroutine afterwards.
	l.goroutines.Wait()
	l.transactions.Lock()
	defer l.transactions.Unlock()
	l.blocks.wait()
	l.recordDurable()
	return l.closeFiles()
}

// Closed returns a channel that Close closes.
func (l *Log) Closed() <-chan struct{} { return l.ctx.Done() }

func (l *Log) closeFiles() (err error) {
	if l.extent.Appender != nil {
		err = l.extent.Close()
	}
	if l.lock != nil {
		err = errors.Join(err, l.lock.Close())
	}
	return err
}

// ID returns the random identity that the root received when it was created.
func (l *Log) ID() (id [16]byte) {
	l.inspect(func(s *state) { id = s.clusterID() })
	return id
}

// Redundant reports whether the log survives the loss of this machine.
func (l *Log) Redundant() bool { return l.o.Store != nil }

// Confirm returns nil if the log has everything that was acknowledged before the call. A leader that has been replaced
// cannot acknowledge writes, but without this check it would report outdated offsets.
func (l *Log) Confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return l.store.Confirm(ctx)
}

// path names a file in messages.
func (l *Log) path(name string) string {
	if l.Redundant() {
		return name
	}
	return l.dir.Join(name)
}

// inspect calls f with the lock held.
func (l *Log) inspect(f func(*state)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.mu.state)
}

// inspectSettled is like inspect, but first waits for the next commit. By then a roll has ended, and so has any command
// whose caller has stopped waiting.
func (l *Log) inspectSettled(ctx context.Context, f func(*state)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failure != nil {
		return l.mu.failure
	}
	if err := l.awaitLocked(ctx, l.requestCommitLocked()); err != nil {
		return err
	}
	f(l.mu.state)
	return nil
}

// Stats describes the log. Counters start at zero when it is opened.
type Stats struct {
	// DiskBytes is the size of the files on the disk, and BucketBytes that of the offloaded ones.
	DiskBytes, BucketBytes int64
	// BucketFailure is the error of the latest attempt to offload files or to delete objects, or nil.
	BucketFailure error
	// CompactionFailure is the error of the latest run of compaction, or nil.
	CompactionFailure error
	// OpenTxns is the number of producers' transactions that are undecided.
	OpenTxns int
	// CorruptFiles is the number of files that are known to be corrupt or missing.
	CorruptFiles int
	// Rejecting is the reason why records are being rejected, or nil.
	Rejecting error
	// Commits counts the group commits, and CommitTime sums their durations.
	Commits    int64
	CommitTime time.Duration
	// WrittenBytes counts the bytes of group commits, and RewrittenBytes those of segments and packs.
	WrittenBytes, RewrittenBytes int64
	// Blobs and BlobBytes describe the published blobs. BlobWrittenBytes counts the bytes that uploads have delivered.
	Blobs                       int
	BlobBytes, BlobWrittenBytes int64
}

// Stats returns the current statistics.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, stats := l.mu.state, l.mu.stats
	stats.DiskBytes = s.sealedBytes + s.active.Size
	stats.Blobs = s.blobs.byKey.Len()
	stats.BlobBytes = s.blobs.bytes
	stats.OpenTxns = len(s.txns.ongoing)
	stats.Rejecting = errors.Join(l.mu.failure, l.checkSpaceLocked())
	stats.CorruptFiles = len(s.damaged)
	if s.active.corrupt {
		stats.CorruptFiles++
	}
	for _, f := range s.sealed {
		stats.BucketBytes += f.bucketSize()
		if f.corrupt {
			stats.CorruptFiles++
		}
	}
	return stats
}
