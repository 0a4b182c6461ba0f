package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api/client"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/journal"
)

const spreadPartitions = 8

func (c *operated) addWorker(name string) {
	settings := c.configure(name)
	settings.Server = config.Server{}
	c.servers = append(c.servers, c.start(settings))
}

// awaitLeaders waits until several of some brokers lead the partitions, and all shards know that.
func (c *operated) awaitLeaders(allowed string) {
	c.t.Helper()
	c.eventually(func(*client.Client) error {
		root := c.servers[0].streams.open.Load()
		if root == nil || len(root.Log.Moves()) > 0 {
			return errors.New("the root is closed, or partitions are moving")
		}
		var names []string
		for _, leader := range root.Log.Leaders("events") {
			names = append(names, leader.Owner)
			if !strings.Contains(allowed, leader.Owner) || !c.servers[0].streams.takesPartitions(leader.Shard) {
				return fmt.Errorf("shard %d still has partitions", leader.Shard)
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		shards := root.Log.Shards()
		if len(names) < 2 || slices.ContainsFunc(shards, func(s streamlog.ShardStatus) bool { return s.QueuedOrders > 0 }) {
			return fmt.Errorf("the leaders are %s; the shards are %+v", names, shards)
		}
		return nil
	})
}

// pinLeaders keeps the balancer from moving partitions. A move that loses the root leaves its partition without a leader until
// the root returns.
func (c *operated) pinLeaders() {
	c.t.Helper()
	c.eventually(func(*client.Client) error {
		root := c.servers[0].streams.localLog(streamlog.Root)
		current := map[streamlog.Partition]streamlog.Shard{}
		for i, leader := range root.Leaders("events") {
			current[streamlog.Partition{Stream: "events", Index: int32(i)}] = leader.Shard
		}
		return root.Reassign(c.t.Context(), current)
	})
}

// exchange writes a record to each partition through a broker, and checks that they then have the records of the rounds from first on.
func (c *operated) exchange(through *operatedServer, first, round int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	start := kgo.NewOffset().AtStart()
	if first == round {
		start = kgo.NewOffset().AtEnd().Relative(-1)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(through.streams.kafka.Advertise), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite(), kgo.ConsumeStartOffset(start), kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	c.must(err)
	defer cl.Close()
	for p := range int32(spreadPartitions) {
		c.must(cl.ProduceSync(ctx, &kgo.Record{Topic: "events", Partition: p, Value: []byte{byte(round)}}).FirstErr())
	}
	cl.AddConsumeTopics("events")
	for seen := map[[2]int32]bool{}; len(seen) < (round-first+1)*spreadPartitions; {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			seen[[2]int32{r.Partition, int32(r.Value[0])}] = true
		}
		c.must(ctx.Err())
	}
}

func (c *operated) awaitMetric(name string, want float64) {
	c.t.Helper()
	c.eventually(func(*client.Client) error {
		var sum float64
		for _, s := range c.servers {
			all, err := s.scrapes.own.Gather()
			c.must(err)
			for _, family := range all {
				for _, m := range family.GetMetric() {
					if family.GetName() == name {
						sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
					}
				}
			}
		}
		if sum != want {
			return fmt.Errorf("%s is %v on all agents together, want %v", name, sum, want)
		}
		return nil
	})
}

// announceFormat makes an agent look like another release to the leader.
func (c *operated) announceFormat(s *operatedServer, format int) {
	s.updateMeta(c.t.Context(), func(m *gossip.Meta) { m.Streams.Format = format })
	c.eventually(func(*client.Client) error {
		if m, _ := c.servers[0].member(string(s.node.ID)); m.Streams.Format != format {
			return errors.New("the leader has not received the format")
		}
		return nil
	})
}

// restoreLocally continues with a round on a single server, from a backup of all shards.
func (c *operated) restoreLocally(leader *operatedServer, round int) {
	var archive bytes.Buffer
	c.eventually(func(*client.Client) error {
		archive.Reset()
		return leader.streams.localLog(streamlog.Root).Backup(c.t.Context(), &archive)
	})
	single := &operated{t: c.t}
	settings := single.configure("restored")
	settings.Server.BootstrapExpect = 1
	settings.Streams.Storage = config.StorageLocal
	_, err := streamlog.Restore(streamlog.Options{Dir: filepath.Join(settings.DataDir, localStreamsDir)}, &archive)
	c.must(err)
	restored := single.start(settings)
	single.exchange(restored, 1, round)
	restored.stop()
}

// TestWorkersAsBrokers has a single server, so that the cluster can be left without a leader for as long as the test needs.
func TestWorkersAsBrokers(t *testing.T) {
	t.Parallel()
	c := &operated{t: t}
	settings := c.configure("s")
	settings.Server.BootstrapExpect = 1
	settings.Streams.Spread = false
	server := c.start(settings)
	c.servers = append(c.servers, server)
	for _, name := range []string{"a", "b", "c"} {
		c.addWorker(name)
	}
	worker := c.servers[1]
	c.eventually(func(cl *client.Client) error {
		_, _ = cl.CreateStream(t.Context(), "events", apistreams.Spec{Partitions: spreadPartitions}) // An earlier attempt may have created it.
		_, err := cl.Stream(t.Context(), "events")
		return err
	})
	c.exchange(worker, 1, 1)
	if spread, shards := server.Registry().Spread(); spread || shards > 0 {
		t.Fatal("the streams have spread without the command")
	}

	c.announceFormat(worker, streamlog.BlobFormat)
	if _, err := server.client.SpreadStreams(t.Context()); err == nil {
		t.Fatal("the streams have spread beside an agent of an earlier release")
	}
	c.announceFormat(worker, streamlog.Format)
	_, err := server.client.SpreadStreams(t.Context())
	c.must(err)
	c.awaitLeaders("a b c s")
	c.exchange(worker, 1, 2)
	c.awaitMetric("weir_stream_records_total", 2*spreadPartitions)
	c.awaitMetric("weir_streams_broker_partitions", spreadPartitions)

	_, err = (&backend{server.Agent}).Drain(t.Context(), server.node.ID, 0)
	c.must(err)
	c.awaitLeaders("a b c")
	c.eventually(func(cl *client.Client) error {
		status, err := cl.StreamStatus(t.Context())
		if status.UnderReplicated > 0 || slices.ContainsFunc(status.Nodes, func(n apistreams.Node) bool { return n.Draining && n.Replicas > 0 }) {
			return fmt.Errorf("the status is %+v", status)
		}
		return err
	})
	c.pinLeaders()
	c.exchange(worker, 1, 3)
	c.restoreLocally(server, 4)
	c.awaitLeaders("a b c")
	home, _ := worker.streams.homeOf(brokerID("a"))
	log := worker.streams.localLog(home)
	c.stopFirst()
	written := make(chan error, 1) // A new file needs the catalog, so it has to wait for the next leader.
	served := c.servers[1].streams.servedShards()
	go func() {
		written <- journal.WriteFile(served[0].Replicas, "probe", &journal.Entry{Metadata: []byte("probe")})
	}()
	c.exchange(worker, 4, 4) // The first records are in the root.

	c.servers = slices.Insert(c.servers, 0, c.start(settings))
	c.must(<-written)
	c.addWorker("d")
	c.eventually(func(*client.Client) error {
		if _, ok := worker.streams.homeOf(brokerID("d")); !ok {
			return errors.New("the new broker has no shard")
		}
		return nil
	})
	if _, shards := c.servers[0].Registry().Spread(); shards != 4 || worker.streams.localLog(home) != log {
		t.Errorf("there are %d shards for 4 brokers, or the election has closed one", shards)
	}
	worker.stop()
	if owned := worker.streams.table.Load().ownedBy(worker.node.ID); len(owned) > 0 {
		t.Errorf("the broker has stopped with the shards %v", owned)
	}
	c.exchange(c.servers[2], 1, 5)
}
