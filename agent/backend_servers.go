package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/health"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/replica"
	"github.com/weirflow/weir/web"
)

var _ web.ServersBackend = (*backend)(nil)

func notLeader() *api.Error { return api.Errorf(api.CodeNoLeader, "this server is not the leader") }

// ClusterHealth reports how many failures the cluster tolerates. Only the leader knows which servers have caught up.
func (b *backend) ClusterHealth(context.Context) (health.Cluster, error) {
	h := b.a.clusterHealth(true)
	if !b.a.Leads() {
		return health.Cluster{}, notLeader()
	}
	return h, nil
}

// MoveLeader transfers the leadership to a server, or to any healthy one if to is empty.
func (b *backend) MoveLeader(ctx context.Context, to api.NodeID) (api.Done, error) {
	all := b.a.serverStates()
	self, _ := findServer(all, b.a.node.ID)
	target, found := findServer(all, to)
	candidates := successors(self, all, self.fitness())
	switch {
	case to != "" && !found:
		return api.Done{}, api.Errorf(api.CodeNotFound, "there is no server %q", to).WithHint("weir node status lists the servers")
	case target.Node.ID == self.Node.ID:
		return api.Done{Message: self.Node.Name + " is already the leader", Index: b.Index()}, nil
	case b.a.mustLead():
		return api.Done{}, api.Errorf(api.CodeConflict, "%s must lead, because the streams are on its disk only", self.Node.Name)
	case found && target.fitness() < fitnessHealthy:
		return api.Done{}, api.Errorf(api.CodeConflict, "%s cannot lead: %s", target.Node.Name, cmp.Or(target.problem(), "it is drained"))
	case found:
		candidates = []gossip.Member{target.Member}
	case len(candidates) == 0:
		return api.Done{}, api.Errorf(api.CodeConflict, "no other server is healthy and undrained").WithHint("weir node status shows their problems")
	}
	leader, err := b.a.transferLeadership(ctx, candidates, requestedBy(ctx))
	if err == nil && found && leader.Node.ID != target.Node.ID {
		err = fmt.Errorf("%s has won the election instead of %s", leader.Node.Name, target.Node.Name)
	}
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		return api.Done{}, refusal
	}
	if err != nil {
		return api.Done{}, api.Errorf(api.CodeTimeout, "%v", err).WithHint("weir node status shows the current leader")
	}
	return api.Done{Message: leader.Node.Name + " is now the leader", Index: b.Index()}, nil
}

// RemoveNode removes an agent permanently. The tombstone in the registry is the commit point: from it, this leader or a
// later one derives the removal from Raft, the repair of the replicas, and the rejection of the agent.
func (b *backend) RemoveNode(ctx context.Context, id api.NodeID, force bool) (api.Done, error) {
	a := b.a
	end, err := a.beginOperation(ctx)
	if err != nil {
		return api.Done{}, err
	}
	defer end()
	r := removal{leader: a.node.ID, protectReplicas: !force && b.view().StreamCatalog().ID != ""}
	if r.protectReplicas {
		r.replicas = a.replicaStatus(true)
	}
	r.servers = a.serverStates()
	r.node = findNode(b.view(), id)
	if s, found := findServer(r.servers, id); found && r.node == nil { // It has never registered.
		r.node = &registry.Node{Info: s.Node, Status: api.NodeLost}
	}
	if r.node == nil {
		return api.Done{}, noNode(id)
	}
	r.ownsShards = slices.ContainsFunc(b.view().Shards(), func(s registry.Shard) bool { return s.Owner == r.node.Info.ID })
	if err := r.check(); err != nil {
		return api.Done{}, err
	}
	result, err := b.commit(ctx, &registry.RemoveNode{Node: r.node.Info.ID})
	if err != nil {
		return api.Done{}, err
	}
	done := api.Done{Message: "removed from the cluster", Index: result.Index}
	if err := a.raft.Remove(ctx, string(r.node.Info.ID)); err != nil {
		done.Message += fmt.Sprintf(", but it counts as a voter until the leader has retried (%v)", err)
	}
	done.Message += "; weir node status shows how many failures the cluster now tolerates"
	return done, nil
}

// removal has the facts that decide whether an agent may be removed.
type removal struct {
	node            *registry.Node
	leader          api.NodeID
	servers         []serverState
	ownsShards      bool
	protectReplicas bool
	replicas        *replica.Status // nil if it is unknown
}

func (r removal) check() error {
	id := r.node.Info.ID
	name := r.node.Info.Name
	switch {
	case id == r.leader:
		return api.Errorf(api.CodeConflict, "%s is the leader", name).WithHint("weir node lead moves the leadership to another server")
	case !r.node.Gone() && r.node.Status != api.NodeDrained:
		return api.Errorf(api.CodeConflict, "%s is up, and is not drained", name).WithHint("stop it, or run weir node drain %s and wait until it is drained", name)
	case !r.node.Gone() && r.ownsShards:
		return api.Errorf(api.CodeConflict, "%s still serves partitions, because no other broker can take them", name).WithHint("start or undrain another broker")
	}
	remaining := slices.DeleteFunc(slices.Clone(r.servers), func(s serverState) bool { return s.Node.ID == id })
	for _, s := range remaining {
		// A server that is down must not prevent the removal, or two dead servers could never be removed.
		if !s.down && s.Level < registry.OperationsLevel {
			return api.Errorf(api.CodeConflict, "removing an agent requires a newer release on the server %s", s.Node.Name).WithHint("finish the rolling upgrade")
		}
	}
	// The leader has a quorum without a server that acknowledges nothing, so removing such a server never costs the quorum.
	target, _ := findServer(r.servers, id)
	if voters, healthy := countVoters(remaining); target.voter && !target.lagging && healthy <= voters/2 {
		return api.Errorf(api.CodeConflict, "without %s, the cluster would lose its quorum: only %d of %d servers would be healthy", name, healthy, voters).
			WithHint("first repair or remove the servers for which weir node status shows a problem")
	}
	if r.protectReplicas {
		return r.checkReplicas()
	}
	return nil
}

func (r removal) checkReplicas() error {
	name := r.node.Info.Name
	if r.replicas == nil {
		return api.Errorf(api.CodeConflict, "the streams are unavailable, and may need the replicas of %s", name).
			WithHint("weir stream status shows why; if the agent's disk is lost for good, use --force")
	}
	for _, n := range r.replicas.Nodes {
		switch {
		case n.ID != string(r.node.Info.ID):
		case n.Irreplaceable > 0:
			return api.Errorf(api.CodeConflict, "%s may have the last replica of %d stream fragments", name, n.Irreplaceable).
				WithHint("start the agents that are down, and wait for the repair; --force accepts the loss of records")
		case n.Replicas > 0 && !r.node.Gone():
			return api.Errorf(api.CodeConflict, "%s still has %d stream replicas", name, n.Replicas).
				WithHint("wait until they have moved, which needs three other agents with replicas; --force leaves the fragments with fewer replicas")
		}
	}
	return nil
}
