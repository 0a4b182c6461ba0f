package join

import (
	"slices"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// graceJoin joins inputs of any size. If the hash table of the right input does not fit in memory, it partitions both
// inputs, and joins each pair of partitions in the same way. A partition that cannot be divided, because its rows have
// the same key, is joined in blocks.
type graceJoin struct {
	*hashProbe
	layouts  [2]block.Layout
	decoders [2]*block.Decoder
	dir      spillfile.Dir
	memory   *mempool.Reservation
	// unreserved is the size up to which a table is built even if the memory pool refuses it.
	unreserved int64

	key      []*table.Vector
	rows     []int32
	admitted []bool
}

// chunkSource lends each chunk of an input to a function.
type chunkSource func(each func(*table.Chunk) error) error

const (
	unreservedTableBytes = 2 << 20
	// maxPartitionDepth limits recursive partitioning. A partition that is still too large has only a few keys.
	maxPartitionDepth = 3
	// partitionPositions is what stagePositions is for the table of a stage.
	partitionPositions = 1 << 16
)

func newGraceJoin(p *hashProbe, layouts [2]block.Layout, dir spillfile.Dir) *graceJoin {
	p.rangesReserved = true
	return &graceJoin{hashProbe: p, layouts: layouts, dir: dir, unreserved: unreservedTableBytes,
		decoders: [2]*block.Decoder{block.NewDecoder(layouts[0].Types), block.NewDecoder(layouts[1].Types)},
		memory:   mempool.Reserve(p.ctx, "the hash join", "")}
}

// joinPass joins two inputs that have been partitioned some number of times. It takes all right rows before the left.
type joinPass struct {
	*graceJoin
	right tableBuilder
	left  *partitioner // nil unless the right rows were spilled
}

func (g *graceJoin) newPass(depth int) *joinPass {
	return &joinPass{graceJoin: g, right: tableBuilder{table: newHashTable(g.layouts[1]), memory: g.memory, unreserved: g.unreserved,
		rangeBytes: int64(rangeBytesPerRow * function.Bit(g.ranges != nil)), dir: g.dir, depth: depth}}
}

// admit selects the right rows that can have a match. The others need not be stored: it emits or drops them.
func (g *graceJoin) admit(c *table.Chunk) (table.Chunk, error) {
	g.key = g.layouts[1].KeyOf(c, g.key)
	g.rows = resized(g.rows, c.Rows)
	out := *c
	out.Chosen = withoutNulls(g.key, append(g.rows[:0], g.filters[1].candidates(c)...), g.rows)
	if out.Len() == c.Len() || !emitsAlone(g.kind, 1, false) {
		return out, nil
	}
	g.admitted = resized(g.admitted, c.Rows)
	clear(g.admitted)
	for _, row := range out.Chosen {
		g.admitted[row] = true
	}
	return out, g.emitFlagged(1, c, g.admitted, false)
}

func (p *joinPass) addRight(c *table.Chunk) error {
	admitted, err := p.admit(c)
	if err != nil {
		return err
	}
	return p.right.add(&admitted)
}

func (p *joinPass) endRight() error {
	if err := p.right.finish(partitionPositions); err != nil {
		return err
	}
	if p.right.spilled != nil {
		p.left = newPartitioner(p.dir, p.layouts[0], p.right.depth)
	} else {
		p.begin(p.right.table)
	}
	return nil
}

func (p *joinPass) addLeft(c *table.Chunk) error {
	if p.left != nil {
		return p.left.add(c)
	}
	p.key = p.layouts[0].KeyOf(c, p.key)
	return p.probe(c, p.key)
}

func (p *joinPass) endLeft() error {
	if p.left == nil {
		return p.end()
	}
	return p.joinPartitions(p.left, p.right.spilled)
}

// joinWith completes the pass, once it has all right rows.
func (p *joinPass) joinWith(left chunkSource) error {
	if err := p.endRight(); err != nil {
		return err
	}
	if err := left(p.addLeft); err != nil {
		return err
	}
	return p.endLeft()
}

// close releases the rows. It does nothing if p is nil.
func (p *joinPass) close() {
	if p != nil {
		p.release()
		p.right.release()
		p.left.release()
	}
}

// join reads each input once.
func (g *graceJoin) join(left, right chunkSource, depth int) error {
	p := g.newPass(depth)
	defer p.close()
	if err := right(p.addRight); err != nil {
		return err
	}
	return p.joinWith(left)
}

// joinPartitions completes the left partitions, and joins them with the right ones, which it does not modify.
func (g *graceJoin) joinPartitions(left, right *partitioner) error {
	total := int64(0)
	for i := range block.PartitionCount {
		total += right.Rows(i)
	}
	depth := right.Depth() + 1
	err := left.Flush()
	for i := 0; i < block.PartitionCount && err == nil; i++ {
		lefts := func(each func(*table.Chunk) error) error { return left.Read(g.ctx, i, g.decoders[0], each) }
		rights := func(each func(*table.Chunk) error) error { return right.Read(g.ctx, i, g.decoders[1], each) }
		leftRows := left.Rows(i)
		switch rows := right.Rows(i); {
		case leftRows == 0 && !emitsAlone(g.kind, 1, false), rows == 0 && !emitsAlone(g.kind, 0, false):
		case depth == maxPartitionDepth || depth > 1 && 8*rows > 7*total: // Partitioning again would be of little use.
			err = g.joinInBlocks(lefts, rights)
		default:
			err = g.join(lefts, rights, depth)
		}
	}
	return err
}

// joinInBlocks is a block nested loop join. It builds a hash table of as many right rows as fit in memory, probes it with
// all left rows, and repeats that until the right rows have ended. An earlier pass has admitted them.
func (g *graceJoin) joinInBlocks(left, right chunkSource) error {
	g.blocks = &blockMatches{}
	defer func() { g.blocks = nil }()
	p := g.newPass(maxPartitionDepth)
	defer p.close()
	joinBlock := func(last bool) error {
		defer p.right.table.release()
		g.blocks.next = 0
		g.blocks.last = last
		return p.joinWith(left)
	}
	err := right(func(c *table.Chunk) error {
		if g.keysOnly() {
			c = g.distinctKeys(c)
		}
		if p.right.grow(c) {
			return nil
		}
		return joinBlock(false)
	})
	if err != nil {
		return err
	}
	return joinBlock(true)
}

// distinctKeys selects one row for each key of a right chunk that has no selection vector.
func (g *graceJoin) distinctKeys(c *table.Chunk) *table.Chunk {
	h := newHashTable(g.layouts[1].Only(nil))
	defer h.release()
	h.Append(c.Columns, eval.Selection(c))
	h.index(0)
	out := *c
	for head := range h.heads {
		out.Chosen = append(out.Chosen, head-1)
	}
	slices.Sort(out.Chosen)
	return &out
}

// blockMatches records which left rows have had a match in any block of a block nested loop join.
type blockMatches struct {
	bits []uint64 // by the position of the row in the left input
	next int      // the position of the next chunk
	last bool     // No block follows the current one.
}

// merge adds the matches of the next chunk in the current block, and adds those of earlier blocks to matched.
func (b *blockMatches) merge(matched []bool) {
	if words := (b.next + len(matched) + 63) / 64; words > len(b.bits) {
		b.bits = append(b.bits, make([]uint64, words-len(b.bits))...)
	}
	for i := range matched {
		word := &b.bits[b.next/64]
		bit := uint64(1) << (b.next % 64)
		if matched[i] = matched[i] || *word&bit != 0; matched[i] {
			*word |= bit
		}
		b.next++
	}
}
