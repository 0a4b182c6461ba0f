package aggregate

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
)

// With a state TTL, a group expires as a whole. The DISTINCT values of an append-only input also expire on their own, as
// in Flink, because a group that stays active would otherwise grow without bound.

var _ base.Expirer = (*streamAggregate)(nil)

func (o *streamAggregate) StoredKeys() []base.HashedKey { return base.KeysOf(o.groups) }

func (o *streamAggregate) EachMember(h flow.Hash, key string, f func(string)) {
	f(base.WholeKey)
	if o.values != nil && !o.spec.retracting {
		o.values.Each(h, key, func(name string, _ int64) bool { f(name); return true })
	}
}

func (o *streamAggregate) Expire(h flow.Hash, key, member string) error {
	if member != base.WholeKey {
		o.values.Delete(h, key, member)
	} else if len(o.keyTypes) > 0 { // A global aggregate has exactly one row.
		o.delete(h, key)
	}
	return nil
}

// resetOverdrawn empties the accumulators of the current group from which all rows, or more, have been retracted. The
// surplus rows were added before the group expired.
func (o *streamAggregate) resetOverdrawn() {
	for j := range o.accumulators {
		if o.accumulators[j].Rows <= 0 {
			o.accumulators[j] = eval.Partial{}
		}
	}
}
