package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/bucketstore"
	"github.com/weirflow/weir/streamlog/replica"
)

// uncleanDelay gives the agents time to start before an unclean recovery gives up on their replicas.
const uncleanDelay = 30 * time.Second

// leadStreams serves replicated or bucket streams while this server is the Raft leader, and retries after failures.
//
// Each attempt claims a new epoch of the store, which fences all earlier ones: a deposed leader that is still running
// can acknowledge no more writes. The log is recovered before clients are served, so every acknowledged record survives
// a takeover. The exception is streams.unclean_recovery, which applies after attempts have failed for uncleanDelay.
func (a *Agent) leadStreams(ctx context.Context) {
	s := a.streams
	if s == nil || s.router == nil {
		if a.raft.Registry().View().StreamCatalog().ID != "" {
			a.log.Error("the streams are unavailable while this server leads: set listen.kafka and streams.storage: replicated, and restart it")
		}
		return
	}
	defer s.problem.Store(nil)
	for failingSince := time.Now(); ; {
		served, err := s.leadEpoch(ctx, s.config.UncleanRecovery && time.Since(failingSince) > uncleanDelay)
		if ctx.Err() != nil {
			return
		}
		if served {
			failingSince = time.Now()
		}
		if before := s.problem.Swap(new(err.Error())); before == nil || *before != err.Error() {
			a.log.Warn("the streams are unavailable; retrying", "err", err)
		}
		// The delay grows with the length of the outage, not with the number of attempts, so a short outage ends promptly.
		if retry.Sleep(ctx, min(100*time.Millisecond+time.Since(failingSince)/4, 5*time.Second)) != nil {
			return
		}
	}
}

// leadEpoch opens the log, and serves it until ctx ends or the store is fenced. Its error is never nil.
func (s *streams) leadEpoch(ctx context.Context, unclean bool) (served bool, err error) {
	ctx, resign := context.WithCancelCause(ctx)
	var replicas *replica.Store
	defer func() {
		resign(nil)
		if replicas != nil {
			replicas.Wait()
		}
		err = errors.Join(err, bucketstore.ClearCache(s.cache))
	}()
	o := s.options
	if s.config.Storage == config.StorageBucket {
		o.CommitInterval = bucketstore.CommitInterval
		o.ExtentEntries = bucketstore.ExtentEntries
		o.LocalBytes = 0
		o.Store, err = bucketstore.Open(ctx, resign, s.bucket.journal(), s.cache)
	} else {
		replicas, err = s.openReplicas(ctx, resign, unclean)
		o.Store = replicas
	}
	if err == nil {
		err = s.prepareStore(ctx, o)
	}
	if err != nil {
		return false, err
	}
	o.Dir = s.cache.Path
	open, err := s.openLog(ctx, o, replicas)
	if err != nil {
		return false, err
	}
	s.agent.log.Info("serving the streams", "storage", s.config.Storage, "streams", len(open.Log.Streams()))
	s.problem.Store(nil)
	s.router.Lead(ctx, open.server)
	s.open.Store(nil)
	return true, errors.Join(context.Cause(ctx), open.close())
}

func (s *streams) openReplicas(ctx context.Context, resign context.CancelCauseFunc, unclean bool) (*replica.Store, error) {
	a := s.agent
	if a.raft.Registry().View().StreamCatalog().ID == "" { // a server of an older release cannot apply the commands
		if _, err := s.configuredServers(); err != nil {
			return nil, err
		}
	}
	return replica.Open(ctx, resign, replica.Options{
		Self: string(a.node.ID), Disk: s.disk, Catalog: streamCatalog{a.raft}, Nodes: s.replicaNodes, Dial: a.dialer(certs.Server, certs.Agent),
		MinFree: int64(s.config.MinFree), RepairDelay: time.Duration(s.config.RepairDelay), UncleanRecovery: unclean, Log: a.log,
	})
}

func (s *streams) replicaNodes() (nodes []replica.Node) {
	v := s.agent.raft.Registry().View()
	for _, m := range s.agent.members() {
		if m.Streams.Replica == "" {
			continue
		}
		n := replica.Node{ID: string(m.Node.ID), Name: m.Node.Name, Zone: m.Node.Zone, Address: m.Streams.Replica, Down: m.Status != gossip.Alive}
		if known := v.Node(m.Node.ID); known != nil {
			n.Draining = known.Drain || known.Status == api.NodeDraining || known.Status == api.NodeDrained
		}
		nodes = append(nodes, n)
	}
	return withRetiredReplicaNodes(nodes, v)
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

// prepareStore fills an empty store with the local streams of a server, if one has any.
func (s *streams) prepareStore(ctx context.Context, o streamlog.Options) error {
	a := s.agent
	if exists, err := streamlog.Exists(o.Store); exists || err != nil {
		return err
	}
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
	if err := streamlog.Import(o); err != nil {
		return fmt.Errorf("importing the local streams: %w", err)
	}
	moved := o.Dir + ".imported-" + time.Now().UTC().Format("20060102T150405")
	a.log.Info("imported the local streams; their directory can be deleted", "dir", moved)
	return os.Rename(o.Dir, moved)
}
