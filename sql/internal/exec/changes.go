package exec

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// changes builds chunks of insertions and retractions.
type changes struct {
	*rowenc.Builder
	gone  []bool // the retraction flags; nil until there is a retraction
	arena []byte // see retain
}

// arenaSize is the size in bytes of the blocks into which [changes.retain] copies rows.
const arenaSize = 16 << 10

func newChanges(types []table.Type) *changes {
	return &changes{Builder: rowenc.NewBuilder(types)}
}

// retain copies an encoded row whose bytes will be overwritten. The copy can be decoded later, and the output may
// reference its strings.
func (c *changes) retain(row string) string {
	if len(row) > cap(c.arena)-len(c.arena) {
		c.arena = make([]byte, 0, max(len(row), arenaSize))
	}
	c.arena = append(c.arena, row...)
	return rowenc.Lent(c.arena[len(c.arena)-len(row):])
}

// end completes a row, after a value has been appended to each column.
func (c *changes) end(gone bool) {
	c.Rows++
	if gone && c.gone == nil {
		c.gone = make([]bool, c.Rows-1, eval.RowsPerChunk)
	}
	if c.gone != nil {
		c.gone = append(c.gone, gone)
	}
}

// take returns the rows since the last call.
func (c *changes) take() table.Chunk {
	chunk := c.Builder.Take()
	chunk.Gone, c.gone = c.gone, nil
	return chunk
}

// retractionPrefix is the prefix of an encoded row that is a retraction. No row begins with this byte.
const retractionPrefix = "\xff"

// signed returns an encoded row without the retraction prefix, and 1 for an insertion or -1 for a retraction.
func signed(row string) (string, int64) {
	if len(row) > 0 && row[0] == retractionPrefix[0] {
		return row[1:], -1
	}
	return row, 1
}

// closed returns the watermark at which an encoded key is complete: the earliest one that any of its watermark columns
// implies. The key must not have the leading byte that the exchange adds for joins and partitions.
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

// decode returns a chunk of the given records, whose rows may be marked as retractions.
func (c *changes) decode(records []rowenc.Encoded) table.Chunk {
	for _, r := range records {
		row, sign := signed(r.Row)
		c.Read(row, 0, len(c.Types))
		c.end(sign < 0)
	}
	return c.take()
}
