// Package shardtest gives tests a stream log with several shards, in one process and in memory.
package shardtest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/internal/memshards"
)

// Cluster is a set of shards, whose owners are called broker-0, broker-1 and so on.
type Cluster struct {
	*memshards.Cluster[*streamlog.Log]
}

// New starts n shards, which run until the test ends. The function adjust may be nil.
func New(t testing.TB, n int, adjust func(*streamlog.Options)) *Cluster {
	open := func(shard streamlog.Shard, fs vfs.FS, peers memshards.Peers) (*streamlog.Log, error) {
		o := streamlog.Options{Dir: "/streams", FS: fs, Shard: shard, Peers: peers, Owner: fmt.Sprint("broker-", shard)}
		if adjust != nil {
			adjust(&o)
		}
		return streamlog.Open(o)
	}
	return &Cluster{memshards.New(t, n, open, hasSettled)}
}

func hasSettled(root *streamlog.Log) bool {
	return root.Moves() == nil && !slices.ContainsFunc(root.Shards(), func(s streamlog.ShardStatus) bool { return !s.Available || s.QueuedOrders > 0 })
}

// Leader returns the log that leads a partition, according to the root. For an unknown partition, it returns the root.
func (c *Cluster) Leader(of streamlog.Partition) *streamlog.Log {
	leader, _ := c.Root().Leader(of)
	return c.Log(leader.Shard)
}
