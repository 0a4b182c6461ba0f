package join

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/state/rows"
)

// With a state TTL, each row of a regular join expires on its own, and without any output. A row whose last match has
// expired is an orphan: the output still has it as a matched row. The join counts the orphans among a row's copies, and
// ignores the retraction of an expired row, so it never retracts a row that it has not emitted.

// expiringSide is the state of one input of a join with a TTL. Its members are the orders of entries.
type expiringSide struct {
	*streamJoin
	side int
}

func (e expiringSide) StoredKeys() (keys []base.HashedKey) {
	_ = e.scan(e.side, func(c *rows.Cursor, _ rows.Counts) error { // The callback returns no error.
		if k := c.Key(); len(keys) == 0 || keys[len(keys)-1].Key != k.Key {
			keys = append(keys, base.HashedKey{Hash: k.Hash, Key: strings.Clone(k.Key)})
		}
		return nil
	})
	return keys
}

func (e expiringSide) EachMember(h flow.Hash, key string, f func(string)) {
	c := e.sides[e.side].probe
	for ok := c.Seek(rows.Key{Hash: h, Key: key}, ""); ok; ok = c.Next() {
		f(c.Order())
	}
}

func (e expiringSide) Expire(h flow.Hash, key, order string) error {
	k := rows.Key{Hash: h, Key: key}
	c := e.sides[e.side].own
	if !c.Find(k, order) {
		return nil
	}
	row := noRow
	if e.residual != nil {
		row = c.Row()
	}
	e.mode = expiring
	defer func() { e.mode = processing }()
	return e.apply(e.side, k, row, -c.Counts()[copiesCount])
}

// storeExpiring is store with a TTL. For a deletion, the side must be at the row's entry.
func (s *streamJoin) storeExpiring(side int, k rows.Key, row string, n int64) (counts rows.Counts) {
	own := s.sides[side]
	if n < 0 || s.mode == expiring {
		counts = own.adjust(n)
	} else {
		counts = own.add(k, row, n)
	}
	switch {
	case s.mode == expiring:
	case counts[copiesCount] == 0:
		s.expiry[side].Forget(k.Hash, k.Key, own.own.Order())
	case n > 0:
		s.expiry[side].Touch(k.Hash, k.Key, own.own.Order())
	}
	return counts
}

// takeOrphans returns how many of n copies of a row without a match are orphans, with the sign of n. Those that are
// being deleted are subtracted from its counts.
func (s *streamJoin) takeOrphans(counts *rows.Counts, n int64) int64 {
	orphans := counts[orphansCount]
	switch {
	case orphans == 0, s.mode == replaying:
		return orphans
	case n > 0:
		return 0
	}
	taken := max(n, -orphans)
	counts[orphansCount] += taken
	return taken
}
