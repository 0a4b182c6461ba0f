package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/streamlog"
)

const (
	// steadyAfter is how long a broker must have been ready before its shard returns. A new leader also waits that long for
	// brokers that were gone before its term, because the whole cluster may be starting.
	steadyAfter = 2 * time.Second
	// minAbsence is the shortest time for which a shard waits for its broker, whatever streams.repair_delay is.
	minAbsence = 10 * time.Second
	// avoidFor is how long a shard avoids a broker that could not open it, unless that restarts.
	avoidFor = 2 * time.Minute
	// decideEvery is the resolution of these times.
	decideEvery = 500 * time.Millisecond
	// fragmentStep keeps the table from changing with each fragment.
	fragmentStep = 256
	// shardOpening is the problem of a shard whose owner has reported no failure.
	shardOpening = "its broker is recovering it"
)

// brokerController runs on the Raft leader for one term. It receives the reports of the brokers, commits the decisions of
// [control.ChooseOwners], and publishes the table. A wrong suspicion costs only a pause, because a new owner fences the old one.
type brokerController struct {
	agent *Agent
	// since is the start of the term, and index that of the registry at the time.
	since time.Time
	index uint64
	table currentTable
	wake  chan struct{} // capacity 1
	mu    struct {
		sync.Mutex
		contacts map[api.NodeID]*brokerContact
		// counters has the increases that the brokers have reported.
		counters streamCounters
	}
}

// brokerContact is the leader's soft state about one start of a broker.
type brokerContact struct {
	brokerReport
	at, readySince time.Time
	failedAt       map[streamlog.Shard]time.Time
	// refusal is why the agent cannot be a broker.
	refusal string
}

func newBrokerController(a *Agent) *brokerController {
	c := &brokerController{agent: a, since: time.Now(), index: a.raft.Registry().Index(), wake: make(chan struct{}, 1)}
	c.mu.contacts = map[api.NodeID]*brokerContact{}
	c.table.set(ownerTable{})
	return c
}

// report records a report, and returns the table once that differs from the broker's. After reportEvery it returns nil.
func (c *brokerController) report(ctx context.Context, r brokerReport) (*ownerTable, error) {
	if n := c.agent.raft.Registry().View().Node(r.Node); n == nil || n.Removed {
		return nil, errors.New("the agent is not registered in the cluster")
	}
	if refusal := c.record(r); refusal != "" {
		return nil, errors.New(refusal)
	}
	ctx, cancel := context.WithTimeout(ctx, reportEvery)
	defer cancel()
	return c.table.await(ctx, func(t *ownerTable) bool { return t.Version != "" && t.Version != r.Have }), nil
}

func (c *brokerController) record(r brokerReport) (refusal string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	contact := c.mu.contacts[r.Node]
	switch {
	case contact == nil || contact.Life != r.Life:
		contact = &brokerContact{failedAt: map[streamlog.Shard]time.Time{}, refusal: c.refusalLocked(r)}
		c.mu.contacts[r.Node] = contact
	case r.Sequence <= contact.Sequence:
		return contact.refusal
	default:
		c.mu.counters.add(r.Counters, 1)
		c.mu.counters.add(contact.Counters, -1)
	}
	same := maps.EqualFunc(r.Shards, contact.Shards, func(a, b shardReport) bool { return a.Epoch == b.Epoch && a.Problem == b.Problem })
	if !same || contact.at.IsZero() || r.Stopping != contact.Stopping {
		offer(c.wake, struct{}{})
	}
	contact.brokerReport = r
	contact.at = time.Now()
	for n, shard := range r.Shards {
		if shard.GivenUp {
			contact.failedAt[n] = contact.at
		} else if shard.Epoch != 0 {
			delete(contact.failedAt, n)
		}
	}
	return contact.refusal
}

