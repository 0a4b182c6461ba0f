package scheduler

import (
	"context"
	"time"
)

// finishedSplits queues the finished splits that have yet to be reported to the enumerator. The event loop adds them,
// and the enumerator's goroutine takes them between two discoveries.
type finishedSplits struct{ inbox[string] }

func newFinishedSplits() *finishedSplits { return &finishedSplits{newInbox[string]()} }

// wait blocks until the next discovery is due: after the delay or, if the delay is 0, when a split has finished.
// Meanwhile it passes finished splits to report. It returns the error of report or of ctx.
func (r *finishedSplits) wait(ctx context.Context, after time.Duration, report func(ids []string) error) error {
	var due <-chan time.Time
	if after > 0 {
		t := time.NewTimer(after)
		defer t.Stop()
		due = t.C
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-due:
			return nil
		case <-r.wake:
			if ids := r.take(); len(ids) > 0 {
				if err := report(ids); err != nil {
					return err
				}
			}
			if due == nil {
				return nil
			}
			// Keep waiting. In a directory with thousands of files, a discovery after each split would take longer than
			// reading them.
		}
	}
}
