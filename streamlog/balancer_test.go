package streamlog

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/balance"
)

func TestBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := newTestShards(t, 1, func(o *Options) {
			o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		on := func(l *Log) *rig { return &rig{Log: l, t: t} }
		start := func() {
			go c.Root().RunBalancer(t.Context(), balance.Options{}, func(shard Shard) balance.Role {
				if shard == Root {
					return balance.Orphan
				}
				return balance.Home
			})
		}
		expectAfter := func(seconds int, load []Partition, want ...int) {
			t.Helper()
			for range seconds {
				time.Sleep(time.Second)
				synctest.Wait()
				c.Settle()
				for _, p := range load {
					c.Leader(p).inspect(func(s *state) { c.countRead(s, p) })
				}
			}
			var got []int
			for _, s := range c.Root().Shards() {
				got = append(got, s.Partitions)
			}
			slices.Sort(got[2:]) // These shards have about the same load, so either may get a partition.
			if !slices.Equal(got, want) {
				t.Fatalf("the shards lead %v partitions, want %v", got, want)
			}
		}
		first := on(c.Root()).create("s", 6, nil)
		on(c.Root()).write(first, "before")
		start()
		c.Add()
		c.Add()
		expectAfter(10, nil, 0, 3, 3)
		c.Add()
		expectAfter(10, nil, 0, 2, 2, 2)

		var all []Partition
		to := map[Partition]Shard{}
		for i := range int32(6) {
			all = append(all, Partition{"s", i})
			to[all[i]] = 1
		}
		on(c.Root()).must(c.Root().Reassign(t.Context(), to))
		c.Restart(Root)
		start()
		expectAfter(70, all, 0, 6, 0, 0)

		ahead.Store(int64(manualRest))
		c.Restart(Root)
		start()
		expectAfter(10, all, 0, 2, 2, 2)
		expectAfter(120, nil, 0, 2, 2, 2)
		hot := slices.DeleteFunc(all, func(p Partition) bool { return c.Leader(p).Shard() != 1 })
		expectAfter(25, hot, 0, 2, 2, 2)
		expectAfter(20, hot, 0, 1, 2, 3)
		on(c.Leader(first)).expect(first, 0, "before")
	})
}

func TestBalancerAvoidsAShardThatHasJustFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestShards(t, 1, func(*Options) {})
		root := &rig{Log: c.Root(), t: t}
		root.create("s", 6, nil)
		c.Add()
		c.Settle()
		go root.RunBalancer(t.Context(), balance.Options{}, func(Shard) balance.Role { return balance.Home })
		time.Sleep(3500 * time.Millisecond) // The next step would move partitions.
		c.Stop(1)
		time.Sleep(10 * time.Second)
		root.prints(root.Shards()[0].Partitions, "6")
		c.Start(1)
		time.Sleep(10 * time.Second)
		root.prints(root.Shards()[0].Partitions, "3")
	})
}

// countRead gives a partition a load without the cost of its bytes.
func (c *testShards) countRead(leader *state, of Partition) {
	_, p, _ := leader.lookup(of)
	c.Log(leader.shard).countRead(p, 1<<20)
}
