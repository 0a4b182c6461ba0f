package task

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/internal/engine/queryable"
)

// enter records that the task calls an operator, or with nil that it does work of its own.
func (t *Task) enter(n *node) {
	t.current = n
	if n == nil {
		t.ownClock.Enter()
	} else {
		n.clock.Enter()
	}
}

// stalledAfter is how long an operator may take for one batch before state lookups fail instead of waiting for it.
const stalledAfter = 5 * time.Second

// stalled returns an error that wraps queryable.ErrStalled if one call of an operator has taken too long.
func (t *Task) stalled() error {
	if o, d := t.times.Call(time.Now()); d >= stalledAfter {
		return fmt.Errorf("%w: operator %q (subtask %d) has been processing one batch for %s", queryable.ErrStalled, o.Name, o.Subtask, d.Round(time.Second))
	}
	return nil
}

// DefaultCancelTimeout is the default of Config.CancelTimeout.
const DefaultCancelTimeout = 30 * time.Second

// watchCancel calls Config.Stuck if the task is cancelled and stop is not called within the cancel timeout. Go cannot
// interrupt a function that does not return, and the next attempt must not start beside it: it could wake up and write
// to the same state and sinks. Only the end of the process removes it.
func (t *Task) watchCancel() (stop func()) {
	if t.cfg.Stuck == nil {
		return func() {}
	}
	stopped := make(chan struct{})
	forget := context.AfterFunc(t.ctx, func() {
		timeout := cmp.Or(t.cfg.CancelTimeout, DefaultCancelTimeout)
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		select {
		case <-stopped:
		case <-timer.C:
			o, _ := t.times.Call(time.Now())
			name := t.nodes[0].spec.Name
			if o != nil {
				name = o.Name
			}
			t.cfg.Stuck(fmt.Errorf("operator %q (subtask %d) is blocked: it did not return within %s after its task was cancelled", name, t.cfg.ID.Subtask, timeout))
		}
	})
	return func() {
		forget()
		close(stopped)
	}
}
