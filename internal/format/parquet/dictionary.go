package parquet

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// dictionary numbers different values in the order in which they come.
type dictionary struct {
	width int // of numbers
	fixed int // length of texts that all have one

	n      int
	bytes  []byte   // the entries as plain values
	starts []uint32 // of texts in bytes
	slots  []uint32 // an entry and 1, by hash
	seed   maphash.Seed
}

// leastSlots is a power of two.
const leastSlots = 256

func (d *dictionary) reset() {
	d.n = 0
	d.bytes = d.bytes[:0]
	d.starts = d.starts[:0]
	if d.slots == nil {
		d.slots = make([]uint32, leastSlots)
		d.seed = maphash.MakeSeed()
	}
	clear(d.slots)
}

// entry is a value as it stands in a page.
func (d *dictionary) entry(i uint32) []byte {
	if d.width > 0 {
		return d.bytes[int(i)*d.width : (int(i)+1)*d.width]
	}
	if int(i) == d.n-1 {
		return d.bytes[d.starts[i]:]
	}
	return d.bytes[d.starts[i]:d.starts[i+1]]
}

// number finds or adds a number by its bits.
func (d *dictionary) number(v uint64) (i uint32, fresh bool) {
	mask := uint64(len(d.slots) - 1)
	for at := d.home(v); ; at = (at + 1) & mask {
		s := d.slots[at]
		if s == 0 {
			d.bytes = appendNumber(d.bytes, v, d.width)
			return d.add(at), true
		}
		if d.numberAt(s-1) == v {
			return s - 1, false
		}
	}
}

func (d *dictionary) numberAt(i uint32) uint64 {
	if d.width == 4 {
		return uint64(binary.LittleEndian.Uint32(d.bytes[4*i:]))
	}
	return binary.LittleEndian.Uint64(d.bytes[8*i:])
}

// home is the first slot to try for a number. With Fibonacci hashing, the numbers of a small range rarely collide.
func (d *dictionary) home(v uint64) uint64 {
	at, _ := bits.Mul64((v^v>>32)*0x9e3779b97f4a7c15, uint64(len(d.slots)))
	return at
}

// text finds or adds a text.
func (d *dictionary) text(v string) (i uint32, fresh bool) {
	mask := uint64(len(d.slots) - 1)
	for at := maphash.String(d.seed, v) & mask; ; at = (at + 1) & mask {
		s := d.slots[at]
		if s == 0 {
			d.starts = append(d.starts, uint32(len(d.bytes)))
			d.bytes = grow(d.bytes, 4+len(v))[:len(d.bytes)] // append would grow it in many small steps
			if d.fixed == 0 {
				d.bytes = binary.LittleEndian.AppendUint32(d.bytes, uint32(len(v)))
			}
			d.bytes = append(d.bytes, v...)
			return d.add(at), true
		}
		if text(d.textAt(s-1)) == v {
			return s - 1, false
		}
	}
}

func (d *dictionary) textAt(i uint32) []byte {
	b := d.entry(i)
	if d.fixed == 0 {
		b = b[4:]
	}
	return b
}

// add gives the newest entry its slot.
func (d *dictionary) add(at uint64) uint32 {
	d.n++
	d.slots[at] = uint32(d.n)
	if 2*d.n > len(d.slots) {
		d.grow()
	}
	return uint32(d.n - 1)
}

func (d *dictionary) grow() {
	d.slots = make([]uint32, 4*len(d.slots))
	mask := uint64(len(d.slots) - 1)
	for i := range uint32(d.n) {
		var at uint64
		if d.width > 0 {
			at = d.home(d.numberAt(i))
		} else {
			at = maphash.Bytes(d.seed, d.textAt(i)) & mask
		}
		for d.slots[at] != 0 {
			at = (at + 1) & mask
		}
		d.slots[at] = i + 1
	}
}
