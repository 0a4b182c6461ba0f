// Package orders has the queues through which the root of a stream log tells the other shards what to do, and the rule
// that deals out new partitions. It has no goroutines, clocks or I/O, and does not interpret orders.
//
// The methods of [Queues] that return a [Change] only decide. The log stores the change in its journal, and
// [Queues.Apply] executes it, with the same code during operation and recovery.
//
// Invariants:
//
//  1. The orders of a shard have consecutive numbers, and stay in its queue until it has confirmed them.
//  2. The orders for a partition reach the shard that leads it, in the order of their decisions. During a move they are
//     parked, and then follow the order to adopt the partition.
//  3. A shard receives every broadcast, unless it is marked as stale.
package orders

import (
	"maps"
	"slices"
)

// Shard is the number of a log.
type Shard uint32

// Root is the shard that has the queues.
const Root Shard = 0

// Order is an instruction for one shard. P identifies a partition. An order is immutable.
type Order[P comparable] struct {
	// Tag lets the root wait for the orders of one decision, also after a failover.
	Tag        string `msgpack:"tag,omitempty"`
	Partitions []P    `msgpack:"partitions,omitempty"`
	Body       []byte `msgpack:"body,omitempty"`
}

func (o Order[P]) cost() int64 { return int64(64 + len(o.Tag) + 16*len(o.Partitions) + len(o.Body)) }

// Move is the change of a partition's shard, from its release to its handover.
type Move[P comparable] struct {
	Partition P      `msgpack:"partition"`
	Number    uint64 `msgpack:"number"`
	From      Shard  `msgpack:"from"`
	To        Shard  `msgpack:"to"`
}

// Recipient is a shard, with its part of the partitions of an order.
type Recipient[P comparable] struct {
	Shard      Shard `msgpack:"shard"`
	Partitions []P   `msgpack:"partitions,omitempty"`
}

// Position is the number of an order in the queue of a shard.
type Position struct {
	Shard  Shard  `msgpack:"shard"`
	Number uint64 `msgpack:"number"`
}

// Change is a stored decision. Its fields are applied in this order.
type Change[P comparable] struct {
	// Stale shards receive no broadcasts until they are Fresh again. A new shard begins as stale.
	Stale []Shard `msgpack:"stale,omitempty"`
	Fresh []Shard `msgpack:"fresh,omitempty"`
	// Tag and Body are those of an order that is queued for To, and parked for the partitions in Park.
	Tag  string         `msgpack:"tag,omitempty"`
	Body []byte         `msgpack:"body,omitempty"`
	To   []Recipient[P] `msgpack:"to,omitempty"`
	Park []P            `msgpack:"park,omitempty"`
	// Begin starts moves. Finish ends some with one target, which receives their parked orders. Abandon discards these.
	Begin   []Move[P] `msgpack:"begin,omitempty"`
	Finish  []P       `msgpack:"finish,omitempty"`
	Abandon []P       `msgpack:"abandon,omitempty"`
	// Confirm removes the orders up to a position. Renumber makes the remaining ones follow a position.
	Confirm  *Position `msgpack:"confirm,omitempty"`
	Renumber *Position `msgpack:"renumber,omitempty"`
}

type queue[P comparable] struct {
	confirmed uint64
	stale     bool
	orders    []Order[P]
	bytes     int64
}

// Queues has the unconfirmed orders of all shards, and the moves in progress.
type Queues[P comparable] struct {
	compare  func(a, b P) int
	queues   map[Shard]*queue[P]
	parked   queue[P]
	moves    map[P]*Move[P]
	lastMove uint64
	// tags and partitions count the queued and parked orders.
	tags       map[string]int
	partitions map[P]int
}

// NewQueues returns the queues of a log with only the root.
func NewQueues[P comparable](compare func(a, b P) int) *Queues[P] {
	return &Queues[P]{
		compare: compare, queues: map[Shard]*queue[P]{Root: {}}, moves: map[P]*Move[P]{}, tags: map[string]int{}, partitions: map[P]int{},
	}
}

// Status describes the queue of a shard.
type Status struct {
	// The queue has the orders after Confirmed, up to Last.
	Confirmed, Last uint64
	Bytes           int64
	Stale           bool
}

// Status reports an unknown shard as stale.
func (s *Queues[P]) Status(of Shard) Status {
	q := s.queues[of]
	if q == nil {
		return Status{Stale: true}
	}
	return Status{q.confirmed, q.confirmed + uint64(len(q.orders)), q.bytes, q.stale}
}

// ParkedBytes returns the size of the parked orders.
func (s *Queues[P]) ParkedBytes() int64 { return s.parked.bytes }

// HasTag reports whether an order with a tag is queued or parked.
func (s *Queues[P]) HasTag(tag string) bool { return tag != "" && s.tags[tag] > 0 }

// LastWith returns the number of the last queued order of a known shard that has one of some tags, or 0.
func (s *Queues[P]) LastWith(of Shard, tags ...string) uint64 {
	q := s.queues[of]
	for i, o := range slices.Backward(q.orders) {
		if slices.Contains(tags, o.Tag) {
			return q.confirmed + uint64(i) + 1
		}
	}
	return 0
}

// Tags returns the sorted tags of the queued and parked orders.
func (s *Queues[P]) Tags() []string { return slices.Sorted(maps.Keys(s.tags)) }

// HasPartition reports whether an order for a partition is queued or parked.
func (s *Queues[P]) HasPartition(p P) bool { return s.partitions[p] > 0 }

// Moving returns the move of a partition, or nil.
func (s *Queues[P]) Moving(p P) *Move[P] { return s.moves[p] }

