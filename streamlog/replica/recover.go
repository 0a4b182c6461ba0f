package replica

import (
	"cmp"
	"fmt"
	"slices"
)

// recover closes the fragments that earlier leaders have left open. It must precede all other activities.
func (l *leader) recover(p port) error {
	if _, err := l.survey(p, grace); err != nil {
		return err
	}
	for _, f := range l.fragments() {
		if f.Open {
			if err := l.recoverFragment(p, f.fragment); err != nil {
				return fmt.Errorf("recovering %s: %w", f, err)
			}
		}
	}
	return nil
}

func countCondition(replies []reply, c condition) (n int) {
	for _, r := range replies {
		if r.Condition == c {
			n++
		}
	}
	return n
}

// conclusive reports whether the longest of the inspected replicas has every acknowledged entry. That is so if every
// quorum includes an intact one, or if all replicas have answered and at most one has lost data. Since the request has
// fenced each of them, the earlier leader cannot reach a quorum either.
func (f fragment) conclusive(replies []reply) bool {
	return countCondition(replies, intact) > len(f.Nodes)-quorum || len(replies) == len(f.Nodes) && countCondition(replies, damaged) < quorum
}

// recoverFragment closes a fragment where a quorum of its replicas ends, and copies what only the longest has into a
// new fragment. It does not modify the old replicas, so it can be interrupted and repeated.
func (l *leader) recoverFragment(p port, f fragment) error {
	var requests []*request
	for _, node := range f.Nodes {
		r := f.request(opInspect, node)
		r.Position, requests = f.Start, append(requests, r)
	}
	replies := l.gather(p, requests, grace, f.conclusive)
	if !f.conclusive(replies) {
		slices.SortFunc(replies, func(a, b reply) int { return cmp.Compare(a.request.Node, b.request.Node) })
		problem := "acknowledged records may be missing, because too few replicas are intact"
		for _, r := range replies {
			problem += fmt.Sprintf("; that of %s is %s and has %d valid bytes", r.request.Node, r.Condition, r.End-f.Start)
		}
		if !l.o.UncleanRecovery {
			return fmt.Errorf("%w; start every agent that still has its disk and, if that is not enough, set streams.unclean_recovery to accept the loss", l.unreachable(problem))
		}
		l.o.Log.Error("recovering the streams uncleanly: "+problem, "fragment", f.String())
	}
	ends := []int64{f.Start, f.Start}
	for _, r := range replies {
		ends = append(ends, r.End)
	}
	slices.Sort(ends)
	common, longest := ends[len(ends)-quorum], ends[len(ends)-1]
	if longest == 0 && !f.conclusive(replies) {
		return nil // the fragment stays open: without its newest file, the log would take an older one for its end
	}
	e := closing(f, common)
	if longest > common {
		f.End = longest
		tail := fragment{id: l.allocate(), File: f.File, Start: common, End: longest}
		defer l.release(tail.id)
		if err := l.copyTail(p, &tail, f); err != nil {
			return err
		}
		e.add = []fragment{tail}
	}
	if err := l.commit(p, e); err != nil {
		return err
	}
	l.update(f.id, func(t *tracked) { t.suspect = countCondition(replies, intact) < len(f.Nodes) })
	return nil
}

// copyTail gives a new fragment a quorum of replicas.
func (l *leader) copyTail(p port, tail *fragment, from fragment) error {
	err := l.commit(p, edit{}) // a survey must not find data with an id above the catalog's last
	if err != nil {
		return err
	}
	for _, node := range l.place() {
		if err = l.restore(p, *tail, node, from); err == nil {
			if tail.Nodes = append(tail.Nodes, node); len(tail.Nodes) == quorum {
				return nil
			}
		}
	}
	return cmp.Or(err, l.unreachable("its last entries need a second replica"))
}
