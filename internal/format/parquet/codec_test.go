package parquet

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestPackSnappy reads pages that shrink and pages that don't.
func TestPackSnappy(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, 100, sampled, 4*sampled - 1, 4 * sampled, 1 << 20} {
		noise, texts := make([]byte, size), bytes.Repeat([]byte("a page of texts "), size/16+1)[:size]
		for i := range noise {
			noise[i] = byte(r.Uint32())
		}
		for _, page := range [][]byte{noise, texts} {
			before := []byte("what is there")
			packed, err := Snappy.pack(before, page)
			if err != nil || !bytes.HasPrefix(packed, before) {
				t.Fatalf("%d bytes: %v", size, err)
			}
			packed = packed[len(before):]
			if got := make([]byte, size); Snappy.unpack(got, packed) != nil || !bytes.Equal(got, page) {
				t.Fatalf("%d bytes are not what was packed", size)
			}
			if size >= sampled && (len(packed) < size/2) != (&page[0] == &texts[0]) {
				t.Errorf("%d bytes are packed as %d", size, len(packed))
			}
		}
	}
}

// TestFirstPageClaimsNoBytes decompresses into the buffer of a column that has none yet.
func TestFirstPageClaimsNoBytes(t *testing.T) {
	for _, codec := range []Codec{LZ4, lz4Hadoop} {
		c := Column{codec: codec}
		page := []byte("\xbfeleven bytes and a match")
		c.r = bytes.NewReader(page)
		c.scratch = new(scratch)
		if err := c.readPage(nil, &pageHeader{packed: int32(len(page))}, 0, 0); err == nil {
			t.Errorf("%s accepts the page", codec)
		}
	}
}
