package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits of a join. Those of the session timeout are Kafka's defaults.
const (
	minSessionTimeout = 6 * time.Second
	maxSessionTimeout = 30 * time.Minute
	maxProtocols      = 16
	maxProtocolType   = 255
)

// JoinError returns the response to a join that is rejected.
func JoinError(code int16, memberID string) *kmsg.JoinGroupResponse {
	return &kmsg.JoinGroupResponse{ErrorCode: code, Generation: -1, MemberID: memberID}
}

// Join adds or updates a member. The function reply is called once, by this call or a later one, and must not use the
// coordinator. The request is not retained.
func (c *Coordinator) Join(now time.Time, client Client, req *kmsg.JoinGroupRequest, reply func(*kmsg.JoinGroupResponse)) {
	if c.assigned[req.Group] != nil {
		reply(JoinError(kerr.InconsistentGroupProtocol.Code, req.MemberID))
		return
	}
	g := c.groups[req.Group]
	if g == nil {
		g = &group{name: req.Group, state: Empty, offered: map[string]time.Time{}}
	}
	defer c.settle(g, now)
	m := newMember(now, client, req)
	old, code := g.predecessor(m.Identity)
	if code == 0 {
		code = c.admit(g, m, old, req.ProtocolType)
	}
	if code != 0 {
		reply(JoinError(code, req.MemberID))
		return
	}
	g.token = client.Token
	if m.Member == "" {
		m.Member = c.newMemberID(client.ID)
		if m.Instance == nil && req.Version >= 4 { // KIP-394: a client that retries must not leave members behind
			g.offered[m.Member] = now.Add(m.sessionTimeout)
			reply(JoinError(kerr.MemberIDRequired.Code, m.Member))
			return
		}
	}
	delete(g.offered, m.Member)
	g.protocolType = req.ProtocolType
	if old == nil {
		g.members = append(g.members, m)
	} else if resp := g.replace(old, m, req.Version, now); resp != nil {
		reply(resp)
		return
	}
	g.rebalance(now)
	m.joining = reply
}

func newMember(now time.Time, client Client, req *kmsg.JoinGroupRequest) *member {
	m := &member{
		Identity: Identity{req.MemberID, req.InstanceID}, client: client, seen: now,
		sessionTimeout:   time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		rebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
	}
	if m.rebalanceTimeout <= 0 { // version 0 has no such field
		m.rebalanceTimeout = m.sessionTimeout
	}
	for _, p := range req.Protocols {
		m.protocols = append(m.protocols, protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	return m
}

// predecessor returns the member that a join updates or replaces, or nil for a new member.
func (g *group) predecessor(id Identity) (*member, int16) {
	if _, offered := g.offered[id.Member]; offered || id.Member == "" {
		return g.static(id.Instance), 0
	}
	return g.find(id)
}

func (c *Coordinator) admit(g *group, m, old *member, protocolType string) int16 {
	growth, others := m.size(), len(g.members)
	if old != nil {
		growth, others = growth+len(old.assignment)-old.size(), others-1
	}
	switch {
	case m.sessionTimeout < minSessionTimeout || m.sessionTimeout > maxSessionTimeout:
		return kerr.InvalidSessionTimeout.Code
	case protocolType == "" || len(protocolType) > maxProtocolType || others > 0 && protocolType != g.protocolType,
		len(m.protocols) > maxProtocols || len(g.supported(m.protocols, old)) == 0:
		return kerr.InconsistentGroupProtocol.Code
	case c.usage.Admit(c.Limit, m.client.Token, int64(growth)) != nil:
		return kerr.GroupMaxSizeReached.Code
	}
	return 0
}

// supported returns the names of the protocols that every member but one supports.
func (g *group) supported(protocols []protocol, except *member) (names []string) {
	for _, p := range protocols {
		if !slices.ContainsFunc(g.members, func(m *member) bool {
			_, ok := metadataOf(m.protocols, p.Name)
			return !ok && m != except
		}) {
			names = append(names, p.Name)
		}
	}
	return names
}

// replace puts m in the place of old. It returns the response if no rebalance is needed.
func (g *group) replace(old, m *member, version int16, now time.Time) *kmsg.JoinGroupResponse {
	at := slices.Index(g.members, old)
	g.members[at] = m
	m.assignment = old.assignment
	g.replaced = true
	if old.Member == m.Member {
		old.reject(kerr.RebalanceInProgress, now)
		same := slices.EqualFunc(old.protocols, m.protocols, func(a, b protocol) bool {
			return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
		})
		// The member has missed a response. A leader, however, joins a stable group to reassign the partitions.
		if same && (g.state == Completing || g.state == Stable && at > 0) {
			return g.joined(m)
		}
		return nil
	}
	// A static member has restarted, and keeps its partitions (KIP-345).
	old.reject(kerr.FencedInstanceID, now)
	before, _ := metadataOf(old.protocols, g.protocol)
	after, _ := metadataOf(m.protocols, g.protocol)
	if g.state != Stable || g.vote() != g.protocol || !slices.Equal(g.subscription(before), g.subscription(after)) {
		return nil
	}
	resp := g.joined(m)
	resp.SkipAssignment = at == 0
	if at == 0 && version < 9 {
		// an older client assigns partitions whenever it is the leader
		resp.LeaderID = old.Member
		resp.Members = nil
	}
	return resp
}

// completeJoin starts the next generation once all members have joined.
func (g *group) completeJoin(now time.Time) {
	if g.state != Preparing || slices.ContainsFunc(g.members, func(m *member) bool { return m.joining == nil }) {
		return
	}
	g.generation++
	if len(g.members) == 0 {
		g.state = Empty
		return
	}
	g.protocol = g.vote()
	g.enter(Completing, now)
	for _, m := range g.members {
		m.joining(g.joined(m))
		m.joining = nil
		m.assignment = nil
		m.seen = now
	}
}

// vote returns the protocol that most members prefer, among those that all support. The leader breaks ties.
func (g *group) vote() string {
	candidates := g.supported(g.members[0].protocols, nil)
	votes := make([]int, len(candidates))
	for _, m := range g.members {
		for _, p := range m.protocols {
			if i := slices.Index(candidates, p.Name); i >= 0 {
				votes[i]++
				break
			}
		}
	}
	return candidates[slices.Index(votes, slices.Max(votes))]
}

func (g *group) joined(m *member) *kmsg.JoinGroupResponse {
	resp := &kmsg.JoinGroupResponse{
		Generation: g.generation, ProtocolType: new(g.protocolType), Protocol: new(g.protocol),
		LeaderID: g.members[0].Member, MemberID: m.Member,
	}
	if m == g.members[0] {
		for _, other := range g.members {
			metadata, _ := metadataOf(other.protocols, g.protocol)
			resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{MemberID: other.Member, InstanceID: other.Instance, ProtocolMetadata: metadata})
		}
	}
	return resp
}
