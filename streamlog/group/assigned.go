package group

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirflow/weir/streamlog"
)

// Type is the protocol of a group, as Kafka names it.
type Type string

// The types. The coordinator assigns the partitions of consumer groups (KIP-848) and share groups (KIP-932).
const (
	Classic  Type = "classic"
	Consumer Type = "consumer"
	Share    Type = "share"
)

// Special epochs of a heartbeat. A static member leaves temporarily, and keeps its partitions until its session ends.
const (
	JoinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2
)

// Assignment has sorted partitions, by the id of their topic.
type Assignment map[[16]byte][]int32

// Heartbeat is the request of a member of a consumer or share group. Fields that are nil or negative have not changed.
type Heartbeat struct {
	Type  Type
	Group string
	Identity
	Client                           Client
	Epoch                            int32
	SessionTimeout, RebalanceTimeout time.Duration
	Names                            []string
	Pattern, Assignor                *string
	// Owned has the partitions that the member is consuming.
	Owned Assignment
}

// HeartbeatReply is the answer to a [Heartbeat].
type HeartbeatReply struct {
	Member string
	Epoch  int32
	// Assignment is nil if the member knows it.
	Assignment Assignment
	// Waiting means that the member is to get partitions that another one has yet to revoke.
	Waiting bool
}

// assignedGroup is a consumer group or a share group.
type assignedGroup struct {
	typ     Type
	epoch   int32
	members map[string]*assignedMember
	catalog *streamlog.Catalog
	// owners has the member that may be consuming each partition of a consumer group.
	owners map[topicPartition]*assignedMember
	// changed means that the targets must be computed again.
	changed bool
	token   string
	charge  charge
	// departed has the member ids whose stored forms have yet to be deleted.
	departed []string
}

func newAssignedGroup(typ Type) *assignedGroup {
	return &assignedGroup{typ: typ, members: map[string]*assignedMember{}, owners: map[topicPartition]*assignedMember{}}
}

type assignedMember struct {
	Identity
	client           Client
	sessionTimeout   time.Duration
	rebalanceTimeout time.Duration
	expires          time.Time
	names            []string
	pattern          string
	compiled         *regexp.Regexp
	assignor         string
	// topics has the number of partitions of each topic that the subscription matches.
	topics map[[16]byte]int32

	epoch, previousEpoch int32
	// revokedIn is the latest epoch in which the member has given up partitions.
	revokedIn                  int32
	target, assigned, revoking partitionSet
	revokeBy                   time.Time
	// digest is that of the stored form.
	digest [sha256.Size]byte
}

const maxPattern = 1024

// size estimates the memory of a member.
func (m *assignedMember) size() int {
	n := memberOverhead + len(m.Member) + len(m.client.ID) + 256*len(m.pattern) + 32*len(m.topics) + 128*len(m.target)
	if m.Instance != nil {
		n += len(*m.Instance)
	}
	for _, name := range m.names {
		n += 16 + len(name)
	}
	return n
}

// Reconcile handles a heartbeat, and moves its sender one step towards its target assignment. Errors wrap a *kerr.Error.
func (c *Coordinator) Reconcile(now time.Time, catalog *streamlog.Catalog, h Heartbeat) (reply HeartbeatReply, err error) {
	if typ := c.Type(h.Group); typ != "" && typ != h.Type && h.Epoch == JoinEpoch {
		return reply, fmt.Errorf("%w It has members of the type %s; stop them first, or use another group", kerr.GroupIDNotFound, typ)
	}
	g := c.assigned[h.Group]
	if g == nil {
		g = newAssignedGroup(h.Type)
	}
	if h.Member == "" && h.Epoch == JoinEpoch {
		h.Member = c.newMemberID(h.Client.ID)
	}
	if h.Epoch == JoinEpoch || h.Epoch > 0 && h.Names != nil {
		if err := c.usage.Admit(c.Limit, h.Client.Token, memberOverhead); err != nil {
			return reply, fmt.Errorf("%w Stop some consumers: %w", kerr.GroupMaxSizeReached, err)
		}
	}
	compiled, err := h.validate()
	if err != nil {
		return reply, err
	}
	m, err := g.sender(&h)
	if err != nil {
		return reply, err
	}
	m.sessionTimeout, m.expires = h.SessionTimeout, now.Add(h.SessionTimeout)
	g.useCatalog(catalog)
	switch {
	case h.Epoch == staticLeaveEpoch && m.Instance != nil:
		g.release(m.revoking)
		m.epoch = staticLeaveEpoch
	case h.Epoch < 0:
		g.remove(m)
	default:
		g.update(m, &h, compiled)
	}
	c.settleAssigned(h.Group, g)
	if h.Epoch >= 0 {
		reply = g.advance(m, &h, now)
	} else {
		reply = HeartbeatReply{Member: h.Member, Epoch: h.Epoch}
	}
	c.storeConsumer(h.Group, g, m)
	c.wakeBy(m.deadline())
	return reply, nil
}

// validate returns the compiled pattern, if there is one.
func (h *Heartbeat) validate() (compiled *regexp.Regexp, err error) {
	switch {
	case h.Epoch == JoinEpoch && h.Names == nil && h.Pattern == nil:
		err = fmt.Errorf("%w A member must subscribe when it joins", kerr.InvalidRequest)
	case h.Assignor != nil && assignors[*h.Assignor] == nil:
		err = fmt.Errorf("%w Set group.remote.assignor to uniform or range", kerr.UnsupportedAssignor)
	case h.Pattern == nil || *h.Pattern == "":
	case len(*h.Pattern) > maxPattern:
		err = fmt.Errorf("%w It may have %d bytes", kerr.InvalidRegularExpression, maxPattern)
	default:
		if compiled, err = regexp.Compile("^(?:" + *h.Pattern + ")$"); err != nil {
			err = fmt.Errorf("%w %w", kerr.InvalidRegularExpression, err)
		}
	}
	return compiled, err
}

