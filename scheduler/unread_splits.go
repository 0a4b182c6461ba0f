package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// unreadAfter is for how long splits wait for a reader before that is said.
const unreadAfter = time.Minute

// watchUnread looks, in a while, whether splits wait in vain. A source without an end may deal its splits on
// demand, if each of them ends. If none does, every subtask reads its first one for ever, and never asks for another.
func (src *source) watchUnread() {
	if src.unread != nil || !src.started || !src.op.Unbounded || !src.assigner.Waits() || src.assign() != operator.AssignOnDemand {
		return
	}
	src.unread = time.AfterFunc(unreadAfter, func() { src.a.post(src.tellUnread) })
}

// tellUnread says that splits wait, unless one was read to its end meanwhile.
func (src *source) tellUnread() {
	queued := src.assigner.Queued()
	found, finished := src.assigner.Progress()
	if len(queued) == 0 || finished > 0 || src.found[queued[0]].Size > 0 { // A split with a size ends.
		src.unread = nil // splits that are found later are looked at again
		return
	}
	text := fmt.Sprintf("%d of %d splits have been unassigned for %s: each subtask reads one split at a time, and none has finished its split; "+
		"large files need no action, but a custom source whose splits never end must set operator.AssignSpread in its SourceInfo", len(queued), found, unreadAfter)
	src.s.opt.Log.Warn(text, "source", src.op.Name)
	src.s.opt.Listener.Told(src.op.ID, text)
}

// assign is how the source wants its splits to be dealt.
func (src *source) assign() operator.Assign {
	impl, err := implOf(src.op)
	if err != nil || impl.Source == nil {
		return operator.AssignSpread
	}
	return impl.Source.Assign
}

// choose leaves out the splits that the source does not read any more.
func (src *source) choose(r *restoredSource, en operator.Enumerator) error {
	c, ok := en.(operator.Chooser)
	if !ok || !src.op.Unbounded {
		return nil
	}
	var gone []string
	r.splits = slices.DeleteFunc(r.splits, func(sp operator.Split) bool {
		if c.Chooses(sp) {
			return false
		}
		gone = append(gone, sp.ID)
		return true
	})
	if len(gone) == 0 {
		return nil
	}
	n := len(gone)
	gone = gone[:min(n, 10)]
	if !src.s.opt.AllowDroppedState {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("the program no longer reads %d of the splits in the checkpoint, such as %q: "+
			"add their input to the source again, or drop their positions (--allow-dropped-state)", n, gone)}
	}
	src.s.opt.Log.Warn("dropping the positions of splits that the program no longer reads", "operator", src.op.ID, "number", n, "such as", gone)
	return nil
}
