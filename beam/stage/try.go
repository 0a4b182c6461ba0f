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
type try struct {
	o  *stage
	of *work
	w  *fnapi.Worker

	// These fields belong to the task's goroutine.
	shards  []*shard // nil for a shard without input
	running int      // shards that have not ended
	done    bool     // all shards have ended
	err     error

	mu struct {
		sync.Mutex
		queue  []event
		called bool // the task has been mailed, and will drain the queue
		quiet  int  // bytes of state writes queued without mailing the task
		given  bool // further events are dropped
	}
	taken []event // the events that drain is handling
	// spill stores the spilled chunks of the queue: see spillQueue.
	aside struct {
		sync.Mutex // held while the file is used, and locked before mu
		file       spillfile.File
	}
}

// event is an event from the worker: output, a state request, the end of backpressure, a split response, or the end of
// a shard.
type event struct {
	shard  *shard
	outlet int
	chunk  *fnapi.Chunk
	aside  spillfile.Block // the location of a spilled chunk
	asked  *fnapi.StateCall
	quiet  int // the size of a state write that can wait for the next event
	room   bool
	done   bool
	result *fnapi.Result
	err    error
	// split marks a split response, which is in splitResponse.
	split    bool
	returned *fnpb.ProcessBundleSplitResponse
}

// put queues an event and mails the task, which drains the whole queue. It returns true, and does not mail the task, if
// the event is a state write that can be deferred.
func (t *try) put(e event) (quiet bool) {
	t.mu.Lock()
	given := t.mu.given
	call := false
	if !given {
		t.mu.queue = append(t.mu.queue, e)
		t.mu.quiet += e.quiet
		quiet = e.quiet > 0 && t.mu.quiet < maxQuiet
		call = !quiet && !t.mu.called
		t.mu.called = t.mu.called || call
	}
	t.mu.Unlock()
	switch {
	case given:
		if e.chunk != nil {
			e.chunk.Release()
		}
	case call:
		t.o.Task.Mail(t.o.mail)
	}
	return quiet
}

// spillQueue writes the queued chunks to a file. This breaks a deadlock: the task is blocked on downstream operators,
// which may be waiting for output that the same worker sends after these chunks.
func (t *try) putAside() {
	t.aside.Lock()
	defer t.aside.Unlock()
	t.mu.Lock()
	queue := t.mu.queue
	t.mu.queue = nil
	t.mu.Unlock()
	t.aside.file.Dir = spillfile.Dir{FS: t.o.Batch.FS, Path: t.o.Batch.Dir}
	for i := range queue {
		e := &queue[i]
		if e.chunk == nil {
			continue
		}
		at, err := t.aside.file.Append(e.chunk.Data)
		if err != nil {
			t.o.Log.Warn("cannot spill a worker's pending output to a file, so the worker is blocked", "stage", t.o.step.Name, "error", err)
			break
		}
		e.chunk.Release()
		e.chunk = nil
		e.aside = at
	}
	t.putBack(queue)
}

// putBack returns events to the front of the queue.
func (t *try) putBack(events []event) {
	t.mu.Lock()
	t.mu.queue = slices.Concat(events, t.mu.queue)
	t.mu.Unlock()
}

// take moves the queue to t.taken. If the queue is empty, no spilled chunk remains, so it closes the spill file.
func (t *try) take() error {
	t.aside.Lock()
	defer t.aside.Unlock()
	t.mu.Lock()
	t.taken, t.mu.queue = t.mu.queue, t.taken[:0]
	t.mu.called = false
	t.mu.quiet = 0
	t.mu.Unlock()
	if len(t.taken) > 0 {
		return nil
	}
	return t.aside.file.Close()
}

// data returns the bytes of an output event. The caller owns them.
func (t *try) data(e *event) ([]byte, error) {
	if e.chunk != nil {
		return e.chunk.Keep(), nil
	}
	t.aside.Lock()
	defer t.aside.Unlock()
	return t.aside.file.Read(e.aside, nil)
}

// abandon abandons the attempt and drops its queued events.
func (t *try) abandon(cause error) error {
	t.aside.Lock()
	t.mu.Lock()
	t.mu.given = true
	queue := t.mu.queue
	t.mu.queue = nil
	t.mu.Unlock()
	err := t.aside.file.Close()
	t.aside.Unlock()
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
		r, t := o.open, o.open.try
		if err := t.take(); err != nil || len(t.taken) == 0 {
			return err
		}
		for i := range t.taken {
			o.handle(r, t, &t.taken[i])
			t.taken[i] = event{}
			if r.keptBytes > o.opt.Output && !t.done && r.of == o.work {
				// Requeue the remaining events, so that they can be spilled while this output is sent.
				t.putBack(t.taken[i+1:])
				clear(t.taken[i+1:])
				r.early = true
				if err := o.flushKept(r); err != nil {
					return err
				}
				break
			}
		}
	}
	return nil
}

func (o *stage) handle(r *bundle, t *try, e *event) {
	switch {
	case e.room:
		e.shard.full = false
	case e.asked != nil:
		o.answer(e.asked)
	case e.split:
		o.splittable.answered(r, t, e)
	case e.done && o.splittable != nil && o.splittable.asked:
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
				if i := e.outlet - len(t.of.coders); i >= 0 {
					o.keys.changed(i, c.Data)
					return
				}
				r.kept = append(r.kept, kept{e.outlet, c})
				r.keptBytes += len(c.Data)
			})
		}
		if err != nil {
			t.fail(fmt.Errorf("output for %s: %w", t.outlet(e.outlet), err))
		}
	}
}

// outlet returns the name of an outlet or timer family, for errors.
func (t *try) outlet(i int) string {
	switch n := len(t.of.coders); {
	case t.of != t.o.work:
		return "truncated restrictions"
	case i < n:
		return t.of.step.Outputs[i]
	default:
		return "timers " + t.of.step.Stage.Timers[i-n].Family
	}
}

// flushOutput emits the buffered output. More may arrive meanwhile.
func (o *stage) flushKept(r *bundle) error {
	o.sending = true
	defer func() { o.sending = false }()
	all := r.kept
	r.kept = nil
	r.keptBytes = 0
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
