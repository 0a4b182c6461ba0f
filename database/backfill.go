package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

const (
	// sliceBytes is how much of a backfill one epoch stores. It bounds the delay of the other changes.
	sliceBytes = 256 << 10
	// blockSliceFactor is how much larger a slice is if its rows need no keys.
	blockSliceFactor = 16
	// joinAfter is the duration of a round of catching up after which the rest is done in the loop.
	joinAfter = 50 * time.Millisecond
)

// recover restores the ready views at the current snapshot, and adds them to the loop. It returns the requests that
// must come first.
func (d *database) recover() (requests []*request) {
	s := d.acquire()
	defer s.release()
	var restored sync.WaitGroup
	var mu sync.Mutex
	var edits []edit
	slots := make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	d.mu.Lock()
	for _, spec := range workersWith(s.catalog, nil) {
		if kind := spec.object.Kind; !spec.version.Current() || kind != metadata.MaterializedView && kind != metadata.Index {
			continue
		}
		restored.Add(1)
		d.startLocked(spec, nil, func(w *worker) {
			f := newFollower(w)
			defer f.close()
			f.ready.Store(true)
			f.durable.Store(true)
			w.recovering.Store(true)
			slots <- struct{}{}
			err := f.persist(func(bool) (err error) {
				defer recoverAs(&err)
				return f.restore(s)
			})
			<-slots
			w.recovering.Store(false)
			mu.Lock()
			if err == nil {
				d.followers[w.version.Storage] = f
			} else if d.ctx.Err() == nil {
				edits = append(edits, f.failure(err))
			}
			mu.Unlock()
			restored.Done()
			<-w.ctx.Done()
		})
	}
	d.mu.Unlock()
	restored.Wait()
	for _, schema := range s.catalog.Objects() {
		if isTemporarySchema(schema) {
			edits = append(edits, dropCascade(schema.ID))
		}
	}
	if edits == nil {
		return nil
	}
	return []*request{{done: make(chan error, 1), apply: func(e *epoch) (err error) {
		e.catalog, err = edited(e.catalog, edits...)
		return err
	}}}
}

// build creates a version of a view or an index, and stays until that is dropped. It returns only the errors that may pass.
func (w *worker) build() error {
	f := newFollower(w)
	defer f.close()
	start := f.backfill
	if w.version.CatchingUp {
		start = f.resume
	}
	if err := start(); mayPass(err) && !f.joined.Load() {
		return err
	} else if err != nil && w.ctx.Err() == nil {
		_ = w.submit(true, func(e *epoch) error { return e.edit(f.failure(err)) }) // It fails only if the worker is stopped.
	}
	<-w.ctx.Done()
	return nil
}

// mayPass reports whether a backfill is repeated after an error.
func mayPass(err error) bool { return err != nil && isTemporary(err) && !isDataLoss(err) }

func (f *follower) backfill() (err error) {
	defer recoverAs(&err)
	if err := f.submit(false, func(e *epoch) error { e.clear(f.version.Storage); return nil }); err != nil { // An earlier process may have begun.
		return err
	}
	start := time.Now()
	if err := f.readSnapshot(); err != nil {
		return err
	}
	if err := repeatRounds(f.round); err != nil {
		return err
	}
	f.busy.Add(int64(time.Since(start)))
	f.setFailing(nil)
	if err := f.join(); err != nil {
		return err
	}
	for f.hasJob() && !f.durable.Load() {
		select {
		case <-f.checkpointed:
		case err := <-f.left:
			return err
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		}
	}
	if err := f.promote(); !errors.Is(err, errLeftLoop) {
		return err
	}
	return <-f.left
}

// repeatRounds catches up until the rest is short. A view that cannot keep up with its inputs joins the loop when the rounds stop getting
// shorter. It then slows them down.
func repeatRounds(round func() error) error {
	for previous := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		err := round()
		took := time.Since(began)
		if err != nil || took < joinAfter || took >= previous {
			return err
		}
		previous = took
	}
}

// awaitInputs returns a snapshot in which all inputs of a version are ready.
func (w *worker) awaitInputs() (*snapshot, error) {
	return w.d.await(w.ctx, func(s *snapshot) (bool, error) {
		for _, id := range w.version.Inputs {
			input := s.catalog.Get(id)
			if input == nil {
				return false, nil // The worker is being stopped.
			} else if err := failureOf(s.catalog, input); err != nil || !input.Current() {
				return false, err
			}
		}
		return true, nil
	})
}

