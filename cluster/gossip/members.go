package gossip

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirflow/weir/api"
)

// Status is a member's status in this agent's view.
type Status string

// Statuses of members.
const (
	Alive  Status = "alive"
	Failed Status = "failed" // it answers neither direct nor indirect probes
	Left   Status = "left"   // it announced its departure
)

// Member is an agent as gossip knows it.
type Member struct {
	Meta
	// Addr is the member's gossip address, as host:port.
	Addr   string    `json:"addr"`
	Status Status    `json:"status"`
	Since  time.Time `json:"since"`
}

// EventKind is the type of an Event.
type EventKind string

// Kinds of events.
const (
	Joined       EventKind = "joined"  // the member is new, or has returned
	Changed      EventKind = "changed" // its metadata has changed
	MemberFailed EventKind = "failed"
	MemberLeft   EventKind = "left"
	Conflict     EventKind = "conflict" // another agent claims the same id, from another address
	Missed       EventKind = "missed"   // events were dropped: call Members
	maxEvents              = 256
	maxGone                = 1000 // the number of failed and departed members to retain
)

// Event is a membership change. Member is empty for Missed.
type Event struct {
	Kind   EventKind
	Member Member
}

// table is the member list. The library calls it under its own lock, so no method may block.
type table struct {
	now    func() time.Time
	events chan Event

	mu struct {
		sync.Mutex
		members map[string]Member
		// departures holds the most recent announcements, oldest first.
		departures []departure
		missed     bool
		ended      bool
	}
}

func newTable(now func() time.Time) *table {
	t := &table{now: now, events: make(chan Event, maxEvents)}
	t.mu.members = map[string]Member{}
	return t
}

// NotifyJoin is called for members that are new or back.
func (t *table) NotifyJoin(n *memberlist.Node) { t.alive(n, Joined) }

// NotifyUpdate is called when a member's meta has changed.
func (t *table) NotifyUpdate(n *memberlist.Node) { t.alive(n, Changed) }

func (t *table) alive(n *memberlist.Node, kind EventKind) {
	meta, err := decodeMeta(n.Name, n.Meta)
	if err != nil {
		return // unreachable: NotifyAlive has rejected the member
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	was, known := t.mu.members[n.Name]
	m := Member{Meta: meta, Addr: n.Address(), Status: Alive, Since: t.now()}
	if known && was.Status == Alive {
		m.Since = was.Since
	}
	t.mu.members[n.Name] = m
	t.emitLocked(Event{kind, m})
}

// NotifyLeave is called for members that failed or left.
func (t *table) NotifyLeave(n *memberlist.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, known := t.mu.members[n.Name]
	if !known {
		return
	}
	kind := MemberFailed
	m.Status, m.Since = Failed, t.now()
	if slices.Contains(t.mu.departures, departure{n.Name, m.Instance}) {
		kind = MemberLeft
		m.Status = Left
	}
	t.mu.members[n.Name] = m
	t.pruneLocked()
	t.emitLocked(Event{kind, m})
}

// recordDeparture records an announcement, and reports whether it is new. It may arrive before or after the library
// notices that the member is gone. In the second case the member's status changes from Failed to Left.
func (t *table) recordDeparture(g departure) (isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.mu.departures, g) {
		return false
	}
	if len(t.mu.departures) == maxDepartures {
		t.mu.departures = t.mu.departures[1:]
	}
	t.mu.departures = append(slices.Clip(t.mu.departures), g)
	if m, known := t.mu.members[g.id]; known && m.Status == Failed && m.Instance == g.instance {
		m.Status, m.Since = Left, t.now()
		t.mu.members[g.id] = m
		t.emitLocked(Event{MemberLeft, m})
	}
	return true
}

// departures returns the most recent announcements.
func (t *table) departures() []departure {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.mu.departures)
}

// count returns the number of live members.
func (t *table) count() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.mu.members {
		if m.Status == Alive {
			n++
		}
	}
	return n
}

// Unwritable returns the live members that cannot write. It is much cheaper than [Gossip.Members].
func (g *Gossip) Unwritable() map[api.NodeID]bool {
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	ids := map[api.NodeID]bool{}
	for _, m := range g.table.mu.members {
		if m.Status == Alive && m.Disk != DiskOK {
			ids[m.Node.ID] = true
		}
	}
	return ids
}

// pruneLocked drops the member that has been gone longest, if more than maxGone are.
func (t *table) pruneLocked() {
	var gone []Member
	for _, m := range t.mu.members {
		if m.Status != Alive {
			gone = append(gone, m)
		}
	}
	if len(gone) > maxGone {
		oldest := slices.MinFunc(gone, func(x, y Member) int {
			return cmp.Or(x.Since.Compare(y.Since), cmp.Compare(x.Node.ID, y.Node.ID))
		})
		delete(t.mu.members, string(oldest.Node.ID))
	}
}

// NotifyAlive rejects a member whose metadata is invalid.
func (t *table) NotifyAlive(n *memberlist.Node) error {
	_, err := decodeMeta(n.Name, n.Meta)
	return err
}

// NotifyConflict is called when two agents have the same ID, which means that a data directory was copied.
func (t *table) NotifyConflict(_, other *memberlist.Node) {
	meta, err := decodeMeta(other.Name, other.Meta)
	if err != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.emitLocked(Event{Conflict, Member{Meta: meta, Addr: other.Address(), Status: Alive, Since: t.now()}})
}

// emitLocked queues an event. If the queue is full, the event is dropped, and Missed precedes the next event that fits.
func (t *table) emitLocked(e Event) {
	if t.mu.ended {
		return
	}
	need := 1
	if t.mu.missed {
		need = 2
	}
	if cap(t.events)-len(t.events) < need {
		t.mu.missed = true
		return
	}
	if t.mu.missed {
		t.mu.missed = false
		t.events <- Event{Kind: Missed}
	}
	e.Member.Meta = e.Member.clone()
	t.events <- e
}

// end closes the event channel.
func (t *table) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.mu.ended {
		t.mu.ended = true
		close(t.events)
	}
}

func (t *table) list() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]Member, 0, len(t.mu.members))
	for _, id := range slices.Sorted(maps.Keys(t.mu.members)) {
		m := t.mu.members[id]
		m.Meta = m.clone()
		list = append(list, m)
	}
	return list
}
