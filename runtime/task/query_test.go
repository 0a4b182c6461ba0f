package task

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/state"
)

// bareTask returns a task that has no operators and does not run.
func bareTask(t *testing.T) *Task {
	times := &obs.Task{}
	return &Task{times: times, ownClock: times.Clock(nil), ctx: t.Context()}
}

// TestAskInVain: abandoned queries to a stalled task are bounded, and are not answered.
func TestAskInVain(t *testing.T) {
	task := bareTask(t)
	gone, stop := context.WithCancel(t.Context())
	stop()
	called := 0
	var err error
	for range 2 * maxQueries {
		err = task.Ask(gone, func(state.Store) error { called++; return nil })
	}
	if n := task.queries.count.Load(); n != maxQueries || !errors.Is(err, queryable.ErrBusy) {
		t.Errorf("%d questions wait, and the last one was told %v", n, err)
	}
	for task.queries.pending() {
		task.answerQueries()
	}
	if called > 0 || task.queuedQueries.Load() != 0 {
		t.Errorf("%d were answered whom nobody waits for, %d are counted", called, task.queuedQueries.Load())
	}
}

// TestAskTooLate: a task that has ended says so to all who ask.
func TestAskTooLate(t *testing.T) {
	task := bareTask(t)
	task.queries.close()
	for range 2 * maxQueries {
		if err := task.Ask(t.Context(), nil); !errors.Is(err, queryable.ErrEnded) {
			t.Fatal(err)
		}
	}
}

// TestAskMuch: a task with many queries still processes records between them.
func TestAskMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := bareTask(t)
		const asked = 20
		answers := make(chan error, asked)
		for range asked {
			go func() {
				answers <- task.Ask(t.Context(), func(state.Store) error { time.Sleep(queryTimeSlice / 4); return nil })
			}()
		}
		synctest.Wait()
		turns := 0
		for ; task.queries.pending(); turns++ {
			task.answerQueries()
		}
		if turns < asked/5 {
			t.Errorf("%d questions took the task %d times", asked, turns)
		}
		for range asked {
			if err := <-answers; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestLend has many ask for the state of a task that falls asleep and wakes up all the time: it is used by one at a time.
func TestLend(t *testing.T) {
	task := bareTask(t)
	task.wake, task.loanReturned = make(chan struct{}, 1), make(chan struct{})
	const askers, questions = 8, 2000
	used, answered := 0, 0 // guarded by nothing but the task
	var all sync.WaitGroup
	for range askers {
		all.Go(func() {
			for range questions {
				err := task.Ask(t.Context(), func(state.Store) error { used++; answered++; return nil })
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	end := make(chan struct{})
	go func() { all.Wait(); close(end) }()
	turns := 0
	for over := false; !over; turns++ {
		used++
		if task.queries.pending() {
			task.answerQueries()
		}
		task.lend()
		select {
		case <-end:
			over = true
		default:
			runtime.Gosched()
		}
		task.recall()
	}
	if answered != askers*questions || used != answered+turns {
		t.Errorf("%d of %d were answered; the state was used %d times, and not %d", answered, askers*questions, used, answered+turns)
	}
}
