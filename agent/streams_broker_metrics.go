package agent

import (
	"maps"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/streamlog"
)

var (
	brokerShards       = agentDesc("streams_broker_shards", "Shards that the broker owns, without the root. More than 1 means that it stands in for another broker.", "broker")
	brokerPartitions   = agentDesc("streams_broker_partitions", "Partitions that the broker leads, if the streams are spread.", "broker")
	brokerTraffic      = agentDesc("streams_broker_load_bytes_per_second", "Recent traffic of the broker's partitions, by direction (in or out).", "broker", "direction")
	brokerRequests     = agentDesc("streams_broker_load_requests_per_second", "Recent reads and writes of the broker's partitions.", "broker")
	brokerQueuedOrders = agentDesc("streams_broker_queued_orders", "Decisions of the leader, such as the ends of transactions, that the broker has not confirmed.", "broker")
	brokerQueuedBytes  = agentDesc("streams_broker_queued_bytes", "Size of those decisions.", "broker")
	shardsUnavailable  = agentDesc("streams_unavailable_shards", "Shards that no broker serves, or that the leader cannot reach.")
	partitionsOffline  = agentDesc("streams_offline_partitions", "Partitions of those shards.")
	partitionsMoving   = agentDesc("streams_moving_partitions", "Partitions that are moving to another broker.")
	partitionMoves     = agentDesc("streams_partition_moves_total", "Moves of partitions that have finished.")
	partitionPauses    = agentDesc("streams_partition_move_pause_seconds_total", "Time for which those moves have paused their partitions.")

	brokerDescs = []*prometheus.Desc{brokerShards, brokerPartitions, brokerTraffic, brokerRequests, brokerQueuedOrders, brokerQueuedBytes,
		shardsUnavailable, partitionsOffline, partitionsMoving, partitionMoves, partitionPauses}
)

// streamCounters and streamGauges are the figures that brokers report, so that the leader's metrics cover the whole cluster.
type streamCounters struct {
	Commits, WrittenBytes, RewrittenBytes, Undeliverable int64
	CommitTime                                           time.Duration
}

func countersOf(s streamlog.Stats) streamCounters {
	return streamCounters{Commits: s.Commits, WrittenBytes: s.WrittenBytes, RewrittenBytes: s.RewrittenBytes, CommitTime: s.CommitTime}
}

func (c *streamCounters) add(other streamCounters, sign int64) {
	c.Commits += sign * other.Commits
	c.WrittenBytes += sign * other.WrittenBytes
	c.RewrittenBytes += sign * other.RewrittenBytes
	c.Undeliverable += sign * other.Undeliverable
	c.CommitTime += time.Duration(sign) * other.CommitTime
}

type streamGauges struct {
	DiskBytes, BucketBytes, CorruptFiles     int64
	OffloadFails, CompactionFails, Rejecting bool
	Limits                                   map[string]float64
}

func gaugesOf(log *streamlog.Log, s streamlog.Stats) streamGauges {
	limits := log.StorageLimits()
	maps.DeleteFunc(limits, func(_ string, used float64) bool { return math.IsNaN(used) || math.IsInf(used, 0) }) // JSON has neither.
	return streamGauges{s.DiskBytes, s.BucketBytes, int64(s.CorruptFiles), s.BucketFailure != nil, s.CompactionFailure != nil, s.Rejecting != nil, limits}
}

func (g *streamGauges) add(other streamGauges) {
	g.DiskBytes += other.DiskBytes
	g.BucketBytes += other.BucketBytes
	g.CorruptFiles += other.CorruptFiles
	g.OffloadFails = g.OffloadFails || other.OffloadFails
	g.CompactionFails = g.CompactionFails || other.CompactionFails
	g.Rejecting = g.Rejecting || other.Rejecting
	for name, used := range other.Limits {
		g.Limits[name] = max(g.Limits[name], used)
	}
}

// totals adds the reports of the brokers to the figures of the root.
func (s *streams) totals(root *openStreams, stats streamlog.Stats) (counters streamCounters, gauges streamGauges, connections int64) {
	counters = countersOf(stats)
	gauges = gaugesOf(root.Log, stats)
	for _, r := range s.shardReports() {
		gauges.add(r.Gauges)
	}
	if s.router == nil {
		counters.Undeliverable = root.server.Exhausted()
		return counters, gauges, root.server.Connections()
	}
	c := s.controller.Load()
	connections = s.router.Connections()
	if c == nil || !root.Log.Spread() {
		counters.add(s.makeReport().Counters, 1)
		return counters, gauges, connections
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	counters.add(c.mu.counters, 1)
	for id, contact := range c.mu.contacts {
		if id != s.agent.node.ID && time.Since(contact.at) < 3*reportEvery {
			connections += contact.Connections
		}
	}
	return counters, gauges, connections
}

func (s *streams) collectBrokers(to chan<- prometheus.Metric, root *streamlog.Log) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	t := s.table.Load()
	byOwner := map[string][]streamlog.ShardStatus{}
	var unavailable, offline int
	for _, shard := range root.Shards() {
		entry := t.shard(shard.Shard)
		byOwner[string(entry.Owner)] = append(byOwner[string(entry.Owner)], shard)
		if shard.Shard != streamlog.Root && (!shard.Available || entry.Problem != "") {
			unavailable++
			offline += shard.Partitions
		}
	}
	for _, b := range t.Brokers {
		var sum streamlog.ShardStatus
		for _, shard := range byOwner[b.Agent] {
			sum.Partitions += shard.Partitions
			sum.QueuedOrders += shard.QueuedOrders
			sum.QueuedBytes += shard.QueuedBytes
			sum.Load.WriteBytes += shard.Load.WriteBytes
			sum.Load.ReadBytes += shard.Load.ReadBytes
			sum.Load.Requests += shard.Load.Requests
		}
		gauge(brokerShards, float64(len(t.ownedBy(api.NodeID(b.Agent)))), b.Name)
		gauge(brokerPartitions, float64(sum.Partitions), b.Name)
		gauge(brokerTraffic, sum.Load.WriteBytes, b.Name, "in")
		gauge(brokerTraffic, sum.Load.ReadBytes, b.Name, "out")
		gauge(brokerRequests, sum.Load.Requests, b.Name)
		gauge(brokerQueuedOrders, float64(sum.QueuedOrders), b.Name)
		gauge(brokerQueuedBytes, float64(sum.QueuedBytes), b.Name)
	}
	stats := root.MoveStats()
	gauge(shardsUnavailable, float64(unavailable))
	gauge(partitionsOffline, float64(offline))
	gauge(partitionsMoving, float64(stats.InProgress))
	to <- prometheus.MustNewConstMetric(partitionMoves, prometheus.CounterValue, float64(stats.Finished))
	to <- prometheus.MustNewConstMetric(partitionPauses, prometheus.CounterValue, stats.Paused.Seconds())
}
