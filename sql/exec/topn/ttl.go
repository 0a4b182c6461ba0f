package topn

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/state/rows"
)

// With a state TTL, a partition expires as a whole. If all rows are stored, those beyond the limit also expire on their
// own. The rows of the result stay as long as their partition, because the emitted ranks depend on them.

var _ base.Expirer = (*topN)(nil)

// expiresRows reports whether the orders of a partition are members of the expiry.
func (s *topNSpec) expiresRows() bool { return s.retention() == noLimit && s.limit() < noLimit }

func (t *topN) StoredKeys() (keys []base.HashedKey) {
	_ = t.eachPartition(func() error { // The callback returns no error.
		keys = append(keys, base.HashedKey{Hash: t.current.key.Hash, Key: t.current.key.Key})
		return nil
	})
	return keys
}

func (t *topN) EachMember(h flow.Hash, key string, f func(string)) {
	f(base.WholeKey)
	if !t.spec.expiresRows() {
		return
	}
	r := &t.current
	t.enter(rows.Key{Hash: h, Key: key})
	for r.seek(""); r.valid; r.next() {
		f(r.cursor.Order())
		t.visit()
	}
}

func (t *topN) Expire(h flow.Hash, key, order string) error {
	r := &t.current
	t.enter(rows.Key{Hash: h, Key: key})
	if order == base.WholeKey {
		r.clear()
		return nil
	}
	switch last, full := t.boundary(t.limit); {
	case !r.cursor.Find(r.key, order):
	case !full || order <= last:
		t.expiry.Touch(h, key, order)
	default:
		r.setCopies(0)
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
