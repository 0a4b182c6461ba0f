package file

import (
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// rowVectors is the memory of the lent chunks of a reader whose files are stored by rows. A nil rowVectors makes
// immutable chunks.
type rowVectors struct {
	buffers []vector.Buffer
	units   [][]int64 // of narrow decimals
	output  []table.Vector
	// The strings of the current chunk may be parts of retired blocks. Those of earlier chunks are free.
	retired, free [][]byte
}

// begin replaces the elements of vectors with those of the next chunk, which has up to n rows. All values are zero and NULL.
func (m *rowVectors) begin(vectors []table.Vector, columns []table.Column, n int) []table.Vector {
	if m == nil {
		m = new(rowVectors)
	}
	m.free = append(m.free, m.retired...)
	m.retired = m.retired[:0]
	if len(m.buffers) < len(columns) {
		m.buffers = make([]vector.Buffer, len(columns))
		m.units = make([][]int64, len(columns))
	}
	vectors = vectors[:0]
	for i, c := range columns {
		store := c.Type.Kind.Store()
		v := *m.buffers[i].Reset(store, n)
		clear(v.Bools)
		clear(v.Integers)
		clear(v.Floats)
		clear(v.Texts)
		clear(v.Numbers)
		clear(v.Intervals)
		v.Nulls = m.buffers[i].Nulls(n)
		copy(v.Nulls, vector.Null(store, n).Nulls)
		vectors = append(vectors, v)
	}
	return vectors
}

// chunk returns the first n rows of the vectors that begin has made.
func (m *rowVectors) chunk(vectors []table.Vector, n int) table.Chunk {
	c := table.Chunk{Rows: n, Lent: m != nil}
	if c.Lent {
		m.output = append(m.output[:0], vectors...)
		c.Columns = m.output
	} else {
		c.Columns = slices.Clone(vectors)
	}
	for i, v := range vectors {
		if !anyFlag(v.Nulls[:n]) {
			v.Nulls = nil
		}
		c.Columns[i] = v.First(n)
		if c.Lent {
			narrowDecimals(&c.Columns[i], &m.units[i])
		}
	}
	return c
}

// appendChunk appends that chunk, if it has rows.
func (m *rowVectors) appendChunk(to []table.Chunk, vectors []table.Vector, n int) []table.Chunk {
	if n == 0 {
		return to
	}
	return append(to, m.chunk(vectors, n))
}

// maxSpareBlocks is the number of blocks that are kept for reuse: enough for the lines of one chunk.
const maxSpareBlocks = skipStep/defaultBlockSize + 2

// block returns memory for lines.
func (m *rowVectors) block(size int) []byte {
	for m != nil && len(m.free) > 0 {
		b := m.free[len(m.free)-1]
		m.free = m.free[:len(m.free)-1]
		if cap(b) >= size {
			return b[:size]
		}
	}
	return make([]byte, size)
}

// retire lets the chunks after the current one reuse a block.
func (m *rowVectors) retire(block []byte) {
	if cap(block) <= defaultBlockSize && len(m.retired)+len(m.free) < maxSpareBlocks {
		m.retired = append(m.retired, block)
	}
}
