package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/streamref"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/internal/base/retry"
)

// sourceHold keeps the records to which the change log of a source refers in their stream. When the stream wants to delete some:
//
//  1. The floor rises, so that the job makes no further references to them.
//  2. The references that the job has already made are committed or lost.
//  3. The log's references to those records are replaced by their rows.
//  4. The hold advances, or is released.
//
// The hold is durable and moves last, so the steps are simply repeated after a crash.
type sourceHold struct {
	w     *worker
	holds *streamHolds
	wake  chan struct{}
	// decided is closed by decide, once it is known whether the job can begin with references.
	decided chan struct{}
	decide  func()
	// progressed is signalled when references are settled.
	progressed chan struct{}
	// waiting is set while the stream waits for references to be settled.
	waiting atomic.Bool
	// copied is the number of rows that had been issued when all references were last replaced, or -1.
	copied int64

	mu struct {
		sync.Mutex
		// stream is the ID of the stream. It does not change once it is set.
		stream string
		// While held is set, the job may refer to the offsets from floor on.
		held  bool
		floor []int64
		// issued counts the rows of references, and settled those of them that are committed or lost.
		issued, settled int64
		// inherited indicates that the checkpoint of an earlier worker may have references that are not committed yet.
		inherited bool
	}
}

// holdPatience is how long a job waits for its hold, before it starts to copy rows instead.
const holdPatience = 30 * time.Second

func streamOf(o *metadata.Object) string { return cmp.Or(o.Option("stream"), o.Option("topic")) }

// startHold maintains the hold of the worker's source, if it may need one. The returned function waits until the worker is stopped.
func (w *worker) startHold() (wait func()) {
	holds := &w.d.server.holds
	o := w.d.catalog().Retained(w.object.ID) // The previous worker may have added a decoding.
	if o == nil || o.Storage != w.version.Storage || holds.client == nil || o.Option("connector") != streamConnector || !w.d.storesPositions(o) {
		return func() {}
	}
	h := &sourceHold{w: w, holds: holds, copied: -1, wake: make(chan struct{}, 1), decided: make(chan struct{}), progressed: make(chan struct{}, 1)}
	h.decide = sync.OnceFunc(func() { close(h.decided) })
	if len(o.Decodings) > 0 {
		h.mu.stream = o.Decodings[0].Stream
		h.mu.inherited = true
	}
	w.hold = h
	var running sync.WaitGroup
	running.Go(h.run)
	return running.Wait
}

func (h *sourceHold) run() {
	w := h.w
	defer h.decide()
	defer h.holds.register(h)()
	select {
	case <-h.holds.opened:
	case <-w.ctx.Done():
		return
	}
	reason := w.d.checkDecodable(w.ctx, w.object)
	if reason != nil {
		w.d.log.Info("the source copies the rows of its stream", "object", w.object.Name, "reason", reason)
		h.decide()
	}
	for w.ctx.Err() == nil {
		err := h.reconcile(reason == nil && w.d.storesParts())
		h.decide()
		if errors.Is(err, stream.ErrGone) { // The job reports that.
			h.setFloor(nil)
		} else if err != nil && w.ctx.Err() == nil {
			w.d.log.Warn("maintaining the hold of a source on its stream", "object", w.object.Name, "err", err)
			_ = retry.Sleep(w.ctx, holdRetryDelay) // The loop ends with the worker.
			continue
		}
		select {
		case <-h.wake:
		case <-w.ctx.Done():
		}
	}
}

// reconcile does what the stream asks for. Unless keep is set, it gives up the hold.
func (h *sourceHold) reconcile(keep bool) (err error) {
	defer recoverAs(&err)
	w := h.w
	info, err := h.holds.client.Describe(w.ctx, streamOf(w.object))
	if err != nil {
		return err
	} else if h.identify(info.ID) != info.ID {
		return stream.ErrGone
	}
	c := w.d.catalog()
	o := c.Retained(w.object.ID)
	if o == nil {
		return nil
	}
	request := streams.HoldRequest{ID: info.ID, Name: h.holds.nameOf(w.d.id, w.version.Storage),
		Holder: fmt.Sprintf("%.150s in database %.70s", c.Describe(o), w.d.name)}
	if w.parked {
		request.Holder = "dropped " + request.Holder
	}
	hold := holdNamed(info, request.Name)
	if keep && (hold == nil || hold.Holder != request.Holder) {
		info, err = h.holds.client.Hold(w.ctx, info.Name, request)
		if err != nil {
			return err
		}
		hold = holdNamed(info, request.Name)
	}
	request.Release = !keep || hold == nil || hold.WantsAll
	remaining := hold
	if request.Release {
		remaining = nil
	} else {
		request.Starts = hold.Wanted
	}
	issued := h.setFloor(request.Starts)
	h.decide()
	if !request.Release && slices.Equal(hold.Starts, hold.Wanted) {
		return nil
	}
	if hold == nil && h.copied == issued {
		return nil
	}
	if err := h.awaitSettled(issued); err != nil {
		return err
	}
	if err := w.copyReferences(remaining); err != nil {
		return err
	} else if hold == nil {
		h.copied = issued
		return nil
	}
	_, err = h.holds.client.Hold(w.ctx, info.Name, request)
	return err
}

