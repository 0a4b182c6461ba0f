package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// reassignment collects new lists of replicas. The first broker of a list becomes the leader.
type reassignment struct {
	layout  *layout
	targets map[streamlog.Partition]streamlog.Shard
	// lists has nil for a list that is to be forgotten.
	lists map[streamlog.Partition][]int32
}

func (l *layout) newReassignment() *reassignment {
	return &reassignment{l, map[streamlog.Partition]streamlog.Shard{}, map[streamlog.Partition][]int32{}}
}

var errNotSpread = errorf(kerr.InvalidReplicaAssignment, "one broker leads all partitions; omit the replica assignment, or run weir stream spread")

// add validates a list. With a single shard it accepts those that are satisfied in any case. It does not use the log.
func (a *reassignment) add(name streamlog.Partition, replicas []int32) error {
	l := a.layout
	switch {
	case !l.spread && l.own.includes(replicas):
		return nil
	case !l.spread:
		return errNotSpread
	case len(replicas) == 0 || !l.knowsAll(replicas) || len(slices.Compact(slices.Sorted(slices.Values(replicas)))) < len(replicas):
		return errorf(kerr.InvalidReplicaAssignment, "the replicas must be the ids of different live brokers")
	}
	shard, ok := l.o.Cluster.HomeOf(replicas[0])
	if !ok {
		return errorf(kerr.InvalidReplicaAssignment, "broker %d accepts no partitions, because it is starting, draining or down; put another one first", replicas[0])
	}
	a.targets[name] = shard
	a.lists[name] = replicas
	return nil
}

// begin starts the moves, and stores the lists.
func (a *reassignment) begin(ctx context.Context) error {
	s := a.layout.Server
	if len(a.lists) == 0 {
		return nil
	}
	select {
	case s.assigned.changing <- struct{}{}:
		defer func() { <-s.assigned.changing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := s.log.Reassign(ctx, a.targets); err != nil {
		return err
	}
	commit, err := s.log.PutValues(ctx, streamlog.AssignedReplicas, a.changes(s.log.Catalog(), s.assignments()))
	if err != nil {
		return err
	}
	return commit.Wait(ctx)
}

// changes merges the lists into the stored ones, and drops those of deleted topics.
func (a *reassignment) changes(catalog *streamlog.Catalog, stored map[uuid.UUID]assignment) map[string][]byte {
	changed := map[uuid.UUID]assignment{}
	for name, list := range a.lists {
		id := catalog.ByName[name.Stream].ID
		if changed[id] == nil {
			changed[id] = assignment{}
			maps.Copy(changed[id], stored[id])
		}
		changed[id][name.Index] = list
	}
	put := map[string][]byte{}
	for id, lists := range changed {
		put[id.String()], _ = json.Marshal(lists) // It has only numbers.
	}
	for id := range stored {
		if _, exists := catalog.ByID[id]; !exists {
			put[id.String()] = nil
		}
	}
	return put
}

// complete is like begin, and waits for the new leaders.
func (a *reassignment) complete(ctx context.Context) error {
	const timeout = 20 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := a.begin(ctx); err != nil || len(a.targets) == 0 {
		return err
	}
	return a.layout.log.AwaitMoves(ctx, slices.Collect(maps.Keys(a.targets)))
}

func (r *request) authoriseMoves() error {
	if r.may(Manage, wildcard) || r.maySecure(kmsg.ACLOperationAlter) {
		return nil
	}
	return r.deny(clusterResource, errorf(kerr.ClusterAuthorizationFailed, "the token %q lacks the permission \"manage:*\"; see weir token create --grant", r.token))
}

func (r *request) alterPartitionReassignments(req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	if err := r.authoriseMoves(); err != nil {
		return &kmsg.AlterPartitionAssignmentsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	plan := r.newLayout().newReassignment()
	for _, t := range req.Topics {
		topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			err := r.reassign(plan, streamlog.Partition{Stream: t.Topic, Index: p.Partition}, p.Replicas)
			topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: code(err), ErrorMessage: message(err)})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	err := plan.begin(r.ctx)
	r.audit(AuditEvent{Subject: clusterResource, Detail: fmt.Sprintf("%d partitions", len(plan.lists)), Err: err})
	resp.ErrorCode = code(err)
	resp.ErrorMessage = message(err)
	return resp
}

// reassign adds a partition to a plan. Without replicas it cancels its move.
func (r *request) reassign(plan *reassignment, name streamlog.Partition, replicas []int32) error {
	if _, err := r.log.Leader(name); err != nil {
		return err
	}
	if !r.spread && len(replicas) > 0 && replicas[0] != r.o.BrokerID {
		return errNotSpread
	}
	if replicas != nil {
		return plan.add(name, replicas)
	}
	err := r.log.CancelMoves(r.ctx, []streamlog.Partition{name})
	if err == nil {
		plan.lists[name] = nil
	}
	return err
}

// listPartitionReassignments also lists the moves of the balancer.
func (r *request) listPartitionReassignments(req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	wanted := map[streamlog.Partition]bool{}
	for _, t := range req.Topics {
		for _, i := range t.Partitions {
			wanted[streamlog.Partition{Stream: t.Topic, Index: i}] = true
		}
	}
	brokers := map[streamlog.Shard]int32{}
	for _, shard := range r.log.Shards() {
		brokers[shard.Shard] = r.brokerOf(shard.Owner)
	}
	l := r.newLayout()
	byTopic := map[string][]kmsg.ListPartitionReassignmentsResponseTopicPartition{}
	for _, m := range r.log.Moves() {
		name := m.Partition
		if !r.spread || req.Topics != nil && !wanted[name] {
			continue
		}
		target := l.replicasOf(r.log.Catalog().ByName[name.Stream], name.Index, brokers[m.To]).all
		out := kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: name.Index, AddingReplicas: []int32{brokers[m.To]}}
		if !slices.Contains(target, brokers[m.From]) {
			out.RemovingReplicas = []int32{brokers[m.From]}
		}
		out.Replicas = slices.Concat(target, out.RemovingReplicas)
		byTopic[name.Stream] = append(byTopic[name.Stream], out)
	}
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: topic, Partitions: byTopic[topic]})
	}
	return resp
}

