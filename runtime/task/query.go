package task

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/state"
)

// maxQueries bounds the state queries that wait for one task.
const maxQueries = 1024

// Ask calls f with the task's keyed state between two batches, and waits for it. f must not change the state. If ctx
// ends first, f may still be running when Ask returns.
func (t *Task) Ask(ctx context.Context, f func(state.Store) error) error {
	done := make(chan error, 1)
	var wanted atomic.Pointer[func(state.Store) error] // nil once the caller has given up
	wanted.Store(&f)
	err := t.Post(func(s state.Store) error {
		f := wanted.Swap(nil)
		if f == nil || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return (*f)(s)
	}, func(err error) { done <- err }, nil)
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		wanted.Store(nil)
		return context.Cause(ctx)
	case <-t.ctx.Done():
		return queryable.ErrEnded
	}
}

// Post is the asynchronous form of Ask. The task's goroutine calls f, then done with f's error, and flush after a round
// of queries; none of them may block. If the task ends first, f is not called. A nil flush means that a goroutine waits
// for done, so the task yields the processor to it.
//
// If the task is parked, f and done run immediately on the caller's goroutine, and flush is not called.
func (t *Task) Post(f func(state.Store) error, done func(error), flush func()) error {
	if t.loan.CompareAndSwap(asleep, lent) {
		err := t.answer(f)
		t.returnLoan()
		done(err)
		return nil
	}
	if err := t.stalled(); err != nil {
		return err
	}
	// An abandoned query counts until the task dequeues it; otherwise a stalled task would accumulate queries.
	if t.queuedQueries.Add(1) > maxQueries {
		t.queuedQueries.Add(-1)
		return queryable.ErrBusy
	}
	// Queries are not mail, because mail also runs while an operator yields in the middle of a state update.
	if !t.queries.put(func() error {
		t.queuedQueries.Add(-1)
		done(t.answer(f))
		if flush == nil {
			t.awaited = true
		} else {
			t.flushes = append(t.flushes, flush)
		}
		return nil
	}) {
		t.queuedQueries.Add(-1)
		return queryable.ErrEnded
	}
	t.signal()
	return nil
}

// The states of Task.loan. A parked task lends its state to a query, because waking the task would take longer than the
// query itself: on a busy machine, its thread has to wait for a CPU.
const (
	awake  = int32(iota)
	asleep // the state may be borrowed
	lent
	recalled // lent, and the task is waiting to get it back
)

// lend is called before the task parks, and recall after it wakes.
func (t *Task) lend() { t.loan.Store(asleep) }

func (t *Task) recall() {
	for !t.loan.CompareAndSwap(asleep, awake) {
		if t.loan.CompareAndSwap(lent, recalled) {
			<-t.loanReturned
			return
		}
	}
}

func (t *Task) returnLoan() {
	if !t.loan.CompareAndSwap(lent, asleep) {
		t.loan.Store(awake)
		t.loanReturned <- struct{}{}
	}
}

// queryTimeSlice bounds one round of queries, so that queries cannot starve record processing.
const queryTimeSlice = 500 * time.Microsecond

// answerQueries answers queued state queries for up to queryTimeSlice.
func (t *Task) answerQueries() {
	t.enter(nil)
	began := time.Now()
	for f := t.queries.take(); f != nil; f = t.queries.take() {
		_ = f() // errors go to the query's caller
		if time.Since(began) > queryTimeSlice {
			break
		}
	}
	t.flushAnswers()
	if t.awaited {
		// Let the caller run now. If tasks occupy all processors, it would otherwise wait until one of them parks.
		t.awaited = false
		runtime.Gosched()
	}
}

func (t *Task) flushAnswers() {
	for _, f := range t.flushes {
		f()
	}
	clear(t.flushes)
	t.flushes = t.flushes[:0]
}

// answer calls f. A panic, such as from a user value that cannot be encoded, fails the query but not the task.
func (t *Task) answer(f func(state.Store) error) (err error) {
	if t.queriesClosed {
		return queryable.ErrEnded
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("task %s: reading its state: panic: %v", t.cfg.ID, r)
		}
	}()
	return f(t.store)
}

