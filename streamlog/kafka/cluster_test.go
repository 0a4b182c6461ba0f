package kafka

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/shardtest"
)

// cluster has the brokers 1 to 4. At first the brokers 1 to 3 have the shards with their numbers, and broker 1 also has the
// root. The embedded broker has the root's server, and the address of broker 4.
type cluster struct {
	*broker
	shards    *shardtest.Cluster
	routers   map[int32]*Router
	addresses map[int32]string
	owners    []int32
	resign    map[streamlog.Shard]func()
}

func startCluster(t *testing.T, o Options) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	c := &cluster{broker: &broker{t: t, ctx: ctx}, routers: map[int32]*Router{}, addresses: map[int32]string{},
		owners: []int32{1, 1, 2, 3}, resign: map[streamlog.Shard]func(){}}
	c.shards = shardtest.New(t, len(c.owners), func(o *streamlog.Options) {
		o.Owner = fmt.Sprint(c.owners[o.Shard])
		o.Eligible = func(s streamlog.Shard) bool { return s != streamlog.Root }
	})
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		stop()
		running.Wait()
		for _, resign := range c.resign {
			resign()
		}
	})
	o.Peers = func() map[int32]string { return c.addresses }
	o.Cluster = Cluster{
		Spread: func() bool { return true }, Peers: c.shards.Peers(streamlog.MaxShards),
		BrokerOf: func(owner string) int32 { return int32(must(strconv.Atoi(owner))) },
		HomeOf:   func(id int32) (streamlog.Shard, bool) { return streamlog.Shard(id), id <= 3 },
	}
	listeners := map[int32]net.Listener{}
	for id := int32(1); id <= 4; id++ {
		listeners[id] = must(net.Listen("tcp", "127.0.0.1:0"))
		c.addresses[id] = listeners[id].Addr().String()
	}
	for id, l := range listeners {
		o.BrokerID = id
		o.Advertise = c.addresses[id]
		o.Replicas = func() []Replica { return []Replica{{ID: id, InSync: true}, {ID: id%4 + 1, InSync: true}} }
		r := NewRouter(o, nil, nil)
		c.routers[id] = r
		running.Go(func() { _ = r.Serve(serving, l) })
	}
	for shard := range c.owners {
		c.lead(streamlog.Shard(shard))
	}
	c.addr = c.addresses[4]
	return c
}

func (c *cluster) lead(shard streamlog.Shard) {
	r := c.routers[c.owners[shard]]
	s := must(r.NewServer(c.shards.Log(shard)))
	if shard == streamlog.Root {
		c.Server = s
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.ctx))
	var leading sync.WaitGroup
	leading.Go(func() { r.Lead(ctx, s) })
	c.resign[shard] = func() {
		cancel()
		leading.Wait()
	}
	c.eventually("the broker has the shard", func() bool { return slices.Contains(r.current.Load().servers, s) })
}

func (c *cluster) stopShard(shard streamlog.Shard) {
	c.resign[shard]()
	c.shards.Stop(shard)
}

// handOver gives a whole shard to a broker.
func (c *cluster) handOver(shard streamlog.Shard, to int32) {
	c.stopShard(shard)
	c.owners[shard] = to
	c.shards.Start(shard)
	c.lead(shard)
	c.settle()
}

func (c *cluster) settle() {
	c.eventually("all shards know the owners", func() bool {
		for knower := range c.owners {
			for shard, owner := range c.owners {
				if c.shards.Log(streamlog.Shard(knower)).OwnerOf(streamlog.Shard(shard)) != fmt.Sprint(owner) {
					return false
				}
			}
		}
		return true
	})
	c.shards.Settle()
}

// move moves a partition of the topic t.
func (c *cluster) move(index int32, to streamlog.Shard) {
	c.is(c.log.Move(c.ctx, map[streamlog.Partition]streamlog.Shard{{Stream: "t", Index: index}: to}), nil)
	c.is(c.log.AwaitMoves(c.ctx, nil), nil)
	c.shards.Settle()
}

// spreadTopic creates the topic t, whose partition i is in shard i+1.
func (c *cluster) spreadTopic(partitions int32) {
	c.topic("t", partitions)
	for i := range partitions {
		c.move(i, streamlog.Shard(i+1))
	}
}

func (c *cluster) dial(id int32) wire {
	socket := must(net.Dial("tcp", c.addresses[id]))
	c.t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(time.Minute))
	return wire{socket}
}
