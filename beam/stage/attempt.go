package stage

import (
	"fmt"
	"slices"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/internal/base/spillfile"
)

// bundleAttempt is one execution of a bundle on a worker, in one or more shards. Events from the shards are queued for
// the task. The worker's budget (fnapi.Options.Inbound) bounds the queue: a chunk counts against it until the task
// takes the chunk or it is spilled.
type bundleAttempt struct {
	o    *stage
	spec *stageSpec
	w    *fnapi.Worker

	// These fields belong to the task's goroutine.
	shards  []*shard // nil for a shard without input
	running int      // shards that have not ended
	done    bool     // all shards have ended
	err     error

	mu struct {
		sync.Mutex
		queue         []event
		mailed        bool // the task has been mailed, and will drain the queue
		deferredBytes int  // bytes of state writes queued without mailing the task
		abandoned     bool // further events are dropped
	}
	taken []event // the events that drain is handling
	// spill stores the spilled chunks of the queue: see spillQueue.
	spill struct {
		sync.Mutex // held while the file is used, and locked before mu
		file       spillfile.File
	}
}

// event is an event from the worker: output, a state request, the end of backpressure, a split response, or the end of
// a shard.
type event struct {
	shard         *shard
	outlet        int
	chunk         *fnapi.Chunk
	spilled       spillfile.Block // the location of a spilled chunk
	request       *fnapi.StateCall
	deferredBytes int // the size of a state write that can wait for the next event
	resume        bool
	done          bool
	result        *fnapi.Result
	err           error
	// split marks a split response, which is in splitResponse.
	split         bool
	splitResponse *fnpb.ProcessBundleSplitResponse
}

// put queues an event and mails the task, which drains the whole queue. It returns true, and does not mail the task, if
// the event is a state write that can be deferred.
func (t *bundleAttempt) put(e event) (deferred bool) {
	t.mu.Lock()
	abandoned := t.mu.abandoned
	call := false
	if !abandoned {
		t.mu.queue = append(t.mu.queue, e)
		t.mu.deferredBytes += e.deferredBytes
		deferred = e.deferredBytes > 0 && t.mu.deferredBytes < maxDeferredWrites
		call = !deferred && !t.mu.mailed
		t.mu.mailed = t.mu.mailed || call
	}
	t.mu.Unlock()
	switch {
	case abandoned:
		if e.chunk != nil {
			e.chunk.Release()
		}
	case call:
		t.o.Task.Mail(t.o.mail)
	}
	return deferred
}

// spillQueue writes the queued chunks to a file. This breaks a deadlock: the task is blocked on downstream operators,
// which may be waiting for output that the same worker sends after these chunks.
func (t *bundleAttempt) spillQueue() {
	t.spill.Lock()
	defer t.spill.Unlock()
	t.mu.Lock()
	queue := t.mu.queue
	t.mu.queue = nil
	t.mu.Unlock()
	t.spill.file.Dir = spillfile.Dir{FS: t.o.Batch.FS, Path: t.o.Batch.Dir}
	for i := range queue {
		e := &queue[i]
		if e.chunk == nil {
			continue
		}
		at, err := t.spill.file.Append(e.chunk.Data)
		if err != nil {
			t.o.Log.Warn("cannot spill a worker's pending output to a file, so the worker is blocked", "stage", t.o.step.Name, "error", err)
			break
		}
		e.chunk.Release()
		e.chunk = nil
		e.spilled = at
	}
	t.putBack(queue)
}

// putBack returns events to the front of the queue.
func (t *bundleAttempt) putBack(events []event) {
	t.mu.Lock()
	t.mu.queue = slices.Concat(events, t.mu.queue)
	t.mu.Unlock()
}

// take moves the queue to t.taken. If the queue is empty, no spilled chunk remains, so it closes the spill file.
func (t *bundleAttempt) take() error {
	t.spill.Lock()
	defer t.spill.Unlock()
	t.mu.Lock()
	t.taken, t.mu.queue = t.mu.queue, t.taken[:0]
	t.mu.mailed = false
	t.mu.deferredBytes = 0
	t.mu.Unlock()
	if len(t.taken) > 0 {
		return nil
	}
	return t.spill.file.Close()
}

