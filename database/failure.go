package database

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/state"
)

// errNoCheckpoint is the reason for building a view again.
var errNoCheckpoint = errors.New("the checkpoint of its job is missing")

// isDataLoss reports whether an error says that a file is missing or damaged, and not that the storage is unavailable.
func isDataLoss(err error) bool {
	return !errors.Is(err, store.ErrTemporary) && (errors.Is(err, store.ErrNotFound) || errors.Is(err, fs.ErrNotExist) ||
		errors.Is(err, checkpoint.ErrCorrupt) || errors.Is(err, state.ErrCorrupt))
}

// dataLossAttempts is how often a job must report a loss of data. A restart repairs the loss of a local copy.
const dataLossAttempts = 5

// persist calls attempt until it succeeds, or fails in a way that a restart of the job does not repair. It has no time limit,
// because the job's checkpoint may be the only record of rows that its inputs have deleted.
func (f *follower) persist(attempt func(again bool) error) error {
	f.stepSince.Store(time.Now().UnixMicro())
	defer func() {
		f.busy.Add(int64(elapsedSince(f.stepSince.Swap(0))))
		if f.failing.Load() != nil {
			f.setFailing(nil)
			f.d.stalled(nil)
		}
	}()
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}
	losses := 0
	for again := false; ; again = true {
		err := attempt(again)
		if err == nil {
			return nil
		}
		f.d.checkFenced(err)
		if isDataLoss(err) {
			losses++
		}
		if f.ctx.Err() != nil || !f.durable.Load() || !isTemporary(err) || losses == dataLossAttempts {
			return err
		}
		f.setFailing(&failedAttempt{err: jobError(err)})
		f.d.stalled(fmt.Errorf("the job of %s %s: %w", f.object.Kind, f.object.Name, err))
		if err := backoff.Wait(f.ctx); err != nil {
			return err
		}
	}
}

// failure returns the edit that marks the version as failed. A version that was ready is built again if it has lost its state,
// unless [database.pushHistory] refuses that.
func (f *follower) failure(cause error) edit {
	if errors.Is(context.Cause(f.ctx), errInterrupted) {
		cause = errInterrupted
	}
	f.d.log.Error("the "+string(f.object.Kind)+" has failed", "object", f.object.Name, "err", cause)
	_, inQuery := errors.AsType[*parse.Error](cause)
	rebuild := !inQuery && (isDataLoss(cause) || errors.Is(cause, errNoCheckpoint) || errors.Is(cause, errExpired))
	failed, storage := jobError(cause), f.d.newID()
	return func(c *metadata.Catalog) error {
		updateVersion(c, f.version.Storage, func(v *metadata.Version) {
			v.Failure = failed.stored()
		})
		if o := c.Get(f.object.ID); rebuild && o != nil && o.Storage == f.version.Storage && o.Ready && o.Next == nil {
			c.Update(o.ID, func(o *metadata.Object) { o.Next = rebuilt(o.Version, storage) })
		}
		return nil
	}
}

// rebuilt returns a version with the same definition and no rows.
func rebuilt(v metadata.Version, storage metadata.ID) *metadata.Version {
	v.Storage = storage
	v.Ready = false
	v.CatchingUp = false
	v.Since = 0
	v.Superseded = nil
	v.Failure = nil
	v.FailingRow = metadata.Failure{}
	v.AllowHistoryLoss = false
	v.SkipsHistory = false
	return &v
}

// failureOf returns the error for reading a relation that has failed, or whose input has, or else nil.
func failureOf(c *metadata.Catalog, o *metadata.Object) error {
	failed := c.Failed(o)
	if failed == nil {
		return nil
	}
	err := Errorf(failed.Failure.SQLState, "%s has failed: %s", c.Describe(failed), storedError("", failed.Failure))
	if failed != o {
		err.Message = fmt.Sprintf("%s is not current, because %s", c.Describe(o), err.Message)
	}
	switch {
	case failed.Next != nil && failed.Next.Failure == nil:
		return err.WithHint("it is being built again; weir_catalog.objects shows the progress")
	case failed.Failure.Recoverable:
		return err.WithHint("weir_catalog.failing_rows has the errors, and the view recovers when their rows are corrected or deleted; to skip those, "+
			"run ALTER MATERIALIZED VIEW %s SET ('%s' = 'skip')", c.QualifiedName(failed), badRecordsOption)
	case failed.Kind == metadata.MaterializedView:
		return err.WithHint("correct the cause and run REFRESH MATERIALIZED VIEW %s, or correct the query with CREATE OR REPLACE MATERIALIZED VIEW",
			c.QualifiedName(failed))
	}
	return err.WithHint("correct the cause and run REFRESH SOURCE %s, or drop it", c.QualifiedName(failed))
}
