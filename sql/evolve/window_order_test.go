package evolve

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/physical"
)

// TestWindowOrderIsAddedWithoutLoss edits a job whose stored plan does not order its windows.
func TestWindowOrderIsAddedWithoutLoss(t *testing.T) {
	const text = "INSERT INTO keyed SELECT k, count(*) FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY k, window_end"
	isOrder := func(o *physical.Operator) bool { return o.Kind == physical.WindowOrder }
	old := compiled(t, text)
	for _, o := range old.Operators {
		if len(o.Inputs) > 0 && isOrder(o.Inputs[0].From) {
			o.Inputs[0].From = o.Inputs[0].From.Inputs[0].From
		}
	}
	old.Operators = slices.DeleteFunc(old.Operators, isOrder)
	r := Reconcile(stored(t, old), compiled(t, text), Options{Generation: 1})
	if len(r.Effects) > 0 || len(r.Dropped) > 0 || !slices.ContainsFunc(r.Plan.Operators, isOrder) {
		t.Errorf("the effects are %v, %v are dropped, and the plan is\n%s", r.Effects, r.Dropped, r.Plan.Explain())
	}
}
