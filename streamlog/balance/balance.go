// Package balance decides when a partition moves to another shard. It has no goroutines, clocks or I/O.
//
// New partitions are dealt out in internal/orders. A move copies nothing, but it pauses its partition
// and sends the clients to another broker, so the balancer is reluctant. It moves partitions in three cases:
//
//   - Their shard is an [Orphan].
//   - A broker has joined.
//   - The load of a broker has stayed beyond [Options.Threshold] for [Options.Delay].
//
// Invariants:
//
//  1. Partitions move only to a [Home] shard, and never from a [Visiting] one.
//  2. A move between two homes narrows the gap between their brokers, so constant loads lead to a state without moves.
//  3. After such a move a partition rests, except that it may move to a broker that has joined since.
//  4. A partition that a user has placed leaves only an orphan.
package balance

import (
	"cmp"
	"math"
	"time"
)

// Role says what a shard is to its owner.
type Role int

const (
	// Visiting is a shard without an owner, or one whose broker is expected back. It is left alone.
	Visiting Role = iota
	// Home is a shard that takes the partitions of its owner.
	Home
	// Orphan is a shard whose partitions are to leave.
	Orphan
)

// Shard is a log of a broker. A broker may have several, whose loads add up.
type Shard struct {
	Number uint32
	Broker string
	Role   Role
}

// ID identifies a partition.
type ID struct {
	Stream uint32
	Index  int32
}

// Partition is what the balancer knows about one.
type Partition struct {
	ID
	// Shard is its leader or, while it is Moving, the next one.
	Shard  uint32
	Moving bool
	// Load is its recent work, in bytes per second.
	Load float64
	// Manual means that a user has placed it, and Busy that a move would make a job repeat a commit.
	Manual, Busy bool
}

// Move is a decision of the balancer.
type Move struct {
	ID
	To uint32
}

// Options configure a [Balancer].
type Options struct {
	// Disabled leaves all partitions where they are, except those of orphans.
	Disabled bool
	// Threshold is the fraction by which a broker's load may differ from the mean. Default: 0.25.
	Threshold float64
	// Delay is how long it may differ by more. Default: 30 s.
	Delay time.Duration
	// Rest is the time between two moves of a partition. Default: 10 minutes.
	Rest time.Duration
}

// EnsureDefaults fills in the fields that are not set.
func (o *Options) EnsureDefaults() {
	o.Threshold = cmp.Or(o.Threshold, 0.25)
	o.Delay = cmp.Or(o.Delay, 30*time.Second)
	o.Rest = cmp.Or(o.Rest, 10*time.Minute)
}

const (
	// Interval is the time between two steps.
	Interval = time.Second
	// MaxMoves bounds the moves in progress.
	MaxMoves = 256

	// idleLoad is added to the load of each partition, so that idle ones are balanced by their number.
	idleLoad = 1 << 10
	// minExcess is the least difference from the mean that is worth a move, unless a broker has joined.
	minExcess = 64 << 10
	// smoothing is the time constant of the average of a partition's load.
	smoothing = 10 * time.Second
	// settling lets brokers that start together all join before the first of them receives partitions.
	settling = 3 * time.Second
	// joining is how long a broker counts as new.
	joining = time.Minute
)

// Balancer has the history on which moves depend. Losing it only restarts the delays and ends the rests.
type Balancer struct {
	o          Options
	now        time.Time
	shards     map[uint32]*shardHistory
	partitions map[ID]*partitionHistory
	waiting    bool
}

// The times in a history are zero while their conditions do not hold.
type shardHistory struct {
	joined, orphaned, uneven time.Time
	// serving means that the shard has been a home since it last was an orphan.
	serving bool
	// correcting means that the delay has passed, and that the load has not come close to the mean yet.
	correcting bool
}

type partitionHistory struct {
	load              float64
	seen, moved, busy time.Time
}

// New returns a balancer without history.
func New(o Options) *Balancer {
	o.EnsureDefaults()
	return &Balancer{o: o, shards: map[uint32]*shardHistory{}, partitions: map[ID]*partitionHistory{}}
}

// Waiting reports whether a later step could move partitions, even if they are all idle and nothing else changes.
func (b *Balancer) Waiting() bool { return b.waiting }

// Step returns the moves to start. If they cannot be started, call [Balancer.Undo].
func (b *Balancer) Step(now time.Time, shards []Shard, partitions []Partition) []Move {
	b.waiting = false
	b.observePartitions(now, partitions)
	b.observeShards(shards, partitions)
	p := newPlan(b, shards, partitions)
	if len(p.brokers) == 0 {
		return nil
	}
	if p.emptyOrphans() && !b.o.Disabled {
		p.level()
	}
	return p.moves
}

// Undo lets the partitions of some moves be chosen again.
func (b *Balancer) Undo(moves []Move) {
	for _, m := range moves {
		b.partitions[m.ID].moved = time.Time{}
	}
}

// track keeps the time since which a condition has held.
func (b *Balancer) track(since *time.Time, holds bool) {
	if !holds {
		*since = time.Time{}
	} else if since.IsZero() {
		*since = b.now
	}
}

// lasted reports whether a tracked condition has held for some time.
func (b *Balancer) lasted(since time.Time, d time.Duration) bool {
	return !since.IsZero() && b.now.Sub(since) >= d
}

func (b *Balancer) observePartitions(now time.Time, partitions []Partition) {
	b.now = now
	share := 1 - math.Exp(-Interval.Seconds()/smoothing.Seconds())
	for _, p := range partitions {
		h := b.partitions[p.ID]
		if h == nil {
			h = new(partitionHistory)
			b.partitions[p.ID] = h
		}
		h.seen = now
		if !p.Moving && now.Sub(h.moved) >= settling { // Its clients need a moment to find it.
			h.load += share * (p.Load - h.load)
		}
		b.track(&h.busy, p.Busy)
		b.waiting = b.waiting || p.Moving || h.load >= 1
	}
	for id, h := range b.partitions {
		if !h.seen.Equal(now) {
			delete(b.partitions, id)
		}
	}
}

func (b *Balancer) observeShards(shards []Shard, partitions []Partition) {
	leads := map[uint32]bool{}
	for _, p := range partitions {
		leads[p.Shard] = true
	}
	first := len(b.shards) == 0
	anyHome := false
	for _, s := range shards {
		anyHome = anyHome || s.Role == Home
	}
	for _, s := range shards {
		h := b.shards[s.Number]
		if h == nil {
			h = &shardHistory{serving: first && leads[s.Number]} // A failover of the root is no reason for moves.
			b.shards[s.Number] = h
		}
		b.track(&h.orphaned, s.Role == Orphan && anyHome)
		switch {
		case s.Role == Orphan:
			*h = shardHistory{orphaned: h.orphaned}
		case s.Role == Visiting:
			*h = shardHistory{serving: h.serving, joined: h.joined}
		case !h.serving:
			h.serving = true
			b.track(&h.joined, len(partitions) > 0)
		case b.lasted(h.joined, joining):
			h.joined = time.Time{}
		}
	}
}