// sender returns the member that has sent a heartbeat, and adds it if it joins.
func (g *assignedGroup) sender(h *Heartbeat) (*assignedMember, error) {
	m := g.members[h.Member]
	switch {
	case h.Epoch == JoinEpoch:
		return g.join(h)
	case m == nil && g.static(h.Instance) != nil:
		return nil, kerr.FencedInstanceID
	case m == nil || g.typ != h.Type:
		return nil, kerr.UnknownMemberID
	case h.Epoch < 0, h.Epoch == m.epoch:
	case h.Epoch != m.previousEpoch || m.epoch < 0 || !m.assigned.containsAll(h.Owned): // With the previous epoch, a response was lost.
		return nil, kerr.FencedMemberEpoch
	}
	return m, nil
}

func (g *assignedGroup) static(instance *string) *assignedMember {
	if instance != nil {
		for _, m := range g.members {
			if m.Instance != nil && *m.Instance == *instance {
				return m
			}
		}
	}
	return nil
}

func (g *assignedGroup) join(h *Heartbeat) (*assignedMember, error) {
	m := cmp.Or(g.static(h.Instance), g.members[h.Member])
	switch {
	case m == nil:
		m = &assignedMember{target: partitionSet{}, assigned: partitionSet{}, revoking: partitionSet{}}
		g.changed = true
	case m.Member != h.Member && (m.epoch != staticLeaveEpoch || g.members[h.Member] != nil):
		return nil, kerr.UnreleasedInstanceID
	default: // A member that joins consumes nothing.
		g.detach(m)
	}
	g.token = h.Client.Token
	m.Identity, m.client, m.epoch, g.members[h.Member] = h.Identity, h.Client, JoinEpoch, m
	return m, nil
}

// detach takes a member's partitions and its id from it.
func (g *assignedGroup) detach(m *assignedMember) {
	g.release(m.assigned)
	g.release(m.revoking)
	delete(g.members, m.Member)
	if g.typ == Consumer {
		g.departed = append(g.departed, m.Member)
		m.digest = [sha256.Size]byte{}
	}
}

func (g *assignedGroup) remove(m *assignedMember) {
	g.detach(m)
	g.changed = true
}

// update applies the fields of a heartbeat that have changed.
func (g *assignedGroup) update(m *assignedMember, h *Heartbeat, compiled *regexp.Regexp) {
	if h.RebalanceTimeout >= 0 {
		m.rebalanceTimeout = h.RebalanceTimeout
	}
	if h.Assignor != nil && *h.Assignor != m.assignor {
		m.assignor = *h.Assignor
		g.changed = true
	}
	names, pattern := m.names, m.pattern
	if h.Names != nil || h.Epoch == JoinEpoch {
		m.names = slices.Compact(slices.Sorted(slices.Values(h.Names)))
	}
	if h.Pattern != nil || h.Epoch == JoinEpoch {
		m.pattern = *cmp.Or(h.Pattern, new(""))
		m.compiled = compiled
	}
	if !slices.Equal(names, m.names) || pattern != m.pattern {
		g.changed = true
		g.resolve(m)
	}
}

func (g *assignedGroup) useCatalog(catalog *streamlog.Catalog) {
	if g.catalog == nil || catalog.Version > g.catalog.Version {
		g.catalog = catalog
		for _, m := range g.members {
			g.resolve(m)
		}
	}
}

// resolve finds the topics of a member's subscription.
func (g *assignedGroup) resolve(m *assignedMember) {
	topics := map[[16]byte]int32{}
	for _, name := range m.names {
		if st, ok := g.catalog.ByName[name]; ok {
			topics[st.ID] = st.Partitions
		}
	}
	if m.compiled != nil {
		for name, st := range g.catalog.ByName {
			if m.compiled.MatchString(name) {
				topics[st.ID] = st.Partitions
			}
		}
	}
	m.topics, g.changed = topics, g.changed || !maps.Equal(topics, m.topics)
}

// settleAssigned starts a new epoch if the group has changed, and updates the totals.
func (c *Coordinator) settleAssigned(name string, g *assignedGroup) {
	for _, member := range g.departed {
		c.changes[consumerKeyOf(name, member)] = nil
	}
	g.departed = nil
	if !g.changed {
		return
	}
	g.changed = false
	g.epoch++
	if g.typ == Consumer {
		assignors[g.assignor()](g.sortedMembers())
	}
	size := 0
	for _, m := range g.members {
		size += m.size()
	}
	c.assigned[name] = g
	c.recharge(&g.charge, charge{g.token, size})
	if len(g.members) == 0 {
		delete(c.assigned, name)
	}
}

// deadline returns when the member is removed unless it acts.
func (m *assignedMember) deadline() time.Time {
	if len(m.revoking) > 0 && m.revokeBy.Before(m.expires) {
		return m.revokeBy
	}
	return m.expires
}

func (c *Coordinator) expireAssigned(now time.Time) {
	for name, g := range c.assigned {
		for _, m := range g.members {
			if now.Before(m.deadline()) {
				c.wakeBy(m.deadline())
			} else {
				g.remove(m)
			}
		}
		c.settleAssigned(name, g)
	}
}
