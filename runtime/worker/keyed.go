package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
)

// keyedState opens the keyed state of one task.
type keyedState struct {
	w      *Worker
	id     flow.TaskID
	groups flow.KeyGroupRange
	from   *checkpoint.TaskRestore // nil: start with empty state
	linked []checkpoint.File       // the restored files that the store reuses
	read   *restoreStats
}

func (b *builder) keyed(id flow.TaskID, c *graph.Chain, r *checkpoint.TaskRestore) *keyedState {
	groups := flow.RangeOf(b.w.opt.Plan.MaxParallelism, c.Parallelism, id.Subtask)
	if b.batchTask != nil {
		if chosen, ok := b.batchTask.groups(c); ok {
			groups = chosen
		}
	}
	return &keyedState{w: b.w, id: id, groups: groups, from: r, read: &restoreStats{}}
}

// restoreStats tracks whether a task's state was restored from local copies or from storage. It belongs to the task's
// goroutine.
type restoreStats struct{ files []state.SavedFiles }

func (r *restoreStats) from(f state.SavedFiles) state.SavedFiles {
	r.files = append(r.files, f)
	return f
}

// bytes returns the totals, or nil if nothing was restored.
func (r *restoreStats) bytes() *api.RestoredBytes {
	var sum api.RestoredBytes
	for _, f := range r.files {
		if c, ok := f.(interface{ Read() (near, far int64) }); ok {
			near, far := c.Read()
			sum.Local += near
			sum.Storage += far
		}
	}
	if sum == (api.RestoredBytes{}) {
		return nil
	}
	return &sum
}

// base returns the restored files that the open store reuses. Incremental snapshots need not upload them again.
func (k *keyedState) base() []checkpoint.File { return k.linked }

// recordLinked records which restored files the store reuses.
func (k *keyedState) recordLinked(store state.Store) error {
	l, ok := store.(state.Linker)
	if !ok {
		return nil
	}
	stored := make([]map[string]checkpoint.File, len(k.from.Keyed))
	for i := range stored {
		stored[i] = map[string]checkpoint.File{}
		for _, f := range k.from.Keyed[i].Keyed.Files {
			stored[i][f.Name] = f
		}
	}
	for _, link := range l.Linked() {
		f, ok := stored[link.From][link.Name]
		if !ok {
			return fmt.Errorf("worker: the state refers to %s, which is not one of the snapshot's files", link.Name)
		}
		f.Name = link.As
		k.linked = append(k.linked, f)
	}
	return nil
}

// open creates the store and restores it.
func (k *keyedState) open(ctx context.Context) (state.Store, error) {
	store, err := k.w.opt.State(k.id, k.w.opt.Plan.MaxParallelism, k.groups)
	if err != nil {
		return nil, err
	}
	if err := k.restore(ctx, store); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return store, nil
}

func (k *keyedState) restore(ctx context.Context, store state.Store) error {
	if k.from == nil || len(k.from.Keyed) == 0 {
		return nil
	}
	if k.w.opt.Storage == nil {
		return fmt.Errorf("worker: cannot restore checkpoint %d: no checkpoint storage is configured", k.from.Epoch)
	}
	saved := make([]state.Saved, len(k.from.Keyed))
	for i := range k.from.Keyed {
		r := &k.from.Keyed[i]
		saved[i] = state.Saved{
			Form:      state.Form(r.Keyed.Form),
			KeyGroups: flow.KeyGroupRange{First: flow.KeyGroup(r.First), End: flow.KeyGroup(r.End)},
			Files:     k.read.from(k.w.opt.Storage.Files(r.Keyed.Files)),
		}
		for _, op := range r.Operators {
			saved[i].Operators = append(saved[i].Operators, flow.OperatorID(op))
		}
	}
	if err := store.Restore(ctx, saved); err != nil {
		return fmt.Errorf("restoring it from checkpoint %d: %w", k.from.Epoch, err)
	}
	return k.recordLinked(store)
}
