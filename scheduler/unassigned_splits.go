package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// unassignedWarningAfter is how long splits may wait for a reader before the user is warned.
const unassignedWarningAfter = time.Minute

// watchUnassigned schedules a check for splits that will never be assigned. An unbounded source may assign splits on
// demand only if each split ends. Otherwise every subtask reads its first split for ever, and never requests another.
func (src *source) watchUnassigned() {
	if src.unassignedTimer != nil || !src.started || !src.op.Unbounded || !src.assigner.HasQueued() || src.impl.Assign != operator.AssignOnDemand {
		return
	}
	src.unassignedTimer = time.AfterFunc(unassignedWarningAfter, func() { src.a.post(src.warnUnassigned) })
}

// warnUnassigned warns of unassigned splits, unless a split has finished meanwhile.
func (src *source) warnUnassigned() {
	queued := src.assigner.Queued()
	found, finished := src.assigner.Progress()
	if len(queued) == 0 || finished > 0 || src.found[queued[0]].Size > 0 { // A split with a size is bounded.
		src.unassignedTimer = nil // a later discovery schedules another check
		return
	}
	text := fmt.Sprintf("%d of %d splits have been unassigned for %s: each subtask reads one split at a time, and none has finished its split; "+
		"large files need no action, but a custom source whose splits never end must set operator.AssignSpread in its SourceInfo", len(queued), found, unassignedWarningAfter)
	src.s.opt.Log.Warn(text, "source", src.op.Name)
	src.s.opt.Listener.Told(src.op.ID, text)
}

// filterSplits removes the restored splits that the source no longer reads. That requires AllowDroppedState.
func (src *source) filterSplits(r *restoredSource, en operator.Enumerator) error {
	c, ok := en.(operator.Chooser)
	if !ok || !src.op.Unbounded {
		return nil
	}
	var dropped []string
	r.splits = slices.DeleteFunc(r.splits, func(sp operator.Split) bool {
		if c.Chooses(sp) {
			return false
		}
		dropped = append(dropped, sp.ID)
		return true
	})
	if len(dropped) == 0 {
		return nil
	}
	n := len(dropped)
	dropped = dropped[:min(n, 10)]
	if !src.s.opt.AllowDroppedState {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("the program no longer reads %d of the splits in the checkpoint, such as %q: "+
			"add their input to the source again, or drop their positions (--allow-dropped-state)", n, dropped)}
	}
	src.s.opt.Log.Warn("dropping the positions of splits that the program no longer reads", "operator", src.op.ID, "number", n, "such as", dropped)
	return nil
}
