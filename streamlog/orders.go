package streamlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

// Shards read from each other, but change each other only through orders of the root:
//
//	root:   decision and orders in one entry ─► deliver ─────────────────────────────► forget
//	shard:                                        └─► effect and cursor in one entry ─► confirm
//
// A request that changed another shard directly could arrive after the decision that makes it wrong, which is how
// transactions come to hang in Kafka (KIP-890). Only durable orders are delivered, so every root of any epoch sends the same
// order under a number, and late or repeated deliveries are harmless. docs/internals/stream-shards.md has the protocols.

// order is the body of a queued order. Exactly one field is set.
type order struct {
	// Copy has commands that the root has applied to the definitions, the placement or the copied values.
	Copy []*command `msgpack:"copy,omitempty"`
	// Sync has commands that produce all of those. The shard deletes whatever else it has.
	Sync []*command `msgpack:"sync,omitempty"`
	// Trim may also name partitions of other shards.
	Trim []trim     `msgpack:"trim,omitempty"`
	Txn  *txnOrder  `msgpack:"txn,omitempty"`
	Move *moveOrder `msgpack:"move,omitempty"`

	Positions *positionsOrder `msgpack:"positions,omitempty"`
}

type (
	queuedOrder  = orders.Order[partitionID]
	queuesChange = orders.Change[partitionID]
	recipient    = orders.Recipient[partitionID]
)

const (
	// A queue is full at maxQueue bytes, or at its part of allQueues. Any order fits into a queue that is not full.
	maxQueue  = 4 << 20
	allQueues = 64 << 20
	// copyPatience is how long a decision waits for a shard to copy it. Later ones do not wait until the shard has answered.
	copyPatience = 2 * time.Second
)

func (l *Log) queueLimitLocked() int64 {
	return min(l.o.testing.maxQueue, allQueues/int64(len(l.mu.state.shards.owners)+1))
}

// routeLocked returns the shard that leads a partition, or that has led it until its move began.
func (l *Log) routeLocked(id partitionID) (to Shard, moving bool) {
	to, rerouted := l.mu.shards.rerouted[id]
	if p := l.mu.state.partition(id); p != nil && !rerouted {
		to = p.home.Shard
	}
	return to, l.mu.queues.Moving(id) != nil
}

// directLocked reports whether the root may change a partition in the deciding entry, instead of sending an order.
func (l *Log) directLocked(id partitionID) bool {
	if !l.mu.state.spread() {
		return true
	}
	p := l.mu.state.partition(id)
	to, moving := l.routeLocked(id)
	return l.o.Shard == Root && (p == nil || p.leads() && to == Root && !moving && !l.mu.queues.HasPartition(id))
}

// admitShardLocked returns an error if a shard must not be given new work.
func (l *Log) admitShardLocked(shard Shard) error {
	if status := l.mu.queues.Status(shard); status.Stale || status.Bytes >= l.queueLimitLocked() {
		return fmt.Errorf("%w: shard %d is behind the root; if that lasts, check its broker %q", ErrUnavailable, shard, l.publishedOwnerLocked(shard).Name)
	}
	return nil
}

// admitOrdersLocked is like admitShardLocked for the leaders of some partitions.
func (l *Log) admitOrdersLocked(ids []partitionID) error {
	for _, id := range ids {
		to, moving := l.routeLocked(id)
		if moving && l.mu.queues.ParkedBytes() >= l.o.testing.maxQueue {
			return fmt.Errorf("%w until %s has moved; if that lasts, check the broker %q", ErrUnavailable, l.mu.state.nameOf(id), l.publishedOwnerLocked(to).Name)
		}
		if err := l.admitShardLocked(to); err != nil {
			return err
		}
	}
	return nil
}

// orderLocked queues an order for the leaders of some partitions, and parks it for those that are moving.
func (l *Log) orderLocked(o *order, tag string, ids []partitionID) *Commit {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id partitionID) bool { return l.mu.state.partition(id) == nil })
	if len(ids) == 0 {
		return l.requestCommitLocked()
	}
	return l.changeQueuesLocked(l.mu.queues.Route(queuedOrder{Tag: tag, Partitions: ids, Body: encodeMessage(o)}, func(id partitionID) Shard {
		to, _ := l.routeLocked(id)
		return to
	}))
}

// orderShardsLocked queues an order that names no partitions, and is never parked.
func (l *Log) orderShardsLocked(o *order, tag string, to ...Shard) *Commit {
	c := &queuesChange{Tag: tag, Body: encodeMessage(o)}
	for _, shard := range to {
		c.To = append(c.To, recipient{Shard: shard})
	}
	return l.changeQueuesLocked(c)
}

