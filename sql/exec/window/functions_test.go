package window

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// Streams and the stored plans of earlier releases evaluate a partition in memory.
func TestPartitionBeyondMemoryFails(t *testing.T) {
	for function, rows := range map[string]int{"lag": 100_000, "array_agg": 2000} {
		op := optest.PlannedBounded(t, "SELECT k, n, v, "+function+"(v) OVER (PARTITION BY k ORDER BY n ROWS UNBOUNDED PRECEDING) FROM t", physical.Over)
		n := op.Node.(*logical.Over)
		input := optest.InputOf(op, optest.EncodeValues(int64(1), int64(2), int64(3), int64(0)))
		w := newWindowFunctions(n, func(table.Chunk) error { return nil })
		w.open(optest.WithMemory(t, 1<<20))
		err := w.evaluate(slices.Repeat(optest.EncodeRows(logical.ColumnTypes(n.Input.Columns()), &input), rows))
		w.close()
		if !errors.Is(err, mempool.ErrExhausted) || !strings.Contains(err.Error(), "window function "+function) ||
			!strings.Contains(err.Error(), "add columns to PARTITION BY") {
			t.Errorf("%s: %v", function, err)
		}
	}
}
