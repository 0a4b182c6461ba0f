package streamlog

import (
	"maps"
	"slices"
)

// moveChange is a step of the move with a number, or concerns closed ranges. One of its lists is set.
type moveChange struct {
	Number  uint64        `msgpack:"number,omitempty"`
	Release []partitionID `msgpack:"release,omitempty"`
	Adopt   []handover    `msgpack:"adopt,omitempty"`
	// Forget discards handovers that the root has stored.
	Forget []partitionID `msgpack:"forget,omitempty"`
	// Trim shortens the log's closed ranges. Trimmed records in the leader that the root has ordered that.
	Trim    []closedTrim `msgpack:"trim,omitempty"`
	Trimmed []closedTrim `msgpack:"trimmed,omitempty"`
}

// handover is what the next leader needs to continue a partition. It names no file.
type handover struct {
	Partition partitionID    `msgpack:"partition"`
	State     partitionState `msgpack:"state"`
	// Owners has the part of producerOwners that concerns the producers in State.
	Owners     map[string][]byte `msgpack:"owners,omitempty"`
	Txns       partitionTxns     `msgpack:"txns"`
	Commits    txnHandover       `msgpack:"commits"`
	Compaction compactionState   `msgpack:"compaction"`
	// Positions has the values of share groups.
	Positions map[string][]byte `msgpack:"positions,omitempty"`
	// Ranges cover all offsets. Untrimmed and Rewritten are as in [partitionMoves].
	Ranges    []closedRange `msgpack:"ranges,omitempty"`
	Untrimmed []Shard       `msgpack:"untrimmed,omitempty"`
	Rewritten int64         `msgpack:"rewritten,omitempty"`
}

// size estimates the bytes of the stored form.
func (h *handover) size() int {
	positions := 0
	for key, value := range h.Positions {
		positions += valueCost(key, value)
	}
	return 128 + positions + 128*len(h.State.Producers) + 32*len(h.Txns.Aborted) + 48*len(h.Ranges)
}

func (s *state) changeMoves(c *moveChange, changed func(*partition)) {
	for _, id := range c.Release {
		if p := s.partition(id); p != nil {
			p.foreign = true
			p.releasing = false
			p.moves.Released = c.Number
			changed(p)
		}
	}
	for _, h := range c.Adopt {
		if p := s.partition(h.Partition); p != nil {
			s.adopt(p, c.Number, h)
			changed(p)
		}
	}
	if len(c.Release)+len(c.Adopt) > 0 {
		s.countDefinition()
	}
	for _, id := range c.Forget {
		if p := s.partition(id); p != nil && p.moves.Released == c.Number {
			s.forgetReleased(p)
			s.keepOnly(p, []Range{{p.Start, p.End}})
		}
	}
	s.applyTrims(c)
}

// handoverOf describes a released partition. The result shares only memory that no longer changes.
func (s *state) handoverOf(p *partition) handover {
	h := handover{Partition: p.id, State: p.partitionState, Owners: map[string][]byte{}, Txns: p.txns, Commits: s.txnHandover(p),
		Compaction: p.compaction, Ranges: s.chain(p), Untrimmed: p.moves.Untrimmed, Rewritten: p.rewrittenEnd()}
	h.Compaction.Rewritten = nil
	h.Positions = s.positionsOf(p)
	h.State.Producers = maps.Clone(p.Producers)
	for id := range p.Producers {
		if token := s.values[producerOwners][producerKey(id)]; token != nil {
			h.Owners[producerKey(id)] = token
		}
	}
	return h
}

// adopt makes the log lead a partition. The ranges that it has closed earlier become its own spans again.
func (s *state) adopt(p *partition, move uint64, h handover) {
	s.forgetReleased(p) // The move may have been cancelled.
	p.foreign = false
	p.partitionState = h.State
	s.chargeProducers(p, producerCost)
	if len(h.Owners) > 0 {
		s.changeValues(&valuesChange{producerOwners, h.Owners})
	}
	s.adoptPositions(h.Positions)
	p.txns = h.Txns
	s.aborted += len(p.txns.Aborted)
	h.Compaction.Rewritten = p.compaction.Rewritten
	p.compaction = h.Compaction
	p.moves = partitionMoves{Tenure: move, Rewritten: h.Rewritten}
	p.moves.Untrimmed = slices.DeleteFunc(h.Untrimmed, func(shard Shard) bool { return shard == s.shard })
	s.setElsewhere(p, slices.DeleteFunc(h.Ranges, func(c closedRange) bool { return c.Shard == s.shard }))
	s.adoptTxns(p, h.Commits)
}

// forgetReleased discards what only the leader of a partition needs.
func (s *state) forgetReleased(p *partition) {
	s.chargeProducers(p, -producerCost)
	p.Producers = nil
	s.forgetPositions(p)
	s.aborted -= len(p.txns.Aborted)
	p.txns = partitionTxns{}
	p.compaction = compactionState{Rewritten: p.compaction.Rewritten}
	p.moves = partitionMoves{Tenure: p.moves.Tenure, Elsewhere: p.moves.Elsewhere}
	p.expired = 0
	p.overdue = 0
}

// movedPartition is an element of a snapshot.
type movedPartition struct {
	Partition partitionID    `msgpack:"partition"`
	Moves     partitionMoves `msgpack:"moves"`
}

func (s *state) snapshotMoves() (all []movedPartition) {
	for p := range s.streamPartitions() {
		if p.moves.hasMoved() {
			all = append(all, movedPartition{p.id, p.moves})
		}
	}
	return all
}

func (s *state) restoreMoves(all []movedPartition) {
	for _, stored := range all {
		if p := s.partition(stored.Partition); p != nil {
			p.moves = stored.Moves
			s.setElsewhere(p, p.moves.Elsewhere)
		}
	}
}
