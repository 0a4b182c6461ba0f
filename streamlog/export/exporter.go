// Package export keeps the streams that have the setting iceberg.location as Iceberg tables.
//
// Invariants:
//
//  1. A table has each committed record before its offsets once. Those offsets are stored in the table alone.
//  2. The log learns of an export only after its commit, and keeps the records until then.
//  3. A shard exports one stream at a time, with at most roundBytes of records in memory.
//  4. The shard with the first partition of a stream exports it. The root refuses to number the commits of any other, and
//     the table refuses a commit that does not continue it.
//
// An Exporter has one goroutine for each such stream, which sleeps while the stream is idle.
package export

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/schemaregistry"
)

// Exporter exports the streams whose first partitions one log leads. It is safe for concurrent use.
type Exporter struct {
	log      *streamlog.Log
	registry *schemaregistry.Registry
	logger   *slog.Logger
	// recording serialises the changes of the root to its records.
	recording sync.Mutex
	// turn is held during a round.
	turn     chan struct{}
	failures sync.Map // from the ID of a stream to an error
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// Start begins to export. The caller must close the result before the log.
func Start(log *streamlog.Log, registry *schemaregistry.Registry, logger *slog.Logger) *Exporter {
	ctx, cancel := context.WithCancel(context.Background())
	e := &Exporter{log: log, registry: registry, logger: logger, turn: make(chan struct{}, 1), cancel: cancel}
	if e.isRoot() {
		claimMethod.Handle(log, e.grant)
		outcomeMethod.Handle(log, e.noteOutcome)
	}
	e.running.Go(func() { e.supervise(ctx) })
	return e
}

// Close abandons the exports that are in progress.
func (e *Exporter) Close() {
	e.cancel()
	e.running.Wait()
}

// Failure returns the reason why the latest attempt to export a stream has failed, or nil. The root knows it for all streams.
func (e *Exporter) Failure(of streamlog.Stream) error {
	stored, _ := e.failures.Load(of.ID)
	err, _ := stored.(error)
	return err
}

// worker is the goroutine of one definition of a stream.
type worker struct {
	stream streamlog.Stream
	stop   func()
}

func (e *Exporter) supervise(ctx context.Context) {
	workers := map[[16]byte]worker{}
	for ctx.Err() == nil {
		changed := e.log.Redefined()
		wanted := e.wanted()
		for id, w := range workers {
			if st := wanted[id]; st.Partitions != w.stream.Partitions || !maps.Equal(st.Config, w.stream.Config) {
				w.stop()
				delete(workers, id)
				e.failures.Delete(id)
			}
		}
		if e.isRoot() {
			e.forgetUnexported(ctx)
		}
		for id, st := range wanted {
			if _, ok := workers[id]; !ok {
				workers[id] = e.start(ctx, st)
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// wanted returns the streams that this shard must export, and forgets the failures of those that none exports.
func (e *Exporter) wanted() map[[16]byte]streamlog.Stream {
	wanted := map[[16]byte]streamlog.Stream{}
	exported := map[any]bool{}
	for _, st := range e.log.Streams() {
		if st.Config[streamlog.IcebergLocation] == "" {
			continue
		}
		exported[st.ID] = true
		if leader, err := e.log.Leader(streamlog.Partition{Stream: st.Name}); err == nil && leader.Local {
			wanted[st.ID] = st
		}
	}
	for id := range e.failures.Range {
		if !exported[id] {
			e.failures.Delete(id)
		}
	}
	return wanted
}

func (e *Exporter) start(ctx context.Context, st streamlog.Stream) worker {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	e.running.Go(func() {
		defer close(done)
		e.follow(ctx, st)
	})
	return worker{st, func() { cancel(); <-done }}
}

const (
	maxRetryDelay = time.Minute
	// A table keeps its snapshots for snapshotsKept intervals, but not for longer than maxSnapshotAge.
	snapshotsKept  = 1000
	maxSnapshotAge = 24 * time.Hour
	// roundTimeout keeps a bucket that does not answer from blocking the other streams.
	roundTimeout = 30 * time.Minute
)

// follow exports a stream whenever it has grown and its interval has passed, and without a pause while it has a backlog.
func (e *Exporter) follow(ctx context.Context, st streamlog.Stream) {
	millis, _ := strconv.ParseInt(st.Config.Get(streamlog.IcebergInterval), 10, 64) // The log has validated it.
	interval := time.Duration(millis) * time.Millisecond
	x := &export{Exporter: e, stream: st, expireAfter: min(snapshotsKept*interval, maxSnapshotAge), logger: e.logger.With("stream", st.Name)}
	defer x.close()
	var partitions []streamlog.Partition
	for i := range st.Partitions {
		partitions = append(partitions, streamlog.Partition{Stream: st.Name, Index: i})
	}
	watcher := e.log.Watch(partitions)
	defer watcher.Close()
	backoff := retry.Backoff{Min: time.Second / 4, Max: maxRetryDelay}
	for {
		began := time.Now()
		more, err := x.roundInTurn(ctx)
		if ctx.Err() == nil {
			err = cmp.Or(err, x.report(ctx, err))
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			x.close()
			if before, _ := e.failures.Swap(st.ID, err); before == nil || backoff.Limit(backoff.Failures()) == maxRetryDelay {
				x.logger.Warn("the export to Iceberg has failed; retrying", "err", err)
			}
			_ = backoff.Wait(ctx) // The next round notices the end of ctx.
			continue
		}
		e.failures.Delete(st.ID)
		backoff.Reset()
		if !more {
			select {
			case <-watcher.Changed():
				_ = retry.Sleep(ctx, interval-time.Since(began))
			case <-ctx.Done():
			}
		}
	}
}
