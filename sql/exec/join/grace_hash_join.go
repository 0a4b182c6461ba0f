package join

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// graceJoin joins two partitioned inputs of encoded rows, one partition at a time. It builds a hash table on the encoded
// keys of the right partition, and partitions both inputs again if that table does not fit in memory. A
// partition that cannot be divided, because its rows have the same key, is joined in blocks.
type graceJoin struct {
	*hashProbe
	task *operator.Context
	// stored are the types of the encoded rows of both sides.
	stored [2][]table.Type
	memory *mempool.Reservation
}

const (
	// joinedBeforeMark precedes a row of which all pairs with other such rows have been emitted. No row begins with it.
	joinedBeforeMark = "\xfe"
	// maxUnreservedPartition is the size up to which a partition is joined even if the memory pool refuses it.
	maxUnreservedPartition = 4 << 20
)

func newGraceJoin(ctx *operator.Context, p *hashProbe) *graceJoin {
	g := &graceJoin{hashProbe: p, task: ctx, stored: p.types,
		memory: mempool.Reserve(ctx.Task.Context(), "the hash join", "")}
	if g.keysOnly() {
		g.stored[1] = nil
	}
	return g
}

// keysOnly reports whether only the distinct keys of the right input matter.
func (g *graceJoin) keysOnly() bool { return g.existence() && g.residual == nil }

// joinAll joins all partitions.
func (g *graceJoin) joinAll(sides [2]*recordstore.Partitions) (err error) {
	for from := 0; from < recordstore.PartitionCount && err == nil; {
		from, err = g.joinSome(sides, from)
	}
	return err
}

// joinSome joins the partition from, and any small ones after it. It returns the next partition.
func (g *graceJoin) joinSome(sides [2]*recordstore.Partitions, from int) (to int, err error) {
	var bytes, records int64
	for to = from; to < recordstore.PartitionCount; to++ {
		partBytes, partRecords := sides[1].Size(to)
		if to > from && bytes+partBytes > recordstore.MinPartitionBytes {
			break
		}
		bytes, records = bytes+partBytes, records+partRecords
	}
	defer g.memory.Free()
	size := bytes + records*g.bytesPerRow()
	if !g.memory.TryResize(size) || records > maxHashTableRows {
		if sides[1].Depth()+1 < recordstore.MaxPartitionDepth && bytes > recordstore.MinPartitionBytes && !g.indivisible(sides[1], bytes) {
			return to, g.repartition(sides, from)
		}
		switch { // The partition cannot be divided further, because it is small or its rows have the same key.
		case g.keysOnly():
		case size <= maxUnreservedPartition:
			g.memory.Set(size)
		default:
			return to, g.joinInBlocks(sides, from, to)
		}
	}
	if err := g.build(sides[1], from, to); err != nil {
		return to, err
	}
	return to, g.probeAll(sides[0], from, to)
}

// indivisible reports whether partitioning again is of little use, because the last attempt has left nearly all bytes
// in one partition. A table of distinct keys is small in that case, and is built at the last level.
func (g *graceJoin) indivisible(right *recordstore.Partitions, bytes int64) bool {
	var total int64
	for i := range recordstore.PartitionCount {
		partBytes, _ := right.Size(i)
		total += partBytes
	}
	return !g.keysOnly() && right.Depth() > 0 && bytes > total/8*7
}

// bytesPerRow is the memory that a row needs in a hash table, in addition to its encoded bytes.
func (g *graceJoin) bytesPerRow() int64 {
	size := int64(indexBytesPerRow + 16*(len(g.stored[1])+1))
	if g.ranges != nil {
		size += rangeBytesPerRow
	}
	return size
}

// probeAll joins some partitions of the left input with the hash table, and releases the table.
func (g *graceJoin) probeAll(left *recordstore.Partitions, from, to int) error {
	rows := rowenc.NewBuilder(g.stored[0])
	for i := from; i < to; i++ {
		if err := left.Read(g.ctx, i, func(records []rowenc.Encoded) error { return g.probeRecords(rows, records) }); err != nil {
			return err
		}
	}
	return g.end()
}

