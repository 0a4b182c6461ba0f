package streamlog

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// When a leader has durably deleted or compacted offsets of a closed range, it asks the root to have the range trimmed. It
// says what must remain, so that a repeated or late request drops nothing more. Until the root has stored the order, the
// leader lists the shard in [partitionMoves.Untrimmed], which survives failovers and moves.

// requestTrims returns the trims for which the root has stored orders.
const requestTrims Method[[]closedTrim, []closedTrim] = "closed.trim"

// maxTrims is the number of trims in one request.
const maxTrims = 4096

// closedTrim has the offsets that a partition still needs from a shard.
type closedTrim struct {
	_msgpack  struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Partition partitionID
	Shard     Shard
	// Tenure is that of the leader. A shard that has led the partition since then has newer records, and ignores the trim.
	Tenure uint64
	Keep   []Range
}

func (p *partition) trimOf(shard Shard) closedTrim {
	t := closedTrim{Partition: p.id, Shard: shard, Tenure: p.moves.Tenure}
	for _, c := range p.moves.Elsewhere {
		if c.Shard == shard {
			t.Keep = append(t.Keep, Range{max(c.Start, p.Start), c.End})
		}
	}
	return t
}

func (s *state) applyTrims(c *moveChange) {
	for _, t := range c.Trim {
		if p := s.partition(t.Partition); p != nil && p.foreign && p.moves.Tenure < t.Tenure {
			s.keepOnly(p, t.Keep)
		}
	}
	for _, t := range c.Trimmed {
		p := s.partition(t.Partition)
		if p != nil && !p.foreign && p.moves.Tenure == t.Tenure && slices.Equal(p.trimOf(t.Shard).Keep, t.Keep) {
			p.moves.Untrimmed = slices.DeleteFunc(p.moves.Untrimmed, func(shard Shard) bool { return shard == t.Shard })
		}
	}
}

// keepOnly drops the other offsets of a partition that the log does not lead. Start and End then enclose those that it stores.
func (s *state) keepOnly(p *partition, keep []Range) {
	var runs []Range
	for _, r := range keep {
		p.eachCurrent(newestFile, r.intersect(Range{p.Start, p.End}), func(run Range) { runs = append(runs, run) })
	}
	if len(runs) == 0 {
		p.moves = partitionMoves{}
	}
	runs = append(runs, Range{p.End, p.End})
	var gaps []closedRange
	for i, run := range runs[1:] {
		if runs[i].End < run.Start {
			gaps = append(gaps, closedRange{Start: runs[i].End, End: run.Start})
		}
	}
	p.Start = runs[0].Start
	s.setElsewhere(p, gaps)
}

// trimClosedRanges leaves to its next run whatever the root cannot order at the moment.
func (l *Log) trimClosedRanges(ctx context.Context) error {
	if !l.Spread() {
		return nil
	}
	var due []closedTrim
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			for i := 0; i < len(p.moves.Untrimmed) && p.leads(); i++ {
				due = append(due, p.trimOf(p.moves.Untrimmed[i]))
			}
		}
	})
	patient, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	for trims := range slices.Chunk(due, maxTrims) {
		ordered, err := requestTrims.Call(patient, l, Root, trims)
		if errors.Is(err, ErrUnavailable) {
			return nil
		}
		if err == nil && len(ordered) > 0 {
			err = l.execute(ctx, func(*state) (*command, error) { return &command{Move: &moveChange{Trimmed: ordered}}, nil })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) orderTrims(ctx context.Context, trims []closedTrim) (ordered []closedTrim, _ error) {
	byShard := map[Shard][]closedTrim{}
	for _, t := range trims {
		byShard[t.Shard] = append(byShard[t.Shard], t)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return nil, err
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		if l.admitShardLocked(shard) == nil && !l.mu.shards.links[shard].silent { // They must not fill the queue of a shard that is down.
			l.orderShardsLocked(&order{Move: &moveOrder{Trim: byShard[shard]}}, "", shard)
			ordered = append(ordered, byShard[shard]...)
		}
	}
	return ordered, l.awaitLocked(ctx, l.requestCommitLocked())
}
