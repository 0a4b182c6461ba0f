package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const consumerProtocol = "consumer"

// Client describes the connection of a member. Token is the name of its token, if it has one.
type Client struct{ ID, Host, Token string }

type protocol = kmsg.JoinGroupRequestProtocol

type member struct {
	Identity
	client                           Client
	protocols                        []protocol
	assignment                       []byte
	sessionTimeout, rebalanceTimeout time.Duration
	seen                             time.Time
	// The replies to requests that are waiting, or nil. A member's session does not expire while it waits.
	joining func(*kmsg.JoinGroupResponse)
	syncing func(*kmsg.SyncGroupResponse)
}

type group struct {
	name                   string
	state                  State
	generation             int32
	protocolType, protocol string
	// members are in the order of their arrival, and the first one is the leader.
	members []*member
	// offered holds the member ids that clients have received but not yet used, with their expiry.
	offered map[string]time.Time
	// deadline ends the states Preparing and Completing.
	deadline time.Time
	token    string
	charge   charge
	// stored means that the group has a stored form, and replaced that a member has joined again since that was written.
	stored, replaced bool
}

// memberOverhead estimates the memory of a member, apart from its fields of variable size.
const memberOverhead = 1024

func (m *member) size() int {
	n := memberOverhead + len(m.client.ID) + len(m.assignment)
	if m.Instance != nil {
		n += len(*m.Instance)
	}
	for _, p := range m.protocols {
		n += 64 + len(p.Name) + len(p.Metadata)
	}
	return n
}

func (g *group) size() int {
	n := len(g.offered) * memberOverhead
	for _, m := range g.members {
		n += m.size()
	}
	return n
}

// static and find accept a nil group.
func (g *group) static(instance *string) *member {
	if g != nil && instance != nil {
		for _, m := range g.members {
			if m.Instance != nil && *m.Instance == *instance {
				return m
			}
		}
	}
	return nil
}

func (g *group) find(id Identity) (*member, int16) {
	if m := g.static(id.Instance); m != nil && m.Member != id.Member {
		return nil, kerr.FencedInstanceID.Code
	}
	if g != nil {
		for _, m := range g.members {
			if m.Member == id.Member {
				return m, 0
			}
		}
	}
	return nil, kerr.UnknownMemberID.Code
}

func (m *member) waiting() bool { return m.joining != nil || m.syncing != nil }

// reject answers the member's waiting requests with an error.
func (m *member) reject(err *kerr.Error, now time.Time) {
	if m.joining != nil {
		m.joining(JoinError(err.Code, m.Member))
		m.joining = nil
		m.seen = now
	}
	if m.syncing != nil {
		m.syncing(&kmsg.SyncGroupResponse{ErrorCode: err.Code})
		m.syncing = nil
		m.seen = now
	}
}

func (g *group) remove(m *member, now time.Time) {
	m.reject(kerr.UnknownMemberID, now)
	g.members = slices.DeleteFunc(g.members, func(other *member) bool { return other == m })
	g.rebalance(now)
}

// rebalance requires all members to join again.
func (g *group) rebalance(now time.Time) {
	if g.state == Preparing {
		return
	}
	for _, m := range g.members {
		m.reject(kerr.RebalanceInProgress, now)
	}
	g.enter(Preparing, now)
}

func (g *group) enter(state State, now time.Time) {
	var timeout time.Duration
	for _, m := range g.members {
		timeout = max(timeout, m.rebalanceTimeout)
	}
	g.state = state
	g.deadline = now.Add(timeout)
}

func (g *group) rebalancing() bool { return g.state == Preparing || g.state == Completing }

func (g *group) expire(now time.Time) {
	maps.DeleteFunc(g.offered, func(_ string, expiry time.Time) bool { return !now.Before(expiry) })
	overdue := g.rebalancing() && !now.Before(g.deadline)
	expired := slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool {
		return m.waiting() || !overdue && now.Before(m.seen.Add(m.sessionTimeout))
	})
	for _, m := range expired {
		g.remove(m, now)
	}
}

// deadlines yields the times at which expire has work to do.
func (g *group) deadlines(yield func(time.Time) bool) {
	for _, expiry := range g.offered {
		if !yield(expiry) {
			return
		}
	}
	for _, m := range g.members {
		if !m.waiting() && !yield(m.seen.Add(m.sessionTimeout)) {
			return
		}
	}
	if g.rebalancing() {
		yield(g.deadline)
	}
}

func metadataOf(protocols []protocol, name string) ([]byte, bool) {
	for _, p := range protocols {
		if p.Name == name {
			return p.Metadata, true
		}
	}
	return nil, false
}

// subscription returns the sorted topics in the metadata of a consumer.
func (g *group) subscription(metadata []byte) []string {
	var m kmsg.ConsumerMemberMetadata
	if g.protocolType == consumerProtocol {
		_ = m.ReadFrom(metadata) // the topics come first, and some clients omit later fields
	}
	slices.Sort(m.Topics)
	return m.Topics
}
