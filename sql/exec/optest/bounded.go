package optest

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

type accountedTask struct {
	backgroundTask
	ctx context.Context
}

func (t accountedTask) Context() context.Context { return t.ctx }

// WithMemory returns the context of an operator without state that has a pool of its own, which must be empty when the test ends.
func WithMemory(t testing.TB, limit int64) *operator.Context {
	pool := mempool.New(limit)
	t.Cleanup(func() {
		if used := pool.Used(); used != 0 && !t.Failed() {
			t.Errorf("%d bytes are still reserved", used)
		}
	})
	return &operator.Context{Metrics: new(obs.Operator), Task: accountedTask{ctx: mempool.With(t.Context(), pool.Open(0))},
		Batch: operator.Batch{Dir: t.TempDir()}}
}

// LendRandomly lends all rows of a flat chunk in order, in chunks with random sizes, encodings and unselected rows.
func LendRandomly(r *rand.Rand, all *table.Chunk, to func(*table.Chunk) error) error {
	encoder := vectortest.NewEncoder(r)
	most := min(1+all.Rows>>r.IntN(6), eval.RowsPerChunk)
	for next := 0; next < all.Rows; {
		var c table.Chunk
		var rows []int32
		sparse := r.IntN(3) == 0
		for n := 1 + r.IntN(most); len(rows) < n && next < all.Rows; next++ {
			if sparse {
				rows = append(rows, r.Int32N(int32(all.Rows)))
				c.Chosen = append(c.Chosen, int32(len(rows)))
			}
			rows = append(rows, int32(next))
		}
		c.Rows = len(rows)
		for i := range all.Columns {
			c.Columns = append(c.Columns, all.Columns[i].Pick(rows))
		}
		if err := vector.Lend(encoder.Chunk(&c), func(c table.Chunk) error { return to(&c) }); err != nil {
			return err
		}
	}
	return nil
}

// EncodeRows returns the encoding of each selected row of a chunk, which may be lent.
func EncodeRows(types []table.Type, c *table.Chunk) (rows []string) {
	flat := vector.Own(c)
	columns := make([]*table.Vector, len(types))
	for i := range columns {
		columns[i] = &flat.Columns[i]
	}
	var b []byte
	for _, row := range eval.Selection(&flat) {
		b = rowenc.AppendRow(b[:0], types, columns, int(row))
		rows = append(rows, string(b))
	}
	return rows
}
