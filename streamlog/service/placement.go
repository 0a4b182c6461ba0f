package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

// BrokerInfo is what the cluster knows about an agent with listen.kafka.
type BrokerInfo struct {
	// Agent is the agent's id, and URL the address of its HTTP API, if it has one.
	Name, Agent, URL, Zone string
	// ID is the broker id of the Kafka protocol.
	ID int32
	// Shards are those that the broker has now. Home is the one that takes its partitions, or 0 if there is none.
	Shards         []streamlog.Shard
	Home           streamlog.Shard
	Draining, Down bool
}

// owners maps each shard to the broker that has it.
type owners map[streamlog.Shard]BrokerInfo

func ownersOf(brokers []BrokerInfo) owners {
	all := owners{}
	for _, b := range brokers {
		for _, shard := range b.Shards {
			all[shard] = b
		}
	}
	return all
}

func (o owners) name(shard streamlog.Shard) string {
	if b, ok := o[shard]; ok {
		return b.Name
	}
	return fmt.Sprintf("(shard %d)", shard)
}

// brokers is empty unless the streams are spread.
func (s *Service) brokers() []BrokerInfo {
	if s.Brokers == nil || !s.Log.Spread() {
		return nil
	}
	return s.Brokers()
}

func addLoad(to *streams.Load, l streamlog.Load) {
	to.BytesIn += int64(l.WriteBytes)
	to.BytesOut += int64(l.ReadBytes)
	to.Requests += int64(l.Requests + 0.5)
}

// addLeaders adds the leader, the load and the move of each partition.
func (s *Service) addLeaders(to *streams.Info) {
	if !s.Log.Spread() {
		return
	}
	brokers := ownersOf(s.brokers())
	for _, m := range s.Log.Moves() { // before the leaders, so that a move that ends meanwhile is seen in one of them
		if m.Partition.Stream == to.Name && m.Partition.Index < to.Partitions {
			to.Ranges[m.Partition.Index].MovingTo = brokers.name(m.To)
		}
	}
	loads := s.Log.Loads()
	leaders := s.Log.Leaders(to.Name)
	for i := range min(len(leaders), len(to.Ranges)) {
		r := &to.Ranges[i]
		r.Leader = brokers.name(leaders[i].Shard)
		r.LeaderEpoch = leaders[i].Epoch
		addLoad(&r.Load, loads[streamlog.Partition{Stream: to.Name, Index: r.Partition}])
	}
}

// moves returns the moves in progress, and then the recent ones, newest first.
func (s *Service) moves() (all []streams.Move) {
	add := func(m streamlog.Move, finished bool) {
		move := streams.Move{Stream: m.Partition.Stream, Partition: m.Partition.Index, From: m.FromOwner, To: m.ToOwner,
			StartedMillis: max(m.Started.UnixMilli(), 0), Finished: finished, PauseMillis: m.Pause.Milliseconds()}
		all = append(all, move)
	}
	for _, m := range s.Log.Moves() {
		add(m, false)
	}
	for _, m := range slices.Backward(s.Log.RecentMoves()) {
		add(m, true)
	}
	return all
}

// addBrokers adds the part of the status that only spread streams have.
func (s *Service) addBrokers(ctx context.Context, to *streams.Status) {
	to.Spread = true
	to.Moves = s.moves()
	to.RelayedBytes = s.relayed.Load()
	shards := s.Log.Shards()
	health := s.pingShards(ctx, shards)
	index := map[streamlog.Shard]int{}
	for i, shard := range shards {
		index[shard.Shard] = i
		to.Problem = cmp.Or(to.Problem, health[i].rejecting)
		if health[i].silent != "" {
			to.OfflinePartitions += shard.Partitions
		}
	}
	for _, b := range s.brokers() {
		out := streams.Broker{Name: b.Name, ID: b.ID, Zone: b.Zone, Draining: b.Draining, Shards: []int32{}}
		if b.Down {
			out.Problem = "down"
		}
		for _, number := range b.Shards {
			out.Shards = append(out.Shards, int32(number))
			if i, ok := index[number]; ok {
				out.Partitions += shards[i].Partitions
				out.Problem = cmp.Or(out.Problem, health[i].silent, describeStuck(shards[i].Stuck), health[i].rejecting)
				addLoad(&out.Load, shards[i].Load)
			}
		}
		to.Brokers = append(to.Brokers, out)
	}
	if s.Refused != nil {
		to.Brokers = append(to.Brokers, s.Refused()...)
	}
	slices.SortFunc(to.Brokers, func(a, b streams.Broker) int { return cmp.Compare(a.Name, b.Name) })
}

