package rows_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/rows"
)

// TestAppendAll appends runs that span leaves, before other entries of their keys and after deletions.
func TestAppendAll(t *testing.T) {
	env := newEnv(t, 1<<20)
	task := openTask(t, env, lsm.Options{})
	c := task.cursor
	r := rand.New(rand.NewPCG(60, 2))
	m := model{}
	for range 2000 {
		n := r.IntN(200)
		k := keyOf(strings.Repeat("long", n%9/8*100)+rowOf(n)[97:], 0)
		task.table.Prefetch([]rows.Key{k})
		plain, _ := m.search(k, rows.AfterAppended)
		switch op := r.IntN(8); {
		case op == 0 && plain > 0:
			from := r.IntN(plain)
			c.Seek(k, m[k][from].order)
			c.DeleteRest()
			m.replace(k, from, len(m[k]))
		case op == 1:
			c.Append(k, rows.AfterAppended+"x", "last", rows.Once())
			m.replace(k, len(m[k]), len(m[k]), entry{strings.Clone(c.Order()), "last", rows.Once()})
		default:
			run := make([]string, r.IntN(1<<r.IntN(9)))
			for i := range run {
				run[i] = rowOf(r.IntN(1000))[70+r.IntN(27):]
			}
			c.AppendAll(k, run)
			var orders []string
			for ok := c.Seek(k, ""); ok; ok = c.Next() {
				orders = append(orders, strings.Clone(c.Order()))
			}
			if len(orders) != len(m[k])+len(run) || !slices.IsSorted(orders) {
				t.Fatalf("appending %d rows to %d has left the orders %q", len(run), len(m[k]), orders)
			}
			for i, row := range run {
				m[k] = slices.Insert(m[k], plain+i, entry{orders[plain+i], row, rows.Once()})
			}
		}
		task.Step()
	}
	m.expect(t, task)
	m.expect(t, openTask(t, env, lsm.Options{}, save(t, task, state.FormLSM)))
	for k, entries := range m {
		for _, e := range entries {
			if !c.Find(k, e.order) || c.Row() != e.row {
				t.Fatalf("a search does not find the order %q of %v", e.order, k)
			}
		}
	}
}
