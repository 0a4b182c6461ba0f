package sort

import (
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// These flags describe how a row of a sorted input differs from the one before it.
const (
	// NewPeers marks the first row of a peer group, which has the rows of a partition that are equal in the order.
	NewPeers = 1
	// NewPartition marks the first row of a partition. It includes NewPeers.
	NewPartition = 3
)

// Boundaries finds the partitions and peer groups of a sorted input.
type Boundaries struct {
	keys        []Key
	partitionBy int // the number of leading keys
	compare     []function.Comparator
	last        []table.Vector // of each key, in the previous row
	started     bool
	flags       []byte
}

// NewBoundaries returns the boundaries at the start of an input.
func NewBoundaries(partition, order []Key) *Boundaries {
	b := &Boundaries{keys: slices.Concat(partition, order), partitionBy: len(partition)}
	b.last = make([]table.Vector, len(b.keys))
	for _, k := range b.keys {
		b.compare = append(b.compare, k.Comparator())
	}
	return b
}

// Next returns the flags of the next rows, of which there is at least one. They are valid until the next call.
func (b *Boundaries) Next(columns []table.Vector, rows []int32) []byte {
	b.flags = grown(b.flags, len(rows))
	clear(b.flags)
	for i := range b.keys {
		flag := byte(NewPeers)
		if i < b.partitionBy {
			flag = NewPartition
		}
		v := &columns[b.keys[i].Index]
		if b.started && b.compare[i](&b.last[i], 0, v, int(rows[0])) != 0 {
			b.flags[0] |= flag
		}
		b.markKey(i, v, rows, flag)
		b.last[i] = vector.Copy(v, rows[len(rows)-1:])
	}
	if !b.started {
		b.flags[0] = NewPartition
		b.started = true
	}
	return b.flags
}

func (b *Boundaries) markKey(key int, v *table.Vector, rows []int32, flag byte) {
	k := &b.keys[key]
	switch {
	case v.Form.Dictionary != nil:
	case v.Form.Narrow || k.Type.Kind.Store() == table.InIntegers:
		markChanges(b.flags, v.Integers, v.Nulls, rows, flag)
		return
	case k.isString():
		markChanges(b.flags, v.Texts, v.Nulls, rows, flag)
		return
	}
	codes := v.Form.Codes
	for i := 1; i < len(rows); i++ {
		before, row := int(rows[i-1]), int(rows[i])
		sameCode := codes != nil && codes[before] == codes[row] && v.Null(before) == v.Null(row)
		if !sameCode && b.flags[i] == 0 && b.compare[key](v, before, v, row) != 0 {
			b.flags[i] = flag
		}
	}
}

func markChanges[T comparable](flags []byte, values []T, nulls []bool, rows []int32, flag byte) {
	before := rows[0]
	for i, row := range rows {
		changed := values[row] != values[before]
		if nulls != nil && (nulls[row] || nulls[before]) {
			changed = nulls[row] != nulls[before]
		}
		flags[i] |= flag * byte(function.Bit(changed))
		before = row
	}
}
