package rows

import (
	"encoding/binary"
	"math/bits"
	"sync"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
)

// Key identifies the entries that one key has in one slice.
type Key struct {
	// Hash is that of Key, from flow/keyhash.
	Hash  flow.Hash
	Key   string
	Slice int64
}

// appendKey appends the prefix that the entries of k have in the index.
func appendKey(dst []byte, k Key) []byte {
	return append(binary.AppendUvarint(AppendInteger(dst, k.Slice), uint64(len(k.Key))), k.Key...)
}

// splitKey decodes the key of an entry.
func splitKey(entry string) (slice int64, key, order string) {
	slice, entry = CutInteger(entry)
	size, n := binary.Uvarint(bytesOf(entry))
	return slice, entry[n:][:size], entry[n:][size:]
}

// The integers from 0 to smallIntegers-1 are one byte, from zeroByte on. The bytes beside that range start longer ones.
const zeroByte, smallIntegers = 0x10, 0xe0

// AppendInteger appends 1 to 9 bytes that sort as v does, and that are no prefix of another integer's. The first byte is
// neither 0 nor 0xff.
func AppendInteger(dst []byte, v int64) []byte {
	if uint64(v) < smallIntegers {
		return append(dst, zeroByte+byte(v))
	}
	size := (bits.Len64(uint64(v^v>>63)) + 7) / 8
	first := zeroByte + smallIntegers + size
	if v < 0 {
		first = zeroByte - 1 - size
	}
	dst = binary.BigEndian.AppendUint64(append(dst, byte(first)), uint64(v)<<(64-8*size))
	return dst[:len(dst)-8+size]
}

// CutInteger decodes what [AppendInteger] wrote at the start of s.
func CutInteger(s string) (v int64, rest string) {
	size := int(s[0]) - zeroByte - smallIntegers
	switch {
	case s[0] < zeroByte:
		size = zeroByte - 1 - int(s[0])
		v = -1
	case size < 0:
		return int64(s[0] - zeroByte), s[1:]
	}
	for i := range size {
		v = v<<8 | int64(s[1+i])
	}
	return v, s[1+size:]
}

// commonPrefix returns the length of the longest prefix of both a and b.
func commonPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for ; n+8 <= most; n += 8 {
		if differing := le.Uint64(a[n:]) ^ le.Uint64(b[n:]); differing != 0 {
			return n + bits.TrailingZeros64(differing)/8
		}
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

// knownOwners caches the results of ownersOf.
var knownOwners sync.Map

// ownersOf returns the least positive integer that belongs to each key group. It is the key of the group's pages.
func ownersOf(maxParallelism int) []uint64 {
	if owners, ok := knownOwners.Load(maxParallelism); ok {
		return owners.([]uint64)
	}
	owners := make([]uint64, maxParallelism)
	missing := maxParallelism
	for key := uint64(1); missing > 0; key++ {
		if g := flow.KeyGroupOf(keyhash.OfWord(key), maxParallelism); owners[g] == 0 {
			owners[g] = key
			missing--
		}
	}
	knownOwners.Store(maxParallelism, owners)
	return owners
}

var le = binary.LittleEndian

// stringOf and bytesOf convert without copying.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
func bytesOf(s string) []byte  { return unsafe.Slice(unsafe.StringData(s), len(s)) }
