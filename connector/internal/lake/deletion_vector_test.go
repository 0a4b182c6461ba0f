package lake

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirflow/weir/connector/internal/lake/laketest"
)

// The positions need an array, a run and a bitmap container, and a second bucket.
func TestDecodeVector(t *testing.T) {
	want := []uint64{0, 7}
	for i := range uint64(10000) {
		want = append(want, 1<<16+i, 1<<17+2*i)
	}
	want = append(slices.Sorted(slices.Values(want)), 1<<32+5)
	data, n := laketest.Vector(want...), int64(len(want))
	got, err := DecodeVector(data, n)
	if err != nil || !slices.EqualFunc(got, want, func(a int64, b uint64) bool { return uint64(a) == b }) {
		t.Errorf("got %d positions, %v", len(got), err)
	}
	for _, wrong := range []int64{-1, n - 1, n + 1, 1 << 40} {
		if _, err := DecodeVector(data, wrong); !errors.Is(err, ErrVector) {
			t.Errorf("with the cardinality %d: %v", wrong, err)
		}
	}
}

func TestReadVectorDetectsDamage(t *testing.T) {
	framed, path := laketest.Framed(laketest.Vector(3, 9)), filepath.Join(t.TempDir(), "vector")
	read := func(data []byte) ([]int64, error) {
		if err := os.WriteFile(path, append([]byte{1}, data...), 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadVector(t.Context(), disk{}, path, 1, int64(len(framed)), 2)
	}
	if got, err := read(framed); err != nil || !slices.Equal(got, []int64{3, 9}) {
		t.Fatal(got, err)
	}
	for i := range framed {
		flipped := slices.Clone(framed)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, framed[:i]} {
			if got, err := read(damaged); !errors.Is(err, ErrVector) {
				t.Errorf("%x gives %v, %v", damaged, got, err)
			}
		}
	}
}

func FuzzDecodeVector(f *testing.F) {
	f.Add(laketest.Vector(3, 1<<33), uint16(2))
	f.Add(laketest.Vector(1, 2, 3, 4, 5, 6, 7, 8, 9), uint16(9))
	f.Fuzz(func(t *testing.T, data []byte, n uint16) {
		if got, err := DecodeVector(data, int64(n)); err == nil && (len(got) != int(n) || !slices.IsSorted(got)) {
			t.Errorf("got %v, want %d sorted positions", got, n)
		}
	})
}
