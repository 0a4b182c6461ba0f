package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/state"
)

// With a state TTL, each row of a regular join expires on its own, and without any output. A row whose last match has
// expired is an orphan: the output still has it as a matched row. The join remembers its orphans, and ignores the
// retraction of an expired row, so it never retracts a row that it has not emitted.

// expiringSide is the state of one input of a join with a TTL. Its members are rows.
type expiringSide struct {
	*streamJoin
	side int
}

// openTTL prepares a side for the expiry of single rows.
func (s *streamJoin) openTTL(ctx *operator.Context, side int) (err error) {
	if log, ok := s.sides[side].(*logSide); ok { // The TTL was added to a running job.
		if s.sides[side], err = openSide(ctx, side, false); err != nil {
			return err
		}
		log.moveTo(s.sides[side], ctx.State)
	}
	if emitsRowsAlone(s.kind, side) {
		if s.orphans[side], err = ordered.Open(ctx.State, ctx.Operator, sideNames[side]+" orphans"); err != nil {
			return err
		}
	}
	s.expiry[side], err = s.OpenExpiry(s, side, expiringSide{s, side})
	return err
}

// moveTo moves all rows to another side.
func (s *logSide) moveTo(to joinSide, store state.Store) {
	for _, k := range base.KeysOf(s.last) {
		s.each(k.Hash, k.Key, func(row string, copies int64) bool { return to.add(k.Hash, k.Key, row, copies) })
		s.clear(k.Hash, k.Key)
		store.Step() // stay within the memory budget
	}
}

func (e expiringSide) rows() *multisets { return &e.sides[e.side].(*multisetSide).rows }

func (e expiringSide) copies(h flow.Hash, key, row string) int64 {
	set := e.rows().Of(h, key)
	return set.Count(row)
}

// admit records a change of a row. It returns false for the retraction of a row that has expired.
func (e expiringSide) admit(h flow.Hash, key, row string, n int64) bool {
	if n > 0 {
		e.expiry[e.side].Touch(h, key, row)
		return true
	}
	copies := e.copies(h, key, row)
	if copies == 1 {
		e.expiry[e.side].Forget(h, key, row)
	}
	return copies > 0
}

func (e expiringSide) StoredKeys() []base.HashedKey {
	e.rows().migrateAll()
	return base.KeysOfSets(e.rows().Multisets)
}

func (e expiringSide) EachMember(h flow.Hash, key string, f func(string)) {
	e.sides[e.side].each(h, key, func(row string, _ int64) bool { f(row); return true })
}

func (e expiringSide) Expire(h flow.Hash, key, row string) error {
	copies := e.copies(h, key, row)
	if copies == 0 {
		return nil
	}
	e.mode = expiring
	defer func() { e.mode = processing }()
	return e.apply(e.side, h, key, row, -copies)
}

// takeOrphans returns how many of n copies of a row without a match are orphans, with the sign of n. Those that are
// being deleted are forgotten.
func (s *streamJoin) takeOrphans(side int, h flow.Hash, key, row string, n int64) int64 {
	orphans := countOf(s.orphans[side], h, key, row)
	switch {
	case orphans == 0, s.mode == replaying:
		return orphans
	case n > 0:
		return 0
	}
	taken := max(n, -orphans)
	addTo(s.orphans[side], h, key, row, taken)
	return taken
}
