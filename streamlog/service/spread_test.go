package service

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/streamlog/replica"
	"github.com/weirflow/weir/streamlog/shardtest"
)

// newSpread has the stream s with two records on each of three brokers, and the group g, which has consumed one of each.
func newSpread(t *testing.T) (*Service, *shardtest.Cluster) {
	c := shardtest.New(t, 3, func(o *streamlog.Options) { o.Owner = fmt.Sprint("b", o.Shard) })
	var brokers []BrokerInfo
	for shard := range streamlog.Shard(3) {
		Register(c.Log(shard))
		brokers = append(brokers, BrokerInfo{Name: fmt.Sprint("b", shard), ID: 100 + int32(shard), Shards: []streamlog.Shard{shard}, Home: shard})
	}
	groups := must(kafka.NewServer(c.Root(), kafka.Options{Advertise: "127.0.0.1:1"}))
	s := &Service{Log: c.Root(), Coordinator: members{Coordinator: groups}, Partitions: 3, Brokers: func() []BrokerInfo { return brokers }}
	must(s.Create(t.Context(), "s", streams.Spec{}))
	must(s.Produce(t.Context(), "s", recordsIn(0, 1, 2, 0, 1, 2)))
	must(s.ResetGroup(t.Context(), "g", "s", streams.Positions{Items: everywhere(1)}))
	return s, c
}

func everywhere(offset int64) []streams.Position {
	return []streams.Position{at(2, offset), at(1, offset), at(0, offset)}
}

func readFrom(offset int64) (r streams.Read) {
	for _, p := range everywhere(offset) {
		r.Splits = append(r.Splits, streams.Split{Partition: p.Partition, Start: offset, End: -1})
	}
	return r
}

// filled reports, by the index of each frame, whether it has batches.
func filled(frames []byte) map[int64]bool {
	all := map[int64]bool{}
	for len(frames) > 0 {
		index, size := streams.ParseFrameHeader(frames)
		all[index] = size > 0
		frames = frames[streams.FrameHeaderSize+size:]
	}
	return all
}

func expect(t *testing.T, want string, got ...any) {
	t.Helper()
	if fmt.Sprintf("%v", got) != "["+want+"]" {
		t.Errorf("got %v, want [%s]", got, want)
	}
}

func TestRequestsAcrossBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSpread(t)
		ctx := t.Context()
		before := must(s.Describe("s")).Ranges[1]
		info := must(s.Reassign(ctx, "s", streams.Reassignment{Partitions: []int32{1}, Broker: "102"}))
		after := info.Ranges[1]
		expect(t, "b1 b2 true 6 true", before.Leader, after.Leader, after.LeaderEpoch > before.LeaderEpoch, info.Records, after.MovingTo == "")
		synctest.Wait()
		expect(t, "6 3 3", s.List("", 10).Items[0].Records, s.Groups().Items[0].Lag, must(s.Group("g")).Lag)
		expect(t, "6", len(must(s.Fetch("s", streams.Fetch{From: everywhere(0), Limit: 10})).Records))
		expect(t, "map[0:true 1:true 2:true] map[]", filled(must(s.Read(ctx, nil, "s", readFrom(0)))), filled(must(s.Read(ctx, nil, "s", readFrom(2)))))
		expect(t, "conflict", codeOf(s.Read(ctx, nil, "s", readFrom(3))))
		expect(t, "[{0 0 2 0} {1 0 2 0} {2 0 2 0}]", must(s.Version(ctx, "s", streams.VersionRequest{})).Splits)
		expect(t, "[{0 0} {1 0} {2 0}]", must(s.OffsetsAt(ctx, "s", 0)).Items)
		expect(t, "3", must(s.Truncate(ctx, "s", streams.Positions{Items: everywhere(1)})).Records)
		expect(t, "[1 1 1]", must(s.Hold(ctx, "s", streams.HoldRequest{Name: "h"})).Holds[0].Starts)

		for _, from := range [][]streams.Position{everywhere(2), {at(2, 3)}} {
			started := time.Now()
			time.AfterFunc(time.Second, func() { must(s.Produce(ctx, "s", recordsIn(2))) })
			must(0, s.Await(ctx, "s", streams.Fetch{From: from, WaitMillis: 10_000}))
			expect(t, "1s", time.Since(started).Round(time.Second))
		}
		for range 30 {
			must(s.Produce(ctx, "s", recordsIn(2)))
			time.Sleep(100 * time.Millisecond)
		}
		status := must(s.Status(ctx))
		expect(t, "0 2 true true", status.OfflinePartitions, status.Brokers[2].Partitions, status.Brokers[2].Load.BytesIn > 2000, status.RelayedBytes > 1600)
		expect(t, "true", must(s.Describe("s")).Ranges[2].Load.BytesIn > 2000)
		expect(t, "1 b1 b2 true", len(status.Moves), status.Moves[0].From, status.Moves[0].To, status.Moves[0].Finished)

		var refused []any
		for _, r := range []streams.Reassignment{{}, {Broker: "b9"}, {Broker: "b1", Partitions: []int32{3}}, {Cancel: true}} {
			refused = append(refused, codeOf(s.Reassign(ctx, "s", r)))
		}
		expect(t, "invalid not_found invalid conflict", refused...)
	})
}

func TestFailoverDoesNotRewriteFinishedMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSpread(t)
		must(s.Reassign(t.Context(), "s", streams.Reassignment{Partitions: []int32{1}, Broker: "b2"}))
		s.Brokers = func() []BrokerInfo { return []BrokerInfo{{Name: "b0", Shards: []streamlog.Shard{0, 1, 2}}} }
		move := must(s.Status(t.Context())).Moves[0]
		expect(t, "b1 b2", move.From, move.To)
	})
}

func TestStatusWaitsForBrokersAndReplicasTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSpread(t)
		s.Brokers = func() []BrokerInfo {
			time.Sleep(3 * time.Second)
			return []BrokerInfo{{Name: "b0"}}
		}
		s.Replicas = new(replica.Store)
		s.ReplicaStatus = func() (replica.Status, error) {
			time.Sleep(5 * time.Second)
			return replica.Status{Fragments: 7}, nil
		}
		started := time.Now()
		status := must(s.Status(t.Context()))
		expect(t, "1 7 5s", len(status.Brokers), status.Fragments, time.Since(started).Round(time.Second))
	})
}

func TestRequestsWhileAShardIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newSpread(t)
		ctx := t.Context()
		must(s.Hold(ctx, "s", streams.HoldRequest{Name: "h"}))
		c.Stop(2)
		for name, code := range map[string]api.ErrorCode{
			"describe": codeOf(s.Describe("s")),
			"offsets":  codeOf(s.OffsetsAt(ctx, "s", 0)),
			"version":  codeOf(s.Version(ctx, "s", streams.VersionRequest{})),
			"produce":  codeOf(s.Produce(ctx, "s", recordsIn(1, 2))),
			"await":    codeOf(0, s.Await(ctx, "s", streams.Fetch{From: everywhere(2), WaitMillis: 1000})),
			"fetch":    codeOf(s.Fetch("s", streams.Fetch{From: everywhere(2), Limit: 10})),
			"read":     codeOf(s.Read(ctx, nil, "s", readFrom(2))),
			"truncate": codeOf(s.Truncate(ctx, "s", streams.Positions{Items: everywhere(1)})),
			"reset":    codeOf(s.ResetGroup(ctx, "g", "s", streams.Positions{Items: everywhere(0)})),
			"hold":     codeOf(s.Hold(ctx, "s", streams.HoldRequest{Name: "h"})),
		} {
			expect(t, name+" unavailable", name, code)
		}
		must(s.Produce(ctx, "s", recordsIn(0, 1)))
		info := must(s.DescribePartially(ctx, "s"))
		expect(t, `6 1 the leader of partition 2 of stream "s" does not answer`, info.Records, info.OfflinePartitions, info.Ranges[2].Error)
		expect(t, "1 1 [s]", s.List("", 10).Items[0].OfflinePartitions, s.Groups().Items[0].OfflinePartitions, s.Holds(ctx, "").Offline)
		g := must(s.Group("g"))
		expect(t, "4 1 true", g.Lag, g.Partitions[2].Committed, g.Partitions[2].Error != "")
		fetched := must(s.Fetch("s", streams.Fetch{From: everywhere(0), Limit: 10}))
		expect(t, "6 true", len(fetched.Records), slices.Contains(fetched.Next, at(2, 0)))
		// The empty frame keeps a source from taking the partition for idle.
		expect(t, "map[0:false 1:true 2:true]", filled(must(s.Read(ctx, nil, "s", readFrom(0)))))
		status := must(s.Status(ctx))
		expect(t, "1 false true", status.OfflinePartitions, status.Brokers[1].Problem != "", status.Brokers[2].Problem != "")

		expect(t, "b1", must(s.Reassign(ctx, "s", streams.Reassignment{Partitions: []int32{2}, Broker: "b1"})).Ranges[2].MovingTo)
		must(s.Reassign(ctx, "s", streams.Reassignment{Cancel: true}))
		c.Start(2)
		c.Settle()
		info = must(s.Describe("s"))
		expect(t, "8 b2", info.Records, info.Ranges[2].Leader)
	})
}

func TestBrokerServesOnlyItsPartitions(t *testing.T) {
	s, c := newSpread(t)
	b := &Broker{Logs: func() []*streamlog.Log { return []*streamlog.Log{c.Log(1)} }, Brokers: s.Brokers}
	expect(t, "unavailable", codeOf(0, b.Await(t.Context(), 1, "s", streams.Fetch{From: everywhere(0)})))
	expect(t, "unavailable", codeOf(b.Read(t.Context(), 2, nil, "s", readFrom(0))))
	frame := must(b.Read(t.Context(), 1, nil, "s", streams.Read{Splits: readFrom(0).Splits[1:2]})) // Its index is 0.
	var refused []any
	for _, data := range [][]byte{frame, frame[:5], frame[:len(frame)-1], make([]byte, 64)} {
		refused = append(refused, codeOf(0, b.Upload("", 1, "s", streams.Upload{Name: "u", Sequence: 1}, data)))
	}
	expect(t, "unavailable invalid invalid invalid", refused...)
}

func TestStatusShowsBrokerThatAppliesNoOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newSpread(t)
		c.Intercept(func(_, to streamlog.Shard, method string) error {
			if to == 2 && method == streamlog.OrdersMethod {
				return streamlog.ErrUnavailable
			}
			return nil
		})
		must(s.Log.PutValues(t.Context(), "ACLs", map[string][]byte{"revoked": nil}))
		for _, want := range []string{"false true", "false false"} {
			time.Sleep(20 * time.Second)
			brokers := must(s.Status(t.Context())).Brokers
			expect(t, want, brokers[1].Problem != "", brokers[2].Problem != "")
			c.Intercept(nil)
		}
	})
}