// data returns the bytes of an output event. The caller owns them.
func (t *bundleAttempt) data(e *event) ([]byte, error) {
	if e.chunk != nil {
		return e.chunk.Keep(), nil
	}
	t.spill.Lock()
	defer t.spill.Unlock()
	return t.spill.file.Read(e.spilled, nil)
}

// abandon abandons the attempt and drops its queued events.
func (t *bundleAttempt) abandon(cause error) error {
	t.spill.Lock()
	t.mu.Lock()
	t.mu.abandoned = true
	queue := t.mu.queue
	t.mu.queue = nil
	t.mu.Unlock()
	err := t.spill.file.Close()
	t.spill.Unlock()
	for _, e := range queue {
		if e.chunk != nil {
			e.chunk.Release()
		}
	}
	for _, s := range t.shards {
		if s != nil && !t.done {
			s.b.Abandon(cause)
		}
	}
	return err
}

// drain handles the queued events of the open bundle.
func (o *stage) drain() error {
	for !o.sending && o.open != nil {
		r, t := o.open, o.open.attempt
		if err := t.take(); err != nil || len(t.taken) == 0 {
			return err
		}
		for i := range t.taken {
			o.handle(r, t, &t.taken[i])
			t.taken[i] = event{}
			if r.bufferedBytes > o.opt.Output && !t.done && r.spec == o.stageSpec {
				// Requeue the remaining events, so that they can be spilled while this output is sent.
				t.putBack(t.taken[i+1:])
				clear(t.taken[i+1:])
				r.flushedEarly = true
				if err := o.flushOutput(r); err != nil {
					return err
				}
				break
			}
		}
	}
	return nil
}

func (o *stage) handle(r *bundle, t *bundleAttempt, e *event) {
	switch {
	case e.resume:
		e.shard.full = false
	case e.request != nil:
		o.serve(e.request)
	case e.split:
		o.splittable.onSplitResponse(r, t, e)
	case e.done && o.splittable != nil && o.splittable.splitPending:
		last := *e
		o.splittable.ended = &last // the outstanding split response may still change the result
	case e.done:
		e.shard.ended(e.result, e.err)
	case t.err != nil:
		if e.chunk != nil {
			e.chunk.Release()
		}
	default:
		data, err := t.data(e)
		if err == nil {
			err = e.shard.chunkers[e.outlet].add(data, func(c Chunk) {
				if i := e.outlet - len(t.spec.coders); i >= 0 {
					o.keys.addTimerWrites(i, c.Data)
					return
				}
				r.buffered = append(r.buffered, bufferedChunk{e.outlet, c})
				r.bufferedBytes += len(c.Data)
			})
		}
		if err != nil {
			t.fail(fmt.Errorf("output for %s: %w", t.outlet(e.outlet), err))
		}
	}
}

// outlet returns the name of an outlet or timer family, for errors.
func (t *bundleAttempt) outlet(i int) string {
	switch n := len(t.spec.coders); {
	case t.spec != t.o.stageSpec:
		return "truncated restrictions"
	case i < n:
		return t.spec.step.Outputs[i]
	default:
		return "timers " + t.spec.step.Stage.Timers[i-n].Family
	}
}

// flushOutput emits the buffered output. More may arrive meanwhile.
func (o *stage) flushOutput(r *bundle) error {
	o.sending = true
	defer func() { o.sending = false }()
	all := r.buffered
	r.buffered = nil
	r.bufferedBytes = 0
	for i := 0; i < len(all); {
		o.batch.Reset()
		outlet := all[i].outlet
		for ; i < len(all) && all[i].outlet == outlet && len(o.batch.Values) < o.BatchSize; i++ {
			o.batch.Values = append(o.batch.Values, all[i].chunk)
		}
		if err := o.outs[outlet].Send(&o.batch); err != nil {
			return err
		}
	}
	o.batch.Reset()
	return nil
}
