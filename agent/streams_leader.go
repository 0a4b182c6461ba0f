package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/replica"
)

// uncleanDelay gives the agents time to start before an unclean recovery gives up on their replicas.
const uncleanDelay = 30 * time.Second

// leadStreams serves the root of replicated or bucket streams, and assigns the other shards, while this server is the Raft leader.
func (a *Agent) leadStreams(ctx context.Context) {
	s := a.streams
	if s == nil || s.isLocal() {
		if a.raft.Registry().View().StreamCatalog().ID != "" {
			a.log.Error("the streams are unavailable while this server leads: set listen.kafka and streams.storage: replicated, and restart it")
		}
		return
	}
	defer s.problem.Store(nil)
	controller := newBrokerController(a)
	s.controller.Store(controller)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		controller.run(ctx)
		s.controller.Store(nil)
		s.reportSoon()
	})
	s.keepServing(ctx, streamlog.Root)
}

// openReplicas opens those of the root if catalog is nil.
func (s *streams) openReplicas(ctx context.Context, resign context.CancelCauseFunc, catalog *shardCatalog, unclean bool) (*replica.Store, error) {
	a := s.agent
	o := replica.Options{
		Self: string(a.node.ID), Disk: s.disk, Catalog: streamCatalog{a.raft}, Nodes: s.replicaNodes, Dial: a.dialer(certs.Server, certs.Agent),
		MinFree: int64(s.config.MinFree), RepairDelay: time.Duration(s.config.RepairDelay), UncleanRecovery: unclean, Log: a.log,
		AllFragments: func() int { return s.table.Load().Fragments },
	}
	if catalog != nil {
		o.Shard = catalog.shard
		o.Catalog = catalog
		o.Log = a.log.With("shard", catalog.shard)
	} else if a.raft.Registry().View().StreamCatalog().ID == "" { // a server of an older release cannot apply the commands
		if _, err := s.configuredServers(); err != nil {
			return nil, err
		}
	}
	return replica.Open(ctx, resign, o)
}

// replicaNodes returns the agents that store replicas. All brokers use the leader's list, so that they agree on the placement.
func (s *streams) replicaNodes() (nodes []replica.Node) {
	if t := s.table.Load(); s.agent.raft == nil || s.controller.Load() == nil && t.Disks != nil {
		return withUnlistedDisks(t.Disks, s.agent.members())
	}
	v := s.agent.raft.Registry().View()
	owners := map[api.NodeID]bool{s.agent.node.ID: true}
	for _, shard := range v.Shards() {
		owners[shard.Owner] = true
	}
	for _, m := range s.agent.members() {
		if m.Streams.Replica == "" {
			continue
		}
		n := diskOf(m)
		n.Writes = owners[m.Node.ID]
		if known := v.Node(m.Node.ID); known != nil {
			n.Draining = known.Drain || known.Status == api.NodeDraining || known.Status == api.NodeDrained
		}
		nodes = append(nodes, n)
	}
	nodes = withRetiredReplicaNodes(nodes, v)
	slices.SortFunc(nodes, func(a, b replica.Node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

func diskOf(m gossip.Member) replica.Node {
	return replica.Node{ID: string(m.Node.ID), Name: m.Node.Name, Zone: m.Node.Zone, Address: m.Streams.Replica, Down: m.Status != gossip.Alive}
}

// withUnlistedDisks adds the live members of which a leader that has just started may not have heard yet.
func withUnlistedDisks(disks []replica.Node, members []gossip.Member) []replica.Node {
	listed := map[string]bool{}
	for _, disk := range disks {
		listed[disk.ID] = true
	}
	disks = slices.Clone(disks)
	for _, m := range members {
		if m.Streams.Replica != "" && m.Status == gossip.Alive && !listed[string(m.Node.ID)] {
			disks = append(disks, diskOf(m))
		}
	}
	return disks
}

// misconfigured returns the live servers that would not find the streams if they became the leader.
func (s *streams) misconfigured() (names []string) {
	for _, m := range s.agent.members() {
		if m.Node.Server && m.Status == gossip.Alive && m.Streams.Storage != s.meta.Storage {
			names = append(names, m.Node.Name)
		}
	}
	return names
}

// configuredServers returns all servers, or an error unless they are all up and use the same storage as this one.
func (s *streams) configuredServers() (servers []gossip.Member, err error) {
	for _, server := range s.agent.raft.Servers() {
		m, ok := s.agent.member(server.ID)
		if !ok || m.Status != gossip.Alive || m.Streams.Storage != s.meta.Storage {
			return nil, fmt.Errorf("the leader %s has found no streams; if there should be some, correct its streams.storage and streams.bucket. "+
				"It creates new storage only when all servers are up and agree on those keys, and %s is down or differs", s.agent.node.Name, cmp.Or(m.Node.Name, server.ID))
		}
		servers = append(servers, m)
	}
	return servers, nil
}

// prepareStore reports whether the root's store was empty.
func (s *streams) prepareStore(ctx context.Context, o streamlog.Options) (created bool, err error) {
	if exists, err := streamlog.Exists(o.Store); exists || err != nil {
		return false, err
	}
	if spread, shards := s.agent.raft.Registry().Spread(); spread && shards > 0 {
		return false, errors.New("the cluster has streams, but their storage is empty; correct streams.storage and streams.bucket, or restore a backup to a new cluster")
	}
	if err := s.importLocal(ctx, o); err != nil {
		return false, err
	}
	return true, s.spreadNewStorage(ctx)
}

// importLocal fills an empty store with the local streams of a server, if one has any.
func (s *streams) importLocal(ctx context.Context, o streamlog.Options) error {
	a := s.agent
	o.Dir = s.options.Dir
	servers, err := s.configuredServers()
	servers = slices.DeleteFunc(servers, func(m gossip.Member) bool { return !m.Streams.Import })
	switch {
	case len(servers) == 0:
		return err
	case len(servers) > 1:
		return fmt.Errorf("both %s and %s have a directory %q to import; move one away, and restart its server", servers[0].Node.Name, servers[1].Node.Name, localStreamsDir)
	case servers[0].Node.ID != a.node.ID:
		return errors.Join(fmt.Errorf("%s must become the leader to import its streams", servers[0].Node.Name), a.raft.TransferTo(ctx, string(servers[0].Node.ID)))
	}
	a.log.Info("importing the local streams", "dir", o.Dir)
	if err := s.importShards(ctx); err != nil {
		return fmt.Errorf("importing the local streams: %w", err)
	}
	if err := streamlog.Import(o); err != nil {
		return fmt.Errorf("importing the local streams: %w", err)
	}
	moved := o.Dir + ".imported-" + time.Now().UTC().Format("20060102T150405")
	a.log.Info("imported the local streams; their directory can be deleted", "dir", moved)
	return os.Rename(o.Dir, moved)
}
