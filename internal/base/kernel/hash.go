package kernel

import "math/bits"

// The multipliers of the rounds of [Mix]. They are even, which makes each round a bijection.
const (
	mixFirst  = 0x9e3779b6
	mixSecond = 0xd6e8feba
)

// Mix adds a value to a hash. It is a bijection of hash^value. Each round multiplies only 32 bits by 32 bits, because
// AVX2 has no wider multiplication.
func Mix(hash, value uint64) uint64 {
	x := hash ^ value
	x = bits.RotateLeft64(x^x&0xffffffff*mixFirst, 32)
	x = bits.RotateLeft64(x^x&0xffffffff*mixSecond, 32)
	x = bits.RotateLeft64(x^x&0xffffffff*mixFirst, 32)
	x ^= x & 0xffffffff * mixSecond
	return x ^ x>>32
}

// Hash sets dst[i] to Mix(seed, values[i]).
func Hash(dst []uint64, values []int64, seed uint64) {
	dst = prefix(dst, len(values))
	done := vectorPart(len(values))
	if done > 0 {
		hashAVX2(dst, values[:done], seed)
	}
	for i := done; i < len(values); i++ {
		dst[i] = Mix(seed, uint64(values[i]))
	}
}

// HashMore sets hashes[i] to Mix(hashes[i], values[i]).
func HashMore(hashes []uint64, values []int64) {
	hashes = prefix(hashes, len(values))
	done := vectorPart(len(values))
	if done > 0 {
		hashMoreAVX2(hashes, values[:done])
	}
	for i := done; i < len(values); i++ {
		hashes[i] = Mix(hashes[i], uint64(values[i]))
	}
}
