package topn

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
)

// With a state TTL, a partition expires as a whole. If all rows are stored, those beyond the limit also expire on their
// own. The rows of the result stay as long as their partition, because the emitted ranks depend on them.

var _ base.Expirer = (*topN)(nil)

// expiresRows reports whether the entries of a partition are members of the expiry.
func (s *topNSpec) expiresRows() bool { return s.retention() == noLimit && s.limit() < noLimit }

// trackEntry records a change of the current partition, after which it has some copies of an entry.
func (r *ranking) trackEntry(entry string, copies int64) {
	if h, key := r.rows.Key(); copies > 0 {
		r.expiry.Touch(h, key, entry)
	} else {
		r.expiry.Forget(h, key, entry)
	}
}

func (t *topN) StoredKeys() []base.HashedKey {
	t.migrateAll()
	return base.KeysOfSets(t.rows)
}

func (t *topN) EachMember(h flow.Hash, key string, f func(string)) {
	f(base.WholeKey)
	rows := t.rows.Of(h, key)
	for c := rows.Seek(""); t.spec.expiresRows() && c.Valid(); c.Next() {
		f(c.Value())
	}
}

func (t *topN) Expire(h flow.Hash, key, entry string) error {
	r, limit := &t.current, t.spec.limit()
	t.seek(h, key)
	switch copies := r.rows.Count(entry); {
	case entry == base.WholeKey:
		r.clear()
	case copies == 0:
	case r.rank(r.peerKey(entry), limit) <= limit:
		t.expiry.Touch(h, key, entry)
	default:
		r.add(entry, -copies)
	}
	return nil
}

var _ base.Expirer = (*deduplicate)(nil)

func (d *deduplicate) StoredKeys() []base.HashedKey { return base.KeysOf(d.counts) }

func (*deduplicate) EachMember(_ flow.Hash, _ string, f func(string)) { f(base.WholeKey) }

func (d *deduplicate) Expire(h flow.Hash, key, _ string) error {
	d.counts.Delete(h, key, struct{}{})
	return nil
}
