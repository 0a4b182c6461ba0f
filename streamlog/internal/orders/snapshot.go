package orders

import (
	"maps"
	"slices"
)

// Snapshot is the stored form of [Queues].
type Snapshot[P comparable] struct {
	// Bodies has each body once, however many shards have yet to confirm it.
	Bodies   [][]byte         `msgpack:"bodies,omitempty"`
	Queues   []storedQueue[P] `msgpack:"queues"`
	Parked   []storedOrder[P] `msgpack:"parked,omitempty"`
	Moves    []Move[P]        `msgpack:"moves,omitempty"`
	LastMove uint64           `msgpack:"last_move,omitempty"`
}

type storedQueue[P comparable] struct {
	Shard     Shard            `msgpack:"shard"`
	Confirmed uint64           `msgpack:"confirmed"`
	Stale     bool             `msgpack:"stale,omitempty"`
	Orders    []storedOrder[P] `msgpack:"orders,omitempty"`
}

type storedOrder[P comparable] struct {
	Tag        string `msgpack:"tag,omitempty"`
	Partitions []P    `msgpack:"partitions,omitempty"`
	Body       int    `msgpack:"body"`
}

// Snapshot returns a value that later changes do not affect.
func (s *Queues[P]) Snapshot() *Snapshot[P] {
	out := &Snapshot[P]{LastMove: s.lastMove}
	bodies := map[string]int{}
	store := func(all []Order[P]) (stored []storedOrder[P]) {
		for _, o := range all {
			at, known := bodies[string(o.Body)]
			if !known {
				at = len(out.Bodies)
				bodies[string(o.Body)] = at
				out.Bodies = append(out.Bodies, o.Body)
			}
			stored = append(stored, storedOrder[P]{o.Tag, o.Partitions, at})
		}
		return stored
	}
	for _, shard := range slices.Sorted(maps.Keys(s.queues)) {
		q := s.queues[shard]
		out.Queues = append(out.Queues, storedQueue[P]{shard, q.confirmed, q.stale, store(q.orders)})
	}
	out.Parked = store(s.parked.orders)
	for _, m := range s.Moves() {
		out.Moves = append(out.Moves, *m)
	}
	return out
}

// Restore fills new queues.
func (s *Queues[P]) Restore(from *Snapshot[P]) {
	load := func(q *queue[P], all []storedOrder[P]) {
		for _, o := range all {
			s.push(q, Order[P]{o.Tag, o.Partitions, from.Bodies[o.Body]})
		}
	}
	for _, stored := range from.Queues {
		s.queues[stored.Shard] = &queue[P]{confirmed: stored.Confirmed, stale: stored.Stale}
		load(s.queues[stored.Shard], stored.Orders)
	}
	load(&s.parked, from.Parked)
	s.lastMove = from.LastMove
	s.Apply(&Change[P]{Begin: from.Moves})
}
