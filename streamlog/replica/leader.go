package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

const (
	// Factor is the number of replicas of a fragment, and quorum the number that must have an entry.
	Factor = 3
	quorum = 2
)

// Node is a machine with a [Disk].
type Node struct {
	ID, Name, Zone, Address string
	// Down means that the node has failed or has left.
	Down bool
	// Draining means that the node's replicas are to move to other nodes.
	Draining bool
	// Writes means that the node leads a shard.
	Writes bool
}

// nodeState is what the leader knows about a node.
type nodeState struct {
	Node
	// failure is why the node is avoided, or nil if it has answered a survey and has not failed since.
	failure error
	// failedAt is the time of the first repair that found the node unusable, or zero.
	failedAt time.Time
	free     int64
	// empty means that the node had no replica of this shard when it was last listed, and has received none since.
	empty bool
}

var (
	errSilent = errors.New("it has not answered")
	errDown   = errors.New("it is down")
)

func (n *nodeState) usable() bool { return !n.Down && n.failure == nil }

// tracked is a fragment with what the leader has learnt about it.
type tracked struct {
	fragment
	// suspect means that some replica may be corrupt or incomplete.
	suspect bool
	// degraded means that the writer has stopped using some replica.
	degraded bool
	// scrubbed is the time of the latest verification, or zero for a fragment of an earlier leader.
	scrubbed time.Time
	// postponed is the time before which a failed repair is not retried.
	postponed time.Time
}

// leader is the state of one epoch. Its activities run concurrently, and never hold the lock while they use a port.
type leader struct {
	o        Options
	catalog  string
	epoch    uint64
	sequence atomic.Uint64
	// random returns a number below n.
	random func(n uint64) uint64
	// resign ends the epoch, and wake asks for a repair.
	resign func(cause error)
	wake   func()

	mu struct {
		sync.Mutex
		nodes map[string]*nodeState
		// ring has the nodes that are up, as [arrange] orders them. rings counts its changes.
		ring      ring
		rings     int
		fragments map[uint64]*tracked
		files     map[string][]*tracked // in the order of their positions
		last      uint64
		// writing has the fragments that this leader has opened, until it begins to close or remove them.
		writing map[uint64]fragment
		// held counts the reasons to keep the replicas of a fragment that the catalog does not list.
		held map[uint64]int
		// failure is the first failed commit. The leader's copy of the catalog is unreliable after it.
		failure error
		// now is the time of the latest repair.
		now time.Time
	}
}

func (l *leader) load(c Contents) error {
	l.catalog = c.ID
	l.epoch = c.Epoch
	l.mu.last = c.Last
	l.mu.nodes = map[string]*nodeState{}
	l.mu.fragments = map[uint64]*tracked{}
	l.mu.files = map[string][]*tracked{}
	l.mu.writing = map[uint64]fragment{}
	l.mu.held = map[uint64]int{}
	for _, id := range slices.Sorted(maps.Keys(c.Fragments)) { // the ids of a file's fragments increase
		f := fragment{id: id}
		if err := json.Unmarshal(c.Fragments[id], &f); err != nil {
			return fmt.Errorf("decoding fragment %d of the catalog: %w", id, err)
		}
		l.addLocked(f)
	}
	return nil
}

func (l *leader) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *leader) addLocked(f fragment) {
	t := &tracked{fragment: f, scrubbed: l.mu.now}
	l.mu.fragments[f.id], l.mu.files[f.File] = t, append(l.mu.files[f.File], t)
	for _, id := range f.Nodes {
		l.nodeLocked(id)
	}
}

func (l *leader) nodeLocked(id string) *nodeState {
	if l.mu.nodes[id] == nil {
		l.mu.nodes[id] = &nodeState{Node: Node{ID: id, Name: id, Down: true}, failure: errSilent}
	}
	return l.mu.nodes[id]
}

// setNodes reports whether anything has changed.
func (l *leader) setNodes(nodes []Node) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	listed := map[string]bool{}
	for _, n := range nodes {
		known := l.nodeLocked(n.ID)
		changed = changed || known.Node != n
		known.Node = n
		listed[n.ID] = true
	}
	for id, n := range l.mu.nodes {
		if !listed[id] && !n.Down {
			n.Down, changed = true, true
		}
	}
	if changed {
		l.mu.ring = arrange(l.mu.nodes, l.o.Self)
		l.mu.rings++
	}
	return changed
}

// fragments returns a copy of all fragments, in the order of their ids.
func (l *leader) fragments() []tracked {
	var all []tracked
	l.locked(func() {
		for _, f := range l.mu.fragments {
			all = append(all, *f)
		}
	})
	slices.SortFunc(all, func(a, b tracked) int { return cmp.Compare(a.id, b.id) })
	return all
}

// update changes a fragment, unless it has been deleted.
func (l *leader) update(id uint64, change func(*tracked)) {
	l.locked(func() {
		if f := l.mu.fragments[id]; f != nil {
			change(f)
		}
	})
}

func (l *leader) suspect(id uint64) {
	l.update(id, func(f *tracked) { f.suspect = true })
	l.wake()
}

// allocate returns a new id, which is held until release is called. The random gaps keep ids unique even if the catalog
// has been rolled back.
func (l *leader) allocate() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.last += 1 + l.random(1<<24)
	l.mu.held[l.mu.last]++
	return l.mu.last
}

