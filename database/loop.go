package database

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

const (
	// maxBatch is the greatest number of requests in one epoch.
	maxBatch = 1024
	// timerDelay is how long the output of a view's timers waits for an epoch.
	timerDelay = 50 * time.Millisecond
	// checkpointInterval is the time from a change of a view to its job's next checkpoint. It bounds the work of recovery.
	checkpointInterval = 10 * time.Second
	// stallPatience is how long the loop may be stalled before clients are told.
	stallPatience = 2 * time.Second
)

// request asks the loop to add something to an epoch.
type request struct {
	// apply runs in the loop. It must not change the epoch if it returns an error.
	apply func(*epoch) error
	// alone requires an epoch without other changes.
	alone bool
	// edits, if set, are all that apply does. They may interrupt the views that they drop.
	edits []edit
	// finish, if set, is called once: when the outcome is known, or the request is withdrawn.
	finish func()

	// cancellable lets the end of the submitter's context abort a slow epoch. cancelled is then its cause.
	cancellable bool
	cancelled   atomic.Pointer[error]
	// epoch is the last one that has accepted the request.
	epoch atomic.Pointer[epoch]

	taken atomic.Bool // by the loop, or by the withdrawal
	done  chan error
}

// errNextEpoch is returned by a request that conflicts with an earlier one of its epoch.
var errNextEpoch = errors.New("the request must wait for the next epoch")

func (r *request) answer(err error) {
	if r.finish != nil {
		r.finish()
	}
	r.done <- err
}

// submit waits for the outcome of a request. If ctx ends before the loop has taken the request, it is withdrawn. With impatient,
// submit also returns when the loop is stalled.
func (d *database) submit(ctx context.Context, r *request, impatient bool) error {
	r.done = make(chan error, 1)
	if d == d.reader {
		r.answer(errReplica)
		return <-r.done
	}
	withdraw := func(err error) {
		if r.taken.CompareAndSwap(false, true) {
			r.answer(err)
		}
	}
	patience := cmp.Or(d.server.o.testing.stallPatience, stallPatience)
	poll := time.NewTicker(patience / 8)
	defer poll.Stop()
	interrupted := false // Such a request has had an effect, so it is no longer withdrawn for its client.
	for queue, cancelled := d.requests, ctx.Done(); ; {
		select {
		case queue <- r:
			queue = nil
		case err := <-r.done:
			return err
		case <-cancelled:
			cancelled = nil
			withdraw(context.Cause(ctx))
		case <-d.ctx.Done():
			withdraw(context.Cause(d.ctx))
			return <-r.done
		case <-poll.C:
			if queue == nil && !r.taken.Load() && d.interrupt(r.edits) {
				interrupted = true
				cancelled = nil
				continue
			}
			if r.cancellable && ctx.Err() != nil && !interrupted {
				withdraw(context.Cause(ctx))
				r.abortEpoch(context.Cause(ctx))
			}
			s := d.stall.Load()
			if !impatient || s == nil || time.Since(s.since) < patience {
				continue
			}
			if !interrupted {
				withdraw(Errorf(stateOf(s.err, "58030"), "the database cannot commit: %v", s.err).
					WithHint("nothing was written; correct the cause, and try again"))
			}
			select {
			case err := <-r.done:
				return err
			default:
				return Errorf("40003", "the outcome of the transaction is unknown, because the database cannot commit: %v", s.err).
					WithHint("it commits once the cause is corrected, unless the server restarts first")
			}
		}
	}
}

// edit commits a change of the catalog. impatient is for [database.submit].
func (d *database) edit(ctx context.Context, impatient bool, f edit) error {
	return d.submit(ctx, &request{alone: true, edits: []edit{f}, apply: func(e *epoch) error { return e.edit(f) }}, impatient)
}

// editVersion commits a change of the version with a storage id, if that still exists.
func (d *database) editVersion(ctx context.Context, storage metadata.ID, f func(*metadata.Version)) error {
	return d.edit(ctx, false, func(c *metadata.Catalog) error { updateVersion(c, storage, f); return nil })
}

// run is the commit loop. It returns when the database ends, or can no longer commit.
func (d *database) run() error {
	waiting := d.recover()
	if err := d.outlastLease(d.ctx); err != nil {
		return err
	}
	d.reconcile(metadata.New(), d.catalog())
	d.running.Go(d.maintain)
	signal(d.wake) // The views may have corrections.
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var flushAt time.Time // when the output of timers is due
	for {
		due := earliest(d.checkpointViews(), flushAt)
		timer.Stop()
		if len(waiting) == 0 {
			if !due.IsZero() {
				timer.Reset(time.Until(due))
			}
			select {
			case r := <-d.requests:
				waiting = append(waiting, r)
			case <-timer.C:
			case <-d.wake:
				flushAt = earliest(flushAt, time.Now().Add(timerDelay))
				continue
			case <-d.ctx.Done():
				return nil
			}
		}
		for len(waiting) < maxBatch && len(d.requests) > 0 {
			waiting = append(waiting, <-d.requests)
		}
		e := d.begin()
		var accepted []*request
		accepted, waiting = e.admit(waiting)
		if !e.alone {
			flushAt = time.Time{}
		}
		err := e.commit()
		if errors.Is(err, errEpochAborted) {
			waiting = append(d.withoutCancelled(accepted), waiting...)
			continue
		}
		for _, r := range accepted {
			r.answer(d.outcome(err))
		}
		if err != nil {
			return err
		}
	}
}

// outcome returns what a request is told if its epoch has failed.
func (d *database) outcome(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Severity: "FATAL", Code: "08007", Message: "the outcome of the transaction is unknown: " + err.Error(),
		Hint: "connect again, and check whether it has committed"}
}

// earliest returns the earlier of two times, of which the zero value is none.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// admit applies the requests that fit into the epoch, and answers those that fail.
func (e *epoch) admit(requests []*request) (accepted, later []*request) {
	for i, r := range requests {
		if e.alone || r.alone && len(accepted) > 0 {
			return accepted, append(later, requests[i:]...)
		}
		if !r.taken.CompareAndSwap(false, true) {
			continue
		}
		switch err := r.apply(e); {
		case errors.Is(err, errNextEpoch):
			later = append(later, r)
			e.d.putBack(r)
		case err != nil:
			r.answer(err)
		default:
			accepted = append(accepted, r)
			r.epoch.Store(e)
			e.alone = r.alone
		}
	}
	return accepted, later
}

// putBack lets a later epoch take a request.
func (d *database) putBack(r *request) {
	r.taken.Store(false)
	if d.ctx.Err() != nil && r.taken.CompareAndSwap(false, true) { // Its own withdrawal may have failed.
		r.answer(context.Cause(d.ctx))
	}
}

// checkpointViews starts the checkpoints that are due, and returns when the next one is.
func (d *database) checkpointViews() (next time.Time) {
	now := time.Now()
	for _, f := range d.followers {
		if f.aborted.Swap(false) {
			f.checkpointAt = now.Add(time.Second)
		}
		switch {
		case f.checkpointAt.IsZero():
		case f.checkpointAt.After(now):
			next = earliest(next, f.checkpointAt)
		default:
			next = earliest(next, f.checkpoint(now))
		}
	}
	return next
}
