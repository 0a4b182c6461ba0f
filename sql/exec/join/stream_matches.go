package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
)

// An outer, semi or anti join emits some rows on their own, depending on whether they have a match. If the condition has
// only equalities, a row has a match exactly if the other side has its key. With a residual condition, the join counts
// the matching pairs of each stored row, so that a change costs one scan of the other side's key instead of one for
// each row that it matches.

// emitsRowsAlone reports whether a join emits a row of one side on its own, either with or without a match.
func emitsRowsAlone(kind logical.JoinKind, side int) bool {
	return emitsAlone(kind, side, false) || kind == logical.Semi && side == 0
}

// countsPairs reports whether the join stores the number of matching pairs of each row of a side.
func (s *streamJoin) countsPairs(side int) bool {
	return s.residual != nil && s.strategy.BuildSide < 0 && emitsRowsAlone(s.kind, side)
}

// countOf returns the count of a row in multisets that may be nil.
func countOf(sets *ordered.Multisets, h flow.Hash, key, row string) int64 {
	if sets == nil {
		return 0
	}
	set := sets.Of(h, key)
	return set.Count(row)
}

// addTo changes the count of a row, and returns the previous one.
func addTo(sets *ordered.Multisets, h flow.Hash, key, row string, n int64) int64 {
	set := sets.Of(h, key)
	return set.Add(row, n)
}

// hasMatch reports whether a stored row matches a stored row of the other side.
func (s *streamJoin) hasMatch(side int, h flow.Hash, key, row string) bool {
	if s.pairs[side] != nil {
		return countOf(s.pairs[side], h, key, row) != 0
	}
	return s.sides[1-side].has(h, key)
}

// changeMatch handles a stored row that has gained its first match (sign 1) or lost its last one (sign -1).
func (s *streamJoin) changeMatch(side int, h flow.Hash, key, row string, copies, sign int64) error {
	orphans := countOf(s.orphans[side], h, key, row)
	if s.mode == expiring {
		addTo(s.orphans[side], h, key, row, copies-orphans)
		return nil
	}
	if orphans != 0 {
		addTo(s.orphans[side], h, key, row, -orphans)
	}
	return s.emit(side, s.sides[side].retain(s.output, row), noRow, sign*s.firstMatchEffect(side)*(copies-orphans))
}

// changeMatches is changeMatch for all rows that a side has for a key.
func (s *streamJoin) changeMatches(side int, h flow.Hash, key string, sign int64) (err error) {
	s.sides[side].each(h, key, func(row string, copies int64) bool {
		err = s.changeMatch(side, h, key, row, copies, sign)
		return err == nil
	})
	return err
}

// joinCounted joins the probed row with a matching row whose pairs are counted.
func (s *streamJoin) joinCounted(other string, copies int64) error {
	p := &s.probe
	side, added := 1-p.side, p.count*copies
	before := addTo(s.pairs[side], p.hash, p.key, other, added)
	if before == 0 {
		if err := s.changeMatch(side, p.hash, p.key, other, copies, 1); err != nil {
			return err
		}
	}
	if err := s.emitPair(other, copies); err != nil || before+added != 0 {
		return err
	}
	return s.changeMatch(side, p.hash, p.key, other, copies, -1)
}

// emitUnmatched emits the rows of a key that have no match.
func (s *streamJoin) emitUnmatched(side int, h flow.Hash, key string) (err error) {
	if s.pairs[side] == nil && s.sides[1-side].has(h, key) || !s.sides[side].has(h, key) {
		return nil
	}
	s.sides[side].each(h, key, func(row string, copies int64) bool {
		if countOf(s.pairs[side], h, key, row) == 0 {
			err = s.emit(side, s.sides[side].retain(s.output, row), noRow, copies)
		}
		return err == nil
	})
	return err
}
