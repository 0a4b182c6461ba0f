package iceberg

import (
	"encoding/binary"
	"slices"
)

// keyIndex decides from a data file's bounds whether it may have one of some keys. It looks at each key, because the range of all
// keys covers the whole table as soon as one old row changes.
type keyIndex struct {
	column int32 // the first of the key
	// sortable converts a bound to a string that sorts like its value. It is nil if the keys cannot be compared with bounds.
	sortable func(bound string) (string, bool)
	values   []string // in that form, and in order
	newest   int64    // the highest sequence number
}

func newKeyIndex(keys *deletedKeys, typ string) *keyIndex {
	x := &keyIndex{column: keys.ids[0]}
	// value returns the first value of a key that [parquet.AppendKey] has encoded, after its null flag.
	value := func(key string) string { return key[:min(len(key), 8)] }
	switch typ {
	case "int", "long", "date", "timestamp", "timestamptz":
		x.sortable = func(v string) (string, bool) {
			n, ok := whole(v)
			return string(binary.BigEndian.AppendUint64(nil, uint64(n)^1<<63)), ok
		}
	case "string", "binary":
		x.sortable = func(v string) (string, bool) { return v, true }
		value = func(key string) string {
			size, n := binary.Uvarint([]byte(key[:min(len(key), binary.MaxVarintLen64)]))
			key = key[max(n, 0):]
			return key[:min(uint64(len(key)), size)]
		}
	}
	for key, sequence := range keys.newest {
		if x.newest = max(x.newest, sequence); x.sortable == nil {
			continue
		}
		if v, ok := x.sortable(value(key[1:])); ok && key[0] != 0 {
			x.values = append(x.values, v)
		} else { // Bounds do not cover NULL.
			x.sortable = nil
		}
	}
	slices.Sort(x.values)
	return x
}

func (x *keyIndex) mayMatch(d *dataFile) bool {
	if x.sortable == nil {
		return true
	}
	least, _ := x.bound(d.Least) // Without a lower bound, it is "".
	greatest, bounded := x.bound(d.Greatest)
	i, _ := slices.BinarySearch(x.values, least)
	return i < len(x.values) && (!bounded || x.values[i] <= greatest)
}

func (x *keyIndex) bound(all []bound) (string, bool) {
	for _, b := range all {
		if v, ok := x.sortable(string(b.Value)); ok && b.Column == x.column {
			return v, true
		}
	}
	return "", false
}
