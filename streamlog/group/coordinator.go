// Package group coordinates the members of groups. A classic group rebalances as a whole:
//
//	Empty ─join─► PreparingRebalance ─all have joined─► CompletingRebalance ─the leader syncs─► Stable
//	                      ▲─────────── a member joins, leaves, changes or times out ────────────────┘
//
// The leader, one of the clients, assigns the partitions; the coordinator only relays its decision. In consumer
// groups and share groups the coordinator assigns them, and each member converges by its own heartbeats. Stable classic groups
// and the members of consumer groups have a stored form, so they keep their partitions when the coordinator restarts. Other
// members are then unknown, and join again. Package streamlog stores the offsets.
//
// Invariants:
//
//  1. Each join and each sync is answered exactly once, at the latest when the rebalance timeout has passed.
//  2. While a group has members, only those of the current generation may commit offsets.
//  3. A static instance id belongs to one member. Its previous member is fenced.
//  4. Members, their metadata and their assignments stay within [Coordinator.Limit]. A group is charged to the token of
//     the member that joined it last.
//  5. A member of a consumer group gets a partition only after its previous owner has revoked it or has been removed.
//
// A Coordinator has no goroutines, clocks or I/O. It may be used by one goroutine at a time.
package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirflow/weir/streamlog/tenant"
)

// DefaultBytes is the default memory of all groups together.
const DefaultBytes = 128 << 20

// State is the state of a group, as Kafka names it.
type State string

// The states.
const (
	Empty       State = "Empty"
	Preparing   State = "PreparingRebalance"
	Completing  State = "CompletingRebalance"
	Stable      State = "Stable"
	Reconciling State = "Reconciling"
)

// Coordinator holds the groups that have members.
type Coordinator struct {
	// Limit bounds the memory of the groups. Default: DefaultBytes, all of which one token may use.
	Limit tenant.Limit

	incarnation string
	lastMember  uint64
	groups      map[string]*group
	assigned    map[string]*assignedGroup
	usage       tenant.Usage
	// wake is at or before the earliest timeout, or zero if there is none.
	wake time.Time
	// changes has the stored forms that the caller has yet to take.
	changes map[string][]byte
}

// NewCoordinator returns a coordinator without groups. Member ids contain the incarnation, which must be unique.
func NewCoordinator(incarnation string) *Coordinator {
	return &Coordinator{incarnation: incarnation, groups: map[string]*group{}, assigned: map[string]*assignedGroup{}, changes: map[string][]byte{},
		Limit: tenant.Limit{Size: DefaultBytes, Share: 100}}
}

// Report returns the memory of the groups.
func (c *Coordinator) Report() tenant.Report { return c.usage.Report(c.Limit) }

// charge is the memory of a group, and the token that holds it.
type charge struct {
	token string
	bytes int
}

func (c *Coordinator) recharge(old *charge, next charge) {
	c.usage.Add(old.token, -int64(old.bytes))
	c.usage.Add(next.token, int64(next.bytes))
	*old = next
}

// Identity is how a request names its sender.
type Identity struct {
	Member string
	// Instance is the group.instance.id of a static member.
	Instance *string
}

func (c *Coordinator) newMemberID(client string) string {
	c.lastMember++
	return fmt.Sprintf("%.100s-%s-%d", client, c.incarnation, c.lastMember)
}

// find returns a member of the given generation, or a Kafka error code.
func (c *Coordinator) find(name string, id Identity, generation int32) (*group, *member, int16) {
	g := c.groups[name]
	m, code := g.find(id)
	if code == 0 && generation != g.generation {
		code = kerr.IllegalGeneration.Code
	}
	return g, m, code
}

// settle completes a rebalance that is ready, and updates the totals. It follows every change to a group.
func (c *Coordinator) settle(g *group, now time.Time) {
	g.completeJoin(now)
	c.storeClassic(g)
	c.recharge(&g.charge, charge{g.token, g.size()})
	if g.charge.bytes == 0 {
		delete(c.groups, g.name)
		return
	}
	c.groups[g.name] = g
	for t := range g.deadlines {
		c.wakeBy(t)
	}
}