// pushRows passes the rows of all inputs to push, and calls end after each input. The tables come before the append-only sources,
// whose rows may look them up. job is for [snapshot.replayFor].
func (w *worker) pushRows(s *snapshot, job *dataflow.Job, push blockFunc, end func() error) error {
	var tables, streams []*metadata.Object
	w.read.Store(0)
	w.total.Store(0)
	for _, id := range w.version.Inputs {
		if input := s.catalog.Get(id); input.HasConnector() && input.AppendOnly && !isLookedUp(w.version, id) {
			streams = append(streams, input)
		} else {
			tables = append(tables, input)
		}
		history, err := s.summaryOf(s.catalog.Get(id))
		if err != nil {
			return err
		}
		w.total.Add(history.Rows + s.stats.of(s.catalog.Get(id).Storage).Rows)
	}
	counted := func(id metadata.ID, block string, watermark flow.Time) error {
		w.read.Add(zset.Count(block))
		return push(id, block, watermark)
	}
	for _, input := range tables {
		if err := w.pushInput(s, job, input, counted); err != nil {
			return err
		}
	}
	if err := end(); err != nil {
		return err
	}
	for _, input := range streams {
		if err := w.pushInput(s, job, input, counted); err != nil {
			return err
		}
	}
	return nil
}

// pushInput passes the expired and the stored rows of an input to push.
func (w *worker) pushInput(s *snapshot, job *dataflow.Job, input *metadata.Object, push blockFunc) error {
	if o, v := s.catalog.Stored(w.version.Storage); o != nil && o.Kind != metadata.Index {
		warning, err := w.d.pushHistory(w.ctx, s, o, v, input, push)
		if err != nil {
			return err
		} else if warning != "" {
			w.incomplete.Store(&warning)
		}
	}
	if layoutOf(input, &input.Version).Append {
		return s.blockRows(w.ctx, input, &input.Version, job.Columns(uint32(input.ID)), push)
	}
	return s.rows(w.ctx, input, &input.Version, push)
}

func (f *follower) readSnapshot() error {
	s, err := f.awaitInputs()
	if err != nil {
		return err
	}
	defer s.release()
	f.position = s.epoch
	f.held.Store(s.epoch)
	if f.hasJob() {
		err = f.startJob(s, true)
	} else if f.object.Kind == metadata.MaterializedView {
		err = f.evaluate(s)
	}
	if err != nil {
		return err
	}
	// A flush with a part of the inputs could fail a query that all of them satisfy, so it is only for a lookup join.
	looksUp := strings.Contains(f.version.Query, " for system_time as of ")
	return f.pushRows(s, f.job, f.push, func() error {
		if looksUp {
			return f.absorb()
		}
		return nil
	})
}

// round stores the output so far, and consumes what the inputs have received in the meantime.
func (f *follower) round() error {
	changes, err := f.take()
	if err != nil {
		return err
	}
	defer changes.Close()
	if err := f.load(f.version.Storage, f.layout, changes); err != nil {
		return err
	}
	s := f.d.acquire()
	defer s.release()
	return f.catchUp(s)
}

// load stores consolidated changes of a version that nobody reads, a slice in each epoch.
func (w *worker) load(storage metadata.ID, l *zset.Layout, changes *zset.Changes) error {
	if changes.Empty() {
		return nil
	} else if changes.Duplicate != nil {
		return &zset.Violation{Entry: *changes.Duplicate}
	}
	// Only this worker changes the rows, and no two slices have a row in common, so one snapshot serves to check them all.
	s := w.d.acquire()
	defer s.release()
	w.rowsOut.Add(changes.Entries)
	slice := zset.NewChanges(w.d.dir)
	size := int64(0)
	previous := ""
	store := func() error {
		err := slice.Finish()
		if err != nil {
			return err
		}
		u, err := s.check(storage, l, slice)
		slice = zset.NewChanges(w.d.dir)
		size = 0
		if err != nil {
			return err
		}
		return w.submit(false, func(e *epoch) error {
			e.store(storage, u)
			if l.Append {
				e.publish(storage, u.Changes, flow.MinTime)
			}
			return nil
		})
	}
	limit := cmp.Or(w.d.server.o.testing.sliceBytes, sliceBytes)
	if l.Append {
		limit *= blockSliceFactor
	}
	err := changes.Each(func(e zset.Entry) error {
		if size >= limit && (!l.Unique || e.Key != previous) {
			if err := store(); err != nil {
				return err
			}
		}
		size = size + int64(len(e.Key)+len(e.Row)+32)
		previous = e.Key
		return slice.Add(e)
	})
	if err != nil {
		return err
	}
	return store()
}

// join hands the follower to the loop, whose epoch consumes the rest of the logs.
func (f *follower) join() error {
	return f.submit(false, func(e *epoch) error {
		f.dirty.Store(true)
		if f.job != nil {
			f.checkpointAt = e.now
		}
		f.d.followers[f.version.Storage] = f
		f.joined.Store(true)
		return nil
	})
}

// errLeftLoop refuses the promotion of a follower after [follower.leave].
var errLeftLoop = errors.New("the backfill must be repeated")

// leave returns a follower that has failed before its first checkpoint to its worker, which repeats the backfill.
func (f *follower) leave(cause error) {
	delete(f.d.followers, f.version.Storage)
	f.joined.Store(false)
	f.left <- cause
}
