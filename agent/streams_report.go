package agent

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/replica"
)

const (
	// reportEvery is how long the leader holds a report, unless it has a new table.
	reportEvery = time.Second
	// handOverShardsTimeout bounds the wait of a stopping broker for its successors.
	handOverShardsTimeout = 10 * time.Second
)

// brokerReport is the complete state of a broker, apart from the root. The leader answers it with the table.
type brokerReport struct {
	Node api.NodeID `json:"node"`
	Name string     `json:"name"`
	// Life and Sequence order the reports of an agent.
	Life     uint64 `json:"life"`
	Sequence uint64 `json:"sequence"`
	// Storage is as in gossip.Streams.
	Storage uint32 `json:"storage"`
	// Logins is as in streams.
	Logins map[string]string `json:"logins"`
	// Have is the version of the broker's table.
	Have        string                          `json:"have"`
	Stopping    bool                            `json:"stopping,omitempty"`
	Shards      map[streamlog.Shard]shardReport `json:"shards,omitempty"`
	Connections int64                           `json:"connections"`
	// Counters start with the agent.
	Counters streamCounters `json:"counters"`
}

type shardReport struct {
	// Epoch is that in which the broker serves the shard. Otherwise it is 0, and Problem may say why.
	Epoch   uint64 `json:"epoch,omitempty"`
	Problem string `json:"problem,omitempty"`
	// GivenUp asks the leader to try another broker.
	GivenUp  bool            `json:"given_up,omitempty"`
	Gauges   streamGauges    `json:"gauges"`
	Replicas *replica.Status `json:"replicas,omitempty"`
}

func (s *streams) reportSoon() { offer(s.changed, struct{}{}) }

func (s *streams) makeReport() brokerReport {
	a := s.agent
	r := brokerReport{Node: a.node.ID, Name: a.node.Name, Life: a.life, Storage: s.meta.Storage, Have: s.table.Load().Version,
		Logins: s.logins, Stopping: s.stopping.Load(), Connections: s.router.Connections(), Shards: map[streamlog.Shard]shardReport{}}
	s.mu.RLock()
	hosted := maps.Clone(s.mu.hosted)
	r.Counters = s.mu.closed
	s.mu.RUnlock()
	delete(hosted, streamlog.Root)
	r.Counters.Undeliverable = s.router.Exhausted()
	for n, h := range hosted {
		report := shardReport{Problem: h.problem, GivenUp: h.givenUp}
		if h.open != nil {
			stats := h.log.Stats()
			r.Counters.add(countersOf(stats), 1)
			report = shardReport{Epoch: h.open.epoch, Gauges: gaugesOf(h.log, stats), Replicas: h.open.recentReplicas()}
		}
		r.Shards[n] = report
	}
	return r
}

// runBroker follows the leader's table until ctx ends. A server has nothing to do until the streams are spread.
func (s *streams) runBroker(ctx context.Context) {
	for r := s.agent.Registry(); r != nil && !s.hadShards; {
		changed := r.Watch(r.Index())
		if spread, _ := r.Spread(); spread {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.followLeader(ctx) })
	wg.Go(func() { s.hostShards(ctx) })
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	warnAt := time.Now().Add(10 * time.Second)
	for sequence := uint64(1); ctx.Err() == nil; sequence++ {
		err := s.reportOnce(ctx, sequence)
		s.unheard.Store(err != nil)
		if err == nil {
			backoff.Reset()
			warnAt = time.Now().Add(10 * time.Second)
			continue
		}
		if time.Now().After(warnAt) {
			s.agent.log.Warn("this broker cannot report to the leader, so it gets no partitions", "err", err)
			warnAt = time.Now().Add(time.Minute)
		}
		_ = backoff.Wait(ctx) // The loop checks ctx.
	}
}

// reportOnce returns early if there is something new to report.
func (s *streams) reportOnce(ctx context.Context, sequence uint64) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	select {
	case <-s.changed:
	default:
	}
	r := s.makeReport()
	r.Sequence = sequence
	wg.Go(func() {
		select {
		case <-s.changed:
			cancel()
		case <-ctx.Done():
		}
	})
	t, err := reportCall.call(ctx, s, r)
	if err == nil && t != nil {
		s.sharded.CompareAndSwap(false, len(t.Shards) > 0)
		s.table.set(*t)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// handOverShards returns when other brokers serve this one's shards, or when none can. Its replicas are available meanwhile.
func (s *streams) handOverShards(ctx context.Context) {
	if s == nil || s.router == nil || s.isLocal() {
		return
	}
	self := s.agent.node.ID
	s.stopping.Store(true)
	s.reportSoon()
	ctx, cancel := context.WithTimeout(ctx, handOverShardsTimeout)
	defer cancel()
	var pending []streamlog.Shard
	for heard := time.Now(); time.Since(heard) < 500*time.Millisecond; {
		t := s.table.Load()
		pending = slices.DeleteFunc(pending, func(n streamlog.Shard) bool { return t.shard(n).Owner == self || t.shard(n).Problem != shardOpening })
		pending = append(pending, t.ownedBy(self)...)
		successor := slices.ContainsFunc(t.Brokers, func(b brokerEntry) bool { return b.Agent != string(self) && b.State > control.BrokerStopping })
		if len(pending) == 0 || !successor {
			return
		}
		if retry.Sleep(ctx, 5*time.Millisecond) != nil {
			s.agent.log.Warn("this broker stops before others serve all of its partitions", "shards", pending)
			return
		}
		if !s.unheard.Load() {
			heard = time.Now()
		}
	}
}
