package replica

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// scrubInterval is the time between two verifications of a fragment, and scrubPause that between any two.
	scrubInterval = 7 * 24 * time.Hour
	scrubPause    = 30 * time.Second
	// retryPause is the time before a failed repair is retried.
	retryPause = 10 * time.Second
	// repairBytes is the size of the fragments that one round repairs, before the next round checks the nodes again.
	repairBytes = 1 << 30
)

// inventory has the size of each replica, by node and fragment. It omits the nodes that have not answered.
type inventory map[string]map[uint64]int64

// surveyRequests leaves out the disks that the shard neither uses nor is about to use, because the surveys of a cluster
// would otherwise grow with the square of its size. The first survey of an epoch includes all, and so finds what earlier
// leaders have left. Each later one includes a random one, where a late request of theirs may have left something. The
// root always surveys all disks, and reports their health.
func (l *leader) surveyRequests() (requests []*request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	used := map[string]bool{}
	for _, c := range l.candidatesLocked() {
		used[c.ID] = true
	}
	for _, f := range l.mu.fragments {
		for _, id := range f.Nodes {
			used[id] = true
		}
	}
	var unused []string
	for _, id := range slices.Sorted(maps.Keys(l.mu.nodes)) {
		switch n := l.mu.nodes[id]; {
		case n.Down:
		case used[id] || l.o.Shard == rootShard:
			requests = append(requests, &request{Op: opList, Node: id})
		case !n.empty || n.failure != nil:
			requests = append(requests, &request{Op: opList, Node: id, rare: true})
		default:
			unused = append(unused, id)
		}
	}
	if len(unused) > 0 {
		requests = append(requests, &request{Op: opList, Node: unused[l.random(uint64(len(unused)))], rare: true})
	}
	return requests
}

// survey lists the replicas of the shard.
func (l *leader) survey(p port, patience time.Duration) (inventory, error) {
	replies := l.gather(p, l.surveyRequests(), patience, hasQuorum)
	found := inventory{}
	var last uint64
	l.locked(func() { last = l.mu.last })
	for _, r := range replies {
		sizes := map[uint64]int64{}
		for b := r.data; len(b) >= 16; b = b[16:] {
			id, size := le.Uint64(b), int64(le.Uint64(b[8:]))
			sizes[id] = size
			if id > last && size > 0 && !l.o.UncleanRecovery {
				return nil, l.fail(fmt.Errorf("agent %s has the replica %s, which is newer than the cluster's state, so that state has been rolled back; "+
					"start the servers that have the newer state, or set streams.unclean_recovery to discard the newer records", r.request.Node, replicaName(id)))
			}
		}
		found[r.request.Node] = sizes
	}
	return found, nil
}