func (c *brokerController) refusalLocked(r brokerReport) string {
	if r.Storage != c.agent.streams.meta.Storage {
		return "its configuration differs from that of the leader in streams.storage or streams.bucket"
	}
	for _, other := range c.mu.contacts {
		if other.refusal == "" && other.Name != r.Name && brokerID(other.Name) == brokerID(r.Name) {
			return fmt.Sprintf("its name gives the same broker id as that of %s; rename the agent", other.Name)
		}
	}
	// Servers and established brokers may differ, so that a rolling restart can change the listeners.
	v := c.agent.raft.Registry().View()
	established := slices.ContainsFunc(v.Shards(), func(s registry.Shard) bool { return s.Home == r.Name || s.Owner == r.Node })
	if n := v.Node(r.Node); established || n != nil && n.Info.Server {
		return ""
	}
	return loginMismatch(c.agent.streams.logins, r.Logins)
}

func (c *brokerController) run(ctx context.Context) {
	r := c.agent.raft.Registry()
	for ctx.Err() == nil {
		changed := r.Watch(r.Index())
		var due <-chan time.Time
		if spread, _ := r.Spread(); spread {
			c.decide(ctx, r.View())
			due = time.After(decideEvery)
		} else {
			c.publish(ownerTable{})
		}
		select {
		case <-changed:
		case <-due:
		case <-c.wake:
		case <-ctx.Done():
		}
	}
}

func (c *brokerController) decide(ctx context.Context, v *registry.View) {
	a := c.agent
	brokers := c.brokers(v)
	for _, b := range brokers {
		if b.State == control.BrokerUnknown && b.ID != a.node.ID {
			a.leader.Lost(b.ID) // The previous leader never had a connection that could end, and would keep its shard for a lease.
		}
	}
	// A leader that would not find the streams must not take them from those who do.
	self, _ := a.member(string(a.node.ID))
	if minorityKeys(self, a.raft.Servers(), a.members()) == "" {
		for _, change := range control.ChooseOwners(brokers, v.Shards(), a.streams.localLog(streamlog.Root) != nil) {
			if _, err := a.raft.Apply(ctx, change, ""); err != nil {
				a.log.Debug("a shard was not assigned", "shard", change.Shard, "err", err)
				break
			}
			a.log.Info("assigned a shard of the streams", "shard", change.Shard, "to", change.Owner, "why", change.Reason)
		}
	}
	c.publish(c.makeTable(a.raft.Registry().View(), brokers))
}

// brokers returns the agents that have reported, or that a shard names.
func (c *brokerController) brokers(v *registry.View) (all []control.Broker) {
	named := map[string]bool{}
	for _, s := range v.Shards() {
		named[s.Home] = true
		named[string(s.Owner)] = true
	}
	unwritable := c.agent.unwritable()
	c.mu.Lock()
	defer c.mu.Unlock()
	current := map[api.NodeID]bool{}
	for _, n := range currentNodes(v) {
		current[n.Info.ID] = true
		contact := c.mu.contacts[n.Info.ID]
		if contact == nil && !named[n.Info.Name] && !named[string(n.Info.ID)] {
			continue
		}
		contact = cmp.Or(contact, &brokerContact{at: c.since})
		if contact.refusal != "" || time.Since(contact.at) > max(time.Duration(c.agent.streams.config.RepairDelay), minAbsence) {
			continue
		}
		b := control.Broker{ID: n.Info.ID, Name: n.Info.Name, Drained: n.Drain || n.Status == api.NodeDraining || n.Status == api.NodeDrained}
		b.State = c.stateLocked(n, contact, b.Drained || unwritable[b.ID])
		for shard, at := range contact.failedAt {
			if time.Since(at) < avoidFor {
				b.Failed = append(b.Failed, int(shard))
			}
		}
		all = append(all, b)
	}
	maps.DeleteFunc(c.mu.contacts, func(id api.NodeID, contact *brokerContact) bool {
		return !current[id] && time.Since(contact.at) > minAbsence
	})
	return all
}

