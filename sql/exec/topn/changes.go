package topn

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/ordered"
)

// rankChange is an insertion (count > 0) or a retraction (count < 0) of copies of an entry.
type rankChange struct {
	entry, row string
	count      int64
}

// consolidate sorts changes, sums those of equal entries, and removes those that cancel out.
func consolidate(changes []rankChange) []rankChange {
	if len(changes) < 2 {
		return changes
	}
	slices.SortFunc(changes, func(a, b rankChange) int { return strings.Compare(a.entry, b.entry) })
	out := changes[:0]
	for _, c := range changes {
		last := len(out) - 1
		if last < 0 || out[last].entry != c.entry {
			out = append(out, c)
		} else {
			out[last].count += c.count
			if out[last].count == 0 {
				out = out[:last]
			}
		}
	}
	return out
}

// emitChanges emits the difference that sorted changes make to the current partition's result, before they are applied
// to the state. It returns the changes that must be applied.
//
// Between two changed peer keys, the ranks of all rows shift by the same amount. Where that shift is 0, or has no
// visible effect, the rows are skipped, so the cost is O(log n) per change plus the size of the output.
func (t *topN) emitChanges(changes []rankChange) ([]rankChange, error) {
	r, limit := &t.current, t.spec.limit()
	from, shift := "", int64(0)
	for i := 0; i < len(changes); {
		key := r.peerKey(changes[i].entry)
		if err := t.shiftRanks(from, key, shift); err != nil {
			return nil, err
		}
		from = key
		rank := r.rank(key, max(limit, limit-shift))
		if rank+shift > limit && !t.spec.retracting {
			changes = changes[:i]
			break
		}
		if min(rank, rank+shift) > limit {
			break
		}
		added := int64(0)
		for ; i < len(changes) && r.peerKey(changes[i].entry) == key; i++ {
			c := changes[i]
			if err := t.shiftRanks(from, c.entry, shift); err != nil {
				return nil, err
			}
			before := r.rows.Count(c.entry)
			after := max(before+c.count, 0)
			if err := t.replace(c.row, rank, before, rank+shift, after); err != nil {
				return nil, err
			}
			from = t.concat(c.entry, ordered.Successor)
			added = added + after - before
		}
		if r.ties {
			end := t.concat(key, afterPeers)
			if err := t.shiftRanks(from, end, shift); err != nil {
				return nil, err
			}
			from = end
			if r.dense {
				peers := r.rows.Rank(end) - r.rows.Rank(key)
				added = int64(function.Bit(peers+added > 0) - function.Bit(peers > 0))
			}
		}
		shift += added
	}
	if err := t.shiftRest(from, shift); err != nil {
		return nil, err
	}
	return changes, t.flushChanges(true)
}

// shiftRanks emits the effect of adding shift to the ranks of the entries in [from, to).
func (t *topN) shiftRanks(from, to string, shift int64) error {
	if from >= to {
		return nil
	}
	return t.shiftUntil(from, to, shift)
}

// shiftRest emits the effect of adding shift to the ranks of all entries that are not less than from.
func (t *topN) shiftRest(from string, shift int64) error { return t.shiftUntil(from, "", shift) }

func (t *topN) shiftUntil(from, to string, shift int64) error {
	if shift == 0 {
		return nil
	}
	r, limit := &t.current, t.spec.limit()
	if unaffected := min(limit, limit-shift); t.spec.Unnumbered && unaffected > 0 {
		// Rows up to this rank are in the result before and after, and their ranks are not emitted.
		key, ok := r.keyAt(unaffected)
		if !ok {
			return nil
		}
		if r.ties {
			key = t.concat(key, afterPeers)
		}
		from = max(from, key)
	}
	c := r.scan(&r.rows, from, 0, 0)
	inRange := func() bool { return c.Valid() && (to == "" || c.Value() < to) }
	if !inRange() {
		return nil
	}
	c.preceding = r.rows.Rank(c.Value())
	c.rank = c.preceding + 1
	if r.ties {
		c.rank = r.rank(r.peerKey(c.Value()), max(limit, limit-shift))
	}
	for ; inRange() && min(c.rank, c.rank+shift) <= limit; c.next() {
		if c.rank+shift > limit && t.displaced == "" {
			t.displaced = t.concat(r.peerKey(c.Value()), "")
		}
		if err := t.replace(t.rowOf(c.Value()), c.rank, c.Count(), c.rank+shift, c.Count()); err != nil {
			return err
		}
	}
	return nil
}

// replace queues the difference between the copies of a row in the old result and in the new one.
func (t *topN) replace(row string, oldRank, oldCount, newRank, newCount int64) error {
	r, limit := &t.current, t.spec.limit()
	oldFirst, oldEnd := r.ranks(oldRank, oldCount, limit)
	newFirst, newEnd := r.ranks(newRank, newCount, limit)
	switch {
	case t.spec.Unnumbered: // the copies are indistinguishable
		newFirst, newEnd = oldFirst, oldFirst+newEnd-newFirst
	case r.ties && oldRank != newRank: // the results have no copy in common
		t.retracted = r.appendRanked(t.retracted, row, oldFirst, oldEnd, oldFirst, oldFirst)
		t.inserted = r.appendRanked(t.inserted, row, newFirst, newEnd, newFirst, newFirst)
		return t.flushChanges(false)
	}
	t.retracted = r.appendRanked(t.retracted, row, oldFirst, oldEnd, newFirst, newEnd)
	t.inserted = r.appendRanked(t.inserted, row, newFirst, newEnd, oldFirst, oldEnd)
	return t.flushChanges(false)
}

// appendRanked appends the copies of a row that are numbered [first, end), except for those in [skip, resume).
func (r *ranking) appendRanked(rows []rankedRow, row string, first, end, skip, resume int64) []rankedRow {
	for n := first; n < min(end, skip); n++ {
		rows = append(rows, r.ranked(row, first, n))
	}
	for n := max(first, resume); n < end; n++ {
		rows = append(rows, r.ranked(row, first, n))
	}
	return rows
}

// flushChanges emits the queued rows if they are final or fill a chunk.
//
// With row numbers, each retraction is followed by the insertion with the same number, so the number remains a unique
// key of the output at all times. Otherwise the retractions come first.
func (t *topN) flushChanges(final bool) error {
	paired := !t.current.ties && !t.spec.Unnumbered
	pairs := min(len(t.retracted), len(t.inserted))
	switch {
	case final:
	case !t.current.ties && (!paired || pairs < eval.RowsPerChunk): // the unpaired rows are at most those of a batch
		return nil
	case len(t.retracted)+len(t.inserted) < eval.RowsPerChunk:
		return nil
	}
	if paired {
		for i := range pairs {
			if err := t.emit(t.retracted[i], true); err != nil {
				return err
			}
			if err := t.emit(t.inserted[i], false); err != nil {
				return err
			}
		}
		t.retracted, t.inserted = slices.Delete(t.retracted, 0, pairs), slices.Delete(t.inserted, 0, pairs)
		if !final {
			return nil
		}
	}
	for i, queue := range [...]*[]rankedRow{&t.retracted, &t.inserted} {
		for _, row := range *queue {
			if err := t.emit(row, i == 0); err != nil {
				return err
			}
		}
		*queue = slices.Delete(*queue, 0, len(*queue))
	}
	return nil
}
