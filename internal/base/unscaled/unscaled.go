// Package unscaled converts decimals that are stored as Java stores them: an unscaled value in big-endian two's
// complement, and a scale. Avro, Parquet and Kafka Connect use this form.
package unscaled

import (
	"encoding/binary"
	"math/big"
)

// Max bounds the length of a value, in bytes, and its scale. Callers check it, because conversion takes more than linear time.
const Max = 1000

// Int decodes an unscaled value.
func Int(value []byte) *big.Int {
	x := new(big.Int).SetBytes(value)
	if len(value) > 0 && value[0] >= 0x80 {
		x.Sub(x, new(big.Int).Lsh(big.NewInt(1), uint(8*len(value))))
	}
	return x
}

// PowerOfTen returns 10 to the power of n.
func PowerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// Text formats a decimal.
func Text(value []byte, scale int) string {
	x, power := Int(value), PowerOfTen(max(scale, -scale))
	if scale < 0 {
		return x.Mul(x, power).String()
	}
	return new(big.Rat).SetFrac(x, power).FloatString(scale)
}

// Bytes returns the shortest encoding of a 128-bit integer, in the given memory.
func Bytes(memory *[16]byte, high int64, low uint64) []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(memory[:0], uint64(high)), low)
	for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 {
		b = b[1:]
	}
	return b
}
