package parquet

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/kernel"
)

func TestPackBitsOfEveryWidth(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for width := uint(1); width <= 32; width++ {
		for n := 1; n <= 24; n++ {
			want := make([]uint32, (n+7)&^7)
			for i := range n {
				want[i] = random.Uint32() >> (32 - width)
			}
			packed := packBits(bytes.Repeat([]byte{0xff}, 200)[:1], want[:n], len(want), width)
			got := make([]uint32, len(want))
			kernel.Unpack(got, packed, 8, width)
			if !slices.Equal(got, want) || len(packed) != 1+len(want)/8*int(width) {
				t.Fatalf("width %d: got %v from %d bytes, want %v", width, got, len(packed), want)
			}
		}
	}
}

func TestBoundsIncludeExtremeIntegers(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriter(&file, []Schema{{Name: "n", Physical: Int64}}, Snappy, "test")
	if err != nil {
		t.Fatal(err)
	}
	c := w.Columns[0]
	if err := errors.Join(c.Int64(0), c.Int64(math.MaxInt64), c.Int64(math.MinInt64), w.Close()); err != nil {
		t.Fatal(err)
	}
	footer, err := ReadFooter(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	if got := footer.Bounds(0, 0).Int64s; !slices.Equal(got, []int64{math.MinInt64, math.MaxInt64}) {
		t.Errorf("the bounds are %v", got)
	}
}

func TestOnlyMaximaOfEarlierReleasesAreWidened(t *testing.T) {
	columns := []Schema{{Name: "n", Physical: Int64}, {Name: "u", Physical: Int64, Meaning: Unsigned, Bits: 64},
		{Name: "d", Physical: Int64, Meaning: Decimal, Digits: 18}}
	for by, want := range map[string][]int64{
		"weir version v0.3.0 (build unknown)": {math.MaxInt64, -1, 7},
		CreatedBy("", ""):                     {7, 7, 7},
		"DuckDB":                              {7, 7, 7},
	} {
		var file bytes.Buffer
		w, err := NewWriter(&file, columns, Snappy, by)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(w.Columns[0].Int64(7), w.Columns[1].Int64(7), w.Columns[2].Int64(7), w.Close()); err != nil {
			t.Fatal(err)
		}
		footer, err := ReadFooter(bytes.NewReader(file.Bytes()), int64(file.Len()))
		if err != nil {
			t.Fatal(err)
		}
		for i, greatest := range want {
			if got := footer.Bounds(0, i).Int64s; !slices.Equal(got, []int64{7, greatest}) {
				t.Errorf("%s: the bounds of column %d are %v, want 7 and %d", by, i, got, greatest)
			}
		}
	}
}
