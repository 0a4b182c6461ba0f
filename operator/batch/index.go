package batch

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
)

// index says where groups are: 8 bytes a slot, with half of the mixed hash and the number
// of the group, from 1. So a group is mostly looked at only if it is the one, and the index grows
// without a look at any.
type index struct {
	slots []uint64
	n     int // of them are used
}

// mixed mixes all bits of a hash into the high ones: the hashes of one task are alike in those
// that chose the key group.
func mixed(h flow.Hash) uint64 { return uint64(h) * mixer }

// mixer is the factor of mixed, for generic code, in which the compiler does not inline that.
const mixer = 0x9e3779b97f4a7c15

func (x *index) full() bool { return 4*(x.n+1) > 3*len(x.slots) }

// enter puts a group into an index that does not have it and is not full.
func (x *index) enter(h flow.Hash, n int) {
	x.n++
	x.put(mixed(h)&^(1<<32-1) | uint64(uint32(n)))
}

func (x *index) put(s uint64) {
	at := s >> 32
	for ; x.slots[at&uint64(len(x.slots)-1)] != 0; at++ {
	}
	x.slots[at&uint64(len(x.slots)-1)] = s
}

// grow doubles the index.
func (x *index) grow() {
	old := x.slots
	x.slots = prefetch.Table[uint64](max(16, 2*len(old)))
	for _, s := range old {
		if s != 0 {
			x.put(s)
		}
	}
}
