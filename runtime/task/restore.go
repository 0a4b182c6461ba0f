package task

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/state"
)

// dropStates deletes the restored keyed states that the user has chosen to drop. Otherwise a later program that
// declares a state of the same name would resume from stale data.
func (t *Task) dropStates() error {
	for _, d := range t.store.Unclaimed() {
		drops, can := t.store.(state.Dropper)
		dropped := func(s checkpoint.StateName) bool { return s.Covers(d.Operator, d.Name) }
		if !can || t.cfg.Restore == nil || !slices.ContainsFunc(t.cfg.Restore.Dropped, dropped) {
			t.cfg.Log.Warn("dropping saved state: the operator no longer declares a state with this name", "operator", d.Operator, "state", d.Name)
			continue
		}
		if err := drops.Drop(d); err != nil {
			return t.keyedFailure(fmt.Errorf("dropping %s: %w", d, err))
		}
	}
	return nil
}
