package lake

import (
	"encoding/binary"
	"iter"
	"slices"
)

// KeyIndex decides from a data file's bounds whether it may have one of some keys. It looks at each key, because the range of all
// keys covers the whole table as soon as one old row changes. A nil index matches all files.
type KeyIndex struct {
	values []string // of the first key column, in order, as strings that sort like them
}

// NewKeyIndex indexes keys that [parquet.AppendKey] has encoded. Their first column has strings if text is set, and otherwise
// integers, dates or timestamps.
func NewKeyIndex(keys iter.Seq[string], text bool) *KeyIndex {
	x := &KeyIndex{}
	for key := range keys {
		switch value := key[1:]; {
		case key[0] == 0, !text && len(value) < 8: // Bounds do not cover NULL.
			return nil
		case text:
			size, n := binary.Uvarint([]byte(value[:min(len(value), binary.MaxVarintLen64)]))
			value = value[max(n, 0):]
			x.values = append(x.values, value[:min(uint64(len(value)), size)])
		default:
			x.values = append(x.values, SortableInteger(int64(binary.LittleEndian.Uint64([]byte(value[:8])))))
		}
	}
	slices.Sort(x.values)
	return x
}

// SortableInteger converts an integer bound for [KeyIndex.MayMatch].
func SortableInteger(n int64) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(n)^1<<63))
}

// MayMatch reports whether a key is within the bounds. least is "" without a lower bound, and bounded is false without an upper one.
func (x *KeyIndex) MayMatch(least, greatest string, bounded bool) bool {
	if x == nil {
		return true
	}
	i, _ := slices.BinarySearch(x.values, least)
	return i < len(x.values) && (!bounded || x.values[i] <= greatest)
}
