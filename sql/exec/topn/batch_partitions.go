package topn

import (
	"math/bits"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
)

// batchPartitions groups the records of a batch by key, without allocating.
type batchPartitions struct {
	first  []int32     // for each partition, in order of appearance: its first record
	hashes []flow.Hash // for each partition
	next   []int32     // for each record: the next one of its partition, or -1

	last         []int32 // an open-addressing hash table of the partitions' last records, plus 1
	recordHashes []flow.Hash
}

func (p *batchPartitions) group(b *flow.Batch[rowenc.Encoded]) {
	p.recordHashes = slices.Grow(p.recordHashes[:0], len(b.Values))
	hashes := operator.HashesOf(b, base.HashRecords, p.recordHashes)
	p.first, p.hashes, p.next = p.first[:0], p.hashes[:0], eval.Sized(p.next, len(hashes))
	p.last = eval.Sized(p.last, 2<<bits.Len(uint(len(hashes))))
	clear(p.last)
	mask := flow.Hash(len(p.last) - 1)
	for i, h := range hashes {
		slot := h & mask
		for p.last[slot] != 0 && (hashes[p.last[slot]-1] != h || b.Values[p.last[slot]-1].Key != b.Values[i].Key) {
			slot = (slot + 1) & mask
		}
		if last := p.last[slot]; last != 0 {
			p.next[last-1] = int32(i)
		} else {
			p.first, p.hashes = append(p.first, int32(i)), append(p.hashes, h)
		}
		p.last[slot], p.next[i] = int32(i+1), -1
	}
}
