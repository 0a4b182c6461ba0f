package kernel

import "math"

// SelectRange writes the indexes of the values from low to high, inclusive, to dst, and returns their number. Like the
// other selections, it may overwrite as many elements of dst as there are values.
func SelectRange(dst []int32, values []int64, low, high int64) int {
	if low > high {
		return 0
	}
	return selectSpan(dst, values, low, uint64(high-low))
}

// SelectOutside selects the values that [SelectRange] does not.
func SelectOutside(dst []int32, values []int64, low, high int64) int {
	switch {
	case low > high:
		return selectSpan(dst, values, 0, math.MaxUint64)
	case low == math.MinInt64 && high == math.MaxInt64:
		return 0
	}
	return selectSpan(dst, values, high+1, uint64(low-high-2))
}

// selectSpan selects the values from low to low+span, a range that may wrap around.
func selectSpan(dst []int32, values []int64, low int64, span uint64) (n int) {
	dst = prefix(dst, len(values))
	done := vectorPart(len(values))
	if done > 0 {
		n = selectSpanAVX2(dst, values[:done], low, span)
	}
	for i := done; i < len(values); i++ {
		dst[n] = int32(i)
		n += count(uint64(values[i]-low) <= span)
	}
	return n
}

// Outcome is a set of the results of a comparison.
type Outcome uint8

// The results of a comparison.
const (
	Less Outcome = 1 << iota
	Equal
	Greater
)

// SelectCompare selects the rows for which the comparison of a with b has an accepted result.
func SelectCompare(dst []int32, a, b []int64, accept Outcome) (n int) {
	dst = prefix(dst, len(a))
	b = prefix(b, len(a))
	done := vectorPart(len(a))
	if done > 0 {
		equal := -count(accept&Equal != 0)
		n = selectCompareAVX2(dst, a[:done], b, equal, equal^-count(accept&Less != 0), equal^-count(accept&Greater != 0))
	}
	for i := done; i < len(a); i++ {
		dst[n] = int32(i)
		n += int(accept) >> uint(count(a[i] >= b[i])+count(a[i] > b[i])) & 1
	}
	return n
}

// SelectFlags selects the flags that equal want.
func SelectFlags(dst []int32, flags []bool, want bool) (n int) {
	dst = prefix(dst, len(flags))
	done := vectorPart(len(flags)) &^ 31
	if done > 0 {
		n = selectFlagsAVX2(dst, flags[:done], want)
	}
	for i := done; i < len(flags); i++ {
		dst[n] = int32(i)
		n += count(flags[i] == want)
	}
	return n
}

// SelectCodes selects the rows for which accept[codes[i]] is true. It panics if a code is out of range.
func SelectCodes[C int32 | uint32](dst []int32, codes []C, accept []bool) (n int) {
	dst = prefix(dst, len(codes))
	done := 0
	if part := vectorPart(len(codes)); part > 0 && len(accept) > 0 {
		last := lastIndex(len(accept))
		padded := accept
		if len(accept) < 4 { // the assembly loads four flags at a time
			padded = make([]bool, 4)
			copy(padded, accept)
		}
		n, done = selectCodesAVX2(dst, view[uint32](codes[:part]), padded, last, max(last, 3)-3)
	}
	for i := done; i < len(codes); i++ {
		match := accept[codes[i]]
		dst[n] = int32(i)
		n += count(match)
	}
	return n
}

// count returns 1 for true, and compiles to no branch.
func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
