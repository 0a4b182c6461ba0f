package streamlog

import (
	"hash/maphash"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/streamlog/batch"
)

// keyIndex finds the latest record of each key in a range of offsets. It identifies a key by 96 bits of two randomly seeded
// hashes, in a table with open addressing and 16 bytes for each slot, so that its memory has an exact bound.
type keyIndex struct {
	seeds [2]maphash.Seed
	slots []keySlot
	keys  int
	// latest has a bit for each offset from base on, which is set unless a later record has the same key.
	base   int64
	latest []uint64
	// staged has the next keys to insert or look up, whose slots are being prefetched.
	staged []keySlot
	lines  [prefetch.Burst]unsafe.Pointer
}

// keySlot is empty if high is 0.
type keySlot struct {
	high       uint64
	low, delta uint32
}

// maxIndexedOffsets limits the bitmap to 32 MiB.
const maxIndexedOffsets = 1 << 28

func newKeyIndex() *keyIndex {
	return &keyIndex{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, slots: make([]keySlot, 64)}
}

// reset empties the index, and keeps its table.
func (x *keyIndex) reset() {
	clear(x.slots)
	x.keys = 0
	x.latest = nil
}

// stage hashes a key, and prefetches its slot, so that the cache misses of several keys overlap.
func (x *keyIndex) stage(key []byte, delta uint32) {
	s := keySlot{max(maphash.Bytes(x.seeds[0], key), 1), uint32(maphash.Bytes(x.seeds[1], key)), delta}
	x.lines[len(x.staged)%len(x.lines)] = unsafe.Pointer(&x.slots[s.high&uint64(len(x.slots)-1)])
	if x.staged = append(x.staged, s); len(x.staged)%len(x.lines) == 0 {
		prefetch.Lines(&x.lines[0], len(x.lines))
	}
}

// slot returns the slot that has a key, or the empty one where it belongs.
func (x *keyIndex) slot(key keySlot) *keySlot {
	mask := uint64(len(x.slots) - 1)
	for i := key.high & mask; ; i = (i + 1) & mask {
		if s := &x.slots[i]; s.high == 0 || s.high == key.high && s.low == key.low {
			return s
		}
	}
}

// contains returns a bit for each of up to 64 records, which is set if the index has its key.
func (x *keyIndex) contains(records []batch.Record) (found uint64) {
	for i := 0; i < len(records) && x.keys > 0; i++ {
		if key := records[i].Key; key != nil {
			x.stage(key, uint32(i))
		}
	}
	for _, key := range x.staged {
		if x.slot(key).high != 0 {
			found |= 1 << key.delta
		}
	}
	x.staged = x.staged[:0]
	return found
}

// fits reports whether the index has room for a batch. The first one always fits.
func (x *keyIndex) fits(b batch.Batch, maxKeys int) bool {
	return x.latest == nil || x.keys+int(b.Count()) <= maxKeys && b.End()-x.base <= maxIndexedOffsets
}

// add indexes the next batch, and reports whether it has a tombstone. Records without a key are never superseded.
func (x *keyIndex) add(d *batch.Decoder, b batch.Batch) (tombstones bool, err error) {
	if x.latest == nil {
		x.base = b.Offset()
	}
	words := int((b.End()-x.base)/64) + 1
	x.latest = slices.Grow(x.latest, words-len(x.latest))[:words]
	x.reserve(x.keys + int(b.Count()))
	err = d.Records(b, func(r batch.Record) {
		delta := uint32(r.Offset - x.base)
		x.latest[delta/64] |= 1 << (delta % 64)
		if r.Key != nil {
			tombstones = tombstones || r.Value == nil
			x.stage(r.Key, delta)
			if len(x.staged) == batch.FilterWidth {
				x.insertStaged()
			}
		}
	})
	x.insertStaged()
	return tombstones, err
}

func (x *keyIndex) insertStaged() {
	for _, key := range x.staged {
		s := x.slot(key)
		if s.high == 0 {
			x.keys++
		} else {
			x.latest[s.delta/64] &^= 1 << (s.delta % 64)
		}
		*s = key
	}
	x.staged = x.staged[:0]
}

// reserve keeps a quarter of the slots empty.
func (x *keyIndex) reserve(keys int) {
	if old := x.slots; 4*keys > 3*len(old) {
		x.slots = prefetch.Table[keySlot](1 << bits.Len(uint(4*keys-1)/3))
		for _, key := range old {
			if key.high != 0 {
				*x.slot(key) = key
			}
		}
	}
}

func (x *keyIndex) isLatest(offset int64) bool {
	delta := uint64(offset - x.base)
	return delta/64 < uint64(len(x.latest)) && x.latest[delta/64]&(1<<(delta%64)) != 0
}

// countLatest returns the number of records in a range that are not superseded.
func (x *keyIndex) countLatest(r Range) (n int32) {
	for offset := max(r.Start, x.base); offset < min(r.End, x.base+64*int64(len(x.latest))); offset++ {
		if x.isLatest(offset) {
			n++
		}
	}
	return n
}
