package iceberg

import (
	"maps"

	"github.com/weirflow/weir/connector/internal/lake"
)

// keyIndex applies a [lake.KeyIndex] to the bounds in manifests.
type keyIndex struct {
	keys   *lake.KeyIndex // nil if the keys cannot be compared with bounds
	column int32          // the first of the key
	text   bool
	newest int64 // the highest sequence number
}

func newKeyIndex(keys *deletedKeys, typ string) *keyIndex {
	x := &keyIndex{column: keys.ids[0], text: typ == "string" || typ == "binary"}
	switch typ {
	case "int", "long", "date", "timestamp", "timestamptz", "string", "binary":
		x.keys = lake.NewKeyIndex(maps.Keys(keys.newest), x.text)
	}
	for _, sequence := range keys.newest {
		x.newest = max(x.newest, sequence)
	}
	return x
}

func (x *keyIndex) mayMatch(d *dataFile) bool {
	least, _ := x.bound(d.Least)
	greatest, bounded := x.bound(d.Greatest)
	return x.keys.MayMatch(least, greatest, bounded)
}

func (x *keyIndex) bound(all []bound) (string, bool) {
	for _, b := range all {
		if b.Column != x.column {
			continue
		}
		if x.text {
			return string(b.Value), true
		}
		if n, ok := whole(string(b.Value)); ok {
			return lake.SortableInteger(n), true
		}
	}
	return "", false
}
