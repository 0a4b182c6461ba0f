//go:build !purego

package kernel

// bitRanks has, for each set bit of each byte, the number of set bits below it. It has -1 for the other bits.
var bitRanks [256][8]int8

// pairRanks has the bitRanks of the bytes in which each of four bits is doubled.
var pairRanks [16][8]int8

func init() {
	for b := range bitRanks {
		rank := int8(0)
		for position := range 8 {
			bitRanks[b][position] = -1
			if b>>position&1 != 0 {
				bitRanks[b][position] = rank
				rank++
			}
		}
	}
	for b := range pairRanks {
		pairRanks[b] = bitRanks[3*(b&1|b&2<<1|b&4<<2|b&8<<3)]
	}
}

//go:noescape
func expand32AVX2(dst, src []uint32, present []byte, absent uint32) (done, used int)

//go:noescape
func expand64AVX2(dst, src []uint64, present []byte) (done, used int)

//go:noescape
func gather32AVX2(dst, values, codes []uint32, last uint32) (done int)
