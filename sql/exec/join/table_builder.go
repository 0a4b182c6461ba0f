package join

import (
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/table"
)

func spillDir(ctx *operator.Context) spillfile.Dir {
	return spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}
}

// partitioner spills rows to partitions by their key.
type partitioner struct {
	*block.Partitions
	layout block.Layout
	hasher *hashkey.Hasher
	key    []*table.Vector
	hashes []uint64
}

func newPartitioner(dir spillfile.Dir, layout block.Layout, depth int) *partitioner {
	return &partitioner{Partitions: block.NewPartitions(dir, layout.Types, depth), layout: layout, hasher: hashkey.NewHasher(layout.KeyTypes())}
}

func (p *partitioner) add(c *table.Chunk) error {
	rows := eval.Selection(c)
	p.key = p.layout.KeyOf(c, p.key)
	p.hashes = p.hasher.Hash(p.key, rows, p.hashes)
	return p.Add(c.Columns, rows, p.hashes)
}

// release discards the rows. It does nothing if p is nil.
func (p *partitioner) release() {
	if p != nil {
		p.Close()
	}
}

// tableBuilder collects the build side of a join in a hash table or, once that does not fit in memory, in partitions.
type tableBuilder struct {
	// One of table and spilled is nil.
	table   *hashTable
	spilled *partitioner

	memory *mempool.Reservation
	// unreserved is the size up to which the table stays in memory even if the reservation is refused.
	unreserved int64
	// rangeBytes is what a range index would need for each row.
	rangeBytes int64
	dir        spillfile.Dir
	depth      int // of the partitions
}

// grow appends rows whose keys have no NULL to the table, and reports whether it still fits.
func (b *tableBuilder) grow(c *table.Chunk) bool {
	h := b.table
	h.Append(c.Columns, eval.Selection(c))
	size := h.Bytes() + (indexBytesPerRow+b.rangeBytes)*int64(h.Len())
	if b.memory.TryResize(size) {
		return h.Len() < maxHashTableRows
	}
	b.memory.Set(size)
	return size <= b.unreserved
}

// add is like grow, but spills if necessary.
func (b *tableBuilder) add(c *table.Chunk) error {
	if b.spilled != nil {
		return b.spilled.add(c)
	}
	if b.grow(c) {
		return nil
	}
	h := b.table
	defer b.dropTable()
	b.spilled = newPartitioner(b.dir, h.layout, b.depth)
	var buffers block.Buffers
	for from := 0; from < h.Len(); from += rowsPerScan {
		some := h.Slice(&buffers, from, min(rowsPerScan, h.Len()-from))
		if err := b.spilled.add(&some); err != nil {
			return err
		}
	}
	return nil
}

// finish indexes the table, or completes the partitions. positions is as for [hashTable.markDense].
func (b *tableBuilder) finish(positions uint64) error {
	if b.spilled != nil {
		return b.spilled.Flush()
	}
	b.table.index(positions)
	b.memory.Set(b.table.size() + b.rangeBytes*int64(b.table.Len()))
	return nil
}

func (b *tableBuilder) dropTable() {
	b.table.release()
	b.table = nil
	b.memory.Free()
}

func (b *tableBuilder) release() {
	b.dropTable()
	b.spilled.release()
}
