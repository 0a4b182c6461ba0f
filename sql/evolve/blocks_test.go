package evolve

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/physical"
)

// A bounded aggregation that keeps its state also keeps the form of its records, with or without build stages.
func TestEditKeepsBlocksOrRecords(t *testing.T) {
	for _, filter := range []string{"", " WHERE v < (SELECT max(v) FROM users_c)"} {
		query := "INSERT INTO o SELECT v, count(*) FROM users" + filter + " GROUP BY v"
		for _, blocks := range []bool{false, true} {
			old := compiled(t, query)
			for _, o := range old.Operators {
				o.Blocks = o.Blocks && blocks
			}
			r := Reconcile(stored(t, old), compiled(t, query), Options{Generation: 1})
			got := slices.ContainsFunc(stored(t, r.Plan).Operators, func(o *physical.Operator) bool { return o.Blocks })
			if len(r.Dropped) > 0 || got != blocks {
				t.Errorf("%s: blocks were %t and are %t, and %v are dropped", query, blocks, got, r.Dropped)
			}
		}
	}
}
