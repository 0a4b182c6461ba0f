package group

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sync returns a member's assignment once the leader has sent it. The function reply is used as in [Coordinator.Join].
func (c *Coordinator) Sync(now time.Time, req *kmsg.SyncGroupRequest, reply func(*kmsg.SyncGroupResponse)) {
	g, m, code := c.find(req.Group, Identity{req.MemberID, req.InstanceID}, req.Generation)
	assignments, size := map[string][]byte{}, 0
	for _, a := range req.GroupAssignment {
		assignments[a.MemberID] = a.MemberAssignment
		size += len(a.MemberAssignment)
	}
	switch {
	case code != 0:
	case req.ProtocolType != nil && *req.ProtocolType != g.protocolType, req.Protocol != nil && *req.Protocol != g.protocol:
		code = kerr.InconsistentGroupProtocol.Code
	case g.state == Preparing:
		code = kerr.RebalanceInProgress.Code
	case c.usage.Admit(c.Limit, g.token, int64(size)) != nil:
		code = kerr.GroupMaxSizeReached.Code
	}
	if code != 0 {
		reply(&kmsg.SyncGroupResponse{ErrorCode: code})
		return
	}
	defer c.settle(g, now)
	m.reject(kerr.RebalanceInProgress, now) // an earlier sync, on a connection that the client has given up
	m.syncing = reply
	if g.state == Completing && m == g.members[0] {
		g.state = Stable
		for _, m := range g.members {
			m.assignment = bytes.Clone(assignments[m.Member])
		}
	}
	for _, m := range g.members {
		if g.state == Stable && m.syncing != nil {
			m.syncing(&kmsg.SyncGroupResponse{ProtocolType: new(g.protocolType), Protocol: new(g.protocol), MemberAssignment: m.assignment})
			m.syncing = nil
			m.seen = now
		}
	}
}
