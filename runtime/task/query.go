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

// maxAsks is how many may wait for one task.
const maxAsks = 1024

// Ask calls f with the task's keyed state, between two batches, and returns when f has. f must not
// change the state. If ctx ends before, f may still be under way.
func (t *Task) Ask(ctx context.Context, f func(state.Store) error) error {
	done := make(chan error, 1)
	var wanted atomic.Pointer[func(state.Store) error] // nil when nobody waits any more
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

// Post has f called as Ask does, then done with its error, and flush when others who ask were answered as well, all on the task's goroutine: none
// may wait. Where the task ends before, f is not called. Without a flush somebody waits on a goroutine, who is to go on. While the task sleeps f and
// done are called at once, and flush is not.
func (t *Task) Post(f func(state.Store) error, done func(error), flush func()) error {
	if t.loan.CompareAndSwap(asleep, lent) {
		err := t.answer(f)
		t.giveBack()
		done(err)
		return nil
	}
	if err := t.stalled(); err != nil {
		return err
	}
	// Who gives up still counts until the task gets there: a task that is held up would collect questions otherwise.
	if t.asks.Add(1) > maxAsks {
		t.asks.Add(-1)
		return queryable.ErrBusy
	}
	// It is not mail: an operator that yields is in the middle of using the state.
	if !t.questions.put(func() error {
		t.asks.Add(-1)
		done(t.answer(f))
		if flush == nil {
			t.awaited = true
		} else {
			t.flushes = append(t.flushes, flush)
		}
		return nil
	}) {
		t.asks.Add(-1)
		return queryable.ErrEnded
	}
	t.signal()
	return nil
}

// A task that sleeps lends its state to who asks for it. To wake it would take longer than all the rest: on a busy machine its thread
// waits for a processor.
const (
	awake  = int32(iota)
	asleep // the state can be had
	lent
	wanted // lent, and the task waits for it
)

// lend is called before the task sleeps, and recall after.
func (t *Task) lend() { t.loan.Store(asleep) }

func (t *Task) recall() {
	for !t.loan.CompareAndSwap(asleep, awake) {
		if t.loan.CompareAndSwap(lent, wanted) {
			<-t.back
			return
		}
	}
}

func (t *Task) giveBack() {
	if !t.loan.CompareAndSwap(lent, asleep) {
		t.loan.Store(awake)
		t.back <- struct{}{}
	}
}

// answering is for how long a task answers before it works on: however many ask, records go on.
const answering = 500 * time.Microsecond

// answerQuestions answers those who ask, for a while.
func (t *Task) answerQuestions() {
	t.enter(nil)
	began := time.Now()
	for f := t.questions.take(); f != nil; f = t.questions.take() {
		_ = f() // there is no error but the one that is answered
		if time.Since(began) > answering {
			break
		}
	}
	t.flushAnswers()
	if t.awaited {
		// Who has asked goes on here, at once. While tasks have all processors it would wait for one of them to stop otherwise.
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

// answer calls f. A value of the user's that can't be encoded is no failure of the task here.
func (t *Task) answer(f func(state.Store) error) (err error) {
	if t.deaf {
		return queryable.ErrEnded
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("task %s: reading its state: panic: %v", t.cfg.ID, r)
		}
	}()
	return f(t.store)
}

// epochViews are what the task's keyed state was at its newest epochs: the last one that is committed, and those
// behind it, since others may hear of a commit before this task does. They cost memory, and the disk keeps old values
// for them, so there are some only while somebody asks; the first who does waits for the next epoch.
type epochViews struct {
	asked atomic.Int64 // when somebody has last, in nanoseconds since 1970
	mu    struct {
		sync.Mutex
		all       []epochView // by epoch
		committed flow.Epoch
		restored  flow.Epoch // the one that the task began with
		closed    bool
	}
}

type epochView struct {
	epoch flow.Epoch
	state.View
	held time.Time // it stays until then
}

// forgotten is after how long without a question no views are taken any more.
const forgotten = 10 * time.Minute

func (v *epochViews) wanted() bool { return time.Since(time.Unix(0, v.asked.Load())) < forgotten }

// maxHeld is how many views stay for those who asked for that.
const maxHeld = 4

// add takes a view that can be read.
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

// viewRestored has the epoch that the task starts from readable until the next one is committed.
func (t *Task) viewRestored() {
	s, ok := t.store.(state.RestoredViewer)
	if !ok || t.cfg.Restored == 0 || t.cfg.Snapshots == nil {
		return
	}
	if v := s.RestoredView(); v != nil {
		t.views.mu.restored = t.cfg.Restored // nobody knows the task yet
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

// newestLocked is the place of the newest committed one, -1 if there is none.
func (v *epochViews) newestLocked() int {
	i := len(v.mu.all) - 1
	for i >= 0 && v.mu.all[i].epoch > v.mu.committed {
		i--
	}
	return i
}

// dropLocked closes those before the newest committed one that nobody holds.
func (v *epochViews) dropLocked() {
	newest := v.newestLocked()
	now := time.Now()
	held := 0
	if !v.wanted() && v.mu.committed > v.mu.restored {
		newest = len(v.mu.all) // nobody asks
	}
	var kept []epochView
	for i, one := range slices.Backward(v.mu.all) {
		if i < newest {
			held++
			if held > maxHeld || !now.Before(one.held) {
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

// View is the task's keyed state at an epoch, at the newest committed one with 0. It stays for as long as hold says, or
// until a newer epoch is committed: then reads end with state.ErrViewClosed.
func (t *Task) View(e flow.Epoch, hold time.Duration) (flow.Epoch, state.View, error) {
	if t.cfg.Snapshots == nil {
		return 0, nil, queryable.ErrNoEpochs
	}
	v := &t.views
	v.asked.Store(time.Now().UnixNano())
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
		one.held = time.Now().Add(hold)
	}
	return one.epoch, one.View, nil
}
