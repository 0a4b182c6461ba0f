package datagen

import "math/bits"

// Rand returns the random number generator for the record with the given index and seed. Its numbers are the same in
// every run, subtask and release, because a record may depend only on its index.
//
//	datagen.New(func(i int64) Click {
//		r := datagen.Rand(7, i)
//		return Click{User: r.IntN(1000), Price: r.Float64()}
//	})
func Rand(seed uint64, index int64) Random {
	// The seed is mixed first: seeds that differ by one are far apart.
	return Random{state: mix(seed+golden) ^ mix(uint64(index)*golden+golden)}
}

// Hash returns the first number of Rand, for records that need only one.
func Hash(seed uint64, index int64) uint64 {
	r := Rand(seed, index)
	return r.Uint64()
}

// Random generates numbers with the splitmix64 algorithm. It is a small value, and a copy repeats the same sequence.
type Random struct{ state uint64 }

// golden is 2^64 divided by the golden ratio, made odd: the step of splitmix64.
const golden = 0x9e3779b97f4a7c15

func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// Uint64 returns the next number.
func (r *Random) Uint64() uint64 {
	r.state += golden
	return mix(r.state)
}

// Int64N returns the next number in [0, n). n must be positive.
func (r *Random) Int64N(n int64) int64 {
	if n <= 0 {
		panic("datagen: Int64N of a number that is not positive")
	}
	// The high half of a product is a division without one. Its bias is n/2^64.
	hi, _ := bits.Mul64(r.Uint64(), uint64(n))
	return int64(hi)
}

// IntN returns the next number in [0, n). n must be positive.
func (r *Random) IntN(n int) int { return int(r.Int64N(int64(n))) }

// Float64 returns the next number in [0, 1).
func (r *Random) Float64() float64 { return float64(r.Uint64()>>11) / (1 << 53) }
