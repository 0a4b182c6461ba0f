package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

type topicPartition struct {
	topic [16]byte
	index int32
}

type partitionSet map[topicPartition]bool

// count returns how many partitions of an assignment are in the set, and how many are not.
func (s partitionSet) count(a Assignment) (in, out int) {
	for topic, indexes := range a {
		for _, i := range indexes {
			if s[topicPartition{topic, i}] {
				in++
			} else {
				out++
			}
		}
	}
	return in, out
}

func (s partitionSet) containsAll(a Assignment) bool {
	_, out := s.count(a)
	return out == 0
}

func (s partitionSet) assignment() Assignment {
	a := Assignment{}
	for p := range s {
		a[p.topic] = append(a[p.topic], p.index)
	}
	for _, indexes := range a {
		slices.Sort(indexes)
	}
	return a
}

// assignmentOf returns the current assignment. Each member of a share group has all partitions of its topics, since one
// broker serves them all.
func (g *assignedGroup) assignmentOf(m *assignedMember) Assignment {
	a := m.assigned.assignment()
	for topic, n := range m.topics {
		for i := int32(0); i < n && g.typ == Share; i++ {
			a[topic] = append(a[topic], i)
		}
	}
	return a
}

// release empties a member's set of partitions, which others may then get.
func (g *assignedGroup) release(s partitionSet) {
	for p := range s {
		delete(g.owners, p)
	}
	clear(s)
}

// advance first makes a member revoke the partitions that are not in its target. The member then enters the group's epoch,
// and gets each remaining partition of its target once that has no owner.
func (g *assignedGroup) advance(m *assignedMember, h *Heartbeat, now time.Time) HeartbeatReply {
	if kept, _ := m.revoking.count(h.Owned); len(m.revoking) > 0 && h.Owned != nil && kept == 0 {
		g.release(m.revoking)
		m.revokedIn = m.epoch
	}
	before := len(m.assigned)
	if len(m.revoking) == 0 && m.epoch != g.epoch {
		for p := range m.assigned {
			if !m.target[p] {
				delete(m.assigned, p)
				m.revoking[p], m.revokeBy = true, now.Add(m.rebalanceTimeout)
			}
		}
		if len(m.revoking) == 0 {
			m.previousEpoch, m.epoch = m.epoch, g.epoch
		}
	}
	if m.epoch == g.epoch && len(m.assigned) < len(m.target) {
		for p := range m.target {
			if g.owners[p] == nil {
				g.owners[p] = m
				m.assigned[p] = true
			}
		}
	}
	reply := HeartbeatReply{Member: m.Member, Epoch: m.epoch, Waiting: !g.reconciled(m)}
	// A client repeats its subscription when it may have missed a response.
	if len(m.assigned) != before || h.Epoch != m.epoch || h.Names != nil || h.Pattern != nil {
		reply.Assignment = g.assignmentOf(m)
	}
	return reply
}

func (g *assignedGroup) reconciled(m *assignedMember) bool {
	return m.epoch == g.epoch && len(m.assigned) == len(m.target)
}

// mayCommit accepts an earlier epoch if the member has kept all its partitions since then.
func (g *assignedGroup) mayCommit(id Identity, epoch int32) int16 {
	switch m := g.members[id.Member]; {
	case g.typ == Share:
		return kerr.GroupIDNotFound.Code
	case m == nil:
		return kerr.UnknownMemberID.Code
	case epoch > m.epoch || epoch <= m.revokedIn && epoch != m.epoch:
		return kerr.StaleMemberEpoch.Code
	}
	return 0
}
