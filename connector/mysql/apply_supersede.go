package mysql

import (
	"context"
	mathbits "math/bits"
	"reflect"

	"github.com/zeebo/xxh3"
)

// maxKeys bounds the keys that an applier holds in memory. With more, it makes more passes. Tests lower it.
var maxKeys = 1 << 19

// dropSuperseded drops all but the last record of some keys: those of the records for which chosen is true, of which
// there are count. A writer stages a key more than once if a checkpoint is too large for its memory.
func (a *applier) dropSuperseded(ctx context.Context, count int, chosen func(at int, record reflect.Value) bool) error {
	partitions := uint64(count/maxKeys + 1)
	for partition := range partitions {
		hashOf := func(record reflect.Value) (h xxh3.Uint128, ok bool) {
			key := a.keyOf(record)
			h = xxh3.HashString128(key)
			return h, key != "" && h.Lo%partitions == partition
		}
		last := map[xxh3.Uint128]int{}
		err := a.scan(ctx, func(at int, record reflect.Value) {
			if chosen(at, record) {
				if h, ok := hashOf(record); ok {
					last[h] = at
				}
			}
		})
		if err != nil {
			return err
		}
		err = a.scan(ctx, func(at int, record reflect.Value) {
			h, _ := hashOf(record)
			if other, ok := last[h]; ok && other != at {
				last[h] = max(at, other)
				a.live.remove(min(at, other))
				a.pending.remove(min(at, other))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// bitset is a set of positions.
type bitset []uint64

// fullBitset returns the set of the positions below n.
func fullBitset(n int) bitset {
	s := make(bitset, (n+63)/64)
	for i := range s {
		s[i] = ^uint64(0) >> max(0, 64*(i+1)-n)
	}
	return s
}

func (s bitset) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }
func (s bitset) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s bitset) remove(i int)   { s[i/64] &^= 1 << (i % 64) }

func (s bitset) count() (n int) {
	for _, word := range s {
		n += mathbits.OnesCount64(word)
	}
	return n
}
