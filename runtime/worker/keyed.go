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

// keyed opens the keyed state of one task.
type keyed struct {
	w      *Worker
	id     flow.TaskID
	groups flow.KeyGroupRange
	from   *checkpoint.TaskRestore // nil: from nothing
	linked []checkpoint.File       // what the store goes on with
	read   *restored
}

func (b *builder) keyed(id flow.TaskID, c *graph.Chain, r *checkpoint.TaskRestore) *keyed {
	groups := flow.RangeOf(b.w.opt.Plan.MaxParallelism, c.Parallelism, id.Subtask)
	if b.unit != nil {
		if chosen, ok := b.unit.groups(c); ok {
			groups = chosen
		}
	}
	return &keyed{w: b.w, id: id, groups: groups, from: r, read: &restored{}}
}

// restored notes where the bytes came from that a task was restored from. It belongs to the
// task's goroutine.
type restored struct{ files []state.SavedFiles }

func (r *restored) from(f state.SavedFiles) state.SavedFiles {
	r.files = append(r.files, f)
	return f
}

// bytes are nil where nothing was restored.
func (r *restored) bytes() *api.RestoredBytes {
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

// base is the stored files that the state goes on with, once it is open: they need not be
// stored again.
func (k *keyed) base() []checkpoint.File { return k.linked }

// goesOn notes which those are.
func (k *keyed) goesOn(store state.Store) error {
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

// open makes the store and restores it.
func (k *keyed) open(ctx context.Context) (state.Store, error) {
	store, err := k.w.opt.State(k.id, k.w.opt.Plan.MaxParallelism, k.groups)
	if err != nil {
		return nil, err
	}
	if err := k.restore(ctx, store); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return store, nil
}

func (k *keyed) restore(ctx context.Context, store state.Store) error {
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
	return k.goesOn(store)
}
