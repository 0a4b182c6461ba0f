package agent

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/balance"
	"github.com/weirflow/weir/streamlog/replica"
	"github.com/weirflow/weir/streamlog/service"
)

// ownerTable is what the leader tells every broker. A broker keeps it during an election. It may be outdated, which is safe,
// because Raft decides who may open a shard. It is immutable.
type ownerTable struct {
	// Version is random, and changes with the contents.
	Version string `json:"version"`
	// Shards is indexed by their numbers. It is empty while there is only the root.
	Shards  []shardEntry  `json:"shards,omitempty"`
	Brokers []brokerEntry `json:"brokers,omitempty"`
	// Disks has the agents that store replicas.
	Disks []replica.Node `json:"disks,omitempty"`
	// Fragments is about the number of fragments of all shards.
	Fragments int `json:"fragments,omitempty"`

	// replaced is closed when there is a newer table.
	replaced chan struct{}
}

type shardEntry struct {
	Owner api.NodeID `json:"owner"`
	// Address is that of the owner's port for brokers.
	Address string            `json:"address"`
	Epoch   uint64            `json:"epoch"`
	Role    control.ShardRole `json:"role"`
	// Problem is empty if the owner serves the shard.
	Problem string `json:"problem,omitempty"`
}

type brokerEntry struct {
	service.BrokerInfo
	State control.BrokerState `json:"state"`
}

// currentTable holds the latest table.
type currentTable struct{ atomic.Pointer[ownerTable] }

func (c *currentTable) set(t ownerTable) {
	t.replaced = make(chan struct{})
	if old := c.Swap(&t); old != nil {
		close(old.replaced)
	}
}

// await returns the first table that meets a condition, or nil if ctx ends.
func (c *currentTable) await(ctx context.Context, met func(*ownerTable) bool) *ownerTable {
	for {
		t := c.Load()
		if met(t) {
			return t
		}
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return nil
		}
	}
}

// shard returns the zero value for an unknown shard.
func (t *ownerTable) shard(n streamlog.Shard) shardEntry {
	if int(n) < len(t.Shards) {
		return t.Shards[n]
	}
	return shardEntry{}
}

// ownedBy returns the shards of an agent, without the root.
func (t *ownerTable) ownedBy(id api.NodeID) (shards []streamlog.Shard) {
	for n, entry := range t.Shards {
		if n > 0 && entry.Owner == id {
			shards = append(shards, streamlog.Shard(n))
		}
	}
	return shards
}

// problem says why some shard is not served, or is "".
func (t *ownerTable) problem() string {
	for n, entry := range t.Shards {
		if entry.Problem != "" {
			return fmt.Sprintf("shard %d is unavailable: %s", n, entry.Problem)
		}
	}
	return ""
}

// takesPartitions implements the field Eligible of streamlog.Options. The root takes them only if no other shard does.
func (s *streams) takesPartitions(n streamlog.Shard) bool {
	role := s.table.Load().shard(n).Role
	return role == control.ShardHome || n == streamlog.Root && role != control.ShardOrphan
}

func (s *streams) balancerRole(n streamlog.Shard) balance.Role {
	switch entry := s.table.Load().shard(n); {
	case entry.Problem != "":
	case entry.Role == control.ShardHome:
		return balance.Home
	case entry.Role == control.ShardOrphan:
		return balance.Orphan
	}
	return balance.Visiting
}

// homeOf returns the shard that takes the partitions that a user assigns to a broker.
func (s *streams) homeOf(broker int32) (streamlog.Shard, bool) {
	for _, b := range s.table.Load().Brokers {
		if b.ID == broker {
			return b.Home, b.Home != streamlog.Root || s.isLocal()
		}
	}
	return streamlog.Root, false
}

// brokerInfos returns nil while there is only the root.
func (s *streams) brokerInfos() (all []service.BrokerInfo) {
	for _, b := range s.table.Load().Brokers {
		all = append(all, b.BrokerInfo)
	}
	return all
}

func describeBroker(n api.Node) service.BrokerInfo {
	return service.BrokerInfo{Name: n.Name, Agent: string(n.ID), URL: n.HTTP, Zone: n.Zone, ID: brokerID(n.Name)}
}

// locate returns the address of a shard's owner, or "".
func (s *streams) locate(n streamlog.Shard) string {
	if n != streamlog.Root {
		return s.table.Load().shard(n).Address
	}
	if route := s.leader.Load(); route != nil {
		return route.address
	}
	return ""
}

// peerAddress returns "" unless the member is a broker of a release that can spread streams.
func peerAddress(m gossip.Member) string {
	host, _, err := net.SplitHostPort(m.Node.RPC)
	if err != nil || m.Streams.PeerPort == 0 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(m.Streams.PeerPort))
}
