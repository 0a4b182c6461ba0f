package streamlog

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/internal/orders"
)

// Shard is the number of one of the logs among which the partitions of a cluster are divided.
type Shard = orders.Shard

const (
	// Root is the shard that makes all decisions, and the only one until [Log.AddShard] is called.
	Root = orders.Root
	// MaxShards bounds the numbers of shards.
	MaxShards = 4096
)

var errNotRoot = fmt.Errorf("%w of the cluster; send this request to the coordinator", ErrNotLeader)

// shardShell is what a log knows about the shards without storing it.
type shardShell struct {
	// obeyed is ahead of the state's cursor by the orders in flight, the last of which is in the entry obeyedIn.
	obeyed   uint64
	obeyedIn *Commit
	// progress finishes when orders are next confirmed or applied, or when a shard fails. It is nil while nobody waits.
	progress *Commit
	// total is the usage of all shards at their latest reports, of which own is this log's.
	total, own shardUsage

	// The remaining fields are those of the root.
	links map[Shard]*link
	// rerouted has the targets of the moves whose ends are in flight.
	rerouted map[partitionID]Shard
	// copying has the orders for the copied values in flight. They follow the state when a stale shard receives that.
	copying [][]byte
	// awaited has the tags for whose orders somebody waits.
	awaited map[string]*Commit
}

// loadShards initialises what the log keeps ahead of its state. No other goroutine uses the log yet.
func (l *Log) loadShards() {
	s := l.mu.state
	l.o.Shard = s.shard
	l.mu.queues = orders.NewQueues(partitionID.compare)
	l.mu.queues.Restore(s.shards.queues.Snapshot())
	l.mu.shards = shardShell{obeyed: s.shards.cursor, links: map[Shard]*link{}, rerouted: map[partitionID]Shard{}, awaited: map[string]*Commit{}}
	l.publishStateLocked()
}

// publishStateLocked updates what may be read without the lock.
func (l *Log) publishStateLocked() {
	s := l.mu.state
	l.spread.Store(s.spread())
	l.changes.Store(int64(s.definitions))
}

// checkShard refuses files that the options do not fit.
func (l *Log) checkShard(wanted Shard) error {
	switch s := l.mu.state; {
	case s.shard != wanted:
		return fmt.Errorf("the stream files of shard %d are in the place of shard %d; restore all shards from one backup", s.shard, wanted)
	case s.spread() && l.o.Peers == nil:
		return fmt.Errorf("the streams are spread over %d shards, which local storage cannot serve; set streams.storage as in their cluster",
			len(s.shards.owners))
	}
	return nil
}

func (l *Log) startShards() {
	l.startStaging()
	l.startMoves()
	positionsMethod.Handle(l, l.servePositions)
	exportedMethod.Handle(l, l.storeExported)
	l.startCuts()
	deliverMethod.Handle(l, l.obey)
	if l.o.Shard == Root {
		announceMethod.Handle(l, l.announced)
		reportMethod.Handle(l, l.reported)
		deletionsMethod.Handle(l, l.listDeletions)
		l.handleForwarded()
		l.inspect(l.startLinksLocked)
	}
	if l.o.Peers != nil {
		l.goroutines.Go(func() { l.runReports(l.ctx) })
	}
}

// Shard returns the number of this log.
func (l *Log) Shard() Shard { return l.o.Shard }

// Spread reports whether there is more than one shard.
func (l *Log) Spread() bool { return l.spread.Load() }

// Changes returns a number that grows whenever a stream's definition or a leader changes. It takes no lock.
func (l *Log) Changes() int64 { return l.changes.Load() }

// AddShard makes the root use another shard, as soon as that has received the definitions. From the first call on, the
// files have [ShardFormat]. Adding a shard again has no effect.
func (l *Log) AddShard(ctx context.Context, shard Shard) error {
	switch {
	case l.o.Shard != Root:
		return errNotRoot
	case l.o.Peers == nil || shard >= MaxShards:
		return fmt.Errorf("%w: shard %d cannot be added; a cluster with shared storage may have %d", ErrInvalidConfig, shard, MaxShards)
	}
	return l.execute(ctx, func(s *state) (*command, error) {
		if _, exists := s.shards.owners[shard]; exists || shard == Root {
			return nil, nil
		}
		l.changeQueuesLocked(&queuesChange{Stale: []Shard{shard}})
		l.mu.pending.applied = append(l.mu.pending.applied, l.startLinksLocked)
		return &command{Shards: &shardsChange{Owners: []shardOwner{l.ownerLocked(), {Shard: shard}}}}, nil
	})
}

// ownerLocked returns the owner of this log, of which the root may not know yet.
func (l *Log) ownerLocked() shardOwner {
	return shardOwner{l.o.Shard, l.o.Owner, int32(l.mu.state.number(properties, leaderEpochKey))}
}

