package kafka

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/group"
)

// waitingInterval is the heartbeat interval of a member that is waiting for partitions.
const waitingInterval = 250 * time.Millisecond

// reconcile passes a heartbeat of a consumer or share group to the coordinator, and also returns the time until the next.
func (r *request) reconcile(h group.Heartbeat) (reply group.HeartbeatReply, intervalMillis int32, err error) {
	r.releaseFrame()
	if err := cmp.Or(checkGroupName(h.Group), r.authorise(UseGroup, h.Group)); err != nil {
		return reply, 0, err
	}
	if h.Epoch == group.JoinEpoch {
		if err := r.prepareJoin(h.Group, h.Type); err != nil {
			return reply, 0, err
		}
	}
	h.Client, h.SessionTimeout = r.client(), r.groupDuration(h.Group, string(h.Type)+".session.timeout.ms")
	catalog := r.log.Catalog()
	interval := min(r.groupDuration(h.Group, string(h.Type)+".heartbeat.interval.ms"), h.SessionTimeout/3)
	r.groups.with(func(c *group.Coordinator, now time.Time) { reply, err = c.Reconcile(now, catalog, h) })
	if reply.Waiting {
		interval = min(interval, waitingInterval)
	}
	if err == nil && h.Type == group.Consumer && (reply.Assignment != nil || reply.Epoch < 0) {
		err = r.storeMembers(r.ctx)
	}
	return reply, int32(interval.Milliseconds()), err
}

func (r *request) consumerGroupHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	h := group.Heartbeat{Type: group.Consumer, Group: req.Group, Identity: group.Identity{Member: req.MemberID, Instance: req.InstanceID},
		Epoch: req.MemberEpoch, RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		Names: req.SubscribedTopicNames, Pattern: req.SubscribedTopicRegex, Assignor: req.ServerAssignor}
	if req.Topics != nil {
		h.Owned = group.Assignment{}
	}
	for _, t := range req.Topics {
		h.Owned[t.TopicID] = append(h.Owned[t.TopicID], t.Partitions...)
	}
	reply, interval, err := r.reconcile(h)
	if err != nil {
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: groupCode(err), ErrorMessage: message(err)}
	}
	resp := &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &reply.Member, MemberEpoch: reply.Epoch, HeartbeatIntervalMillis: interval}
	if reply.Assignment != nil {
		resp.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
	}
	for id, indexes := range reply.Assignment {
		resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: indexes})
	}
	return resp
}

func (r *request) shareGroupHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	reply, interval, err := r.reconcile(group.Heartbeat{Type: group.Share, Group: req.GroupID, Identity: group.Identity{Member: req.MemberID},
		Epoch: req.MemberEpoch, Names: req.SubscribedTopicNames})
	if err != nil {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: groupCode(err), ErrorMessage: message(err)}
	}
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: &reply.Member, MemberEpoch: reply.Epoch, HeartbeatIntervalMillis: interval}
	if reply.Assignment != nil {
		resp.Assignment = new(kmsg.ShareGroupHeartbeatResponseAssignment)
	}
	for id, indexes := range reply.Assignment {
		resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
			kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: id, Partitions: indexes})
	}
	return resp
}

// describeAssigned describes the groups of a type. For another type, clients fall back to DescribeGroups.
func (s *Server) describeAssigned(names []string, typ group.Type) (all []kmsg.ConsumerGroupDescribeResponseGroup) {
	named := seen{}
	for _, name := range names {
		if named.again(name) {
			continue
		}
		d := kmsg.ConsumerGroupDescribeResponseGroup{Group: name, ErrorCode: kerr.GroupIDNotFound.Code, ErrorMessage: new("there is no such " + string(typ) + " group")}
		if s.groupType(name) == typ {
			s.groups.with(func(c *group.Coordinator, _ time.Time) { d = c.DescribeAssigned(name) })
		}
		all = append(all, d)
	}
	return all
}

func (r *request) consumerGroupDescribe(req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	return &kmsg.ConsumerGroupDescribeResponse{Groups: r.describeAssigned(req.Groups, group.Consumer)}
}

func (r *request) shareGroupDescribe(req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	for _, d := range r.describeAssigned(req.GroupIDs, group.Share) {
		out := kmsg.ShareGroupDescribeResponseGroup{ErrorCode: d.ErrorCode, ErrorMessage: d.ErrorMessage, GroupID: d.Group, GroupState: d.State,
			GroupEpoch: d.Epoch, AssignmentEpoch: d.Epoch, Assignor: "simple", AuthorizedOperations: d.AuthorizedOperations}
		for _, m := range d.Members {
			member := kmsg.ShareGroupDescribeResponseGroupMember{MemberID: m.MemberID, MemberEpoch: m.MemberEpoch, ClientID: m.ClientID,
				ClientHost: m.ClientHost, SubscribedTopicNames: m.SubscribedTopics}
			for _, t := range m.Assignment.TopicPartitions {
				member.Assignment.TopicPartitions = append(member.Assignment.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
			}
			out.Members = append(out.Members, member)
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}
