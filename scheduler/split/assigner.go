package split

import (
	"cmp"
	"fmt"
	"slices"
)

// ID names a split within its source operator.
type ID string

// Policy determines when splits are assigned, and to which subtask.
type Policy uint8

const (
	// OnDemand assigns the oldest split to a subtask that requests one. It suits bounded splits, such as ranges of
	// files.
	OnDemand Policy = iota
	// Spread assigns all splits at once, each to the subtask that owns the fewest. It suits splits that are read
	// concurrently and may never end, such as the partitions of a topic. It waits until all subtasks are live;
	// otherwise the first to register would get all splits, including the share of a subtask that is restarting.
	Spread
	// Sequential is OnDemand for the first subtask alone, which therefore reads all splits in order.
	Sequential
)

// String is "on-demand", "spread" or "sequential".
func (p Policy) String() string {
	switch p {
	case OnDemand:
		return "on-demand"
	case Spread:
		return "spread"
	case Sequential:
		return "sequential"
	}
	return fmt.Sprintf("policy(%d)", uint8(p))
}

// Action is a message for a subtask: [Assign] or [NoMore].
type Action interface {
	fmt.Stringer
	action()
}

// Assign assigns a split to a subtask.
type Assign struct {
	Subtask int
	Split   ID
}

// NoMore ends a subtask's input, because all splits of the source are finished.
type NoMore struct{ Subtask int }

func (Assign) action() {}
func (NoMore) action() {}

// String is for scripts and logs.
func (a Assign) String() string { return fmt.Sprintf("assign %s to %d", a.Split, a.Subtask) }

// String is for scripts and logs.
func (a NoMore) String() string { return fmt.Sprintf("no more for %d", a.Subtask) }

// Assigner assigns the splits of one source operator, each exactly once and in discovery order. It remembers the IDs of
// finished splits until Forget, so that a split that is discovered twice is not read twice.
type Assigner struct {
	policy   Policy
	subtasks []reader
	splits   map[ID]*split
	found    int      // splits found so far; the next split's number
	open     int      // splits that are not finished
	queue    []*split // by number
	waiting  []int    // subtasks whose request is not yet answered, oldest first
	noMore   bool
	held     bool
}

// reader is the state of one subtask.
type reader struct {
	live, ended bool
	owned       []*split // in the order of assignment
}

type split struct {
	id     ID
	number int
	owner  int // a subtask, or noOwner
	done   bool
}

const noOwner = -1

// New makes an assigner for a source of the given parallelism, 1 at least.
func New(policy Policy, parallelism int) *Assigner {
	if parallelism < 1 || policy > Sequential {
		panic(fmt.Sprintf("split: assigner %s for %d subtasks", policy, parallelism))
	}
	return &Assigner{policy: policy, subtasks: make([]reader, parallelism), splits: make(map[ID]*split)}
}

// Found adds splits. It ignores known splits, finished or not, and all splits after NoMore.
func (a *Assigner) Found(ids ...ID) []Action {
	if a.noMore {
		return nil
	}
	for _, id := range ids {
		if _, known := a.splits[id]; known {
			continue
		}
		s := &split{id: id, number: a.found, owner: noOwner}
		a.found++
		a.open++
		a.splits[id] = s
		a.queue = append(a.queue, s)
	}
	return a.assign()
}

// NoMore records that discovery has ended.
func (a *Assigner) NoMore() []Action {
	a.noMore = true
	return a.assign()
}

// Hold pauses assignment until Release.
func (a *Assigner) Hold() { a.held = true }

// Release resumes assignment.
func (a *Assigner) Release() []Action {
	a.held = false
	return a.assign()
}

// Register marks a subtask as live.
func (a *Assigner) Register(subtask int) []Action {
	if !a.valid(subtask) {
		return nil
	}
	a.subtasks[subtask].live = true
	return a.assign()
}