// electLeaders returns partitions to the first of their assigned replicas. A request without topics means all that need it.
func (r *request) electLeaders(req *kmsg.ElectLeadersRequest) kmsg.Response {
	denied := r.authoriseMoves()
	l := r.newLayout()
	if req.Topics == nil && denied == nil {
		req.Topics = l.displaced()
	}
	resp := &kmsg.ElectLeadersResponse{ErrorCode: code(denied)}
	plan := l.newReassignment()
	for _, t := range req.Topics {
		topic := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, i := range t.Partitions {
			err := cmp.Or(denied, plan.elect(streamlog.Partition{Stream: t.Topic, Index: i}, req.ElectionType))
			topic.Partitions = append(topic.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: i, ErrorCode: code(err), ErrorMessage: message(err)})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if denied != nil || len(plan.targets) == 0 {
		return resp
	}
	err := plan.complete(r.ctx)
	r.audit(AuditEvent{Subject: clusterResource, Detail: fmt.Sprintf("%d partitions", len(plan.targets)), Err: err})
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if out := &t.Partitions[i]; out.ErrorCode == 0 {
				out.ErrorCode = code(err)
				out.ErrorMessage = message(err)
			}
		}
	}
	return resp
}

// displaced returns the partitions that their first replica does not lead.
func (l *layout) displaced() (all []kmsg.ElectLeadersRequestTopic) {
	for id := range l.lists {
		st := l.log.Catalog().ByID[id]
		topic := kmsg.ElectLeadersRequestTopic{Topic: st.Name}
		for _, p := range l.partitions(st) {
			if p.Leader != p.Replicas[0] {
				topic.Partitions = append(topic.Partitions, p.Partition)
			}
		}
		if topic.Partitions != nil {
			all = append(all, topic)
		}
	}
	return all
}

func (a *reassignment) elect(name streamlog.Partition, electionType int8) error {
	const preferred = 0
	l := a.layout
	leader, err := l.log.Leader(name)
	if err != nil || !l.spread {
		return cmp.Or[error](err, kerr.ElectionNotNeeded)
	}
	id := l.idOf(leader.Owner)
	replicas := l.replicasOf(l.log.Catalog().ByName[name.Stream], name.Index, id).all
	switch {
	case !l.alive[id]:
		return errorf(kerr.EligibleLeadersNotAvailable, "the partition is failing over, and gets a leader without an election")
	case electionType != preferred || replicas[0] == id:
		return kerr.ElectionNotNeeded
	}
	if err := a.add(name, replicas); err != nil {
		return errorf(kerr.PreferredLeaderNotAvailable, "%v", err)
	}
	return nil
}

// logDir is the name of the only log directory that a broker reports.
const logDir = "streams"

// alterReplicaLogDirs changes nothing. The plan that kafka-reassign-partitions.sh prints for a rollback names the directory.
func (*request) alterReplicaLogDirs(req *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for _, dir := range req.Dirs {
		var result int16
		if dir.Dir != logDir {
			result = kerr.LogDirNotFound.Code
		}
		for _, t := range dir.Topics {
			topic := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, i := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: i, ErrorCode: result})
			}
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp
}

// onlyThrottles reports whether a change concerns only the rates that kafka-reassign-partitions.sh sets and clears for each
// broker. A move copies nothing, so it keeps to any rate.
func onlyThrottles(set streamlog.Config, reset []string) bool {
	rates := []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}
	return !slices.ContainsFunc(slices.AppendSeq(slices.Clone(reset), maps.Keys(set)), func(name string) bool { return !slices.Contains(rates, name) })
}
