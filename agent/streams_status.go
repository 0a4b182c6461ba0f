package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api/health"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/replica"
)

// surveyMethod asks a shard to survey its replicas. The answer is a [replica.Status] in JSON.
const surveyMethod streamlog.Method[struct{}, []byte] = "survey-replicas"

const (
	// surveyTimeout exceeds the five seconds for which a healthy shard waits for a silent disk.
	surveyTimeout = 6 * time.Second
	maxSurveys    = 64
)

func handleSurveys(log *streamlog.Log, replicas *replica.Store) {
	if replicas == nil {
		return
	}
	surveyMethod.Handle(log, func(context.Context, struct{}) ([]byte, error) {
		status, err := replicas.Status()
		if err != nil {
			return nil, err
		}
		return json.Marshal(status)
	})
}

// surveyReplicas surveys the replicas of all shards. The status is complete if all have answered.
func (s *streams) surveyReplicas(root *openStreams) (_ replica.Status, complete bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
	defer cancel()
	_, shards := s.agent.raft.Registry().Spread()
	others := make([]replica.Status, shards)
	var group errgroup.Group
	group.SetLimit(maxSurveys)
	for i := range others {
		group.Go(func() error {
			data, err := surveyMethod.Call(ctx, root.Log, streamlog.Shard(i+1), struct{}{})
			if err == nil {
				return json.Unmarshal(data, &others[i])
			}
			// Nobody repairs the fragments of such a shard, so they must not pass for healthy.
			others[i].Fragments = len(s.agent.raft.Registry().View().FragmentsOf(i + 1))
			others[i].UnderReplicated = others[i].Fragments
			return err
		})
	}
	status, err := root.Replicas.Status()
	complete = group.Wait() == nil && err == nil
	return replica.MergeStatus(status, others...), complete, err
}

// recentReplicas returns nil without replicas, and before the first periodic survey.
func (o *openStreams) recentReplicas() *replica.Status {
	if o.Replicas == nil {
		return nil
	}
	return o.Replicas.RecentStatus()
}

// recentReplicas merges the latest periodic surveys. It returns nil if the root has none.
func (s *streams) recentReplicas(root *openStreams) *replica.Status {
	status := root.recentReplicas()
	if status == nil {
		return nil
	}
	var others []replica.Status
	for _, r := range s.shardReports() {
		if r.Replicas != nil {
			others = append(others, *r.Replicas)
		}
	}
	return new(replica.MergeStatus(*status, others...))
}

// shardReports returns what the leader knows of the shards besides the root.
func (s *streams) shardReports() (all []shardReport) {
	if s.isLocal() && s.router != nil {
		return slices.Collect(maps.Values(s.makeReport().Shards))
	}
	if c := s.controller.Load(); c != nil {
		for n, entry := range c.table.Load().Shards {
			if n > 0 {
				all = append(all, c.reportOf(entry.Owner, n))
			}
		}
	}
	return all
}

// addBrokerHealth adds the brokers and their shards.
func (s *streams) addBrokerHealth(h *health.Cluster) {
	if s == nil {
		return
	}
	c := s.controller.Load()
	if c == nil {
		return
	}
	t := c.table.Load()
	h.StreamProblem = cmp.Or(t.problem(), s.unreachableShard())
	if h.StreamProblem != "" {
		h.Tolerance = 0
	}
	for _, m := range s.agent.members() {
		problem := c.problemOfMember(m)
		if m.Status != gossip.Alive || m.Streams.PeerPort == 0 && problem == "" {
			continue
		}
		i := slices.IndexFunc(h.Nodes, func(n health.Node) bool { return n.ID == m.Node.ID })
		if i < 0 && m.Node.Server {
			continue // It has not joined Raft yet.
		} else if i < 0 {
			i = len(h.Nodes)
			h.Nodes = append(h.Nodes, health.Node{ID: m.Node.ID, Name: m.Node.Name, Role: health.Worker})
		}
		node := &h.Nodes[i]
		node.Problem = cmp.Or(node.Problem, problem)
		for n, entry := range t.Shards {
			if entry.Owner == node.ID {
				node.Shards = append(node.Shards, n)
			}
		}
	}
}

// unreachableShard describes a shard that does not take the orders of the root, or is "".
func (s *streams) unreachableShard() string {
	if root := s.open.Load(); root != nil {
		for _, shard := range root.Log.Shards()[1:] {
			if !shard.Available {
				return fmt.Sprintf("shard %d has not caught up with the leader; check that streams.replica_port of its broker can be reached", shard.Shard)
			}
		}
	}
	return ""
}

// problemOfMember says why a live agent does not do its part for streams that are spread, or is "".
func (c *brokerController) problemOfMember(m gossip.Member) string {
	switch spread, _ := c.agent.raft.Registry().Spread(); {
	case !spread || m.Streams.Replica == "" && m.Streams.Kafka == "":
		return ""
	case m.Streams.Format < streamlog.ShardFormat:
		return "its release does not support streams that are spread; upgrade it"
	case m.Streams.Kafka == "":
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	contact := cmp.Or(c.mu.contacts[m.Node.ID], &brokerContact{at: c.since})
	if min(time.Since(contact.at), time.Since(m.Since)) > minAbsence {
		return "it does not report as a broker; check that it can reach the leader's streams.replica_port"
	}
	if contact.Sequence == 0 {
		return "" // Its first report is due.
	}
	return cmp.Or(contact.refusal, loginMismatch(c.agent.streams.logins, contact.Logins))
}

// refusedBrokers implements the field Refused of service.Service.
func (s *streams) refusedBrokers() (all []apistreams.Broker) {
	c := s.controller.Load()
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, contact := range c.mu.contacts {
		if contact.refusal != "" && time.Since(contact.at) < minAbsence {
			all = append(all, apistreams.Broker{Name: contact.Name, ID: brokerID(contact.Name), Shards: []int32{}, Problem: "refused: " + contact.refusal})
		}
	}
	return all
}