func describeStuck(cause error) string {
	if cause == nil {
		return ""
	}
	return "behind the leader, so its streams and ACLs may be outdated: " + cause.Error()
}

// StartSpreading lets all brokers lead partitions.
func (s *Service) StartSpreading(ctx context.Context) (api.Done, error) {
	if s.Spread == nil {
		return api.Done{}, api.Errorf(api.CodeConflict, "streams on one server's disk cannot be spread").WithHint("set streams.storage to replicated or bucket")
	}
	message, err := s.Spread(ctx)
	return api.Done{Message: message}, err
}

// Reassign starts or cancels moves, and waits for a while until they have ended.
func (s *Service) Reassign(ctx context.Context, name string, request streams.Reassignment) (streams.Info, error) {
	st, err := s.find(name, request.ID)
	if err != nil {
		return streams.Info{}, err
	}
	var partitions []streamlog.Partition
	for _, i := range request.Partitions {
		if i < 0 || i >= st.Partitions {
			return streams.Info{}, api.Errorf(api.CodeInvalid, "stream %q has no partition %d; its last is %d", name, i, st.Partitions-1)
		}
		partitions = append(partitions, streamlog.Partition{Stream: name, Index: i})
	}
	if partitions == nil {
		partitions = partitionsOf(st)
	}
	switch {
	case request.Cancel == (request.Broker != ""):
		err = api.Errorf(api.CodeInvalid, "a reassignment needs either a broker or cancel")
	case !s.Log.Spread():
		err = api.Errorf(api.CodeConflict, "one broker leads all partitions").WithHint("add agents with listen.kafka, and run weir stream spread")
	case request.Cancel:
		err = s.cancelMoves(ctx, partitions)
	default:
		err = s.startMoves(ctx, partitions, request.Broker)
	}
	if err == nil {
		waiting, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		_ = s.Log.AwaitMoves(waiting, partitions) // The result shows the moves that are still in progress.
	}
	return s.changed(ctx, name, err)
}

func (s *Service) startMoves(ctx context.Context, partitions []streamlog.Partition, broker string) error {
	brokers := s.brokers()
	i := slices.IndexFunc(brokers, func(b BrokerInfo) bool { return b.Name == broker || strconv.Itoa(int(b.ID)) == broker })
	if i < 0 {
		return api.Errorf(api.CodeNotFound, "there is no broker %.260q", broker).WithHint("weir stream status lists the brokers")
	}
	b := brokers[i]
	if b.Down || b.Draining || !slices.Contains(b.Shards, b.Home) {
		return api.Errorf(api.CodeConflict, "broker %s takes no partitions, because it is down, drained or still starting", b.Name).
			WithHint("weir stream status shows the brokers")
	}
	targets := map[streamlog.Partition]streamlog.Shard{}
	for _, p := range partitions {
		targets[p] = b.Home
	}
	return s.Log.Reassign(ctx, targets)
}

func (s *Service) cancelMoves(ctx context.Context, partitions []streamlog.Partition) error {
	var moving []streamlog.Partition
	for _, m := range s.Log.Moves() {
		if slices.Contains(partitions, m.Partition) {
			moving = append(moving, m.Partition)
		}
	}
	if moving == nil {
		return api.Errorf(api.CodeConflict, "none of those partitions is moving")
	}
	return s.Log.CancelMoves(ctx, moving)
}
