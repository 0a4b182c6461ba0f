package aggregate

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// groupSet is a group table with its accumulators. It converts its groups to blocks, and merges blocks into its groups.
//
// The values that a DISTINCT or collecting aggregate needs are the groups of another set, whose first key is the id of
// the group that they belong to. In a block, they follow their groups, and that key is a position in the block.
type groupSet struct {
	*setLayout
	table  *grouptable.Table
	states *accumulator.Set
	values []*groupSet // the nested sets
	ids    []int32

	// staged has the keys and states of blocks that have not been merged yet. One block is often too short for a batch.
	staged                  grouptable.Columns
	stagedRows, stagedBytes int
	stagedIDs               []int32

	// These are used to make blocks.
	splitter     grouptable.Splitter
	partitions   []int32
	stateColumns grouptable.Columns
	owners       grouptable.Columns
	positions    table.Vector
}

func newGroupSet(l *setLayout) (*groupSet, error) {
	states, err := accumulator.New(l.calls, accumulator.Options{})
	return &groupSet{setLayout: l, table: grouptable.New(l.keys), states: states}, err
}

// inChunks yields the bounds of consecutive ranges of n rows, each of which fits in a chunk.
func inChunks(n int) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from := 0; from < n; from += eval.RowsPerChunk {
			if !yield(from, min(from+eval.RowsPerChunk, n)) {
				return
			}
		}
	}
}

// rows returns the length of the longest table, including the nested ones.
func (g *groupSet) rows() int {
	n := g.table.Len()
	for _, v := range g.values {
		n = max(n, v.rows())
	}
	return n
}

func (g *groupSet) size() int64 {
	size := g.table.Size() + g.states.Bytes()
	for _, v := range g.values {
		size += v.size()
	}
	return size
}

// memoryPerByte is the ratio of a set's memory to its size. It covers spare capacity, and the buffers that make blocks.
const memoryPerByte = 3

// fits reserves the memory of the set, and reports whether it may grow further.
func (g *groupSet) fits(limits *hashLimits, memory *mempool.Reservation) bool {
	size := g.size()
	return size <= limits.freeBytes || size <= limits.tableBytes && memory.TryResize(memoryPerByte*size)
}

func (g *groupSet) reset() {
	g.table.Reset()
	g.states.Reset()
	for _, v := range g.values {
		v.reset()
	}
}

// find returns the groups of some rows, which are valid until the next call. With bypass, each row is a new group.
func (g *groupSet) find(keys []*table.Vector, rows []int32, bypass bool) []int32 {
	if g.list || bypass {
		g.ids = g.table.Append(keys, rows, g.ids)
	} else {
		g.ids = g.table.Find(keys, rows, g.ids)
	}
	g.states.Grow(g.table.Len())
	return g.ids
}

// maxStagedValues bounds the staged rows if they are wide. A value that takes one byte in a block takes 8 to 24 there.
const maxStagedValues = 1 << 15

// stage reads a block, and reports whether it is time to call absorb.
func (g *groupSet) stage(block string, limits *hashLimits) bool {
	g.stagedBytes += len(block)
	rowenc.Uvarint(&block)
	first := int64(g.stagedRows)
	block = g.stageSection(block)
	rows := g.stagedRows
	for _, v := range g.values {
		from := v.stagedRows
		block = v.stageSection(block)
		rows = max(rows, v.stagedRows)
		owners := v.staged.All[0].Integers()[from:]
		for i := range owners {
			owners[i] += first
		}
	}
	return rows >= limits.stagedRows || g.stagedRows*len(g.staged.All) >= maxStagedValues || int64(g.stagedBytes) >= limits.batchBytes
}

func (g *groupSet) stageSection(sections string) (rest string) {
	if g.staged.All == nil {
		g.staged = grouptable.NewViews(slices.Concat(g.keys, g.states.StateTypes()))
	}
	section, rest := rowenc.CutText(sections)
	g.stagedRows += g.staged.AppendSection(section)
	return rest
}

// absorb merges the staged blocks into the groups.
func (g *groupSet) absorb() error {
	if g.stagedRows == 0 {
		return nil
	}
	g.stagedIDs = g.stagedIDs[:0]
	for from, to := range inChunks(g.stagedRows) {
		columns := g.staged.Vectors(from, to)
		rows := eval.FirstRows[:to-from]
		ids := g.find(columns[:len(g.keys)], rows, false)
		if err := g.states.Merge(columns[len(g.keys):], rows, ids); err != nil {
			return err
		}
		g.stagedIDs = append(g.stagedIDs, ids...)
	}
	g.staged.Reset()
	g.stagedRows = 0
	g.stagedBytes = 0
	for _, v := range g.values {
		owners := v.staged.All[0].Integers()
		for i, position := range owners {
			owners[i] = int64(g.stagedIDs[position])
		}
		if err := v.absorb(); err != nil {
			return err
		}
	}
	return nil
}

