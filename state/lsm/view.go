package lsm

import (
	"context"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// view is a snapshot of Pebble, which costs no more than the old values of what changes while it is open.
// Pebble must not be closed before it: the store closes those that are left, and waits for who reads them.
type view struct {
	of *snapshot
	mu struct {
		sync.Mutex
		at       *pebble.Snapshot // nil until the cut is written
		readers  int
		closed   bool
		released bool
	}
}

var _ state.Viewer = (*snapshot)(nil)

// View returns the snapshot's only view.
func (z *snapshot) View() state.View {
	z.viewed.Store(true)
	return &z.queries
}

// openView is called after the cut was written: by Write, and before any later cut is written. The first call counts.
func (z *snapshot) openView(ctx context.Context) error {
	if err := z.s.mergeAll(ctx); err != nil {
		return err
	}
	return z.s.guarded(func() error {
		z.queries.open()
		return nil
	})
}

var _ state.RestoredViewer = (*Store)(nil)

// RestoredView is what Restore has linked or copied.
func (s *Store) RestoredView() state.View {
	if s.db == nil || s.failed() || s.changed() > 0 || len(s.jobs) > 0 || s.log.size().files > 0 {
		return nil
	}
	v := &s.newSnapshot(state.FormLSM).queries
	v.of.releaseRows() // The snapshot itself is not written.
	v.open()
	return v
}

// open takes the snapshot, when the cut has been written and nothing behind it.
func (v *view) open() {
	at := v.of.s.db.NewSnapshot() // Close must not wait for Pebble's lock, so this precedes the view's.
	v.mu.Lock()
	wanted := v.mu.at == nil && !v.mu.closed && v.of.s.views.add(v)
	if wanted {
		v.mu.at = at
	}
	v.mu.Unlock()
	if !wanted {
		_ = at.Close() // Nothing has read it.
	}
}

func (v *view) MaxParallelism() int           { return v.of.meta.MaxParallelism }
func (v *view) KeyGroups() flow.KeyGroupRange { return v.of.meta.KeyGroups }

// Each reads entries of a state.
func (v *view) Each(d state.Descriptor, g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) error {
	i := slices.IndexFunc(v.of.meta.States, func(s savedState) bool { return sameState(s.Stored.Descriptor, d) })
	if i < 0 {
		return nil // it was declared later
	}
	at := v.enter()
	if at == nil {
		return state.ErrViewClosed
	}
	defer v.leave()
	if err := v.of.each(at, g, v.of.meta.States[i].ID, prefix, from, f); err != nil {
		return v.of.s.wrap("reading a checkpoint", err)
	}
	return nil
}

// enter begins a read; nil: it is closed.
func (v *view) enter() *pebble.Snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.closed || v.mu.at == nil || v.of.s.abandoned.Load() {
		return nil
	}
	v.mu.readers++
	return v.mu.at
}

func (v *view) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.readers--
	v.releaseLocked()
}

// Close does not wait: the last who reads lets go of it.
func (v *view) Close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.closed = true
	v.releaseLocked()
}

func (v *view) releaseLocked() {
	if !v.mu.closed || v.mu.readers > 0 || v.mu.released {
		return
	}
	v.mu.released = true
	v.of.releaseRows()
	if v.mu.at == nil {
		return
	}
	if !v.of.s.abandoned.Load() {
		if err := v.mu.at.Close(); err != nil {
			_ = v.of.s.fail(v.of.s.wrap("closing a view", err))
		}
	}
	v.mu.at = nil
	v.of.s.views.remove(v)
}

// views are those of a store that are open.
type views struct {
	open sync.WaitGroup
	mu   struct {
		sync.Mutex
		all    []*view
		closed bool
	}
}

func (o *views) add(v *view) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.mu.closed {
		o.mu.all = append(o.mu.all, v)
		o.open.Add(1)
	}
	return !o.mu.closed
}

func (o *views) remove(v *view) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.all = slices.DeleteFunc(o.mu.all, func(other *view) bool { return other == v })
	o.open.Done()
}

// close closes all, lets none be opened any more, and returns when nobody reads.
func (o *views) close() {
	o.mu.Lock()
	all := slices.Clone(o.mu.all)
	o.mu.closed = true
	o.mu.Unlock()
	for _, v := range all {
		v.Close()
	}
	o.open.Wait()
}
