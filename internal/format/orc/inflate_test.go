package orc

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
)

// checkInflate compares the inflater with compress/flate, which also rejects incomplete codes that are never used.
func checkInflate(t *testing.T, src []byte) (valid bool) {
	const limit = 1 << 17
	want, wantErr := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(src)), limit+1))
	dst := make([]byte, limit+slack)
	n, err := new(inflater).inflate(dst, append(slices.Clone(src), bytes.Repeat([]byte{0xa5}, inflatePadding)...)[:len(src)])
	if valid = wantErr == nil && len(want) <= limit; valid && (err != nil || !bytes.Equal(dst[:n], want)) || err == nil && wantErr == io.ErrUnexpectedEOF {
		t.Fatalf("%d bytes become %d, %v; want %d, %v", len(src), n, err, len(want), wantErr)
	}
	return valid
}

// deflated returns stored, fixed and dynamic blocks, with codes of all lengths and matches at all distances.
func deflated(sizes ...int) (all [][]byte) {
	r := rand.New(rand.NewPCG(5, 6))
	for _, size := range sizes {
		var data []byte
		for len(data) < size {
			data = append(data, byte(4*r.ExpFloat64()))
			if r.IntN(20) == 0 {
				from := max(len(data)-1-r.IntN(1<<r.IntN(16)), 0)
				for i := range r.IntN(1 << r.IntN(10)) {
					data = append(data, data[from+i])
				}
			}
		}
		for _, level := range []int{flate.NoCompression, flate.HuffmanOnly, flate.BestSpeed, flate.BestCompression} {
			var b bytes.Buffer
			w, _ := flate.NewWriter(&b, level)
			_, _ = w.Write(data[:size/3]) // A buffer does not fail.
			_ = w.Flush()
			_, _ = w.Write(data[size/3 : size])
			_ = w.Close()
			all = append(all, b.Bytes())
		}
	}
	return all
}

func TestInflate(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for _, src := range deflated(0, 1, 30, 1000, 1<<17) {
		if !checkInflate(t, src) || checkInflate(t, src[:len(src)-1]) || checkInflate(t, src[:len(src)/2]) {
			t.Fatalf("a stream of %d bytes is invalid, or its beginning is valid", len(src))
		}
		for range 10 {
			src[r.IntN(len(src))] ^= 1 << r.IntN(8)
			checkInflate(t, src)
		}
	}
	for _, src := range deflated(1000) {
		if _, err := new(inflater).inflate(make([]byte, 999), slices.Grow(src, inflatePadding)); err != errBlockSize {
			t.Errorf("the error for a short buffer is %v", err)
		}
	}
}

func FuzzInflate(f *testing.F) {
	for _, src := range deflated(30, 1000) {
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src []byte) { checkInflate(t, src) })
}
