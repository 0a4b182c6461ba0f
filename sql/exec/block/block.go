package block

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// Block retains rows, which are numbered from 0 in the order in which they were appended.
type Block struct {
	Columns []Column
	rows    int
}

// New returns an empty block.
func New(types []table.Type) *Block {
	b := &Block{Columns: make([]Column, len(types))}
	for i, t := range types {
		b.Columns[i] = NewColumn(t)
	}
	return b
}

// Append copies some rows.
func (b *Block) Append(columns []table.Vector, rows []int32) {
	for i := range b.Columns {
		b.Columns[i].Append(&columns[i], rows)
	}
	b.rows += len(rows)
}

// Len returns the number of rows.
func (b *Block) Len() int { return b.rows }

// Bytes returns the size of the block's memory.
func (b *Block) Bytes() (size int64) {
	for i := range b.Columns {
		size += b.Columns[i].Bytes()
	}
	return size
}

// Reset removes all rows, and lets other blocks reuse their memory.
func (b *Block) Reset() {
	for i := range b.Columns {
		b.Columns[i].Reset()
	}
	b.rows = 0
}

// Buffers is the reusable memory of a gathered chunk. The zero value is ready for use.
type Buffers struct {
	buffers []Buffer
	columns []table.Vector
	rows    []int32
}

// Gather returns a lent chunk of some rows, which is valid until the buffers are used again.
func (b *Block) Gather(to *Buffers, rows []int32) table.Chunk {
	to.buffers = eval.Sized(to.buffers, len(b.Columns))
	to.columns = eval.Sized(to.columns, len(b.Columns))
	for i := range b.Columns {
		to.columns[i] = b.Columns[i].Gather(&to.buffers[i], rows)
	}
	return table.Chunk{Rows: len(rows), Columns: to.columns, Lent: true}
}

// Slice is [Block.Gather] for n consecutive rows.
func (b *Block) Slice(to *Buffers, from, n int) table.Chunk {
	to.rows = eval.Sized(to.rows, n)
	for i := range to.rows {
		to.rows[i] = int32(from + i)
	}
	return b.Gather(to, to.rows)
}
