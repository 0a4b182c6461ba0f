package evolve

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/physical"
)

// An aggregation keeps its windows or its slices across an edit, and receives the rows that it expects.
func TestEditKeepsSlicesOrWindows(t *testing.T) {
	const from = " FROM TABLE(HOP(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '5' MINUTE)) GROUP BY "
	for _, sliced := range []bool{false, true} {
		old := compiled(t, "INSERT INTO o SELECT k, count(*) + sum(v)"+from+"k, window_end")
		for _, o := range old.Operators {
			o.Sliced = o.Sliced && sliced
		}
		r := Reconcile(stored(t, old), compiled(t, "INSERT INTO o SELECT k, count(*)"+from+"window_end, k"), Options{Generation: 1})
		got := slices.ContainsFunc(stored(t, r.Plan).Operators, func(o *physical.Operator) bool { return o.Sliced })
		if r.Losses() > 0 || len(r.Dropped) > 0 || got != sliced {
			t.Errorf("sliced %t: the effects are %v, %v are dropped, and the plan is\n%s", sliced, r.Effects, r.Dropped, r.Plan.Explain())
		}
	}
}
