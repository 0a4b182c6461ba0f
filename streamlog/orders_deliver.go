package streamlog

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/internal/orders"
)

// link is the root's view of one shard. The log's lock guards its fields.
type link struct {
	shard Shard
	// wake announces durable orders, and heard a request from the shard.
	wake, heard chan struct{}
	// silent means that the latest delivery has failed, or is overdue.
	silent bool
	// stuck is the error of the latest delivery, once more have failed than a failover explains.
	stuck error
	// lastCopy is the number of the order with the latest broadcast.
	lastCopy uint64
	// report is the latest one.
	report   shardReport
	reported time.Time
}

// deliverMethod returns when the orders are durable in the shard. A repetition has no further effect.
const deliverMethod Method[delivery, confirmation] = OrdersMethod

// OrdersMethod is the name of the request that carries orders. [Peers] must not make it wait for other requests.
const OrdersMethod = "deliver"

type delivery struct {
	// After is the number of the order before the first one.
	After  uint64
	Orders []queuedOrder
}

type confirmation struct {
	Cursor uint64
	// Lost means that the shard lacks orders that it had confirmed, which only an unclean recovery causes. It has applied
	// none of the delivery.
	Lost bool
}

const (
	maxDelivery = 1 << 20
	// maxSyncs is the number of shards that receive all definitions at a time.
	maxSyncs = 2
	// reportedFailures is the number of failed deliveries after which a failover should have ended.
	reportedFailures = 20
)

// startLinksLocked starts a goroutine for each new shard. The root has one too, for orders that it cannot apply at once.
func (l *Log) startLinksLocked(s *state) {
	for shard := range s.shards.owners {
		if l.mu.shards.links[shard] == nil {
			to := &link{shard: shard, wake: make(chan struct{}, 1), heard: make(chan struct{}, 1)}
			l.mu.shards.links[shard] = to
			l.goroutines.Go(func() { l.runLink(l.ctx, to) })
		}
	}
}

func (l *Log) runLink(ctx context.Context, to *link) {
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for failures := 0; l.awaitWork(ctx, to); {
		err := l.deliver(ctx, to)
		if err == nil {
			err = l.syncIfStale(ctx, to)
		}
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures >= reportedFailures {
			l.inspect(func(*state) { to.stuck = err })
		}
		if failures == reportedFailures {
			l.o.Log.Warn("a shard of the streams does not answer; transactions and moves of its partitions wait for it", "shard", to.shard, "err", err)
		}
		select {
		case <-time.After(backoff.Limit(failures)):
		case <-to.heard:
		case <-ctx.Done():
		}
	}
}

// awaitWork returns false when ctx ends.
func (l *Log) awaitWork(ctx context.Context, to *link) (due bool) {
	for ctx.Err() == nil {
		l.inspect(func(s *state) {
			status := l.mu.queues.Status(to.shard)
			due = status.Confirmed < s.shards.queues.Status(to.shard).Last || status.Stale && status.Confirmed == status.Last
		})
		if due {
			return true
		}
		select {
		case <-to.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// deliver sends a shard its first durable orders, which may be none, and forgets them when it has confirmed them.
func (l *Log) deliver(ctx context.Context, to *link) error {
	var d delivery
	l.inspect(func(s *state) {
		d.After = l.mu.queues.Status(to.shard).Confirmed
		d.Orders = l.mu.queues.Next(to.shard, s.shards.queues.Status(to.shard).Last, maxDelivery)
	})
	reply, err := deliverMethod.Call(ctx, l, to.shard, d)
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.progressLocked()
	to.silent = err != nil
	if err != nil {
		return err
	}
	to.stuck = nil
	if len(d.Orders) > 0 && !reply.Lost {
		// The confirmation needs no commit of its own: without it, the next root only repeats the delivery.
		c := &queuesChange{Confirm: &orders.Position{Shard: to.shard, Number: d.After + uint64(len(d.Orders))}}
		l.mu.queues.Apply(c)
		l.mu.pending.Metadata = append(l.mu.pending.Metadata, (&command{Queues: c}).encode()...)
	}
	if reply.Lost || reply.Cursor > l.mu.state.shards.queues.Status(to.shard).Last {
		return l.rejoinLocked(ctx, to, reply.Cursor)
	}
	return nil
}

// rejoinLocked continues after the root or a shard has lost the end of its journal. A deposed root also seems to have
// lost orders, but cannot commit, and must not deliver any under the new numbers.
func (l *Log) rejoinLocked(ctx context.Context, to *link, cursor uint64) error {
	to.lastCopy = 0
	c := &queuesChange{Stale: []Shard{to.shard}, Renumber: &orders.Position{Shard: to.shard, Number: cursor}}
	if err := l.awaitLocked(ctx, l.changeQueuesLocked(c)); err != nil {
		return l.awaitLocked(ctx, new(Commit)) // A commit fails only for good, so nothing is left to do until Close.
	}
	l.o.Log.Error("the root or a shard of the streams has lost writes; its latest transactions and moves may be incomplete", "shard", to.shard)
	return nil
}

// syncIfStale sends all definitions to a shard that is new or has missed some, once its queue is empty.
func (l *Log) syncIfStale(ctx context.Context, to *link) error {
	var stale bool
	l.inspect(func(*state) { stale = l.mu.queues.Status(to.shard).Stale })
	if !stale {
		return nil
	}
	select {
	case l.syncs <- struct{}{}:
		defer func() { <-l.syncs }()
	case <-ctx.Done():
		return ErrClosed
	}
	if err := l.queueSync(ctx, to); err != nil {
		return err
	}
	return l.deliver(ctx, to)
}

func (l *Log) queueSync(ctx context.Context, to *link) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil || l.mu.queues.Status(to.shard).Bytes > 0 {
		return err
	}
	body := encodeMessage(&order{Sync: l.syncCommandsLocked()})
	var tag string
	if hasMissedCopies(l.mu.queues.Status(to.shard)) {
		tag = resyncTag
	}
	commit := l.changeQueuesLocked(&queuesChange{Fresh: []Shard{to.shard}, Tag: tag, Body: body, To: []recipient{{Shard: to.shard}}})
	for _, body := range l.mu.shards.copying {
		l.changeQueuesLocked(&queuesChange{Tag: resyncTag, Body: body, To: []recipient{{Shard: to.shard}}})
	}
	to.lastCopy = l.mu.queues.Status(to.shard).Last
	return l.awaitLocked(ctx, commit)
}

func (l *Log) syncCommandsLocked() (all []*command) {
	s := l.mu.state
	for _, number := range slices.Sorted(maps.Keys(s.streams)) {
		all = append(all, &command{Define: &s.streams[number].definition})
	}
	shards := &shardsChange{RootID: &s.id, Owners: s.sortedOwners()}
	for p := range s.streamPartitions() {
		if l.mu.queues.Moving(p.id) != nil {
			shards.Publish = append(shards.Publish, p.home.of(p.id))
		} else {
			shards.Assign = append(shards.Assign, p.home.of(p.id))
		}
	}
	all = append(all, &command{Shards: shards})
	for _, in := range copiedNamespaces {
		all = append(all, &command{Values: &valuesChange{in, s.values[in]}})
	}
	return all
}
