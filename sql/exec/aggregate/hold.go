package aggregate

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	// holdAfter is the number of records after a barrier from which updates are held back. Up to there, the first phase has mostly
	// combined the changes of each group.
	holdAfter = maxGroups
	// The updates are emitted when there are maxHeld of them, when their keys have maxHeldBytes, and after maxHold microseconds.
	maxHeld      = 1 << 18
	maxHeldBytes = 16 << 20
	maxHold      = 5_000_000
)

// heldUpdates are the groups of a [streamAggregate] whose results may differ from those that were emitted. If only the result at each
// barrier counts, as in the backfill of a view, one update of a group then replaces many.
type heldUpdates struct {
	// records counts those since the last barrier.
	records int
	// A group is listed twice if it has left the state's cache in between.
	keys   []string
	hashes []flow.Hash
	bytes  int
	arena  rowenc.Arena
}

// updateOrHold stores the current group, and emits its update now or later.
func (o *streamAggregate) updateOrHold(h flow.Hash, key string) error {
	held := &o.held
	held.records++
	if !o.spec.holdsUpdates || held.records <= holdAfter || !o.exists() {
		return o.update(h, key)
	}
	o.store(o.emitted)
	if held.keys == nil {
		o.Task.WakeAt(o, o.Task.Now()+maxHold)
	}
	if at := o.group.HeldAt; at >= len(held.keys) || held.keys[at] != key {
		o.group.HeldAt = len(held.keys)
		held.keys, held.hashes, held.bytes = append(held.keys, held.arena.Clone(key)), append(held.hashes, h), held.bytes+len(key)
	}
	return nil
}

func (h *heldUpdates) full() bool { return len(h.keys) >= maxHeld || h.bytes >= maxHeldBytes }

// release emits the updates that were held back.
func (o *streamAggregate) release() error {
	keys, hashes := o.held.keys, o.held.hashes
	o.held = heldUpdates{records: o.held.records}
	for i, key := range keys {
		first := i - i%eval.RowsPerChunk
		g, fresh := o.groups.Next(i-first, hashes[first:min(first+eval.RowsPerChunk, len(keys))], key, struct{}{})
		if fresh { // Its last row has been retracted since.
			o.groups.Delete(hashes[i], key, struct{}{})
			continue
		}
		o.load(g)
		if err := o.update(hashes[i], key); err != nil {
			return err
		}
	}
	return o.Send(o.output.Take())
}

// Barrier emits the updates that were held back.
func (o *streamAggregate) Barrier(b flow.Barrier) ([]byte, error) {
	o.held.records = 0
	if err := o.release(); err != nil {
		return nil, err
	}
	return o.EventTime.Barrier(b)
}
