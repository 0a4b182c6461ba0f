package fleet

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/scheduler/place"
)

// ID identifies an executor from Join until Leave. An executor that reconnects gets a new ID.
type ID uint64

// Roster tracks the executors and the tasks assigned to each. It is not safe for concurrent use.
type Roster struct {
	next ID
	// members is in the order of joining.
	members []member
	attempt uint64
	// owner is the executor of each task of the attempt that has not ended.
	owner map[api.Task]ID
	// known holds all tasks of the attempt.
	known map[api.Task]bool
	// lastLocations records where the subtasks of each chain last ran. Entries outlive their executors, because the
	// local state files remain on the nodes.
	lastLocations map[string][]place.Location
}

type member struct {
	id    ID
	hello api.Hello
}

// Join adds an executor.
func (r *Roster) Join(h api.Hello) ID {
	r.next++
	r.members = append(r.members, member{r.next, h})
	return r.next
}

// Leave removes an executor, and returns its tasks that had not ended.
func (r *Roster) Leave(id ID) (attempt uint64, lost []api.Task) {
	r.members = slices.DeleteFunc(r.members, func(m member) bool { return m.id == id })
	for t, o := range r.owner {
		if o == id {
			lost = append(lost, t)
		}
	}
	for _, t := range lost {
		delete(r.owner, t)
	}
	slices.SortFunc(lost, compareTasks)
	return r.attempt, lost
}

func compareTasks(a, b api.Task) int {
	return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Subtask, b.Subtask))
}

// Named returns the members with the given allocation ID.
func (r *Roster) Named(alloc api.AllocID) (ids []ID) {
	for _, m := range r.members {
		if m.hello.Alloc == alloc {
			ids = append(ids, m.id)
		}
	}
	return ids
}

// All returns all members.
func (r *Roster) All() []ID {
	ids := make([]ID, len(r.members))
	for i, m := range r.members {
		ids[i] = m.id
	}
	return ids
}

// Slots returns the total number of slots of all executors.
func (r *Roster) Slots() (n int) {
	for _, m := range r.members {
		n += m.hello.Slots
	}
	return n
}

// Need returns the number of slots that a deployment requires.
func Need(tasks []api.Task) (n int) {
	for _, t := range tasks {
		n = max(n, t.Subtask+1)
	}
	return n
}

// Deploy assigns the tasks to executors, and returns each executor's part, ordered by ID.
func (r *Roster) Deploy(m *api.Deploy) ([]Part, error) {
	if n := len(m.Restore); n > 0 && n != len(m.Tasks) {
		return nil, fmt.Errorf("fleet: cannot restore %d tasks from %d snapshots", len(m.Tasks), n)
	}
	need := Need(m.Tasks)
	if have := r.Slots(); have < need {
		return nil, fmt.Errorf("%w: the deployment needs %d, and there are %d on %d executors", ErrSlots, need, have, len(r.members))
	}
	slots := r.assignSlots(m.Tasks, need)
	r.attempt = m.Attempt
	r.owner = map[api.Task]ID{}
	r.known = map[api.Task]bool{}
	places := make([]api.Place, len(m.Tasks))
	parts := map[ID]*api.Deploy{}
	for i, t := range m.Tasks {
		at := slots[t.Subtask]
		places[i] = api.Place{Task: t, Data: at.hello.Data}
		p := parts[at.id]
		if p == nil {
			p = &api.Deploy{Job: m.Job, Attempt: m.Attempt, Epoch: m.Epoch, Parallelism: m.Parallelism, Clock: m.Clock, Resync: m.Resync}
			parts[at.id] = p
		}
		p.Tasks = append(p.Tasks, t)
		if len(m.Restore) > 0 {
			p.Restore = append(p.Restore, m.Restore[i])
		}
		r.owner[t] = at.id
		r.known[t] = true
	}
	r.recordLocations(m.Tasks, slots)
	out := make([]Part, 0, len(parts))
	for id, p := range parts {
		p.Places = places
		out = append(out, Part{id, p})
	}
	slices.SortFunc(out, func(a, b Part) int { return cmp.Compare(a.To, b.To) })
	return out, nil
}

// Part is one executor's part of a deployment.
type Part struct {
	To     ID
	Deploy *api.Deploy
}

// retained returns executors with exactly the needed slots if possible, and otherwise all executors. It predicts which
// ones the leader keeps after a scale-down (see place.Fleet): first the coordinator, which joined first, and then the
// oldest by allocation ID.
func (r *Roster) retained(need int) []member {
	if r.Slots() <= need {
		return slices.Clone(r.members)
	}
	order, first := slices.Clone(r.members), r.members[0].id
	for _, m := range order {
		first = min(first, m.id)
	}
	slices.SortStableFunc(order, func(a, b member) int {
		switch {
		case a.id == first:
			return -1
		case b.id == first:
			return 1
		}
		return cmp.Or(cmp.Compare(len(a.hello.Alloc), len(b.hello.Alloc)), cmp.Compare(a.hello.Alloc, b.hello.Alloc))
	})
	var kept []member
	left := need
	for i, m := range order {
		if m.hello.Slots <= left || i == 0 {
			kept = append(kept, m)
			left -= m.hello.Slots
		}
	}
	if left > 0 {
		return order
	}
	return kept
}

