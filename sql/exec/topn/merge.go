package topn

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
)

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

// merge applies sorted changes to the current partition, and emits the difference that they make to its result. It moves
// through both once, and tracks the old and the new rank at the cursor.
//
// Between two changes, the ranks of all rows shift by the same amount. Where that has no visible effect, the rows are not
// read, and under a large limit they are skipped, so the cost is O(log n) per change plus the size of the output.
func (t *topN) merge(changes []rankChange) error {
	r := &t.current
	r.seek("")
	t.oldRank = 1
	t.newRank = 1
	for len(changes) > 0 {
		err := t.advance(changes)
		if err != nil {
			return err
		}
		if t.pastResults() || t.displaced() {
			break
		}
		if r.ties {
			changes, err = t.mergePeers(changes)
		} else {
			changes, err = t.mergeRow(changes)
		}
		if err != nil {
			return err
		}
	}
	if t.oldRank != t.newRank {
		if err := t.advance(nil); err != nil {
			return err
		}
	}
	if t.spec.retracting {
		for _, c := range changes {
			r.add(c, t.verifies)
		}
	}
	return t.flushChanges(true)
}

// pastResults reports whether the rows from the cursor on are neither in the old result nor in the new one.
func (t *topN) pastResults() bool { return min(t.oldRank, t.newRank) > t.limit }

// displaced reports whether the rows from the cursor on can never be in the result again.
func (t *topN) displaced() bool { return t.newRank > t.limit && !t.spec.retracting }

// moved reports whether the two results differ in the rows that occupy some ranks from the cursor on.
func (t *topN) moved(ranks int64) bool {
	return t.oldRank != t.newRank && (t.spec.showsRanks() || max(t.oldRank, t.newRank)+ranks-1 > t.limit)
}

// pass accounts for rows that the cursor has passed.
func (t *topN) pass(weight int64) {
	t.oldRank += weight
	t.newRank += weight
}

// advance passes the rows that precede the first of some changes and its peers, or all rows if there are no changes.
func (t *topN) advance(changes []rankChange) (err error) {
	r := &t.current
	var to string
	toEnd := len(changes) == 0
	switch {
	case toEnd:
	case r.ties:
		to = changes[0].sortKey()
	default:
		to = changes[0].entry
	}
	if r.ranks != nil && r.valid && !t.moved(1) {
		t.skipUnmoved(to, toEnd)
	}
	for err == nil && r.valid && !t.pastResults() && (toEnd || r.cursor.Order() < to) {
		if r.ties {
			err = t.passPeers()
		} else {
			err = t.passRow()
		}
	}
	return err
}

// skipUnmoved is the part of advance that emits nothing, in O(log n).
func (t *topN) skipUnmoved(to string, toEnd bool) {
	r := &t.current
	if t.oldRank != t.newRank {
		// The weights before the cursor have been updated, so they give new ranks. This is the last one in both results.
		if key, ok := r.keyAt(t.limit - max(t.oldRank-t.newRank, 0)); ok && (toEnd || key < to) {
			to = key
			toEnd = false
		}
	}
	switch {
	case toEnd:
		r.valid = false
	case r.cursor.Order() < to:
		t.pass(r.weights.Rank(to) + 1 - t.newRank)
		r.seek(to)
	}
}

// passRow passes an unchanged row that has no peers.
func (t *topN) passRow() (err error) {
	copies := t.current.copies()
	if t.moved(copies) {
		err = t.moveRow(copies)
	}
	t.pass(copies)
	t.current.next()
	return err
}

// passPeers passes the unchanged rows of a sort key.
func (t *topN) passPeers() error {
	r := &t.current
	sortKey := r.peerKey()
	if !t.moved(1) {
		t.skipPeers(sortKey)
		return nil
	}
	weight := int64(0)
	for ; r.atPeer(sortKey); r.next() {
		copies := r.copies()
		weight += copies
		if err := t.moveRow(copies); err != nil {
			return err
		}
	}
	if r.dense {
		weight = 1
	}
	t.pass(weight)
	return nil
}

// skipPeers passes the rows of a sort key, or enough of them to get past both results.
func (t *topN) skipPeers(sortKey string) {
	t.pass(t.current.skipPeers(sortKey, t.limit+1-min(t.oldRank, t.newRank)))
}

// moveRow moves the row at the cursor from its old rank to the new one.
func (t *topN) moveRow(copies int64) (err error) {
	if t.spec.incremental() {
		err = t.replace(t.current.cursor.Row(), copies, copies)
	}
	if t.displaced() {
		t.current.setCopies(0)
	}
	return err
}

// mergeRow applies the first change, whose row has no peers, and returns the others.
func (t *topN) mergeRow(changes []rankChange) (rest []rankChange, err error) {
	r := &t.current
	c := changes[0]
	rest = changes[1:]
	p := r.locate(c, true)
	if p.follows {
		if err := t.passRow(); err != nil || t.displaced() {
			return rest, err
		}
	}
	// The cursor will not return to this row, so its order must precede the next change.
	if len(rest) > 0 && rest[0].sortKey() == c.sortKey() {
		p.prefix = max(p.prefix, distinguishing(c.row, rest[0].row))
		if p.found && r.copies()+c.count > 0 && r.cursor.Order() >= rest[0].entry {
			r.lengthen(c.sortKey(), c.row, p.prefix)
		}
	}
	before, after := r.apply(c, p)
	if before == after {
		return rest, nil
	}
	err = t.replace(c.row, before, after)
	t.oldRank += before
	t.newRank += after
	r.next()
	return rest, err
}

// mergePeers applies the changes that have the sort key of the first, and returns the others.
func (t *topN) mergePeers(changes []rankChange) (rest []rankChange, err error) {
	r := &t.current
	sortKey := changes[0].sortKey()
	existed := r.atPeer(sortKey)
	moved := t.moved(1) // If so, the results have none of these rows in common.
	for ; moved && t.oldRank <= t.limit && r.atPeer(sortKey); r.next() {
		if err := t.replace(r.cursor.Row(), r.copies(), 0); err != nil {
			return nil, err
		}
	}
	added := int64(0)
	for ; len(changes) > 0 && changes[0].sortKey() == sortKey; changes = changes[1:] {
		before, after := r.add(changes[0], true)
		added += after - before
		if moved {
			continue
		}
		if err := t.replace(changes[0].row, before, after); err != nil {
			return nil, err
		}
	}
	if moved && t.newRank <= t.limit {
		for r.seek(sortKey); r.atPeer(sortKey); r.next() {
			if err := t.replace(r.cursor.Row(), 0, r.copies()); err != nil {
				return nil, err
			}
		}
	}
	r.seek(sortKey)
	exists := r.atPeer(sortKey)
	if r.dense {
		added = int64(function.Bit(exists) - function.Bit(existed))
	}
	t.oldRank -= added // skipPeers adds the new weight to both ranks.
	if exists {
		t.skipPeers(sortKey)
	}
	return changes, nil
}
