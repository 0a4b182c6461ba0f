package parquet

import "encoding/binary"

// appendHybrid writes numbers of width bits: runs of eight and more that are the same as such, others
// packed.
func appendHybrid(b []byte, v []uint32, width uint) []byte {
	for len(v) > 0 {
		same := 1
		for same < len(v) && v[same] == v[0] {
			same++
		}
		if same >= 8 || same == len(v) {
			b = binary.AppendUvarint(b, uint64(same)<<1)
			for i := range int(width+7) / 8 {
				b = append(b, byte(v[0]>>(8*i)))
			}
			v = v[same:]
			continue
		}
		// Groups of eight, until a run begins at the border of one.
		n := 8
		for n < len(v) && !repeats(v[n:]) {
			n += 8
		}
		b = binary.AppendUvarint(b, uint64(n/8)<<1|1)
		b = packBits(b, v[:min(n, len(v))], n, width)
		v = v[min(n, len(v)):]
	}
	return b
}

// repeats reports whether v begins with a run that is worth its own header.
func repeats(v []uint32) bool {
	if len(v) < 16 || (v[0]^v[3])|(v[0]^v[7])|(v[0]^v[11])|(v[0]^v[15]) != 0 {
		return false
	}
	for _, x := range v[1:16] {
		if x != v[0] {
			return false
		}
	}
	return true
}

// packBits writes v as n numbers, a multiple of eight; those behind its end are 0.
func packBits(b []byte, v []uint32, n int, width uint) []byte {
	at := len(b)
	end := at + n/8*int(width)
	b = grow(b, end-at+8) // Whole words are stored.
	var word uint64
	var used uint
	put := func(x uint64, bits uint) {
		word |= x << (used & 7)
		used += bits
		binary.LittleEndian.PutUint64(b[at:], word)
		at += int(used >> 3)
		word >>= used & 56
		used &= 7
	}
	for ; width <= 14 && len(v) >= 4; v = v[4:] {
		put(uint64(v[0]|v[1]<<width)|uint64(v[2]|v[3]<<width)<<(2*width), 4*width)
	}
	for _, x := range v {
		put(uint64(x), width)
	}
	clear(b[at+int(used+7)/8:])
	return b[:end]
}
