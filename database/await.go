package database

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

// errSuperseded is the outcome of a build that another statement has dropped or replaced.
var errSuperseded = Errorf("55000", "another statement has dropped or replaced the object before its backfill was complete")

// awaitBuilds waits until the versions that a committed transaction has created are ready. If one fails or the client gives up, what an
// implicit transaction has created and is not ready is removed again. began is when the commit began.
func (c *Conn) awaitBuilds(ctx context.Context, t *transaction, began time.Time) error {
	for i, storage := range t.builds {
		if o, _ := t.catalog.Stored(storage); o == nil { // The transaction has dropped it itself.
			continue
		}
		err := c.d.awaitBuild(ctx, storage, began)
		if err == nil {
			err = c.awaitExistingRows(ctx, storage, t.explicit)
		}
		if err == nil {
			if w := c.d.workerOf(&metadata.Version{Storage: storage}); w != nil && w.incomplete.Load() != nil {
				c.notify("WARNING", "01000", "%s", *w.incomplete.Load())
			}
			continue
		}
		failed := *clientError(err, "", dataError)
		if t.explicit {
			failed.Detail = "The transaction has committed. weir_catalog.objects shows the state of its objects."
			return &failed
		}
		if err := c.d.edit(c.d.ctx, true, abandon(t.builds[i:], t.refreshed)); err != nil {
			failed.Detail = "The object may still exist: " + err.Error()
		} else if len(t.edits) > 1 || len(t.writes) > 0 {
			failed.Detail = "The other statements have committed, except for the objects whose backfill was not complete."
		}
		return &failed
	}
	return nil
}

// abandon returns the edit that removes the versions with some storage ids, unless they are ready or among kept.
func abandon(builds, kept []metadata.ID) edit {
	return func(c *metadata.Catalog) error {
		for _, storage := range builds {
			switch o, v := c.Stored(storage); {
			case o == nil || v.Ready || slices.Contains(kept, storage):
			case v == o.Next:
				c.Update(o.ID, func(o *metadata.Object) { o.Next = nil })
			case o.Kind != metadata.External:
				_ = dropCascade(o.ID)(c) // It cannot fail.
			}
		}
		return nil
	}
}

func (d *database) awaitBuild(ctx context.Context, storage metadata.ID, began time.Time) error {
	errPoll := errors.New("the job is looked at again")
	for {
		// A new snapshot of a source that is ready fails without a change of the catalog.
		polling, cancel := context.WithTimeoutCause(ctx, 200*time.Millisecond, errPoll)
		s, err := d.await(polling, func(s *snapshot) (bool, error) {
			o, v := s.catalog.Stored(storage)
			switch {
			case o == nil:
				return false, errSuperseded
			case v.Failure != nil && !v.Ready, v.CatchingUp && v.Stopped():
				return false, storedError("the backfill of "+s.catalog.Describe(o)+" has failed: ", v.Failure)
			case v.Load.Cause != nil && !v.Load.Awaited:
				what := s.catalog.Describe(o) + " is blocked: "
				if !v.Ready {
					what = "the backfill of " + s.catalog.Describe(o) + " has failed: "
				}
				return false, storedError(what, v.Load.Cause)
			case v.Resnapshot:
				w := cmp.Or(d.workerOf(v), &worker{})
				if failing := w.failing.Load(); failing != nil && !failing.began.Before(began) { // An earlier attempt does not count.
					what := "keeps its rows, and keeps trying to read them again"
					if o.Kind == metadata.Sink {
						what = "keeps trying to write its rows again"
					}
					return false, Errorf(failing.err.Code, "%s %s: %v", s.catalog.Describe(o), what, failing.err)
				}
			}
			return v.Current() && !v.Resnapshot, nil
		})
		cancel()
		s.release()
		if !errors.Is(err, errPoll) {
			return err
		}
	}
}