func (c *Coordinator) wakeBy(t time.Time) {
	if c.wake.IsZero() || t.Before(c.wake) {
		c.wake = t
	}
}

// Wake returns when [Coordinator.Expire] must be called next, or zero if it need not be.
func (c *Coordinator) Wake() time.Time { return c.wake }

// Expire removes the members that have timed out.
func (c *Coordinator) Expire(now time.Time) {
	c.wake = time.Time{}
	c.expireAssigned(now)
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[name]
		g.expire(now)
		c.settle(g, now)
	}
}

// Heartbeat extends a member's session, and returns a Kafka error code.
func (c *Coordinator) Heartbeat(now time.Time, name string, id Identity, generation int32) int16 {
	g, m, code := c.find(name, id, generation)
	if code != 0 {
		return code
	}
	m.seen = now
	if g.state == Preparing {
		return kerr.RebalanceInProgress.Code
	}
	return 0
}

// Leave removes a member, and returns a Kafka error code. An administrator names only the instance.
func (c *Coordinator) Leave(now time.Time, name string, id Identity) int16 {
	if g := c.assigned[name]; g != nil {
		if m := cmp.Or(g.static(id.Instance), g.members[id.Member]); m != nil {
			g.remove(m)
			c.settleAssigned(name, g)
			return 0
		}
	}
	g := c.groups[name]
	if m := g.static(id.Instance); m != nil && id.Member == "" {
		id.Member = m.Member
	}
	m, code := g.find(id)
	if code == 0 {
		g.remove(m, now)
		c.settle(g, now)
	}
	return code
}

// MayCommit returns 0 if the sender may commit offsets, and otherwise a Kafka error code. Administrators and consumers
// that assign partitions themselves have a negative generation.
func (c *Coordinator) MayCommit(now time.Time, name string, id Identity, generation int32) int16 {
	if generation < 0 && !c.HasMembers(name) {
		return 0
	} else if g := c.assigned[name]; g != nil {
		return g.mayCommit(id, generation)
	}
	g, m, code := c.find(name, id, generation)
	if code != 0 {
		return code
	}
	m.seen = now
	if g.state == Completing {
		return kerr.RebalanceInProgress.Code
	}
	return 0
}

// MayCommitInTxn is like MayCommit for a transactional producer, which need not name a member.
func (c *Coordinator) MayCommitInTxn(now time.Time, name string, id Identity, generation int32) int16 {
	if generation < 0 && id.Member == "" {
		return 0
	}
	switch code := c.MayCommit(now, name, id, generation); code {
	case kerr.RebalanceInProgress.Code:
		return 0
	case kerr.StaleMemberEpoch.Code:
		return kerr.IllegalGeneration.Code
	default:
		return code
	}
}

// HasMembers reports whether a group has members.
func (c *Coordinator) HasMembers(name string) bool {
	g := c.groups[name]
	return g != nil && len(g.members) > 0 || c.assigned[name] != nil
}

// Subscriptions returns the topics that the members of a group consume.
func (c *Coordinator) Subscriptions(name string) map[string]bool {
	topics := map[string]bool{}
	if g := c.groups[name]; g != nil {
		for _, m := range g.members {
			for _, topic := range g.subscription(m.protocols[0].Metadata) {
				topics[topic] = true
			}
		}
	}
	if g := c.assigned[name]; g != nil {
		for _, t := range subscribedTopics(g.sortedMembers()) {
			topics[g.catalog.ByID[t.id].Name] = true
		}
	}
	return topics
}

// Names returns the sorted names of the groups.
func (c *Coordinator) Names() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(c.groups)), maps.Keys(c.assigned))
	slices.Sort(names)
	return names
}
