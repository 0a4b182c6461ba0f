package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/balance"
)

// shardsTimeout bounds the wait for the first shards, without which the first streams would start in the root.
const shardsTimeout = 5 * time.Second

// spread implements weir stream spread.
func (s *streams) spread(ctx context.Context) (message string, err error) {
	a := s.agent
	if s.isLocal() {
		return "", api.Errorf(api.CodeConflict, "the streams are on the disk of one server").WithHint("set streams.storage to replicated or bucket first")
	}
	if spread, _ := a.raft.Registry().Spread(); spread {
		return "the streams are already spread", nil
	}
	if err := s.checkReleases(); err != nil {
		return "", err
	}
	if _, err := (&backend{a}).commit(ctx, &registry.SpreadStreams{}); err != nil {
		return "", err
	}
	if root := s.localLog(streamlog.Root); root != nil {
		s.awaitShards(ctx, root)
	}
	return "the streams are spread, and their partitions are moving to all brokers; weir stream status shows the progress", nil
}

// checkReleases returns an error if an agent may not know shards.
func (s *streams) checkReleases() error {
	a := s.agent
	v := a.raft.Registry().View()
	retired := v.Retired()
	members := a.members()
	older := serversBelow(registry.ShardLevel, a.raft.Servers(), members)
	for _, m := range members {
		if m.Streams.Format < streamlog.ShardFormat && m.Status != gossip.Left && !retired[m.Node.ID] {
			older = append(older, m.Node.Name)
		}
	}
	if len(older) == 0 {
		return nil
	}
	slices.Sort(older)
	return api.Errorf(api.CodeConflict, "spreading the streams requires a newer release on every agent, and these are older or unreachable: %s",
		strings.Join(slices.Compact(older), ", ")).WithHint("finish the rolling upgrade, or remove them with weir node remove")
}

// spreadNewStorage applies streams.spread.
func (s *streams) spreadNewStorage(ctx context.Context) error {
	if !s.config.Spread {
		return nil
	}
	if err := s.checkReleases(); err != nil {
		s.agent.log.Warn("the leader serves all partitions until weir stream spread", "why", err)
		return nil
	}
	_, err := s.agent.raft.Apply(ctx, &registry.SpreadStreams{}, "")
	return err
}

// prepareRoot runs before the root serves clients. The root may have shards that Raft lacks: after a restore, and if a new
// cluster uses the bucket of an earlier one.
func (s *streams) prepareRoot(ctx context.Context, root *streamlog.Log, created bool) error {
	s.sharded.CompareAndSwap(false, root.Spread())
	shards := root.Shards()
	highest := int(shards[len(shards)-1].Shard)
	if s.isLocal() {
		if root.Spread() && len(s.table.Load().ownedBy(s.agent.node.ID)) < len(shards)-1 {
			return fmt.Errorf("%s lacks the directory of some of its %d shards; restore the backup again", s.options.Dir, highest)
		}
		return nil
	}
	spread, registered := s.agent.raft.Registry().Spread()
	if root.Spread() && (!spread || registered < highest) {
		if err := s.checkReleases(); err != nil {
			return err
		}
		if _, err := s.agent.raft.Apply(ctx, &registry.SpreadStreams{Shards: highest}, ""); err != nil {
			return err
		}
		s.awaitShards(ctx, root)
	} else if spread && created {
		s.awaitShards(ctx, root)
	}
	return nil
}

// awaitShards waits for a while until every live broker can take partitions.
func (s *streams) awaitShards(ctx context.Context, root *streamlog.Log) {
	ctx, cancel := context.WithTimeout(ctx, shardsTimeout)
	defer cancel()
	if c := s.controller.Load(); c != nil {
		offer(c.wake, struct{}{})
	}
	for {
		t := s.table.Load()
		if addShards(ctx, root, t) != nil {
			return
		}
		ready := slices.DeleteFunc(root.Shards(), func(shard streamlog.ShardStatus) bool { return shard.Shard == streamlog.Root || !shard.Available })
		brokers := len(s.agent.brokers(""))
		if brokers < 2 && !root.Spread() || len(ready) >= brokers && t.problem() == "" || retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

// addShards tells the root about the shards of a table.
func addShards(ctx context.Context, root *streamlog.Log, t *ownerTable) error {
	for n := len(root.Shards()); n < len(t.Shards); n++ {
		if err := root.AddShard(ctx, streamlog.Shard(n)); err != nil {
			return err
		}
	}
	return nil
}

func (s *streams) keepAddingShards(ctx context.Context, root *streamlog.Log) {
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	for ctx.Err() == nil {
		t := s.table.await(ctx, func(t *ownerTable) bool { return len(t.Shards) > len(root.Shards()) })
		if t == nil {
			return
		}
		if err := addShards(ctx, root, t); err != nil && backoff.Wait(ctx) == nil {
			s.agent.log.Warn("cannot add a broker to the streams; retrying", "err", err)
		}
	}
}

func (s *streams) runBalancer(ctx context.Context, root *streamlog.Log) {
	if s.table.await(ctx, func(t *ownerTable) bool { return len(t.Shards) > 0 }) == nil {
		return
	}
	s.awaitShards(ctx, root) // Otherwise the first shards to open would get all partitions of the root.
	c := s.config.Balance
	o := balance.Options{Disabled: !c.Enabled, Threshold: float64(c.Threshold) / 100, Delay: time.Duration(c.Delay), Rest: time.Duration(c.Rest)}
	root.RunBalancer(ctx, o, s.balancerRole)
}

// importShards imports the shards of a restored backup. No broker opens them before the root has been imported too, because
// the streams are not spread until then.
func (s *streams) importShards(ctx context.Context) error {
	a := s.agent
	shards, err := streamlog.LocalShards(vfs.Default, s.options.Dir)
	if err != nil || len(shards) == 0 {
		return err
	}
	if err := s.checkReleases(); err != nil {
		return err
	}
	for _, n := range shards {
		if _, err := a.raft.Apply(ctx, &registry.AssignShard{Shard: int(n), Owner: a.node.ID}, ""); err != nil {
			return err
		}
		err := s.withStore(ctx, n, false, func(_ context.Context, store shardStore) error {
			if exists, err := streamlog.Exists(store.options.Store); exists || err != nil {
				return err
			}
			store.options.Dir = streamlog.ShardDir(s.options.Dir, n)
			return streamlog.Import(store.options)
		})
		if err != nil {
			return fmt.Errorf("shard %d: %w", n, err)
		}
	}
	return nil
}

// findLocalShards gives this agent the shards of a backup that was restored to local storage. Their partitions move to the root,
// and they stay open for the records that they have.
func (s *streams) findLocalShards() error {
	shards, err := streamlog.LocalShards(vfs.Default, s.agent.dir(localStreamsDir))
	if err != nil || len(shards) == 0 {
		return err
	}
	self := describeBroker(s.agent.node)
	self.Shards = append([]streamlog.Shard{streamlog.Root}, shards...)
	t := ownerTable{Shards: make([]shardEntry, slices.Max(shards)+1), Brokers: []brokerEntry{{self, control.BrokerSteady}}}
	for _, n := range self.Shards {
		t.Shards[n] = shardEntry{Owner: s.agent.node.ID, Role: control.ShardOrphan}
	}
	t.Shards[streamlog.Root].Role = control.ShardHome
	s.table.set(t)
	s.sharded.Store(true)
	return nil
}
