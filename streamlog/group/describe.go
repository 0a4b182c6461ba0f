package group

import "github.com/twmb/franz-go/pkg/kmsg"

// Type returns the type of a group, or "" if it has no members.
func (c *Coordinator) Type(name string) Type {
	if g := c.assigned[name]; g != nil {
		return g.typ
	} else if c.HasMembers(name) {
		return Classic
	}
	return ""
}

// DescribeAssigned describes a consumer group or a share group. Any other group is empty.
func (c *Coordinator) DescribeAssigned(name string) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	g := c.assigned[name]
	out.Group, out.State = name, string(Empty)
	if g == nil {
		return out
	}
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = string(Stable), g.epoch, g.epoch, g.assignor()
	for _, m := range g.sortedMembers() {
		if g.typ == Consumer && !g.reconciled(m) {
			out.State = string(Reconciling)
		}
		out.Members = append(out.Members, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.Member, InstanceID: m.Instance, MemberEpoch: m.epoch, ClientID: m.client.ID, ClientHost: m.client.Host,
			SubscribedTopics: m.names, SubscribedTopicRegex: new(m.pattern), MemberType: 1,
			Assignment: g.named(g.assignmentOf(m)), TargetAssignment: g.named(m.target.assignment()),
		})
	}
	return out
}

func (g *assignedGroup) named(a Assignment) (out kmsg.Assignment) {
	for id, indexes := range a {
		if st, ok := g.catalog.ByID[id]; ok {
			out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: st.Name, Partitions: indexes})
		}
	}
	return out
}

// asClassic converts the members of a consumer or share group, for tools that know only classic groups.
func asClassic(members []kmsg.ConsumerGroupDescribeResponseGroupMember) (out []kmsg.DescribeGroupsResponseGroupMember) {
	for _, m := range members {
		var a kmsg.ConsumerMemberAssignment
		for _, t := range m.Assignment.TopicPartitions {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		out = append(out, kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			ProtocolMetadata: (&kmsg.ConsumerMemberMetadata{Topics: m.SubscribedTopics}).AppendTo(nil), MemberAssignment: a.AppendTo(nil),
		})
	}
	return out
}

// Describe describes a group. One that the coordinator does not know is an empty group of consumers.
func (c *Coordinator) Describe(name string) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group, out.State, out.ProtocolType = name, string(Empty), consumerProtocol
	if !c.HasMembers(name) {
		return out
	} else if g := c.assigned[name]; g != nil {
		d := c.DescribeAssigned(name)
		out.State, out.ProtocolType, out.Protocol, out.Members = d.State, string(g.typ), d.AssignorName, asClassic(d.Members)
		return out
	}
	g := c.groups[name]
	out.State, out.ProtocolType = string(g.state), g.protocolType
	for _, m := range g.members {
		d := kmsg.DescribeGroupsResponseGroupMember{MemberID: m.Member, InstanceID: m.Instance, ClientID: m.client.ID, ClientHost: m.client.Host}
		if g.state == Stable {
			out.Protocol = g.protocol
			d.MemberAssignment = m.assignment
			d.ProtocolMetadata, _ = metadataOf(m.protocols, g.protocol)
		}
		out.Members = append(out.Members, d)
	}
	return out
}
