//go:build integration

package differential

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type member struct {
	id         string
	instance   *string
	generation int32
	socket     net.Conn
}

func (c *client) commitOffset(m member, topic string, partition int32) {
	req := &kmsg.OffsetCommitRequest{Group: c.name, MemberID: m.id, InstanceID: m.instance, Generation: m.generation, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: partition, Offset: c.Int64N(1000), LeaderEpoch: mostly[int32](c, -1, 0), Metadata: pick(c, nil, new("note"))},
		}}}}
	if c.IntN(10) == 0 {
		req.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 5000))
	}
	if m.id != "" && m.socket == nil { // a member of a consumer group
		req.Version = 9
	}
	c.call(req)
}

func (c *client) fetchOffsets() {
	req := &kmsg.OffsetFetchRequest{Version: 2, Group: c.name, RequireStable: c.IntN(2) == 0, Groups: []kmsg.OffsetFetchRequestGroup{{Group: c.name, MemberEpoch: -1}}}
	if c.IntN(3) > 0 {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: c.topic(), Partitions: []int32{0, 1, 9}}}
		req.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: req.Topics[0].Topic, Partitions: req.Topics[0].Partitions}}
	}
	c.call(req)
}

// administerGroup sends a request that needs no membership.
func (c *client) administerGroup() {
	switch n := c.IntN(10); {
	case n < 4:
		c.commitOffset(member{generation: -1}, c.topic(), c.partition())
	case n < 6:
		c.call(&kmsg.OffsetDeleteRequest{Group: c.name, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: c.topic(), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: c.partition()}}},
		}})
	case n < 7:
		c.call(&kmsg.DeleteGroupsRequest{Groups: []string{c.name}})
	case n < 8:
		c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: c.name, CoordinatorKeys: []string{c.name}})
	default:
		c.call(&kmsg.DescribeGroupsRequest{Groups: []string{c.name}})
	}
	c.fetchOffsets()
}

func offsetScript(c *client) func() {
	c.createTopic()
	return c.administerGroup
}

// classicGroup has up to two members. With more, Kafka would choose any of them as the next leader.
type classicGroup struct {
	*client
	members []*member
}

func classicGroupScript(c *client) func() {
	c.createTopic()
	g := &classicGroup{client: c}
	return func() {
		switch n := c.IntN(12); {
		case n < 3:
			c.administerGroup()
		case len(g.members) == 0 || len(g.members) == 1 && n < 4:
			g.add()
		case n < 5:
			g.leave()
		case n < 6:
			g.rebalance(g.members[0])
		case n < 7:
			req := g.joinRequest(&member{})
			pick(c, func() { req.SessionTimeoutMillis = 1 }, func() { req.ProtocolType = "other" }, func() { req.MemberID = "unknown" })()
			c.call(req)
		default:
			g.act()
		}
	}
}

// act sends a request of a member, sometimes with a wrong identity.
func (g *classicGroup) act() {
	m := *pick(g.client, g.members...)
	m.generation += mostly[int32](g.client, 0, -1, 1)
	m.id = mostly(g.client, m.id, "unknown")
	if g.IntN(2) == 0 {
		g.commitOffset(m, g.name, g.Int32N(2))
	} else {
		g.call(&kmsg.HeartbeatRequest{Group: g.name, MemberID: m.id, InstanceID: m.instance, Generation: m.generation})
	}
}

func (g *classicGroup) joinRequest(m *member) *kmsg.JoinGroupRequest {
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{g.name}}).AppendTo(nil)
	return &kmsg.JoinGroupRequest{Version: 5 + int16(g.IntN(5)), Group: g.name, MemberID: m.id, InstanceID: m.instance,
		SessionTimeoutMillis: timeoutMillis, RebalanceTimeoutMillis: timeoutMillis,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}}}
}

func (g *classicGroup) add() {
	m := &member{socket: g.dial(), instance: pick(g.client, nil, new(fmt.Sprint("instance", g.Uint32())))}
	if m.instance == nil {
		m.id = g.call(g.joinRequest(m)).(*kmsg.JoinGroupResponse).MemberID
	}
	g.members = append(g.members, m)
	g.rebalance(m)
}

func (g *classicGroup) leave() {
	at := g.IntN(len(g.members))
	m := g.members[at]
	g.members = slices.Delete(g.members, at, at+1)
	for range 1 + g.IntN(2) {
		g.call(&kmsg.LeaveGroupRequest{Group: g.name, MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}})
	}
	if len(g.members) > 0 {
		g.act()
		g.rebalance(g.members[0])
	}
}

// rebalance lets all members join, beginning with one, and then sync.
func (g *classicGroup) rebalance(first *member) {
	joins := map[*member]kmsg.Request{first: g.joinRequest(first)}
	g.send(first.socket, joins[first])
	for _, m := range g.members {
		if m != first {
			g.await("the rebalance", func() bool {
				return g.ask(&kmsg.HeartbeatRequest{Group: g.name, MemberID: m.id, Generation: m.generation}).(*kmsg.HeartbeatResponse).ErrorCode != 0
			})
			joins[m] = g.joinRequest(m)
			g.send(m.socket, joins[m])
		}
	}
	var assignments []kmsg.SyncGroupRequestGroupAssignment
	for _, m := range g.members {
		resp := g.record(joins[m], g.receive(m.socket, joins[m])).(*kmsg.JoinGroupResponse)
		m.id = resp.MemberID
		m.generation = resp.Generation
		assignments = append(assignments, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.id, MemberAssignment: []byte{byte(g.IntN(100))}})
	}
	g.act()
	for _, m := range g.members {
		g.call(&kmsg.SyncGroupRequest{Group: g.name, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
			ProtocolType: new("consumer"), Protocol: new("range"), GroupAssignment: assignments})
		assignments = nil
	}
}

// consumerGroupScript has one member, because the assignors need not divide partitions in the same way.
func consumerGroupScript(c *client) func() {
	c.createTopic()
	heartbeat := func(m member) *kmsg.ConsumerGroupHeartbeatRequest {
		req := &kmsg.ConsumerGroupHeartbeatRequest{Group: c.name, MemberID: m.id, MemberEpoch: m.generation, RebalanceTimeoutMillis: -1}
		if m.generation == 0 {
			req.RebalanceTimeoutMillis = timeoutMillis
			req.SubscribedTopicNames = []string{c.name}
			req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		return req
	}
	joined := member{id: "member"}
	c.await("an assignment", func() bool {
		resp := c.ask(heartbeat(joined)).(*kmsg.ConsumerGroupHeartbeatResponse)
		joined.generation = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.Topics) > 0
	})
	return func() {
		m := pick(c, joined, joined, member{id: "unknown", generation: joined.generation}, member{id: joined.id, generation: 100})
		switch c.IntN(6) {
		case 0:
			c.call(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{c.name, c.name + "-absent"}})
		case 1:
			req := heartbeat(member{id: "second"})
			pick(c, func() { req.ServerAssignor = new("unknown") }, func() { req.SubscribedTopicNames = nil })()
			c.call(req)
		case 2:
			c.call(heartbeat(m))
		case 3:
			c.call(&kmsg.DeleteGroupsRequest{Groups: []string{c.name}})
		default:
			c.commitOffset(mostly(c, m, member{generation: -1}), c.name, 0)
			c.fetchOffsets()
		}
	}
}
