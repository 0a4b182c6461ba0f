package exec

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// changes makes chunks of rows that come, and of rows that are taken back.
type changes struct {
	*rowenc.Builder
	gone []bool
}

func newChanges(types []table.Type) *changes { return &changes{Builder: rowenc.NewBuilder(types)} }

// end ends a row, of which all columns have a value.
func (c *changes) end(gone bool) {
	c.Rows++
	if gone && c.gone == nil {
		c.gone = make([]bool, c.Rows-1, eval.RowsPerChunk)
	}
	if c.gone != nil {
		c.gone = append(c.gone, gone)
	}
}

func (c *changes) take() table.Chunk {
	chunk := c.Builder.Take()
	chunk.Gone, c.gone = c.gone, nil
	return chunk
}

// takenBack stands before a packed row that is taken back. No row begins with it.
const takenBack = "\xff"

// signed is a packed row without its mark, and 1, or -1 where it is taken back.
func signed(row string) (string, int64) {
	if len(row) > 0 && row[0] == takenBack[0] {
		return row[1:], -1
	}
	return row, 1
}

// closed finds when a key is complete, by the first of its parts that tells. A key as index.pack makes it may stand behind a mark.
func closed(key string, types []table.Type, by []logical.WatermarkKey) flow.Time {
	at := flow.MaxTime
	for i, t := range types {
		null := key[0] == 0
		if key = key[1:]; null {
			continue
		}
		s := t.Kind.Store()
		if s == table.InIntegers {
			value, n := binary.Varint([]byte(key[:min(len(key), binary.MaxVarintLen64)]))
			key = key[n:]
			for _, c := range by {
				if c.Key == i {
					at = min(at, flow.Time(value).Plus(flow.Time(c.Lag)))
				}
			}
			continue
		}
		key = rowenc.SkipKey(key, s)
	}
	return at
}