// Request records that a subtask wants another split, in addition to any that it owns. It is ignored if the subtask has
// an unanswered request, or if the policy is Spread.
func (a *Assigner) Request(subtask int) []Action {
	if a.policy == Spread || a.policy == Sequential && subtask > 0 || !a.Live(subtask) || slices.Contains(a.waiting, subtask) {
		return nil
	}
	a.waiting = append(a.waiting, subtask)
	return a.assign()
}

// Finished records that a subtask has read a split to its end. It is ignored unless the subtask owns the split.
func (a *Assigner) Finished(subtask int, id ID) []Action {
	s := a.splits[id]
	if s == nil || s.owner == noOwner || s.owner != subtask {
		return nil
	}
	s.owner = noOwner
	s.done = true
	a.open--
	t := &a.subtasks[subtask]
	t.owned = slices.DeleteFunc(t.owned, func(o *split) bool { return o == s })
	return a.assign()
}

// Forget removes finished splits that will not be discovered again.
func (a *Assigner) Forget(ids ...ID) {
	for _, id := range ids {
		if s := a.splits[id]; s != nil && s.done {
			delete(a.splits, id)
		}
	}
}

// Known reports whether the split was found before.
func (a *Assigner) Known(id ID) bool { return a.splits[id] != nil }

// Done reports whether discovery has ended and all splits are finished.
func (a *Assigner) Done() bool { return a.noMore && a.open == 0 }

// Live reports whether the subtask is registered.
func (a *Assigner) Live(subtask int) bool { return a.valid(subtask) && a.subtasks[subtask].live }

// Progress counts the splits found so far and those finished.
func (a *Assigner) Progress() (found, finished int) { return a.found, a.found - a.open }

// Queued returns the unassigned splits, in the order in which they will be assigned.
func (a *Assigner) Queued() []ID { return ids(a.queue) }

// HasQueued reports whether any split is unassigned.
func (a *Assigner) HasQueued() bool { return len(a.queue) > 0 }

// Sort puts ids of known splits into the order in which they were found.
func (a *Assigner) Sort(ids []ID) {
	slices.SortFunc(ids, func(x, y ID) int { return cmp.Compare(a.splits[x].number, a.splits[y].number) })
}

// Owned returns the unfinished splits of a subtask, in the order of assignment.
func (a *Assigner) Owned(subtask int) []ID {
	if !a.valid(subtask) {
		return nil
	}
	return ids(a.subtasks[subtask].owned)
}

func ids(splits []*split) []ID {
	out := make([]ID, len(splits))
	for i, s := range splits {
		out[i] = s.id
	}
	return out
}

func (a *Assigner) valid(subtask int) bool { return subtask >= 0 && subtask < len(a.subtasks) }

// assign assigns as many splits as possible, and emits NoMore if all are finished.
func (a *Assigner) assign() []Action {
	var acts []Action
	for len(a.queue) > 0 && !a.held {
		to, ok := a.next()
		if !ok {
			return acts
		}
		s := a.queue[0]
		a.queue[0], a.queue = nil, a.queue[1:]
		s.owner = to
		a.subtasks[to].owned = append(a.subtasks[to].owned, s)
		acts = append(acts, Assign{to, s.id})
	}
	if !a.Done() {
		return acts
	}
	a.waiting = nil
	for i := range a.subtasks {
		if t := &a.subtasks[i]; t.live && !t.ended {
			t.ended = true
			acts = append(acts, NoMore{i})
		}
	}
	return acts
}

// next returns the subtask for the next split, or false if none can take it now.
func (a *Assigner) next() (int, bool) {
	if a.policy != Spread {
		if len(a.waiting) == 0 {
			return 0, false
		}
		to := a.waiting[0]
		a.waiting = slices.Delete(a.waiting, 0, 1)
		return to, true
	}
	least := 0
	for i := range a.subtasks {
		if !a.subtasks[i].live {
			return 0, false
		}
		if len(a.subtasks[i].owned) < len(a.subtasks[least].owned) {
			least = i
		}
	}
	return least, true
}
