// Package laketest has what the tests of the lake connectors share: deletion vectors, and the contract of schema changes.
package laketest

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
)

// Vector returns a deletion vector with the given row positions.
func Vector(positions ...uint64) []byte {
	bitmap := roaring64.BitmapOf(positions...)
	bitmap.RunOptimize()
	data, _ := bitmap.ToBytes() // It writes to memory.
	return append([]byte{0xd1, 0xd3, 0x39, 0x64}, data...)
}

// Framed returns a vector as a file stores it.
func Framed(vector []byte) []byte {
	sized := append(binary.BigEndian.AppendUint32(nil, uint32(len(vector))), vector...)
	return binary.BigEndian.AppendUint32(sized, crc32.ChecksumIEEE(vector))
}
