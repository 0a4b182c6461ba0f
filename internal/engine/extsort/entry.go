package extsort

import (
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/internal/base/spillfile"
)

// Entry is a key with its value.
type Entry struct {
	Key, Value []byte

	prefix  uint64
	encoded []byte
}

// maxHeader is an upper bound of the size of an entry's two lengths.
const maxHeader = 2 * binary.MaxVarintLen32

func appendEntry(dst, key, value []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(len(key))), uint64(len(value)))
	return append(append(dst, key...), value...)
}

// parse reads the entry at the start of src.
func (e *Entry) parse(src []byte) error {
	var keyLen, valueLen, at uint64
	if len(src) >= 2 && src[0]|src[1] < 0x80 {
		keyLen, valueLen, at = uint64(src[0]), uint64(src[1]), 2
	} else {
		var n, m int
		if keyLen, n = binary.Uvarint(src); n > 0 {
			valueLen, m = binary.Uvarint(src[n:])
		}
		if m <= 0 {
			return errEntry(src)
		}
		at = uint64(n + m)
	}
	if size := uint64(len(src)); keyLen > size-at || valueLen > size-at-keyLen {
		return errEntry(src)
	}
	end := at + keyLen + valueLen
	e.Key, e.Value, e.encoded = src[at:at+keyLen], src[at+keyLen:end], src[:end]
	e.prefix = prefixOf(e.Key)
	return nil
}

func errEntry(src []byte) error {
	return fmt.Errorf("%w: the last %d bytes of a block of a sorted run do not start with an entry", spillfile.ErrCorrupt, len(src))
}

// keyOf returns the key of an entry in a Buffer, which needs no validation.
func keyOf(src []byte) []byte {
	keyLen, n := binary.Uvarint(src)
	for src[n] >= 0x80 {
		n++
	}
	return src[n+1 : n+1+int(keyLen)]
}

// prefixOf returns the first eight bytes of a key, padded with zeroes, as a big-endian number.
func prefixOf(key []byte) uint64 {
	if cap(key) >= 8 { // One load is faster than a loop, even if it reads beyond the key.
		return binary.BigEndian.Uint64(key[:8]) &^ (^uint64(0) >> (8 * min(len(key), 8)))
	}
	var prefix uint64
	for i, c := range key {
		prefix |= uint64(c) << (56 - 8*i)
	}
	return prefix
}
