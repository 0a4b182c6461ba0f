package streamlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
)

// trimPrefix begins the tags of the orders of DeleteRecords.
const trimPrefix = "trim/"

// DeleteRecords deletes the records before an offset in each of some partitions, or in none. It waits until no [Hold] keeps
// them, or returns [ErrHeld].
func (l *Log) DeleteRecords(ctx context.Context, before map[Partition]int64) error {
	if len(before) == 0 {
		return nil
	}
	if l.o.Shard != Root {
		return l.forwardDeleteRecords(ctx, before)
	}
	ranges := map[Partition]Range{}
	names := slices.Collect(maps.Keys(before))
	for i, status := range l.Describe(ctx, names) {
		if status.Err != nil {
			return status.Err
		}
		ranges[names[i]] = status.Range
	}
	tag := trimPrefix + rand.Text()
	err := l.executeUnheld(ctx, func(s *state) (*command, error) {
		trims, err := s.planTruncation(before, ranges)
		if err != nil {
			return nil, err
		}
		return l.routeTrimsLocked(trims, tag)
	})
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.awaitOrdersLocked(ctx, tag)
}

// planTruncation checks a deletion. It takes the offsets of other shards' partitions from ranges.
func (s *state) planTruncation(before map[Partition]int64, ranges map[Partition]Range) (trims []trim, held error) {
	for name, offset := range before {
		_, p, err := s.lookup(name)
		if err != nil {
			return nil, err
		}
		r := Range{p.Start, p.End}
		if p.foreign {
			r = ranges[name]
		}
		if offset > r.End {
			return nil, fmt.Errorf("%w: %s ends at offset %d", ErrOutOfRange, name, r.End)
		}
		if exported := s.exportedEnd(p); offset > max(exported, r.Start) {
			return nil, fmt.Errorf("%w: %s has been exported only up to offset %d; wait for the export, or unset %s",
				ErrConflict, name, exported, IcebergLocation)
		}
		if !p.foreign || offset > r.Start {
			trims = append(trims, trim{Partition: p.id, Start: offset})
		}
	}
	slices.SortFunc(trims, func(a, b trim) int { return a.Partition.compare(b.Partition) })
	for _, t := range trims {
		held = cmp.Or(held, s.checkTruncation(s.partition(t.Partition), t.Start))
	}
	return trims, held
}

// routeTrimsLocked orders the trims of other shards, and returns the command for those of the root, or nil.
func (l *Log) routeTrimsLocked(trims []trim, tag string) (*command, error) {
	var direct, ordered []trim
	var ids []partitionID
	for _, t := range trims {
		if l.directLocked(t.Partition) {
			direct = append(direct, t)
		} else {
			ordered = append(ordered, t)
			ids = append(ids, t.Partition)
		}
	}
	if err := l.admitOrdersLocked(ids); err != nil {
		return nil, err
	}
	l.orderLocked(&order{Trim: ordered}, tag, ids)
	if direct == nil {
		return nil, nil
	}
	return &command{Trim: direct}, nil
}