// radix divides hashes into partitions. At depth 0 these are the key groups, and each further depth divides one of them.
type radix struct{ keyGroups, depth int }

const (
	radixBits = 6
	// maxDepth is the depth at which partitions are no longer divided. One that is still too large has only a few groups.
	maxDepth = 5
)

func (r radix) count() int {
	if r.depth == 0 {
		return r.keyGroups
	}
	return 1 << radixBits
}

func (r radix) of(hash uint64) int {
	if r.depth == 0 {
		return int(flow.KeyGroupOf(flow.Hash(hash), r.keyGroups))
	}
	return int(hash >> (radixBits * (r.depth - 1)) % (1 << radixBits))
}

// blockSink receives a block of a partition, and may retain it.
type blockSink func(partition int, block string) error

// fewGroups is the number of groups up to which most would be alone in their partitions. Each then gets a block of its
// own, so that a small result keeps the order of its input.
const fewGroups = 128

// export passes the groups to a sink, as a block for each partition that has any.
func (g *groupSet) export(by radix, to blockSink) error {
	hashes := g.table.Hashes()
	few := len(hashes) <= fewGroups
	blocks := by.count()
	g.partitions = slices.Grow(g.partitions[:0], len(hashes))[:len(hashes)]
	if few {
		blocks = copy(g.partitions, eval.FirstRows)
	} else {
		for id, h := range hashes {
			g.partitions[id] = int32(by.of(h))
		}
	}
	g.split(g.table.Columns(), blocks)
	for _, v := range g.values {
		v.splitLike(g, blocks)
	}
	for i, block := range g.writeBlocks(blocks) {
		if block == nil {
			continue
		}
		partition := i
		if few {
			partition = by.of(hashes[i])
		}
		if err := to(partition, rowenc.Lent(block)); err != nil {
			return err
		}
	}
	return nil
}

// split plans sections of some key columns and the states.
func (g *groupSet) split(keys []*grouptable.Column, sections int) {
	if g.stateColumns.All == nil {
		g.stateColumns = grouptable.NewColumns(g.states.StateTypes())
	}
	g.stateColumns.Reset()
	for from, to := range inChunks(g.table.Len()) {
		g.ids = eval.Sized(g.ids, to-from)
		for i := range g.ids {
			g.ids[i] = int32(from + i)
		}
		g.stateColumns.Append(g.states.States(g.ids), eval.FirstRows[:to-from])
	}
	g.splitter.Plan(slices.Concat(keys, g.stateColumns.All), g.partitions, sections)
}

// splitLike puts each value of a nested set in the section with the same index as that of its group.
func (g *groupSet) splitLike(parent *groupSet, sections int) {
	if g.owners.All == nil {
		g.owners = grouptable.NewColumns(g.keys[:1])
	}
	g.owners.Reset()
	keys := g.table.Columns()
	owners := keys[0].Integers()
	positions := parent.splitter.Positions()
	g.partitions = slices.Grow(g.partitions[:0], len(owners))[:len(owners)]
	for from, to := range inChunks(len(owners)) {
		g.positions.Integers = eval.Sized(g.positions.Integers, to-from)
		for i, owner := range owners[from:to] {
			g.partitions[from+i] = parent.partitions[owner]
			g.positions.Integers[i] = int64(positions[owner])
		}
		g.owners.Append([]*table.Vector{&g.positions}, eval.FirstRows[:to-from])
	}
	g.split(slices.Concat(g.owners.All, keys[1:]), sections)
}

// writeBlocks returns n blocks with the sections that have been planned. A block without groups is nil.
func (g *groupSet) writeBlocks(n int) [][]byte {
	sets := append([]*groupSet{g}, g.values...)
	blocks := make([][]byte, n)
	for i := range blocks {
		size := 0
		for _, s := range sets {
			size += s.splitter.Size(i)
		}
		if size > 0 {
			blocks[i] = binary.AppendUvarint(make([]byte, 0, size+(1+len(sets))*binary.MaxVarintLen32), uint64(g.tag))
		}
	}
	for _, s := range sets {
		for i, block := range blocks {
			if block != nil {
				blocks[i] = binary.AppendUvarint(block, uint64(s.splitter.Size(i)))
			}
		}
		s.splitter.Append(blocks)
	}
	return blocks
}

// blockHead returns the tag of a block, and the section of its groups.
func blockHead(block string) (tag int, groups string) {
	tag = int(rowenc.Uvarint(&block))
	groups, _ = rowenc.CutText(block)
	return tag, groups
}