// Moves returns the moves in progress, sorted by partition.
func (s *Queues[P]) Moves() []*Move[P] {
	return slices.SortedFunc(maps.Values(s.moves), func(a, b *Move[P]) int { return s.compare(a.Partition, b.Partition) })
}

// Next returns the first orders of a known shard, up to a number. Only the last of them may exceed the size.
func (s *Queues[P]) Next(of Shard, last uint64, size int64) (next []Order[P]) {
	q := s.queues[of]
	for i := 0; i < len(q.orders) && q.confirmed+uint64(i) < last && size > 0; i++ {
		next = append(next, q.orders[i])
		size -= q.orders[i].cost()
	}
	return next
}

// Route divides an order among the shards that lead its partitions.
func (s *Queues[P]) Route(o Order[P], leader func(P) Shard) *Change[P] {
	c := &Change[P]{Tag: o.Tag, Body: o.Body}
	parts := map[Shard][]P{}
	for _, p := range o.Partitions {
		if s.moves[p] != nil {
			c.Park = append(c.Park, p)
		} else {
			to := leader(p)
			parts[to] = append(parts[to], p)
		}
	}
	for _, to := range slices.Sorted(maps.Keys(parts)) {
		c.To = append(c.To, Recipient[P]{to, parts[to]})
	}
	return c
}

// Broadcast sends an order to all shards but the root. One whose queue has reached the limit becomes stale instead, so
// that a shard that is down neither blocks the decision nor fills the root's memory.
func (s *Queues[P]) Broadcast(body []byte, limit int64) *Change[P] {
	c := &Change[P]{Body: body}
	for _, shard := range slices.Sorted(maps.Keys(s.queues)) {
		switch q := s.queues[shard]; {
		case shard == Root || q.stale:
		case q.bytes >= limit:
			c.Stale = append(c.Stale, shard)
		default:
			c.To = append(c.To, Recipient[P]{Shard: shard})
		}
	}
	return c
}

// Begin starts a move of some partitions, none of which may be moving.
func (s *Queues[P]) Begin(partitions []P, from, to Shard) (_ *Change[P], number uint64) {
	c := new(Change[P])
	for _, p := range partitions {
		c.Begin = append(c.Begin, Move[P]{p, s.lastMove + 1, from, to})
	}
	return c, s.lastMove + 1
}

// Finish ends a move for those partitions of an order that are part of it. It returns nil if there are none.
func (s *Queues[P]) Finish(number uint64, adopt Order[P]) *Change[P] {
	c := &Change[P]{Tag: adopt.Tag, Body: adopt.Body}
	for _, p := range adopt.Partitions {
		if m := s.moves[p]; m != nil && m.Number == number {
			c.Finish = append(c.Finish, p)
		}
	}
	if c.Finish == nil {
		return nil
	}
	c.To = []Recipient[P]{{s.moves[c.Finish[0]].To, c.Finish}}
	return c
}

// Apply executes a change, and keeps its slices.
func (s *Queues[P]) Apply(c *Change[P]) {
	for _, shard := range c.Stale {
		s.queue(shard).stale = true
	}
	for _, shard := range c.Fresh {
		s.queue(shard).stale = false
	}
	for _, to := range c.To {
		s.push(s.queue(to.Shard), Order[P]{c.Tag, to.Partitions, c.Body})
	}
	if len(c.Park) > 0 {
		s.push(&s.parked, Order[P]{c.Tag, c.Park, c.Body})
	}
	for _, m := range c.Begin {
		s.moves[m.Partition] = &m
		s.lastMove = max(s.lastMove, m.Number)
	}
	if len(c.Finish) > 0 {
		target := s.queue(s.moves[c.Finish[0]].To)
		for _, o := range s.endMoves(c.Finish) {
			s.push(target, o)
		}
	}
	if len(c.Abandon) > 0 {
		s.endMoves(c.Abandon)
	}
	if c.Confirm != nil {
		for q := s.queue(c.Confirm.Shard); q.confirmed < c.Confirm.Number && len(q.orders) > 0; q.confirmed++ {
			s.pop(q)
		}
	}
	if c.Renumber != nil {
		s.queue(c.Renumber.Shard).confirmed = c.Renumber.Number
	}
}

func (s *Queues[P]) queue(of Shard) *queue[P] {
	if s.queues[of] == nil {
		s.queues[of] = new(queue[P])
	}
	return s.queues[of]
}

// endMoves removes the moves of some partitions, and returns what was parked for them.
func (s *Queues[P]) endMoves(partitions []P) (released []Order[P]) {
	for _, p := range partitions {
		delete(s.moves, p)
	}
	for range len(s.parked.orders) {
		o := s.pop(&s.parked)
		var moving, ended []P
		for _, p := range o.Partitions {
			if s.moves[p] == nil {
				ended = append(ended, p)
			} else {
				moving = append(moving, p)
			}
		}
		if moving != nil {
			s.push(&s.parked, Order[P]{o.Tag, moving, o.Body})
		}
		if ended != nil {
			released = append(released, Order[P]{o.Tag, ended, o.Body})
		}
	}
	return released
}

func (s *Queues[P]) push(q *queue[P], o Order[P]) {
	q.orders = append(q.orders, o)
	s.count(q, o, 1)
}

func (s *Queues[P]) pop(q *queue[P]) Order[P] {
	o := q.orders[0]
	q.orders[0] = Order[P]{}
	q.orders = q.orders[1:]
	s.count(q, o, -1)
	return o
}

func (s *Queues[P]) count(q *queue[P], o Order[P], n int) {
	q.bytes += int64(n) * o.cost()
	add(s.tags, o.Tag, n)
	for _, p := range o.Partitions {
		add(s.partitions, p, n)
	}
}

func add[K comparable](counts map[K]int, key K, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}