func (c *brokerController) stateLocked(n *registry.Node, contact *brokerContact, unfit bool) control.BrokerState {
	readySince := cmp.Or(contact.readySince, time.Now())
	contact.readySince = time.Time{}
	switch {
	case n.Gone() && n.Index <= c.index && time.Since(c.since) < steadyAfter:
		return control.BrokerUnknown
	case n.Gone() || time.Since(contact.at) > c.agent.leader.lease+3*reportEvery || c.isSilentPredecessor(n, contact):
		return control.BrokerDown
	case contact.Life != n.Life:
		return control.BrokerUnknown
	case contact.Stopping:
		return control.BrokerStopping
	case unfit:
		return control.BrokerUnfit
	}
	contact.readySince = readySince
	if time.Since(readySince) < steadyAfter {
		return control.BrokerStarting
	}
	return control.BrokerSteady
}

// isSilentPredecessor reports whether an agent was the previous leader, and is late with its first report. Its partitions have
// already waited for the election, and would otherwise wait for a whole lease too.
func (c *brokerController) isSilentPredecessor(n *registry.Node, contact *brokerContact) bool {
	previous := c.agent.streams.followed.Load()
	return previous != nil && *previous == n.Info.ID && contact.Sequence == 0 && time.Since(c.since) > reportEvery
}

func (c *brokerController) makeTable(v *registry.View, brokers []control.Broker) (t ownerTable) {
	a := c.agent
	shards := v.Shards()
	if len(shards) == 0 {
		return t
	}
	members := map[api.NodeID]gossip.Member{}
	for _, m := range a.members() {
		members[m.Node.ID] = m
	}
	t.Fragments = v.CountFragments() / fragmentStep * fragmentStep
	t.Disks = a.streams.replicaNodes()
	t.Shards = []shardEntry{{Owner: a.node.ID, Role: control.ShardVisiting}}
	t.Brokers = make([]brokerEntry, len(brokers))
	entries := map[api.NodeID]*brokerEntry{}
	for i, b := range brokers {
		info := describeBroker(cmp.Or(v.Node(b.ID), new(registry.Node)).Info)
		info.Draining = b.Drained
		info.Down = b.State == control.BrokerDown
		if b.ID == a.node.ID {
			info.Shards = []streamlog.Shard{streamlog.Root}
		}
		t.Brokers[i] = brokerEntry{info, b.State}
		entries[b.ID] = &t.Brokers[i]
	}
	for i, role := range control.ShardRoles(brokers, shards) {
		s := shards[i]
		entry := shardEntry{Owner: s.Owner, Address: peerAddress(members[s.Owner]), Epoch: s.Epoch, Role: role, Problem: "no broker can take it"}
		owner := entries[s.Owner]
		if owner != nil && !owner.Down {
			entry.Problem = c.problemOf(s)
			owner.Shards = append(owner.Shards, streamlog.Shard(s.Number))
			if role == control.ShardHome {
				owner.Home = streamlog.Shard(s.Number)
				t.Shards[0].Role = control.ShardOrphan
			}
		}
		t.Shards = append(t.Shards, entry)
	}
	return t
}

// reportOf returns the latest report of an owner about a shard, or the zero value.
func (c *brokerController) reportOf(owner api.NodeID, shard int) shardReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	if contact := c.mu.contacts[owner]; contact != nil {
		return contact.Shards[streamlog.Shard(shard)]
	}
	return shardReport{}
}

func (c *brokerController) problemOf(s registry.Shard) string {
	r := c.reportOf(s.Owner, s.Number)
	if r.Epoch == s.Epoch && s.Epoch != 0 {
		return ""
	}
	return cmp.Or(r.Problem, shardOpening)
}

func (c *brokerController) publish(t ownerTable) {
	old := c.table.Load()
	t.Version = old.Version
	t.replaced = old.replaced
	if old.Version == "" || !reflect.DeepEqual(old, &t) {
		t.Version = randomText()
		c.table.set(t)
	}
}
