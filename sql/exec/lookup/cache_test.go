package lookup

import (
	"strconv"
	"testing"
)

func TestCacheKeepsUsedKeysWithinItsLimits(t *testing.T) {
	for _, c := range []*cache{{maxRows: 10, maxBytes: 1 << 20}, {maxRows: 1000, maxBytes: 1000}} {
		c.put("hot", &entry{expires: 5})
		for i := range 100 {
			c.put(strconv.Itoa(i), &entry{expires: 5})
			if size := len(c.young) + len(c.old); c.get([]byte("hot"), 4) == nil || size > 10 {
				t.Fatalf("after %d keys, the cache has %d entries, or has lost the key in use", i, size)
			}
		}
		if c.get([]byte("hot"), 5) != nil {
			t.Error("an expired entry is returned")
		}
	}
}
