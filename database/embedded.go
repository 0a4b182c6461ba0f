package database

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
)

// AwaitSinks waits until the sinks of the database [DefaultName] have written all that is committed. It returns the error of a sink that
// is failing. A server that ends with its client calls it before [Server.Close].
func (s *Server) AwaitSinks(ctx context.Context) error {
	latest := s.first.acquire()
	defer latest.release()
	for _, o := range latest.catalog.Objects() {
		if o.Kind != metadata.Sink {
			continue
		}
		if err := s.first.awaitSink(ctx, latest, o); err != nil {
			return fmt.Errorf("%s has not written all changes: %w", latest.catalog.Describe(o), err)
		}
	}
	return nil
}

func (d *database) awaitSink(ctx context.Context, s *snapshot, o *metadata.Object) error {
	for d.ctx.Err() == nil {
		current := d.catalog()
		if current.Get(o.ID) == nil {
			return nil
		} else if err := failureOf(current, current.Get(o.ID)); err != nil {
			return err
		}
		if w := d.workerOf(&o.Version); w != nil {
			if !s.changedSince(o.Inputs, w.held.Load()) && current.Get(o.ID).Ready {
				return nil
			} else if failing := w.failing.Load(); failing != nil {
				return failing.err
			}
		}
		if err := retry.Sleep(ctx, awaitPoll); err != nil {
			return err
		}
	}
	return context.Cause(d.ctx)
}

// ReleaseSlots drops the sources of the database [DefaultName] that have replication slots, if the server is temporary. In any case it
// waits until the slots of all dropped objects are gone, because they would retain WAL for ever.
func (s *Server) ReleaseSlots(ctx context.Context) error {
	d := s.first.writer.Load()
	for _, o := range d.catalog().Objects() {
		if s.o.Temporary && hasSlot(o) {
			if err := d.edit(ctx, true, dropCascade(o.ID)); err != nil {
				return err
			}
		}
	}
	if err := d.flush(ctx); err != nil { // The loop has stopped the workers by then.
		return err
	}
	d.mu.Lock()
	deleting := slices.Collect(maps.Values(d.mu.deleting))
	d.mu.Unlock()
	for _, deleted := range deleting {
		select {
		case <-deleted:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// AwaitSources waits until the sources of the database [DefaultName] have stored the input that arrived while it was closed. It returns
// a notice for each source or replication that may still lack some. A failure is only a notice, so that the client can repair it.
func (s *Server) AwaitSources(ctx context.Context) []string {
	c := s.first.catalog()
	followers := slices.DeleteFunc(c.Objects(), func(o *metadata.Object) bool { return o.Job == "" || o.Bounded })
	notices := make([]string, len(followers))
	var waiting sync.WaitGroup
	for i, o := range followers {
		waiting.Go(func() {
			complete := false
			var err error
			if o.Failure != nil {
				err = storedError("", o.Failure)
			} else if o.Kind != metadata.Job {
				complete, err = s.first.awaitInput(ctx, o)
			}
			if err != nil {
				notices[i] = fmt.Sprintf("%s has not read its new input: %v", c.Describe(o), err)
			} else if !complete {
				notices[i] = c.Describe(o) + " runs only while the database is open, so results may lack its recent input; " +
					"weir dev --data-dir keeps it running"
			}
		})
	}
	waiting.Wait()
	return slices.DeleteFunc(notices, func(text string) bool { return text == "" })
}
