package sortkey

import "encoding/binary"

// longSortKey ends an entry whose sort key has a length of four bytes.
const longSortKey = 0xff

// FinishEntry completes an entry, whose sort key is at the end of b. Entries sort by their key and then by their row:
//
//	sort key · encoded row · length of the sort key
//
// The length is one byte, or, from 255 on, four little-endian bytes and 0xff.
func FinishEntry(b []byte, keyLength int, row string) []byte {
	b = append(b, row...)
	if keyLength < longSortKey {
		return append(b, byte(keyLength))
	}
	return append(binary.LittleEndian.AppendUint32(b, uint32(keyLength)), longSortKey)
}

// SplitEntry returns the parts of an entry.
func SplitEntry(entry string) (sortKey, row string) {
	end := len(entry) - 1
	n := int(entry[end])
	if n == longSortKey {
		end -= 4
		n = int(binary.LittleEndian.Uint32([]byte(entry[end : end+4])))
	}
	return entry[:n], entry[n:end]
}
