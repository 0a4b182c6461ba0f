package control

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// BrokerState orders brokers by how well they would serve a shard.
type BrokerState int

// The states of brokers.
const (
	// BrokerDown is lost or has left. It is expected back.
	BrokerDown BrokerState = iota
	// BrokerStopping is about to leave.
	BrokerStopping
	// BrokerUnfit is drained, or cannot write. It serves shards only if no other broker can.
	BrokerUnfit
	// BrokerUnknown has not reported to a new leader yet. It neither gains nor loses a shard.
	BrokerUnknown
	// BrokerStarting has just become ready. Its shard returns only once it is steady, so that a broker that keeps crashing does
	// not keep interrupting its partitions.
	BrokerStarting
	BrokerSteady
)

// Broker is an agent that serves Kafka clients. One that is not expected back is not listed.
type Broker struct {
	ID    api.NodeID
	Name  string
	State BrokerState
	// Drained means that the broker gives up its home shard.
	Drained bool
	// Failed lists the shards that it has recently been unable to open.
	Failed []int
}

// ShardRole tells the balancer how to treat a shard.
type ShardRole string

// The roles of shards.
const (
	// ShardHome is on its own broker, and takes partitions.
	ShardHome ShardRole = "home"
	// ShardVisiting keeps its partitions until its broker is back.
	ShardVisiting ShardRole = "visiting"
	// ShardOrphan has no broker of its own. Its partitions move to other shards, and it waits for the next new broker.
	ShardOrphan ShardRole = "orphan"
)

// ShardRoles returns the role of each shard.
func ShardRoles(brokers []Broker, shards []registry.Shard) []ShardRole {
	c := newOwnerChoice(brokers, shards)
	roles := make([]ShardRole, len(shards))
	for i, s := range shards {
		switch home := c.byName[s.Home]; {
		case home == nil || home.Drained:
			roles[i] = ShardOrphan
		case home.ID == s.Owner && home.State >= BrokerUnfit:
			roles[i] = ShardHome
		default:
			roles[i] = ShardVisiting
		}
	}
	return roles
}

// ChooseOwners returns the changes that give each broker a home shard, and each shard a live owner. It creates shards only if
// grow is set. Once its changes are applied, it returns no more.
//
// The leader has a home shard like any other broker, and keeps the root free of partitions. If the root were its home instead,
// each election would leave one broker with two shares and one with none. So the choice does not depend on who leads. A
// single broker needs no shard besides the root.
func ChooseOwners(brokers []Broker, shards []registry.Shard, grow bool) (changes []*registry.AssignShard) {
	c := newOwnerChoice(brokers, slices.Clone(shards))
	c.chooseHomes(grow)
	for i, s := range c.shards {
		owner, reason := c.chooseOwner(s)
		if owner == "" || i < len(shards) && owner == s.Owner && s.Home == shards[i].Home {
			continue
		}
		c.owned[s.Owner]--
		c.owned[owner]++
		changes = append(changes, &registry.AssignShard{Shard: s.Number, Owner: owner, Home: s.Home, Reason: reason})
	}
	return changes
}

type ownerChoice struct {
	brokers []Broker
	shards  []registry.Shard
	byID    map[api.NodeID]*Broker
	byName  map[string]*Broker
	owned   map[api.NodeID]int
}

func newOwnerChoice(brokers []Broker, shards []registry.Shard) *ownerChoice {
	c := &ownerChoice{brokers, shards, map[api.NodeID]*Broker{}, map[string]*Broker{}, map[api.NodeID]int{}}
	for i, b := range brokers {
		c.byID[b.ID] = &brokers[i]
		c.byName[b.Name] = &brokers[i]
	}
	for _, s := range shards {
		c.owned[s.Owner]++
	}
	return c
}

// chooseHomes gives each ready broker without a home an orphan, or else a new shard.
func (c *ownerChoice) chooseHomes(grow bool) {
	housed := map[string]bool{}
	var orphans []int
	for i, s := range c.shards {
		housed[s.Home] = true
		if home := c.byName[s.Home]; home == nil || home.Drained {
			orphans = append(orphans, i)
		}
	}
	homeless := slices.DeleteFunc(slices.Clone(c.brokers), func(b Broker) bool { return b.State < BrokerStarting || b.Drained || housed[b.Name] })
	grow = grow && len(c.shards)+len(homeless) > 1
	for _, b := range homeless {
		if len(orphans) > 0 {
			c.shards[orphans[0]].Home = b.Name
			orphans = orphans[1:]
		} else if grow && len(c.shards) < registry.MaxShards {
			c.shards = append(c.shards, registry.Shard{Number: len(c.shards) + 1, Home: b.Name})
		}
	}
}

// stateFor returns the state of a broker, which may be nil, as far as one shard is concerned.
func (b *Broker) stateFor(s registry.Shard) BrokerState {
	switch {
	case b == nil:
		return BrokerDown
	case b.State != BrokerUnknown && slices.Contains(b.Failed, s.Number):
		return min(b.State, BrokerUnfit)
	}
	return b.State
}

func (c *ownerChoice) chooseOwner(s registry.Shard) (owner api.NodeID, reason string) {
	current := c.byID[s.Owner].stateFor(s)
	home := c.byName[s.Home]
	if state := home.stateFor(s); state == BrokerSteady || state == BrokerStarting && current < BrokerUnknown {
		return home.ID, "it is the shard's home"
	}
	if current >= BrokerUnknown {
		return s.Owner, ""
	}
	var best *Broker
	for i := range c.brokers {
		b := &c.brokers[i]
		state := b.stateFor(s)
		if state <= max(current, BrokerStopping) || state == BrokerUnknown {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(best.stateFor(s), state), cmp.Compare(c.owned[b.ID], c.owned[best.ID])) < 0 {
			best = b
		}
	}
	if best == nil {
		return s.Owner, ""
	}
	return best.ID, map[BrokerState]string{
		BrokerDown: "its broker is down", BrokerStopping: "its broker is stopping", BrokerUnfit: "its broker is drained, or cannot serve it",
	}[current]
}

// handingOver returns the owners of shards, unless none of them could take over from one that drains.
func handingOver(v *registry.View) map[api.NodeID]bool {
	owners := map[api.NodeID]bool{}
	for _, s := range v.Shards() {
		owners[s.Owner] = true
	}
	for id := range owners {
		if n := v.Node(id); n != nil && n.Usable() {
			return owners
		}
	}
	return nil
}
