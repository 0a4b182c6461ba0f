package kernel

import (
	"math"
	"math/bits"
)

// Add sets dst[i] to a[i]+b[i]. Like the other arithmetic functions, it returns false if any result overflows, and dst
// is then undefined.
func Add(dst, a, b []int64) bool {
	dst = prefix(dst, len(a))
	b = prefix(b, len(a))
	done := vectorPart(len(a))
	if done > 0 && !addAVX2(dst, a[:done], b) {
		return false
	}
	var overflow int64
	for i := done; i < len(a); i++ {
		sum := a[i] + b[i]
		overflow |= (a[i] ^ sum) & (b[i] ^ sum)
		dst[i] = sum
	}
	return overflow >= 0
}

// Subtract sets dst[i] to a[i]-b[i].
func Subtract(dst, a, b []int64) bool {
	dst = prefix(dst, len(a))
	b = prefix(b, len(a))
	done := vectorPart(len(a))
	if done > 0 && !subtractAVX2(dst, a[:done], b) {
		return false
	}
	var overflow int64
	for i := done; i < len(a); i++ {
		difference := a[i] - b[i]
		overflow |= (a[i] ^ difference) & (a[i] ^ b[i])
		dst[i] = difference
	}
	return overflow >= 0
}

// Multiply sets dst[i] to a[i]*b[i].
func Multiply(dst, a, b []int64) bool {
	dst = prefix(dst, len(a))
	b = prefix(b, len(a))
	done := vectorPart(len(a))
	if done > 0 && !multiplyAVX2(dst, a[:done], b) {
		return false
	}
	var excess int64
	for i := done; i < len(a); i++ {
		product, lost := multiply(a[i], b[i])
		excess |= lost
		dst[i] = product
	}
	return excess == 0
}

// MultiplyAdd sets dst[i] to a[i]*factor+addend. Neither the product nor the sum may overflow.
func MultiplyAdd(dst, a []int64, factor, addend int64) bool {
	dst = prefix(dst, len(a))
	done := vectorPart(len(a))
	if done > 0 && !multiplyAddAVX2(dst, a[:done], factor, addend) {
		return false
	}
	var excess int64
	for i := done; i < len(a); i++ {
		product, lost := multiply(a[i], factor)
		sum := product + addend
		excess |= lost | (product^sum)&(addend^sum)>>63
		dst[i] = sum
	}
	return excess == 0
}

// multiply returns a product, and a number that is zero unless the product overflows.
func multiply(a, b int64) (product, lost int64) {
	high, low := bits.Mul64(uint64(a), uint64(b))
	return int64(low), (int64(high) - a>>63&b - b>>63&a) ^ int64(low)>>63
}

// MinMax returns the least and the greatest value, or math.MaxInt64 and math.MinInt64 if there are no values.
func MinMax(values []int64) (least, greatest int64) {
	least = math.MaxInt64
	greatest = math.MinInt64
	done := vectorPart(len(values))
	if done > 0 {
		least, greatest = minMaxAVX2(values[:done])
	}
	for _, v := range values[done:] {
		least = min(least, v)
		greatest = max(greatest, v)
	}
	return least, greatest
}
