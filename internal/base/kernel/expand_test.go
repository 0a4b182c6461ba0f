package kernel

import "testing"

func TestExpand(t *testing.T) {
	property(t, func(t *trial) {
		density := t.IntN(11)
		present := guarded(t, (t.rows+7)/8, func() byte { return 0 })
		var rows []int
		for i := range t.rows {
			if t.IntN(10) < density {
				present[i/8] |= 1 << (i % 8)
				rows = append(rows, i)
			}
		}
		src32 := guarded(t, len(rows)+t.IntN(10), t.Uint32)
		src64 := guarded(t, len(src32), t.Int64)
		absent := t.Uint32()
		want32 := guarded(t, t.rows, func() uint32 { return absent })
		want64 := make([]int64, t.rows)
		for i, row := range rows {
			want32[row] = src32[i]
			want64[row] = src64[i]
		}
		dst32 := guarded(t, t.rows, t.Uint32)
		Expand32(dst32, src32, present, absent)
		sameSlice(t, "32-bit values", dst32, want32)
		dst64 := t.integers()
		Expand64(dst64, src64, present)
		sameSlice(t, "64-bit values", dst64, want64)
	})
}

func TestGather32(t *testing.T) {
	property(t, func(t *trial) {
		values := guarded(t, 1+t.IntN(40), t.Uint32)
		codes, valid := t.codes(len(values))
		dst := guarded(t, t.rows, t.Uint32)
		if !valid {
			t.panics(func() { Gather32(dst, values, codes) })
			return
		}
		Gather32(dst, values, codes)
		for i, code := range codes {
			same(t, "value", dst[i], values[code])
		}
	})
}
