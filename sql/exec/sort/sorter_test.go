package sort

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// filledBuffer returns a buffer of integers, whose key is its first column.
func filledBuffer(rows, columns int) *buffer {
	types := slices.Repeat([]table.Type{table.Int64.Of()}, columns)
	b := newBuffer(types, KeysOf([]logical.SortKey{{}}, types))
	b.rows.Append(slices.Repeat([]table.Vector{table.NewVector(table.InIntegers, rows)}, columns), eval.FirstRows[:rows])
	return b
}

func TestBuffersOfWideRows(t *testing.T) {
	const rows, columns = 2000, 1000
	b := filledBuffer(rows, columns)
	emitted := 0
	check(t, b.drain(noLimit, func(c *table.Chunk) error {
		if size := c.Rows * columns * valueBytes; size > 2*base.BytesPerChunk {
			t.Errorf("the vectors of a chunk have %d bytes", size)
		}
		emitted += c.Len()
		return nil
	}))
	if emitted != rows {
		t.Errorf("got %d rows, want %d", emitted, rows)
	}
	if b.keyOf[1] != nil {
		t.Error("a column that is not a key has the buffer of one")
	}
}

func BenchmarkSmallSort(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		if err := filledBuffer(50, 4).drain(noLimit, func(*table.Chunk) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}
