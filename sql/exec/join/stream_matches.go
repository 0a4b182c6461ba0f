package join

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/state/rows"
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

// hasMatch reports whether a stored row matches a stored row of the other side.
func (s *streamJoin) hasMatch(side int, k rows.Key, counts rows.Counts) bool {
	if s.countsPairs(side) {
		return counts[pairsCount] != 0
	}
	return s.sides[1-side].Has(k)
}

// changeMatch handles a stored row that has gained its first match (sign 1) or lost its last one (sign -1).
func (s *streamJoin) changeMatch(side int, c *rows.Cursor, sign int64) error {
	counts := c.Counts()
	if s.mode == expiring {
		counts[orphansCount] = counts[copiesCount]
		c.SetCounts(counts)
		return nil
	}
	changed := counts[copiesCount] - counts[orphansCount]
	if counts[orphansCount] != 0 {
		counts[orphansCount] = 0
		c.SetCounts(counts)
	}
	return s.emit(side, c.Row(), noRow, sign*s.firstMatchEffect(side)*changed)
}

// changeMatches is changeMatch for all rows that a side has for a key.
func (s *streamJoin) changeMatches(side int, k rows.Key, sign int64) error {
	c := s.sides[side].probe
	for ok := c.Seek(k, ""); ok; ok = c.Next() {
		if err := s.changeMatch(side, c, sign); err != nil {
			return err
		}
	}
	return nil
}

// joinCounted joins a row with the matching row at a cursor, whose pairs are counted and change by added.
func (s *streamJoin) joinCounted(side int, row string, c *rows.Cursor, other string, added int64) error {
	counts := c.Counts()
	before := counts[pairsCount]
	counts[pairsCount] += added
	c.SetCounts(counts)
	if before == 0 {
		if err := s.changeMatch(1-side, c, 1); err != nil {
			return err
		}
	}
	if s.emitsPairs() {
		if err := s.emit(side, row, other, added); err != nil {
			return err
		}
	}
	if before+added != 0 {
		return nil
	}
	return s.changeMatch(1-side, c, -1)
}

// emitUnmatched emits the rows of a key that have no match.
func (s *streamJoin) emitUnmatched(side int, k rows.Key) (err error) {
	if !s.countsPairs(side) && s.sides[1-side].Has(k) {
		return nil
	}
	c := s.sides[side].probe
	for ok := c.Seek(k, ""); ok && err == nil; ok = c.Next() {
		if counts := c.Counts(); counts[pairsCount] == 0 {
			err = s.emit(side, c.Row(), noRow, counts[copiesCount])
		}
	}
	return err
}
