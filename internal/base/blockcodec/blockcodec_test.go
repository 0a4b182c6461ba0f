package blockcodec

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestRoundTrip(t *testing.T) {
	noise := make([]byte, 300<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for c := LZ4; c <= Zstd; c++ {
		for _, src := range [][]byte{{7}, noise[:300], noise, bytes.Repeat([]byte("record"), 50_000)} {
			block, err := c.Append([]byte("head"), src)
			block, kept := bytes.CutPrefix(block, []byte("head"))
			if err != nil || !kept {
				t.Fatalf("%s, %d bytes: %v, prefix kept: %t", c, len(src), err, kept)
			}
			for _, slack := range []int{0, 64} {
				dst := make([]byte, len(src)+slack)
				if n, err := c.Decompress(dst, block); err != nil || !bytes.Equal(dst[:n], src) {
					t.Errorf("%s, %d bytes, slack %d: got %d bytes, %v", c, len(src), slack, n, err)
				}
			}
			for _, dst := range [][]byte{nil, make([]byte, len(src)-1, 2*len(src))} {
				if _, err := c.Decompress(dst, block); err == nil {
					t.Errorf("%s: %d bytes fit in %d", c, len(src), len(dst))
				}
			}
		}
	}
}

func TestUnknownCodec(t *testing.T) {
	for _, c := range []Codec{None, 99} {
		_, compressErr := c.Append(nil, []byte("x"))
		_, decompressErr := c.Decompress(make([]byte, 1), []byte("x"))
		if compressErr == nil || decompressErr == nil {
			t.Errorf("%s: %v, %v", c, compressErr, decompressErr)
		}
	}
	if got := LZ4.String() + " " + Codec(99).String(); got != "lz4 compression(99)" {
		t.Error(got)
	}
}
