package rows_test

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/rows"
)

// TestMoveDuringSweep moves entries to a place that the rewriting of their segments has passed.
func TestMoveDuringSweep(t *testing.T) {
	const entries, kept = 20_000, 5 // One in five is kept.
	task := openTask(t, nil, lsm.Options{})
	c := task.cursor
	k := keyOf("key", 0)
	order := func(i int) string { return fmt.Sprintf("b%05d", i) }
	row := func(i int) string { return fmt.Sprintf("%0100d", i) }
	for i := range entries {
		c.Put(k, order(i), row(i), rows.Once())
	}
	for i := 0; task.table.Stats().Read == 0; i++ { // until a sweep has begun
		if i == entries {
			t.Fatal("no segment was rewritten")
		}
		if i%kept != 0 && c.Find(k, order(i)) {
			c.Delete()
		}
		task.Step()
	}
	want := contents(task)
	for i, e := range want[k] {
		want[k][i] = entry{"a" + e.order, e.row, rows.Counts{1, int64(i)}}
		c.Find(k, e.order)
		c.Move(k, want[k][i].order, want[k][i].counts)
	}
	for range entries {
		task.Step()
	}
	want.expect(t, task)
}
