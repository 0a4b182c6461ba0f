package database

import (
	"errors"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

// A request that drops a view waits for the current epoch, which may wait for that view without end. The request therefore stops the
// view's job from outside the loop. The epoch then commits with the view marked as failed, and a later one drops it.

// interruptAfter is how long a step may last before a request that drops its view stops it.
const interruptAfter = time.Second

var errInterrupted = Errorf("57014", "a statement that drops it has stopped its job")

// elapsedSince returns the time since some microseconds after 1970, or 0 for 0.
func elapsedSince(micros int64) time.Duration {
	if micros == 0 {
		return 0
	}
	return time.Since(time.UnixMicro(micros))
}

// stepTime returns how long the loop has been waiting for the worker.
func (w *worker) stepTime() time.Duration { return elapsedSince(w.stepSince.Load()) }

// interrupt stops the workers that hold up the loop, and whose versions some edits remove. It reports whether there are any.
func (d *database) interrupt(edits []edit) (stopped bool) {
	if len(edits) == 0 {
		return false
	}
	before := d.catalog()
	after, err := edited(before, edits...)
	if err != nil {
		return false
	}
	for _, o := range before.Objects() {
		for _, v := range o.Versions() {
			if w := d.workerOf(v); w != nil && w.stepTime() > interruptAfter && !hasVersion(after, o.ID, v.Storage) {
				w.cancel(errInterrupted)
				stopped = true
			}
		}
	}
	return stopped
}

func hasVersion(c *metadata.Catalog, object, storage metadata.ID) bool {
	o := c.Get(object)
	return o != nil && o.VersionIn(storage) != nil
}

// A transaction that is cancelled while the views process it aborts its epoch. Nothing has been stored by then. The views return to
// their checkpoints, as after a failure of their jobs, and the other requests of the epoch are applied again.

var errEpochAborted = errors.New("a transaction of the epoch was cancelled")

// abortEpoch aborts the epoch that has accepted the request, if that is slow. It has no effect once the views have finished.
func (r *request) abortEpoch(cause error) {
	if e := r.epoch.Load(); e != nil && e.abortable.Load() && time.Since(e.now) > interruptAfter {
		r.cancelled.Store(&cause)
		e.abort()
	}
}

// withoutCancelled answers the cancelled requests of an aborted epoch, and returns the others.
func (d *database) withoutCancelled(accepted []*request) (others []*request) {
	for _, r := range accepted {
		if cause := r.cancelled.Load(); cause != nil {
			r.answer(*cause)
		} else {
			others = append(others, r)
			d.putBack(r)
		}
	}
	return others
}

// discard undoes a step of an aborted epoch.
func (s *step) discard() {
	if s.correction != nil {
		s.correction.rows.Close()
	}
	if s.update != nil {
		s.update.Close()
	}
	s.follower.stale = true
	s.follower.dirty.Store(true)
	signal(s.follower.d.wake)
}