func (l *leader) release(id uint64) {
	l.locked(func() {
		l.mu.held[id]--
		if l.mu.held[id] == 0 {
			delete(l.mu.held, id)
		}
	})
}

// edit is a [Change] before it is encoded.
type edit struct {
	add, replace []fragment
	delete       []uint64
}

// closing returns the edit that closes a fragment at a position.
func closing(f fragment, end int64) edit {
	f.End = end
	f.Open = false
	if end == f.Start {
		return edit{delete: []uint64{f.id}}
	}
	return edit{replace: []fragment{f}}
}

// commit changes the catalog and the leader's copy of it. Any error ends the epoch, because the outcome is unknown.
func (l *leader) commit(p port, e edit) (err error) {
	c := Change{Epoch: l.epoch, Add: encodeFragments(e.add), Replace: encodeFragments(e.replace), Delete: e.delete}
	l.locked(func() {
		c.Last = l.mu.last
		err = l.mu.failure
	})
	if err != nil {
		return err
	}
	if err := p.commit(c); err != nil {
		return l.fail(fmt.Errorf("%w, or the cluster has no leader: %w", journal.ErrFenced, err))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range e.replace {
		if known := l.mu.fragments[f.id]; known != nil {
			known.fragment = f
		}
	}
	for _, id := range e.delete {
		if f := l.mu.fragments[id]; f != nil {
			delete(l.mu.fragments, id)
			l.mu.files[f.File] = slices.DeleteFunc(l.mu.files[f.File], func(other *tracked) bool { return other == f })
			if len(l.mu.files[f.File]) == 0 {
				delete(l.mu.files, f.File)
			}
		}
	}
	for _, f := range e.add {
		l.addLocked(f)
	}
	return nil
}

func (l *leader) fail(err error) error {
	l.locked(func() { l.mu.failure = cmp.Or(l.mu.failure, err) })
	l.resign(err)
	return err
}

// remove deletes a file from the catalog. A later repair deletes its replicas.
func (l *leader) remove(p port, name string) error {
	var e edit
	l.locked(func() {
		for _, f := range l.mu.files[name] {
			e.delete = append(e.delete, f.id)
			delete(l.mu.writing, f.id)
		}
	})
	if len(e.delete) == 0 {
		return nil
	}
	defer l.wake()
	return l.commit(p, e)
}

func (l *leader) stamp(r *request) *request {
	r.Shard = l.o.Shard
	r.Catalog, r.Epoch, r.Sequence = l.catalog, l.epoch, l.sequence.Add(1)
	return r
}

func (l *leader) call(p port, r *request) reply { return l.observe(p.call(l.stamp(r))) }

// observe learns from a reply whether its node works.
func (l *leader) observe(r reply) reply {
	switch {
	case errors.Is(r.err, journal.ErrFenced):
		r.err = l.fail(r.err)
	case r.err != nil && !errors.Is(r.err, errAbsent):
		l.avoid(r.request.Node, r.err)
	case r.err == nil && (r.request.Op == opList || r.request.Op == opCreate):
		l.locked(func() {
			n := l.nodeLocked(r.request.Node)
			n.failure = nil
			n.free = r.Free
			n.empty = r.request.Op == opList && len(r.data) == 0
		})
	case r.request.Op == opCopy:
		l.locked(func() { l.nodeLocked(r.request.Node).empty = false })
	}
	return r
}

func (l *leader) avoid(node string, why error) {
	var before nodeState
	l.locked(func() {
		n := l.nodeLocked(node)
		before = *n
		n.failure = why
	})
	if before.failure == nil {
		l.o.Log.Warn("a stream replica has failed", "node", before.Name, "err", why)
		l.wake()
	}
}

// gather sends requests and returns the successful replies. Once those are enough, it waits only the time patience for
// each further one. It avoids the nodes that have not answered by then.
func (l *leader) gather(p port, requests []*request, patience time.Duration, enough func([]reply) bool) (replies []reply) {
	for _, r := range requests {
		p.send(l.stamp(r))
	}
	for len(requests) > 0 {
		wait := requests[0].timeout()
		if enough(replies) {
			wait = patience
		}
		r, ok := p.receive(wait)
		if !ok {
			break
		}
		if i := slices.Index(requests, r.request); i >= 0 {
			requests = slices.Delete(requests, i, i+1)
			if l.observe(r).err == nil {
				replies = append(replies, r)
			}
		}
	}
	for _, r := range requests {
		l.avoid(r.Node, errSilent)
	}
	return replies
}

func hasQuorum(replies []reply) bool { return len(replies) >= quorum }

// unreachable returns an error that names the nodes that cannot be used.
func (l *leader) unreachable(problem string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failure != nil {
		return l.mu.failure
	}
	parts := []string{problem}
	for _, id := range slices.Sorted(maps.Keys(l.mu.nodes)) {
		if n := l.mu.nodes[id]; !n.usable() {
			parts = append(parts, fmt.Sprintf("agent %s: %v", n.Name, n.problem()))
		}
	}
	return fmt.Errorf("%w: %s", journal.ErrUnreachable, strings.Join(parts, "; "))
}

func (n *nodeState) problem() error {
	if n.Down {
		return errDown
	}
	return n.failure
}
