package state

import "math/bits"

// departed knows of nearly all entries that have never left a table for the disk that they
// have not: a key that is new need not be looked for there, which takes a hundred times as long
// as to find it in the table. It is a Bloom filter that grows by layers, of one word for each
// entry. The zero value knows that none has left.
type departed struct {
	layers [][]uint64
	room   int  // entries that the last layer takes
	blind  bool // it knows nothing
}

const (
	wordEntries   = 4 // entries of a word: 16 bits for each
	firstDeparted = 1 << 13
)

// mixDeparted gives the word and the bits of a place: five of 64.
func mixDeparted(place uint64) (at, mask uint64) {
	hi, lo := bits.Mul64(place^0xa0761d6478bd642f, 0xe7037ed1a0b428db)
	x := hi ^ lo
	mask = 1<<(x&63) | 1<<(x>>6&63) | 1<<(x>>12&63) | 1<<(x>>18&63) | 1<<(x>>24&63)
	return x >> 30, mask
}

// add notes an entry that leaves. most is how many entries there are on disk that are not in the
// table: with far more to remember than that, most of them deleted since, it knows nothing
// rather than to grow for ever.
func (d *departed) add(place uint64, most int64) {
	if d.blind || d.has(place) {
		return
	}
	if d.room == 0 {
		size := firstDeparted
		if n := len(d.layers); n > 0 {
			size = 4 * len(d.layers[n-1]) // each is looked at
		}
		if int64(size)*wordEntries > 8*most+8*firstDeparted*wordEntries {
			*d = departed{blind: true}
			return
		}
		d.layers = append(d.layers, make([]uint64, size))
		d.room = size * wordEntries
	}
	last := d.layers[len(d.layers)-1]
	at, mask := mixDeparted(place)
	last[at&uint64(len(last)-1)] |= mask
	d.room--
}

// has reports whether an entry may have left.
func (d *departed) has(place uint64) bool {
	if d.blind {
		return true
	}
	at, mask := mixDeparted(place)
	for _, l := range d.layers {
		if l[at&uint64(len(l)-1)]&mask == mask {
			return true
		}
	}
	return false
}

func (d *departed) bytes() int64 {
	var n int64
	for _, l := range d.layers {
		n += int64(8 * len(l))
	}
	return n
}