// announceMethod tells the root about the owner of a shard, and returns the status of its queue.
const announceMethod Method[shardOwner, orders.Status] = "announce"

func (l *Log) announced(ctx context.Context, o shardOwner) (status orders.Status, _ error) {
	if err := l.recordOwner(ctx, o); err != nil {
		return status, err
	}
	l.inspect(func(s *state) {
		status = s.shards.queues.Status(o.Shard)
		l.mu.shards.links[o.Shard].silent = false // Decisions wait for the shard again, because it is about to serve clients.
	})
	return status, l.Confirm(ctx)
}

// recordOwner publishes an owner if it is new, and resumes the delivery of its orders.
func (l *Log) recordOwner(ctx context.Context, o shardOwner) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil {
		return err
	}
	to := l.mu.shards.links[o.Shard]
	if to == nil {
		return fmt.Errorf("%w: shard %d has not been added yet", ErrUnavailable, o.Shard)
	}
	signal(to.heard)
	if o.Epoch <= l.mu.state.shards.owners[o.Shard].Epoch {
		return nil
	}
	return l.awaitLocked(ctx, l.decideLocked(&command{Shards: &shardsChange{Owners: []shardOwner{o}}}))
}

// CatchUp returns when this shard has applied everything that the root had decided before the call.
func (l *Log) CatchUp(ctx context.Context) error {
	if l.o.Shard == Root {
		return nil
	}
	var owner shardOwner
	l.inspect(func(*state) { owner = l.ownerLocked() })
	status, err := announceMethod.Call(ctx, l, Root, owner)
	if err != nil {
		return err
	}
	if status.Stale { // The definitions are in a later order.
		if err := l.awaitCursor(ctx, status.Last+1); err != nil {
			return err
		}
		return l.CatchUp(ctx)
	}
	return l.awaitCursor(ctx, status.Last)
}

func (l *Log) awaitCursor(ctx context.Context, number uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.mu.state.shards.cursor < number {
		if err := l.awaitProgressLocked(ctx); err != nil {
			return err
		}
	}
	return nil
}

// AwaitReady returns when a shard that has just been opened may serve clients. That is when it has caught up with the
// root or, if the root does not answer, when it has any definitions at all.
func (l *Log) AwaitReady(ctx context.Context) error {
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: time.Second}
	for failures := 1; ; failures++ {
		attempt, cancel := context.WithTimeout(ctx, copyPatience)
		err := l.CatchUp(attempt)
		cancel()
		switch {
		case l.ctx.Err() != nil:
			return ErrClosed
		case l.ID() != [16]byte{}:
			return ctx.Err()
		case retry.Sleep(ctx, backoff.Limit(failures)) != nil:
			return fmt.Errorf("shard %d has not received the definitions of the streams: %w", l.o.Shard, cmp.Or(err, ctx.Err()))
		}
	}
}

// ShardStatus describes a shard.
type ShardStatus struct {
	Shard Shard
	// Owner is [Options.Owner] of the log that has published Epoch.
	Owner      string
	Epoch      int32
	Partitions int

	// Only the root knows the remaining fields. Available means that the shard answers, and that it may be given work.
	Available                           bool
	QueuedOrders                        int
	QueuedBytes, DiskBytes, BucketBytes int64
	Load                                Load
	// Stuck is the reason why the shard has confirmed no orders for longer than a failover takes, or nil.
	Stuck error
}

// Shards describes all shards, in order.
func (l *Log) Shards() (all []ShardStatus) {
	l.inspect(func(*state) { all = l.shardsLocked() })
	if !l.Spread() {
		stats := l.Stats()
		all[0].DiskBytes = stats.DiskBytes
		all[0].BucketBytes = stats.BucketBytes
	}
	return all
}

func (l *Log) shardsLocked() (all []ShardStatus) {
	s := l.mu.state
	partitions := map[Shard]int{}
	for _, st := range s.streams {
		for _, p := range st.partitions {
			partitions[p.home.Shard]++
		}
	}
	for _, shard := range s.shardNumbers() {
		owner := l.publishedOwnerLocked(shard)
		status := ShardStatus{Shard: shard, Owner: owner.Name, Epoch: owner.Epoch, Partitions: partitions[shard], Available: !s.spread()}
		if to := l.mu.shards.links[shard]; to != nil {
			queue := l.mu.queues.Status(shard)
			status.Available = !to.silent && l.admitShardLocked(shard) == nil
			status.QueuedOrders = int(queue.Last - queue.Confirmed)
			status.Stuck = to.stuck
			status.QueuedBytes = queue.Bytes
			status.DiskBytes = to.report.DiskBytes
			status.BucketBytes = to.report.BucketBytes
			for _, p := range to.recentPartitions() {
				status.Load.add(p.Load)
			}
		}
		all = append(all, status)
	}
	return all
}