// epochViews are read-only views of the task's keyed state at the latest committed checkpoint and at later ones,
// because a client may learn of a commit before this task does. Views cost memory and retain old values on disk, so
// they are taken only while there are queries; the first query has to wait for the next checkpoint.
type epochViews struct {
	lastQuery atomic.Int64 // the time of the last query, in Unix nanoseconds
	mu        struct {
		sync.Mutex
		all       []epochView // sorted by epoch
		committed flow.Epoch
		restored  flow.Epoch // the checkpoint that the task was restored from
		closed    bool
	}
}

type epochView struct {
	epoch flow.Epoch
	state.View
	heldUntil time.Time // the view is retained until this time
}

// viewIdleTimeout is the time after the last query at which the task stops taking views.
const viewIdleTimeout = 10 * time.Minute

func (v *epochViews) wanted() bool {
	return time.Since(time.Unix(0, v.lastQuery.Load())) < viewIdleTimeout
}

// maxHeld bounds the superseded views that are retained at a client's request.
const maxHeld = 4

// add takes ownership of a readable view.
func (v *epochViews) add(e flow.Epoch, view state.View) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.closed {
		view.Close()
		return
	}
	v.mu.all = append(v.mu.all, epochView{epoch: e, View: view})
	v.dropLocked()
}

// viewRestored makes the restored checkpoint queryable until the next one is committed.
func (t *Task) viewRestored() {
	s, ok := t.store.(state.RestoredViewer)
	if !ok || t.cfg.Restored == 0 || t.cfg.Snapshots == nil {
		return
	}
	if v := s.RestoredView(); v != nil {
		t.views.mu.restored = t.cfg.Restored // no lock: the task has not reported that it is running
		t.views.commit(t.cfg.Restored)
		t.views.add(t.cfg.Restored, v)
	}
}

func (v *epochViews) commit(e flow.Epoch) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.committed = e
	v.dropLocked()
}

// newestLocked returns the index of the latest committed view, or -1.
func (v *epochViews) newestLocked() int {
	i := len(v.mu.all) - 1
	for i >= 0 && v.mu.all[i].epoch > v.mu.committed {
		i--
	}
	return i
}

// dropLocked closes the views before the latest committed one, unless a client holds them.
func (v *epochViews) dropLocked() {
	newest := v.newestLocked()
	now := time.Now()
	held := 0
	if !v.wanted() && v.mu.committed > v.mu.restored {
		newest = len(v.mu.all) // there are no queries
	}
	var kept []epochView
	for i, one := range slices.Backward(v.mu.all) {
		if i < newest {
			held++
			if held > maxHeld || !now.Before(one.heldUntil) {
				one.Close()
				continue
			}
		}
		kept = append(kept, one)
	}
	slices.Reverse(kept)
	v.mu.all = kept
}

func (v *epochViews) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.closed = true
	for _, one := range v.mu.all {
		one.Close()
	}
	v.mu.all = nil
}

// View returns the task's keyed state at checkpoint e, or at the latest committed checkpoint if e is 0. The view is
// closed when a later checkpoint is committed and hold has elapsed; reads then fail with state.ErrViewClosed.
func (t *Task) View(e flow.Epoch, hold time.Duration) (flow.Epoch, state.View, error) {
	if t.cfg.Snapshots == nil {
		return 0, nil, queryable.ErrNoEpochs
	}
	v := &t.views
	v.lastQuery.Store(time.Now().UnixNano())
	v.mu.Lock()
	defer v.mu.Unlock()
	i := v.newestLocked()
	if e != 0 {
		i = slices.IndexFunc(v.mu.all, func(one epochView) bool { return one.epoch == e })
	}
	switch {
	case v.mu.closed:
		return 0, nil, queryable.ErrEnded
	case i < 0:
		return v.mu.committed, nil, queryable.ErrNoEpoch
	}
	one := &v.mu.all[i]
	if hold > 0 {
		one.heldUntil = time.Now().Add(hold)
	}
	return one.epoch, one.View, nil
}
