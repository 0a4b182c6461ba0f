package evolve

import (
	"fmt"

	"github.com/weirflow/weir/sql/physical"
)

// A state TTL is not part of an operator's lineage: an operator keeps its state when its TTL changes.

// ttl returns the state TTL with which a vertex continues from its stored operator, in the order of that operator's
// inputs. An operator that has had a TTL keeps a list of zeros, because some of its state may have expired.
func (v *vertex) ttl() (ttl []int64) {
	if !v.op.HasTTL() && !v.stored.HasTTL() {
		return nil
	}
	if v.mapping == nil {
		return []int64{v.op.TTL(0)}
	}
	return mapped(v.mapping.inputs, v.op.TTL)
}

// ttl reports how a state TTL affects an operator that keeps its state.
func (r *reporter) ttl(v *vertex) {
	if v.stored == nil {
		return
	}
	if v.replay && v.stored.HasTTL() {
		r.partial[v] = true
		r.add(Lossy, "%s emits its result again, without the rows whose state has expired", name(v.op))
	}
	for i, is := range v.ttl() {
		was := v.stored.TTL(i)
		change := fmt.Sprintf("the state TTL of %s changes from %s to %s", name(v.op), physical.DescribeTTL(was), physical.DescribeTTL(is))
		switch {
		case is == was:
		case was == 0:
			r.add(Harmless, "%s, and counts from now for its existing state", change)
		case is == 0 || is > was:
			r.add(Harmless, "%s; state that has expired does not return", change)
		default:
			r.add(Lossy, "%s, so older state is dropped at once", change)
		}
	}
}
