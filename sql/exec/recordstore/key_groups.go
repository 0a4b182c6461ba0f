package recordstore

import (
	"strconv"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
)

// KeyGroupKeys returns, for each key group, the smallest decimal number that hashes to it. A record with such a key can
// carry a block of rows that all belong to that key group. The caller must not modify the result.
func KeyGroupKeys(maxParallelism int) []string {
	if maxParallelism == flow.DefaultMaxParallelism {
		return defaultKeys()
	}
	return findKeys(maxParallelism)
}

var defaultKeys = sync.OnceValue(func() []string { return findKeys(flow.DefaultMaxParallelism) })

func findKeys(maxParallelism int) []string {
	keys := make([]string, maxParallelism)
	for n, missing := 0, len(keys); missing > 0; n++ {
		key := strconv.Itoa(n)
		if g := flow.KeyGroupOf(base.HashKey(key), maxParallelism); keys[g] == "" {
			keys[g] = key
			missing--
		}
	}
	return keys
}