// joinInBlocks is a block nested loop join. It builds a hash table of as many right rows as fit in memory, probes it with
// all left rows, and repeats that until the right rows have ended.
func (g *graceJoin) joinInBlocks(sides [2]*recordstore.Partitions, from, to int) error {
	g.blocks = &blockMatches{}
	defer func() { g.blocks = nil }()
	h := g.newTable()
	rows := rowenc.NewBuilder(g.stored[1])
	size := int64(0)
	joinBlock := func(last bool) error {
		g.blocks.next = 0
		g.blocks.last = last
		g.finishTable(h)
		h = g.newTable()
		size = 0
		return g.probeAll(sides[0], from, to)
	}
	for i := from; i < to; i++ {
		err := sides[1].Read(g.ctx, i, func(records []rowenc.Encoded) error {
			g.addRecords(h, rows, records)
			for j := range records {
				size += int64(len(records[j].Key)+len(records[j].Row)) + g.bytesPerRow()
			}
			switch {
			case h.rows > maxHashTableRows/2:
			case g.memory.TryResize(size):
				return nil
			case size < maxUnreservedPartition:
				g.memory.Set(size)
				return nil
			}
			return joinBlock(false)
		})
		if err != nil {
			return err
		}
	}
	return joinBlock(true)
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

func (g *graceJoin) repartition(sides [2]*recordstore.Partitions, index int) error {
	g.memory.Free()
	var smaller [2]*recordstore.Partitions
	for side, from := range sides {
		to := recordstore.NewPartitions(g.task, from.Depth()+1)
		defer to.Close()
		if err := from.Read(g.ctx, index, func(records []rowenc.Encoded) error { return to.AddAll(records, nil, nil) }); err != nil {
			return err
		}
		smaller[side] = to
	}
	return g.joinAll(smaller)
}

// newTable returns an empty hash table whose last column is the encoded key.
func (g *graceJoin) newTable() *hashTable {
	return &hashTable{types: append(slices.Clone(g.stored[1]), table.Text.Of())}
}

func (g *graceJoin) addRecords(h *hashTable, rows *rowenc.Builder, records []rowenc.Encoded) {
	c, key := decodeRecords(rows, records, &g.joinedBefore[1], h.rows)
	g.filters[1].hideRejected(&c, &key)
	c.Columns = append(slices.Clip(c.Columns), key)
	h.add(&c)
}

// finishTable indexes a table, and starts to probe it.
func (g *graceJoin) finishTable(h *hashTable) {
	h.index([]int{len(g.stored[1])})
	g.begin(h)
	g.rangesReserved = true
}

// build loads some partitions into a hash table.
func (g *graceJoin) build(right *recordstore.Partitions, from, to int) error {
	h := g.newTable()
	rows := rowenc.NewBuilder(g.stored[1])
	seen := map[string]struct{}{}
	for i := from; i < to; i++ {
		err := right.Read(g.ctx, i, func(records []rowenc.Encoded) error {
			if g.keysOnly() && right.Depth()+1 == recordstore.MaxPartitionDepth { // The partition is large because of duplicates.
				records = distinctKeys(records, seen)
			}
			g.addRecords(h, rows, records)
			return nil
		})
		if err != nil {
			return err
		}
	}
	g.finishTable(h)
	return nil
}

func distinctKeys(records []rowenc.Encoded, seen map[string]struct{}) (fresh []rowenc.Encoded) {
	for _, r := range records {
		if _, ok := seen[r.Key]; !ok {
			key := strings.Clone(r.Key)
			seen[key] = struct{}{}
			fresh = append(fresh, rowenc.Encoded{Key: key})
		}
	}
	return fresh
}

func (g *graceJoin) probeRecords(rows *rowenc.Builder, records []rowenc.Encoded) error {
	g.joinedBefore[0] = nil
	c, key := decodeRecords(rows, records, &g.joinedBefore[0], 0)
	return g.probe(&c, []*table.Vector{&key})
}

// decodeRecords returns the rows of records as a chunk, and their keys as a column. It flags the rows that have the
// joinedBeforeMark, counting from offset.
func decodeRecords(b *rowenc.Builder, records []rowenc.Encoded, joinedBefore *[]bool, offset int) (table.Chunk, table.Vector) {
	key := table.NewVector(table.InTexts, len(records))
	for i := range records {
		row := records[i].Row
		if row != "" && row[0] == joinedBeforeMark[0] {
			row = row[1:]
			*joinedBefore = append(append(*joinedBefore, make([]bool, offset+i-len(*joinedBefore))...), true)
		}
		key.Texts[i] = records[i].Key
		b.Read(row, 0, len(b.Types))
		b.Rows++
	}
	return b.Take(), key
}
