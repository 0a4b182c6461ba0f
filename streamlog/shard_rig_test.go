package streamlog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/internal/memshards"
)

// testShards is a set of shards, whose owners are called broker-0, broker-1 and so on.
type testShards struct {
	*memshards.Cluster[*Log]
}

// newTestShards starts n shards, which run until the test ends. The function adjust may be nil.
func newTestShards(t testing.TB, n int, adjust func(*Options)) *testShards {
	open := func(shard Shard, fs vfs.FS, peers memshards.Peers) (*Log, error) {
		o := Options{Dir: "/streams", FS: fs, Shard: shard, Peers: peers, Owner: fmt.Sprint("broker-", shard)}
		if adjust != nil {
			adjust(&o)
		}
		return Open(o)
	}
	return &testShards{memshards.New(t, n, open, hasSettled)}
}

func hasSettled(root *Log) bool {
	return root.Moves() == nil && !slices.ContainsFunc(root.Shards(), func(s ShardStatus) bool { return !s.Available || s.QueuedOrders > 0 })
}

// Leader returns the log that leads a partition, according to the root. For an unknown partition, it returns the root.
func (c *testShards) Leader(of Partition) *Log {
	leader, _ := c.Root().Leader(of)
	return c.Log(leader.Shard)
}
