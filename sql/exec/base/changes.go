package base

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// ChangeBuilder builds chunks of insertions and retractions.
type ChangeBuilder struct {
	*rowenc.Builder
	retracted []bool // the retraction flags; nil until there is a retraction
	arena     []byte // see Retain
}

// arenaSize is the size in bytes of the blocks into which [ChangeBuilder.Retain] copies rows.
const arenaSize = 16 << 10

// NewChangeBuilder returns a builder for rows of some types.
func NewChangeBuilder(types []table.Type) *ChangeBuilder {
	return &ChangeBuilder{Builder: rowenc.NewBuilder(types)}
}

// Retain copies an encoded row whose bytes will be overwritten. The copy can be decoded later, and the output may
// reference its strings.
func (c *ChangeBuilder) Retain(row string) string {
	if len(row) > cap(c.arena)-len(c.arena) {
		c.arena = make([]byte, 0, max(len(row), arenaSize))
	}
	c.arena = append(c.arena, row...)
	return rowenc.Lent(c.arena[len(c.arena)-len(row):])
}

// EndRow completes a row, after a value has been appended to each column.
func (c *ChangeBuilder) EndRow(gone bool) {
	c.Rows++
	if gone && c.retracted == nil {
		c.retracted = make([]bool, c.Rows-1, eval.RowsPerChunk)
	}
	if c.retracted != nil {
		c.retracted = append(c.retracted, gone)
	}
}

// Take returns the rows since the last call.
func (c *ChangeBuilder) Take() table.Chunk {
	chunk := c.Builder.Take()
	chunk.Gone, c.retracted = c.retracted, nil
	return chunk
}

// Decode returns a chunk of the given records, whose rows may be marked as retractions.
func (c *ChangeBuilder) Decode(records []rowenc.Encoded) table.Chunk {
	for _, r := range records {
		row, sign := rowenc.CutSign(r.Row)
		c.Read(row, 0, len(c.Types))
		c.EndRow(sign < 0)
	}
	return c.Take()
}

// BytesPerChunk limits a chunk of wide rows.
const BytesPerChunk = 1 << 20

// ChunkFull reports whether an output chunk must be sent. opensUpdate indicates that its last row may be the first half
// of an update. The size in bytes does not end the chunk there, because a DropUpdateBefore needs both rows in one chunk.
func ChunkFull(rows, bytes int, opensUpdate bool) bool {
	return rows >= eval.RowsPerChunk || bytes >= BytesPerChunk && !opensUpdate
}
