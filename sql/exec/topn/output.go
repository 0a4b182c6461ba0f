package topn

import (
	"slices"

	"github.com/weirflow/weir/sql/exec/base"
)

// rankedRow is a row of the result.
type rankedRow struct {
	row  string // which the output may reference
	rank int64
}

// numbers assigns consecutive numbers in [first, end) to those copies of a row that are in the result. For row_number
// these are their ranks.
func (t *topN) numbers(rank, copies int64) (first, end int64) {
	switch {
	case rank > t.limit:
		return rank, rank
	case t.current.ties:
		return rank, rank + copies
	}
	return rank, min(rank+copies, t.limit+1)
}

// ranked returns the copy of a row that has a number from [topN.numbers].
func (t *topN) ranked(row string, first, number int64) rankedRow {
	if t.current.ties {
		return rankedRow{row, first}
	}
	return rankedRow{row, number}
}

// replace queues the difference between the copies of a row at the old rank and those at the new one.
func (t *topN) replace(row string, oldCopies, newCopies int64) error {
	if !t.spec.incremental() {
		return nil
	}
	t.queuedBytes += len(row)
	oldFirst, oldEnd := t.numbers(t.oldRank, oldCopies)
	newFirst, newEnd := t.numbers(t.newRank, newCopies)
	switch {
	case t.spec.Unnumbered: // the copies are indistinguishable
		newFirst, newEnd = oldFirst, oldFirst+newEnd-newFirst
	case t.current.ties && t.oldRank != t.newRank: // the results have no copy in common
		t.retracted = t.appendRanked(t.retracted, row, oldFirst, oldEnd, oldFirst, oldFirst)
		t.inserted = t.appendRanked(t.inserted, row, newFirst, newEnd, newFirst, newFirst)
		return t.flushChanges(false)
	}
	t.retracted = t.appendRanked(t.retracted, row, oldFirst, oldEnd, newFirst, newEnd)
	t.inserted = t.appendRanked(t.inserted, row, newFirst, newEnd, oldFirst, oldEnd)
	return t.flushChanges(false)
}

// appendRanked appends the copies of a row that are numbered [first, end), except for those in [skip, resume).
func (t *topN) appendRanked(rows []rankedRow, row string, first, end, skip, resume int64) []rankedRow {
	for n := first; n < min(end, skip); n++ {
		rows = append(rows, t.ranked(row, first, n))
	}
	for n := max(first, resume); n < end; n++ {
		rows = append(rows, t.ranked(row, first, n))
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
	case !t.current.ties && (!paired || !base.ChunkFull(pairs, t.queuedBytes, false)):
		return nil // The unpaired rows are at most those of a batch.
	case !base.ChunkFull(len(t.retracted)+len(t.inserted), t.queuedBytes, false):
		return nil
	}
	t.queuedBytes = 0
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

// emit appends a row to the output.
func (t *topN) emit(r rankedRow, retraction bool) error {
	if t.spec.Unnumbered {
		r.rank = 0 // a row that only moves must remain equal to the one that was emitted
	}
	opensUpdate := retraction && (len(t.pending) == 0 || !t.pending[len(t.pending)-1].retraction)
	t.pending = append(t.pending, pendingRank{r, retraction})
	t.pendingBytes += len(r.row)
	if base.ChunkFull(len(t.pending), t.pendingBytes, opensUpdate) {
		return t.flush()
	}
	return nil
}

// pendingRank is an output row that has not been decoded yet.
type pendingRank struct {
	rankedRow
	retraction bool
}

// flush sends the output. Rows are decoded only now, so that each column is allocated once, with the exact size.
func (t *topN) flush() error {
	if err := t.State.Err(); err != nil { // Rows may be missing or empty.
		return err
	}
	width := len(t.sortValues.Types)
	t.output.Expect(len(t.pending))
	ranks := make([]int64, len(t.pending))
	for i, p := range t.pending {
		t.output.Read(p.row, 0, width)
		t.output.EndRow(p.retraction)
		ranks[i] = p.rank
	}
	t.output.Columns[width].Integers = ranks
	t.pending = slices.Delete(t.pending, 0, len(t.pending))
	t.pendingBytes = 0
	return t.Send(t.output.Take())
}