// complete returns the nodes whose replicas have the size of the fragment. Those of an open fragment may lag.
func (v inventory) complete(f fragment) (nodes []string) {
	for _, node := range f.Nodes {
		if size, ok := v[node][f.id]; ok && (f.Open || size >= f.End-f.Start) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// repairer restores, moves, scrubs and deletes replicas. A leader has one.
type repairer struct {
	*leader
	port port
	// closeDegraded calls closeIfDegraded on the writers.
	closeDegraded func()
	// publish receives the result of each survey.
	publish  func(Status)
	scrubbed time.Time
	// waiting means that the latest round has passed over a postponed fragment.
	waiting bool
}

// round does a bounded amount of work, and reports whether it has repaired anything.
func (r *repairer) round(now time.Time) (repaired bool, err error) {
	all := r.fragments() // before the survey, which must not be older than their sizes
	found, err := r.survey(r.port, quickTimeout)
	if err != nil {
		return false, err
	}
	r.advance(now)
	r.publish(r.status(all, found))
	r.deleteUnlisted(found)
	r.chooseScrub(all, now)
	slices.SortStableFunc(all, func(a, b tracked) int { return len(found.complete(a.fragment)) - len(found.complete(b.fragment)) })
	r.waiting = slices.ContainsFunc(all, func(f tracked) bool { return now.Before(f.postponed) })
	budget := int64(repairBytes)
	for _, f := range all {
		if budget <= 0 || now.Before(f.postponed) {
			continue
		}
		worked, failure := r.repair(f, found)
		if worked && failure == nil { // fragments that cannot be repaired must not use up the round
			budget = budget - (f.End - f.Start)
			repaired = true
		}
		if failure != nil {
			r.update(f.id, func(t *tracked) { // A fragment whose file was removed during the round rightly has no replicas.
				err = cmp.Or(err, fmt.Errorf("repairing %s: %w", f, failure))
				t.postponed = now.Add(retryPause)
			})
		}
	}
	r.closeDegraded()
	return repaired, err
}

func (r *repairer) advance(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.now = now
	for _, n := range r.mu.nodes {
		if n.usable() {
			n.failedAt = time.Time{}
		} else if n.failedAt.IsZero() {
			n.failedAt = now
		}
	}
}

// chooseScrub marks one fragment as suspect. The choice is random, so that short epochs do not all check the same ones.
func (r *repairer) chooseScrub(all []tracked, now time.Time) {
	if now.Sub(r.scrubbed) < scrubPause {
		return
	}
	r.scrubbed = now
	var due []*tracked
	for i := range all {
		if now.Sub(all[i].scrubbed) >= scrubInterval && !all[i].suspect {
			due = append(due, &all[i])
		}
	}
	if len(due) > 0 {
		r.locked(func() { due[r.random(uint64(len(due)))].suspect = true })
	}
}

// repair completes the replicas of a fragment, verifies them if it is suspect, and improves its placement by one step.
func (r *repairer) repair(f tracked, found inventory) (worked bool, err error) {
	complete := found.complete(f.fragment)
	allAnswered := true
	var targets []string
	r.locked(func() {
		for _, node := range f.Nodes {
			n := r.mu.nodes[node]
			if found[node] == nil || !n.usable() {
				allAnswered = false
			} else if has := slices.Contains(complete, node); has && f.suspect || !has && n.free >= r.o.MinFree {
				targets = append(targets, node)
			}
		}
	})
	if f.Open {
		if len(targets) > 0 {
			r.suspect(f.id) // so that its writer closes it
		}
		return false, nil
	}
	for _, node := range targets {
		err = errors.Join(err, r.restore(r.port, f.fragment, node, f.fragment))
	}
	if f.suspect && len(targets) > 0 {
		r.update(f.id, func(t *tracked) {
			t.suspect = err != nil
			t.scrubbed = (time.Time{})
			if allAnswered {
				t.scrubbed = r.mu.now
			}
		})
	}
	moved := f.fragment
	if moved.Nodes = r.improve(f.Nodes, r.o.RepairDelay); moved.Nodes == nil {
		return len(targets) > 0, err
	}
	if err := r.restore(r.port, moved, moved.Nodes[len(moved.Nodes)-1], f.fragment); err != nil {
		return true, err
	}
	return true, errors.Join(err, r.commit(r.port, edit{replace: []fragment{moved}}))
}

// restore returns nil when a node has an intact replica of a closed fragment. It verifies what the node has, and copies
// the remaining entries from the replicas of source.
func (l *leader) restore(p port, f fragment, node string, source fragment) (err error) {
	var entries []byte
	copiedAt, copied := int64(-1), 0
	for position := f.Start; position < f.End; {
		verify := f.request(opVerify, node)
		verify.Position, verify.End = position, min(f.End, position+chunkSize)
		switch answer := l.call(p, verify); {
		case answer.err != nil:
			return fmt.Errorf("agent %s: %w", node, answer.err)
		case answer.End > position:
			position = answer.End
			continue
		case position == copiedAt:
			return fmt.Errorf("the disk of agent %s does not return what was written to it; drain the agent and replace the disk", node)
		case answer.Corrupt:
			l.o.Log.Warn("a stream replica is corrupt; unless its agent has crashed, check the disk", "fragment", f.String(), "node", node, "position", position)
		}
		if entries, err = l.readEntries(p, source, position, entries); err != nil {
			return err
		}
		write := f.request(opCopy, node)
		write.Position = position
		write.data = entries
		copiedAt = position
		copied += len(entries)
		if err := l.call(p, write).err; err != nil {
			return fmt.Errorf("agent %s: %w", node, err)
		}
	}
	if copied > 0 {
		l.o.Log.Info("restored a stream replica", "fragment", f.String(), "node", node, "bytes", copied)
	}
	return nil
}

// deleteUnlisted deletes the replicas of removed files, those that have moved, and those that a failure has left.
func (r *repairer) deleteUnlisted(found inventory) {
	for _, node := range slices.Sorted(maps.Keys(found)) {
		for _, id := range slices.Sorted(maps.Keys(found[node])) {
			var needed bool
			r.locked(func() {
				f := r.mu.fragments[id]
				needed = r.mu.failure != nil || f == nil && r.mu.held[id] > 0 || f != nil && slices.Contains(f.Nodes, node)
			})
			if !needed && r.call(r.port, &request{Op: opDelete, Node: node, Fragment: id}).err != nil {
				break
			}
		}
	}
}