func holdNamed(info streams.Info, name string) *streams.Hold {
	if i := slices.IndexFunc(info.Holds, func(h streams.Hold) bool { return h.Name == name }); i >= 0 {
		return &info.Holds[i]
	}
	return nil
}

// identify returns the ID of the stream, which is the first that it has been given.
func (h *sourceHold) identify(id string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.stream = cmp.Or(h.mu.stream, id)
	return h.mu.stream
}

// setFloor allows references to the offsets from some on, or none if they are nil. It returns the number of rows issued before.
func (h *sourceHold) setFloor(offsets []int64) (issued int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.held = offsets != nil
	for partition, offset := range offsets {
		if partition == len(h.mu.floor) {
			h.mu.floor = append(h.mu.floor, 0)
		}
		h.mu.floor[partition] = max(h.mu.floor[partition], offset) // A request that has timed out may still advance the hold.
	}
	return h.mu.issued
}

// issue reports whether the job may refer to some runs. If so, they stay held until a number of rows are settled.
func (h *sourceHold) issue(runs []streamref.Run, rows int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.mu.held || slices.ContainsFunc(runs, func(r streamref.Run) bool { return r.Precedes(h.mu.floor) }) {
		return false
	}
	h.mu.issued += int64(rows)
	return true
}

// committed settles the references among some parts. h may be nil.
func (h *sourceHold) committed(parts []zset.Part) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range parts {
		if p.Kind == zset.InStream {
			h.mu.settled += p.Rows
		}
	}
	signal(h.progressed)
}

// recovered settles all references, because the job has repeated its last commit and has read nothing since.
func (h *sourceHold) recovered() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.settled = h.mu.issued
	h.mu.inherited = false
	signal(h.progressed)
}

// settleAfterFailure commits the last checkpoint of a job that has failed, if the stream waits for that. The job itself may never get so
// far, for example because its dead-letter table is gone. It is called between two runs, and h may be nil.
func (h *sourceHold) settleAfterFailure() {
	if h == nil || !h.waiting.Load() {
		return
	}
	w := h.w
	source := w.d.catalog().Get(w.object.ID)
	if source == nil || !source.Ready {
		return
	}
	err := w.commitLastCheckpoint(source)
	if err == nil || errors.Is(err, dataflow.ErrPosition) {
		h.recovered()
	} else if w.ctx.Err() == nil {
		w.d.log.Warn("committing the last checkpoint of a source that holds its stream", "object", source.Name, "err", err)
	}
}

func (w *worker) commitLastCheckpoint(source *metadata.Object) (err error) {
	defer recoverAs(&err)
	if err := w.d.checkClaim(); err != nil { // A server that has been replaced must not fence the job of its successor.
		return err
	}
	in := &dataflow.Ingest{Dir: w.d.dir, Chunks: &w.d.server.chunks}
	in.Marker = func() uint64 { return w.d.markerOf(w.name) }
	in.Commit = func(_ context.Context, checkpoint uint64, all []dataflow.Delivery) error {
		return w.commitSources([]*metadata.Object{source}, checkpoint, all)
	}
	job := store.OpenJob(w.d.server.storage, w.jobOptions(false).Job, store.JobOptions{Log: w.d.log})
	err = in.CommitLast(w.ctx, job, layoutOf(source, withPositions(source)))
	return errors.Join(err, job.Close())
}

func (h *sourceHold) awaitSettled(rows int64) error {
	h.waiting.Store(true)
	defer h.waiting.Store(false)
	for {
		h.mu.Lock()
		settled := !h.mu.inherited && h.mu.settled >= rows
		h.mu.Unlock()
		if settled {
			return nil
		} else if run := h.w.ingestion.Load(); run != nil && run.discovered.Load() && run.sinks.Interval > 0 {
			run.sinks.Deliver() // The stream must not wait for the commit interval.
		}
		select {
		case <-h.progressed:
		case <-h.w.ctx.Done():
			return context.Cause(h.w.ctx)
		}
	}
}
