package stage

import (
	"fmt"
	"slices"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/internal/base/spillfile"
)

// try is one run of a bundle by a worker, in one or more shards. What comes from these is
// queued for the task. The queue is bounded by what a worker may have under way, see
// fnapi.Options.Inbound: chunks count there until the task takes them, or they are put aside.
type try struct {
	o  *stage
	of *work
	w  *fnapi.Worker

	// The task's.
	shards  []*shard // nil where nothing was put into it
	running int      // shards that have not ended
	done    bool     // all have
	err     error

	mu struct {
		sync.Mutex
		queue  []event
		called bool // the task will look at the queue
		quiet  int  // bytes that wait for another event to call it
		given  bool // up: nothing is wanted any more
	}
	taken []event // of drain
	// aside has chunks of the queue, see putAside.
	aside struct {
		sync.Mutex // held while the file is used, and locked before mu
		file       spillfile.File
	}
}

// event is something that came from the worker: output, a question, room for input, or the
// end.
type event struct {
	shard  *shard
	outlet int
	chunk  *fnapi.Chunk
	aside  spillfile.Block // of a chunk that was put aside
	asked  *fnapi.StateCall
	quiet  int // bytes of a change that need not be looked at before another event
	room   bool
	done   bool
	result *fnapi.Result
	err    error
	// split says that the worker has answered a split, and returned what.
	split    bool
	returned *fnpb.ProcessBundleSplitResponse
}

// put queues an event and calls for the task, which looks at all that is there. It reports
// whether it was quiet.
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

// putAside writes the chunks of the queue to a file: the task does not take them, as it waits for
// those behind it, who may wait for what the same worker sends after them.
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

// putBack puts events in front of the queue again.
func (t *try) putBack(events []event) {
	t.mu.Lock()
	t.mu.queue = slices.Concat(events, t.mu.queue)
	t.mu.Unlock()
}

// take takes the queue. If it is empty there is nothing aside either.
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

// data is what a chunk has, which is the caller's.
func (t *try) data(e *event) ([]byte, error) {
	if e.chunk != nil {
		return e.chunk.Keep(), nil
	}
	t.aside.Lock()
	defer t.aside.Unlock()
	return t.aside.file.Read(e.aside, nil)
}

// abandon gives the try up.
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

// drain takes what has come from the worker of the bundle that is open.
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
				// The others may have to be put aside until this has left.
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
		o.splittable.ended = &last // the answer may yet say what the bundle was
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

// outlet names an outlet, or a family of timers.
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

// flushKept sends on the output that is kept. More may come while it is at it.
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