// assignSlots chooses an executor for each needed slot. For local recovery it prefers the process, and then the node,
// that held most of the subtasks' state. The remaining slots are distributed as evenly as capacity allows, in
// contiguous ranges, ordered by zone and allocation ID.
func (r *Roster) assignSlots(tasks []api.Task, need int) []member {
	order := r.retained(need)
	slices.SortStableFunc(order, func(a, b member) int {
		return cmp.Or(cmp.Compare(a.hello.Zone, b.hello.Zone), cmp.Compare(a.hello.Alloc, b.hello.Alloc), cmp.Compare(a.id, b.id))
	})
	at := r.preferred(tasks, need, order)
	counts := make([]int, len(order))
	for _, h := range at {
		if h >= 0 {
			counts[h]++
		}
	}
	share := make([]int, len(order)) // each executor's even share, ignoring locality
	for left := need; left > 0; {
		for i := range order {
			if left > 0 && share[i] < order[i].hello.Slots {
				share[i]++
				left--
			}
		}
	}
	slots := make([]member, need)
	next := 0
	for _, most := range []func(int) int{func(i int) int { return share[i] }, func(i int) int { return order[i].hello.Slots }} {
		for i := range order {
			for ; counts[i] < most(i); counts[i]++ {
				for next < need && at[next] >= 0 {
					next++
				}
				if next == need {
					break
				}
				at[next] = i
			}
		}
	}
	for s, i := range at {
		slots[s] = order[i]
	}
	return slots
}

// preferred returns, for each slot, the index of the executor that locality prefers, or -1.
func (r *Roster) preferred(tasks []api.Task, need int, order []member) []int {
	votes := make([][]place.Preference, need)
	hosts := make([]place.Host, len(order))
	for i, m := range order {
		hosts[i] = place.Host{Alloc: m.hello.Alloc, Node: m.hello.Node, Slots: m.hello.Slots}
	}
	parallelism := map[string]int{}
	for _, t := range tasks {
		parallelism[t.Chain] = max(parallelism[t.Chain], t.Subtask+1)
	}
	for _, t := range tasks {
		votes[t.Subtask] = append(votes[t.Subtask], place.Preferences(r.lastLocations[t.Chain], parallelism[t.Chain], t.Subtask)...)
	}
	return place.Claim(votes, hosts)
}

// recordLocations records where the subtasks run.
func (r *Roster) recordLocations(tasks []api.Task, slots []member) {
	r.lastLocations = map[string][]place.Location{}
	for _, t := range tasks {
		for len(r.lastLocations[t.Chain]) <= t.Subtask {
			r.lastLocations[t.Chain] = append(r.lastLocations[t.Chain], place.Location{})
		}
		m := slots[t.Subtask]
		r.lastLocations[t.Chain][t.Subtask] = place.Location{Alloc: m.hello.Alloc, Node: m.hello.Node}
	}
}

// Owner returns the executor of a task attempt, or false if the task is unknown or has ended.
func (r *Roster) Owner(attempt uint64, t api.Task) (ID, bool) {
	if attempt != r.attempt {
		return 0, false
	}
	id, ok := r.owner[t]
	return id, ok
}

// Split groups tasks by executor, ordered by ID. Tasks without an executor are returned in rest.
func (r *Roster) Split(attempt uint64, tasks []api.Task) (shares []Share, rest []api.Task) {
	by := map[ID][]api.Task{}
	for _, t := range tasks {
		if id, ok := r.Owner(attempt, t); ok {
			by[id] = append(by[id], t)
		} else {
			rest = append(rest, t)
		}
	}
	for id, ts := range by {
		shares = append(shares, Share{id, ts})
	}
	slices.SortFunc(shares, func(a, b Share) int { return cmp.Compare(a.To, b.To) })
	return shares, rest
}

// Share is the subset of some tasks that one executor runs.
type Share struct {
	To    ID
	Tasks []api.Task
}

// Unknown returns the tasks that were never deployed in the attempt, so that no executor will report them. A task that
// has ended is not unknown.
func (r *Roster) Unknown(attempt uint64, tasks []api.Task) (unknown []api.Task) {
	for _, t := range tasks {
		if attempt != r.attempt || !r.known[t] {
			unknown = append(unknown, t)
		}
	}
	return unknown
}

// Accept reports whether an executor's message about a task is valid. ended is true for the task's last message.
func (r *Roster) Accept(from ID, attempt uint64, t api.Task, ended bool) bool {
	if id, ok := r.Owner(attempt, t); !ok || id != from {
		return false
	}
	if ended {
		delete(r.owner, t)
	}
	return true
}
