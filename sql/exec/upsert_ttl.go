package exec

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
)

// With a state TTL, each row of an upsert materializer expires on its own, and stays in the sink. A retraction for a key
// without stored rows is therefore passed on as a delete.

var _ base.Expirer = (*upsertMaterializer)(nil)

func (m *upsertMaterializer) StoredKeys() []base.HashedKey { return base.KeysOfMaps(m.rows) }

func (m *upsertMaterializer) EachMember(h flow.Hash, key string, f func(string)) {
	m.rows.Each(h, key, func(row string, _ int64) bool { f(row); return true })
}

func (m *upsertMaterializer) Expire(h flow.Hash, key, row string) error {
	if _, stored := m.rows.Get(h, key, row); !stored {
		return nil
	}
	m.rows.Delete(h, key, row)
	if m.rows.Len(h, key) == 0 {
		m.sent.Delete(h, key, struct{}{})
	}
	return nil
}

// retractExpired handles the retraction of a row that is not stored.
func (m *upsertMaterializer) retractExpired(h flow.Hash, key, row string) {
	if m.ReadsCDC(0) && m.retractByKey(h, key) {
		return
	}
	if m.sent.Find(h, key, struct{}{}) == nil {
		m.sent.Put(h, key, struct{}{}, strings.Clone(row))
	}
}
