package dataflow

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// PartWriter stores the rows of an append-only source where they stay, so that a checkpoint has only references to them.
type PartWriter interface {
	// Add appends the selected rows of a chunk that has all columns.
	Add(ctx context.Context, c *table.Chunk) error
	// Bytes returns the size of the rows that were added since the last Seal.
	Bytes() int64
	// Seal makes those rows durable, and returns parts that have them in order. Views receive a part without decoding it only if it
	// consists of whole chunks.
	Seal(ctx context.Context) ([]zset.Part, error)
	// Close discards those rows. The writer may be used again.
	Close()
}

// ChunkBudget bounds the chunks that the sources of a server keep in memory until their commit.
type ChunkBudget struct {
	// Limit is in bytes.
	Limit int64
	used  atomic.Int64
}

func (b *ChunkBudget) reserve(bytes int64) bool {
	if b.used.Add(bytes) <= b.Limit {
		return true
	}
	b.release(bytes)
	return false
}

func (b *ChunkBudget) release(bytes int64) { b.used.Add(-bytes) }

// keptChunks are the first chunks that a sink has received for one checkpoint.
type keptChunks struct {
	chunks []table.Chunk
	bytes  int64
	// full indicates that a chunk has exceeded the budget.
	full bool
}

// add keeps a chunk whose rows have a size when they are encoded.
func (k *keptChunks) add(budget *ChunkBudget, c *table.Chunk, size int64) {
	size = size * int64(c.Rows) / int64(c.Len()) // The rows that are not selected stay in memory too.
	for i := range c.Columns {
		const vectorBytes = 7 * 24
		v := &c.Columns[i]
		size += int64(vectorBytes + cap(v.Nulls) + cap(v.Bools) + 8*(cap(v.Integers)+cap(v.Floats)) + 16*(cap(v.Texts)+cap(v.Intervals)) + 24*cap(v.Numbers))
	}
	k.full = k.full || !budget.reserve(size)
	if !k.full {
		k.chunks = append(k.chunks, table.Chunk{Rows: c.Rows, Chosen: slices.Clone(c.Chosen), Columns: slices.Clone(c.Columns)})
		k.bytes += size
	}
}

// attach gives the first parts their chunks.
func (k *keptChunks) attach(parts []zset.Part) {
	rest := k.chunks
	for i := range parts {
		n := 0
		rows := int64(0)
		for ; n < len(rest) && rows < parts[i].Rows; n++ {
			rows += int64(rest[n].Len())
		}
		if rows != parts[i].Rows {
			return
		}
		parts[i].Chunks = rest[:n]
		rest = rest[n:]
	}
}

// preparedChunks passes chunks from a sink's writer to its committer, which runs in the same process.
type preparedChunks struct {
	mu      sync.Mutex
	byEpoch map[flow.Epoch]keptChunks
}

func (p *preparedChunks) put(epoch flow.Epoch, k keptChunks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byEpoch == nil {
		p.byEpoch = map[flow.Epoch]keptChunks{}
	}
	p.byEpoch[epoch] = k
}

// take returns no chunks for a checkpoint of an earlier run.
func (p *preparedChunks) take(epoch flow.Epoch) keptChunks {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.byEpoch[epoch]
	delete(p.byEpoch, epoch)
	return k
}

// discard removes all chunks, and returns their size.
func (p *preparedChunks) discard() (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.byEpoch {
		bytes += k.bytes
	}
	p.byEpoch = nil
	return bytes
}

// project returns some columns of a chunk. Unless that has a selection, they share its memory.
func project(c *table.Chunk, columns []int) table.Chunk {
	out := table.Chunk{Rows: c.Len(), Columns: make([]table.Vector, len(columns))}
	for i, column := range columns {
		out.Columns[i] = c.Columns[column]
		if c.Chosen != nil {
			out.Columns[i] = c.Columns[column].Pick(c.Chosen)
		}
	}
	return out
}
