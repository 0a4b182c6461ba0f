package window

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	// maxChangedRows is the number of changes of a partition from which only the first and the last are recorded.
	maxChangedRows = 1 << 15
	// maxChangedBytes is the size of the recorded changes at which they are evaluated, at the latest.
	maxChangedBytes = 8 << 20
	// These are the sizes of a recorded partition and of a recorded row, without their keys.
	changedPartitionBytes = 128
	changedRowBytes       = 32
	// maxGap is the number of rows between two changes that are cheaper to evaluate than to skip.
	maxGap = 8
)

// changedPartitions records where rows have been inserted or deleted since the last evaluation.
type changedPartitions struct {
	all     []changedPartition
	indexes map[string]int // in all, by key
	rows    []changedRow
	bytes   int
	arena   rowenc.Arena
}

type changedPartition struct {
	hash flow.Hash
	key  string
	// count is the number of changes, of which at most maxChangedRows are listed, from rows[latest] backwards.
	count, latest int
	// least and greatest are the extreme keys of the changes that are not listed.
	least, greatest []byte
}

type changedRow struct {
	key      string
	previous int
}

// partition returns the record of a partition, which is valid until the next call.
func (c *changedPartitions) partition(h flow.Hash, key string) (p *changedPartition, fresh bool) {
	i, known := c.indexes[key]
	if !known {
		i = len(c.all)
		key = c.arena.Clone(key)
		c.indexes[key] = i
		c.all = append(c.all, changedPartition{hash: h, key: key})
		c.bytes += len(key) + changedPartitionBytes
	}
	return &c.all[i], !known
}

// add records the key of a row that has been inserted or deleted.
func (c *changedPartitions) add(p *changedPartition, key string) {
	p.count++
	if p.count <= maxChangedRows {
		c.rows = append(c.rows, changedRow{c.arena.Clone(key), p.latest})
		c.bytes += len(key) + changedRowBytes
		p.latest = len(c.rows) - 1
		return
	}
	if p.least == nil || key < string(p.least) {
		p.least = append(p.least[:0], key...)
	}
	if key > string(p.greatest) {
		p.greatest = append(p.greatest[:0], key...)
	}
}

// spans returns ascending spans, in the memory of a slice, with the new rows and the neighbours of the deleted ones.
func (c *changedPartitions) spans(p *changedPartition, r *reach, spans []span) []span {
	spans = spans[:0]
	if r.size <= 2*p.count {
		return append(spans, span{0, r.size})
	}
	at := p.latest
	for range min(p.count, maxChangedRows) {
		position := r.position(c.rows[at].key)
		spans = append(spans, span{position - 1, position + 1})
		at = c.rows[at].previous
	}
	if p.least != nil {
		spans = append(spans, span{r.position(rowenc.Lent(p.least)) - 1, r.position(rowenc.Lent(p.greatest)) + 1})
	}
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })
	merged := spans[:0]
	for _, s := range spans {
		s = span{max(s.from, 0), min(s.to, r.size)}
		if last := len(merged) - 1; last >= 0 && s.from <= merged[last].to+maxGap {
			merged[last].to = max(merged[last].to, s.to)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// reset forgets all changes. It keeps the memory that one batch needs.
func (c *changedPartitions) reset() {
	if c.indexes == nil || c.bytes > maxChangedBytes/16 {
		*c = changedPartitions{indexes: map[string]int{}}
		return
	}
	clear(c.indexes)
	clear(c.all)
	clear(c.rows)
	c.all = c.all[:0]
	c.rows = c.rows[:0]
	c.bytes = 0
}