// changeQueuesLocked queues a change, whose orders are delivered once it is durable.
func (l *Log) changeQueuesLocked(c *queuesChange) *Commit {
	l.mu.queues.Apply(c)
	l.mu.pending.applied = append(l.mu.pending.applied, func(*state) {
		for _, r := range c.To {
			if to := l.mu.shards.links[r.Shard]; to != nil { // Edit delivers nothing.
				signal(to.wake)
			}
		}
	})
	return l.queueLocked(&command{Queues: c})
}

// isCopied reports whether every shard must apply a command.
func (c *command) isCopied() bool {
	return c.Define != nil || c.Delete != 0 || c.Shards != nil || c.Values != nil && c.Values.Namespace.copied()
}

// decideLocked queues a command of the root that all shards must apply, and the orders that copy it.
func (l *Log) decideLocked(c *command) *Commit {
	commit := l.queueLocked(c)
	o := &order{Copy: []*command{c}}
	if c.Values == nil || c.Values.Namespace.defines() {
		l.mu.defining = commit
	} else {
		l.trackCopyLocked(o)
	}
	if !l.mu.state.spread() {
		return commit
	}
	if c.Define != nil {
		if dealt := l.dealLocked(c.Define); dealt != nil {
			assign := &command{Shards: &shardsChange{Assign: dealt}}
			l.queueLocked(assign)
			o.Copy = append(o.Copy, assign)
		}
	}
	if c.Delete != 0 {
		l.orderDeletionLocked(l.mu.state.streams[c.Delete])
		l.abandonMovesLocked(c.Delete)
	}
	broadcast := l.mu.queues.Broadcast(encodeMessage(o), l.queueLimitLocked())
	if c.Values != nil {
		broadcast.Tag = valuesTag(c.Values.Namespace)
	}
	l.changeQueuesLocked(broadcast)
	for shard, to := range l.mu.shards.links {
		if shard != Root {
			to.lastCopy = l.mu.queues.Status(shard).Last
		}
	}
	return commit
}

// hasOrdersLocked reports whether an order with a tag has yet to be confirmed.
func (l *Log) hasOrdersLocked(tag string) bool { return l.mu.queues.HasTag(tag) }

// awaitOrdersLocked returns nil when the effects of all orders with a tag are durable. It releases the lock while it waits.
func (l *Log) awaitOrdersLocked(ctx context.Context, tag string) error {
	for l.hasOrdersLocked(tag) {
		if l.mu.shards.awaited[tag] == nil {
			l.mu.shards.awaited[tag] = &Commit{done: make(chan struct{})}
		}
		if err := l.awaitUnlessClosedLocked(ctx, l.mu.shards.awaited[tag]); err != nil {
			return err
		}
	}
	return nil
}

// AwaitCopies returns when every shard that answers has the root's definitions, placement and copied values.
func (l *Log) AwaitCopies(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.awaitCopiesLocked(ctx)
}

func (l *Log) awaitCopiesLocked(ctx context.Context) error {
	if len(l.mu.shards.links) == 0 {
		return nil
	}
	wanted := map[*link]uint64{}
	for _, to := range l.mu.shards.links {
		wanted[to] = to.lastCopy
	}
	patient, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	for to, number := range wanted {
		for !to.silent && l.mu.queues.Status(to.shard).Confirmed < number {
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case l.ctx.Err() != nil:
				return ErrClosed
			case patient.Err() != nil:
				to.silent = true
			default:
				_ = l.awaitProgressLocked(patient) // The other cases tell its errors apart.
			}
		}
	}
	return nil
}

func (l *Log) awaitProgressLocked(ctx context.Context) error {
	if l.mu.shards.progress == nil {
		l.mu.shards.progress = &Commit{done: make(chan struct{})}
	}
	return l.awaitUnlessClosedLocked(ctx, l.mu.shards.progress)
}

// progressLocked wakes those who wait for orders.
func (l *Log) progressLocked() {
	if l.mu.shards.progress != nil {
		l.mu.shards.progress.finish(nil)
		l.mu.shards.progress = nil
	}
	for tag, waiting := range l.mu.shards.awaited {
		if !l.hasOrdersLocked(tag) {
			waiting.finish(nil)
			delete(l.mu.shards.awaited, tag)
		}
	}
}

// awaitUnlessClosedLocked is like awaitLocked for an event that does not come from the writer.
func (l *Log) awaitUnlessClosedLocked(ctx context.Context, c *Commit) error {
	l.mu.Unlock()
	defer l.mu.Lock()
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	case <-l.ctx.Done():
		return ErrClosed
	}
}
