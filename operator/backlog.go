package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/obs"
)

// Backlog is the input that exists in an external system and that a source has not processed yet, such as Kafka's
// consumer lag. The zero value means that the backlog is unknown.
type Backlog = obs.Backlog

// BacklogRecords returns a backlog of n records.
func BacklogRecords(n int64) Backlog { return Backlog{Amount: n, Unit: obs.BacklogRecords} }

// BacklogBytes returns a backlog of n bytes.
func BacklogBytes(n int64) Backlog { return Backlog{Amount: n, Unit: obs.BacklogBytes} }

// BacklogReader is implemented by readers that can measure their backlog (consumer lag). The engine adds up the
// backlogs of a source's subtasks, and shows the sum in Prometheus, the HTTP API and the web UI.
type BacklogReader interface {
	// Backlog returns the backlog of the splits that this reader holds. It should query the external system: the
	// response to the last fetch is out of date when the job is backpressured or hung.
	//
	// Unlike the reader's other methods, Backlog is NOT called on the task's goroutine, and it runs concurrently with
	// all of them except Close. It is called only when metrics are read, at most once a second and one call at a time.
	// It may block until ctx ends. An error is logged and does not fail the job.
	Backlog(ctx context.Context) (Backlog, error)
}

// watchBacklog registers the reader with the source's metrics if it is a BacklogReader.
func (s *source) watchBacklog() {
	r, ok := s.reader.(BacklogReader)
	if !ok {
		return
	}
	failing := false // Only the first of consecutive errors is logged.
	s.stopBacklog = s.Metrics.WatchBacklog(s.Task.Context(), func(ctx context.Context) (b Backlog, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v", p)
			}
			if err != nil && !failing && !errors.Is(ctx.Err(), context.Canceled) {
				s.Log.Warn("cannot measure the backlog of the source", "err", err)
			}
			failing = err != nil
		}()
		return r.Backlog(ctx)
	})
}
