package streamlog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/balance"
)

// reassignments has the shard that a user has chosen for a partition (4 bytes), and the time until which that counts (8).
const reassignments Namespace = "reassignments"

// manualRest is how long the balancer leaves a partition where a user has put it.
const manualRest = 24 * time.Hour

func reassignmentKey(id partitionID) string { return fmt.Sprint(id.Stream, "/", id.Index) }

func parseReassignment(value []byte, now int64) (to Shard, valid bool) {
	if len(value) < 12 {
		return 0, false
	}
	return Shard(le.Uint32(value)), now < int64(le.Uint64(value[4:]))
}

// Reassign is [Log.Move] at the request of a user. For a day, the balancer moves these partitions only if their broker is
// drained or gone.
func (l *Log) Reassign(ctx context.Context, to map[Partition]Shard) error {
	if !l.Spread() || l.o.Shard != Root {
		return l.Move(ctx, to)
	}
	return l.placeAlone(ctx, func() error {
		now, _ := l.clock.read()
		if err := l.execute(ctx, func(s *state) (*command, error) { return s.recordReassignments(to, now) }); err != nil {
			return err
		}
		return l.Move(ctx, to)
	})
}

// recordReassignments also deletes those that have expired, or whose partitions have been deleted.
func (s *state) recordReassignments(to map[Partition]Shard, now int64) (*command, error) {
	put := map[string][]byte{}
	for key, value := range s.values[reassignments] {
		var stream uint32
		_, _ = fmt.Sscanf(key, "%d/", &stream) // No stream has the number 0.
		if _, valid := parseReassignment(value, now); !valid || s.streams[stream] == nil {
			put[key] = nil
		}
	}
	for name, shard := range to {
		_, p, err := s.lookup(name)
		if err != nil {
			return nil, err
		}
		put[reassignmentKey(p.id)] = le.AppendUint64(le.AppendUint32(nil, uint32(shard)), uint64(now+manualRest.Milliseconds()))
	}
	return &command{Values: &valuesChange{reassignments, put}}, nil
}

// placeAlone keeps the balancer from overruling a reassignment that arrives during its step.
func (l *Log) placeAlone(ctx context.Context, place func() error) error {
	select {
	case l.placing <- struct{}{}:
		defer func() { <-l.placing }()
		return place()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RunBalancer moves partitions as package balance decides, until ctx ends or the root is closed.
func (l *Log) RunBalancer(ctx context.Context, o balance.Options, role func(Shard) balance.Role) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	b := balancer{log: l, core: balance.New(o), role: role}
	for failing := false; retry.Sleep(ctx, balance.Interval) == nil; {
		if !l.Spread() {
			continue
		}
		err := l.placeAlone(ctx, func() error { return b.step(ctx) })
		if err != nil && !failing && ctx.Err() == nil {
			l.o.Log.Warn("cannot move partitions; the balancer will retry", "err", err)
		}
		failing = err != nil
	}
}

type balancer struct {
	log  *Log
	core *balance.Balancer
	role func(Shard) balance.Role
	// shards and changes are those of the latest step. An idle cluster needs no step while they stay the same.
	shards  []balance.Shard
	changes int64
}

func (b *balancer) step(ctx context.Context) error {
	l := b.log
	changes := l.Changes()
	shards := b.describeShards()
	loads := l.Loads()
	if len(loads) == 0 && !b.core.Waiting() && changes == b.changes && slices.Equal(shards, b.shards) {
		return nil
	}
	b.shards = shards
	b.changes = changes
	moves := b.withLiveTargets(ctx, b.core.Step(time.Now(), shards, b.describePartitions(loads)))
	to := map[Partition]Shard{}
	l.inspect(func(s *state) {
		for _, m := range moves {
			if id := partitionID(m.ID); s.partition(id) != nil {
				to[s.nameOf(id)] = Shard(m.To)
			}
		}
	})
	if len(to) == 0 {
		return nil
	}
	if err := l.Move(ctx, to); err != nil {
		b.core.Undo(moves)
		return err
	}
	l.o.Log.Info("the balancer is moving partitions", "count", len(to))
	return nil
}

// probeMethod does nothing but answer.
const probeMethod Method[struct{}, struct{}] = "probe"

const probeTimeout = 2 * time.Second

// withLiveTargets drops the moves to shards that do not answer. The root takes seconds to notice such a shard by itself, and
// healthy partitions that moved there would wait for its failover.
func (b *balancer) withLiveTargets(ctx context.Context, moves []balance.Move) []balance.Move {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	failures := map[uint32]*error{}
	for _, m := range moves {
		failures[m.To] = new(error)
	}
	var probes sync.WaitGroup
	for to, failure := range failures {
		probes.Go(func() { _, *failure = probeMethod.Call(ctx, b.log, Shard(to), struct{}{}) })
	}
	probes.Wait()
	var live, dropped []balance.Move
	for _, m := range moves {
		if *failures[m.To] == nil {
			live = append(live, m)
		} else {
			dropped = append(dropped, m)
		}
	}
	b.core.Undo(dropped)
	return live
}

func (b *balancer) describeShards() (all []balance.Shard) {
	l := b.log
	var available []bool
	l.inspect(func(s *state) {
		for _, shard := range s.shardNumbers() {
			to := l.mu.shards.links[shard]
			available = append(available, to != nil && !to.silent && l.admitShardLocked(shard) == nil)
			all = append(all, balance.Shard{Number: uint32(shard), Broker: s.shards.owners[shard].Name, Role: balance.Visiting})
		}
	})
	for i := range all {
		if available[i] {
			all[i].Role = b.role(Shard(all[i].Number))
		}
	}
	return all
}

func (b *balancer) describePartitions(loads map[Partition]Load) []balance.Partition {
	l := b.log
	now, _ := l.clock.read()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	all := make([]balance.Partition, 0, s.partitions)
	manual := s.values[reassignments]
	for p := range s.streamPartitions() {
		shard, moving := l.routeLocked(p.id)
		if m := l.mu.queues.Moving(p.id); m != nil {
			shard = m.To
		}
		described := balance.Partition{ID: balance.ID(p.id), Shard: uint32(shard), Moving: moving, Load: loads[s.nameOf(p.id)].Weight(),
			Busy: l.hasJobCommitLocked(p.id)}
		if len(manual) > 0 {
			chosen, valid := parseReassignment(manual[reassignmentKey(p.id)], now)
			described.Manual = valid && chosen == shard
		}
		all = append(all, described)
	}
	return all
}
