package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/bucketstore"
	"github.com/weirflow/weir/streamlog/export"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/streamlog/replica"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/streamlog/service"
)

// giveUpAfter is how long a broker tries to open a shard before it asks the leader to try another.
const giveUpAfter = 10 * time.Second

// hostedShard is a shard that this agent owns, which may be the root.
type hostedShard struct {
	// log is set while other shards may call it, and open while clients may.
	log  *streamlog.Log
	open *openStreams
	// problem is why the latest attempt has failed.
	problem string
	givenUp bool
}

// setHosted forgets a shard if h is the zero value.
func (s *streams) setHosted(n streamlog.Shard, h hostedShard) {
	var closed streamCounters
	if log := s.localLog(n); log != nil && h.log == nil && n != streamlog.Root {
		closed = countersOf(log.Stats())
	}
	defer s.reportSoon()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.closed.add(closed, 1)
	s.mu.hosted[n] = h
	if h == (hostedShard{}) {
		delete(s.mu.hosted, n)
	}
}

// localLog returns nil unless this agent has the shard open.
func (s *streams) localLog(n streamlog.Shard) *streamlog.Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.hosted[n].log
}

// servedShards returns the shards that serve clients here, in the order of their numbers.
func (s *streams) servedShards() (all []*openStreams) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, n := range slices.Sorted(maps.Keys(s.mu.hosted)) {
		if open := s.mu.hosted[n].open; open != nil {
			all = append(all, open)
		}
	}
	return all
}

// hostShards serves the shards that the table gives this agent, until ctx ends.
func (s *streams) hostShards(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[streamlog.Shard]context.CancelFunc{}
	ended := make(chan streamlog.Shard)
	for {
		t := s.table.Load()
		for n, stop := range running {
			if t.shard(n).Owner != s.agent.node.ID {
				stop()
			}
		}
		for _, n := range t.ownedBy(s.agent.node.ID) {
			if running[n] != nil {
				continue
			}
			owned, stop := context.WithCancel(ctx)
			running[n] = stop
			wg.Go(func() {
				s.keepServing(owned, n)
				select {
				case ended <- n:
				case <-ctx.Done():
				}
			})
		}
		select {
		case n := <-ended:
			delete(running, n)
		case <-t.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// keepServing serves a shard until ctx ends, and retries after failures.
//
// Each attempt claims a new epoch of the store, which fences all earlier ones: a deposed owner that is still running
// can acknowledge no more writes. The log is recovered before clients are served, so every acknowledged record survives
// a takeover. The exception is streams.unclean_recovery, which applies after attempts have failed for uncleanDelay.
func (s *streams) keepServing(ctx context.Context, n streamlog.Shard) {
	defer s.setHosted(n, hostedShard{})
	var problem string
	for failingSince := time.Now(); ; {
		unclean := s.config.UncleanRecovery && time.Since(failingSince) > uncleanDelay
		err := s.withStore(ctx, n, unclean, func(ctx context.Context, store shardStore) error {
			open, err := s.openLog(ctx, store)
			if err != nil {
				return err
			}
			s.agent.log.Info("serving the streams", "storage", s.config.Storage, "streams", len(open.Log.Streams()), "shard", n)
			s.serveLog(ctx, open)
			failingSince = time.Now()
			problem = ""
			return errors.Join(context.Cause(ctx), s.closeLog(open))
		})
		if ctx.Err() != nil {
			return
		}
		latest := err.Error()
		if latest != problem {
			s.agent.log.Warn("the streams are unavailable; retrying", "err", err, "shard", n)
		}
		problem = latest
		if n == streamlog.Root {
			s.problem.Store(&latest)
		}
		s.setHosted(n, hostedShard{problem: api.Shorten(problem, registry.MaxText), givenUp: !s.config.UncleanRecovery && time.Since(failingSince) > giveUpAfter})
		// The delay grows with the length of the outage, not with the number of attempts, so a short outage ends promptly.
		if retry.Sleep(ctx, min(100*time.Millisecond+time.Since(failingSince)/4, 5*time.Second)) != nil {
			return
		}
	}
}

// serveLog serves clients until ctx ends.
func (s *streams) serveLog(ctx context.Context, open *openStreams) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if open.Log.Shard() == streamlog.Root {
		s.problem.Store(nil)
		wg.Go(func() { s.keepAddingShards(ctx, open.Log) })
		wg.Go(func() { s.runBalancer(ctx, open.Log) })
	}
	s.router.Lead(ctx, open.server)
}

// shardStore is one epoch of a shard's store.
type shardStore struct {
	options  streamlog.Options
	replicas *replica.Store
	// epoch is that in Raft. It is 0 for the root.
	epoch uint64
}

// withStore starts an epoch, and calls use with a context that ends when the store is fenced.
func (s *streams) withStore(ctx context.Context, n streamlog.Shard, unclean bool, use func(context.Context, shardStore) error) (err error) {
	store := shardStore{options: s.options}
	o := &store.options
	o.Shard = n
	if s.isLocal() {
		o.Dir = streamlog.ShardDir(o.Dir, n)
		return use(ctx, store)
	}
	cache := s.cache
	if n != streamlog.Root {
		cache.Path = filepath.Join(s.agent.dir(shardCachesDir), fmt.Sprint(n))
	}
	o.Dir = cache.Path
	if err := os.MkdirAll(cache.Path, 0o700); err != nil && s.disk == nil { // Replicas need it only for large commits.
		return err
	}
	var wg sync.WaitGroup
	ctx, resign := context.WithCancelCause(ctx)
	defer func() {
		resign(nil)
		wg.Wait()
		err = errors.Join(err, bucketstore.ClearCache(cache))
	}()
	var catalog *shardCatalog
	if n != streamlog.Root {
		if catalog, err = s.claimShard(ctx, n); err != nil {
			return err
		}
		store.epoch = catalog.contents.Epoch
		wg.Go(func() { // A claim that this agent has abandoned may still be committed.
			if s.table.await(ctx, func(t *ownerTable) bool { return t.shard(n).Epoch > store.epoch }) != nil {
				resign(journal.ErrFenced)
			}
		})
	}
	if s.disk == nil {
		o.CommitInterval = bucketstore.CommitInterval
		o.ExtentEntries = bucketstore.ExtentEntries
		o.LocalBytes = 0
		if o.Store, err = bucketstore.Open(ctx, resign, s.bucket.journal(n), cache); err != nil {
			return err
		}
		return use(ctx, store)
	}
	if store.replicas, err = s.openReplicas(ctx, resign, catalog, unclean); err != nil {
		return err
	}
	wg.Go(store.replicas.Wait)
	o.Store = store.replicas
	if catalog != nil {
		o.MayRoll = catalog.mayRoll
	}
	return use(ctx, store)
}

// openLog opens a log, and makes it available to the other shards, the HTTP API and the metrics.
func (s *streams) openLog(ctx context.Context, store shardStore) (_ *openStreams, err error) {
	n := store.options.Shard
	var created bool
	if n == streamlog.Root && !s.isLocal() {
		if created, err = s.prepareStore(ctx, store.options); err != nil {
			return nil, err
		}
	}
	log, err := streamlog.Open(store.options)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.setHosted(n, hostedShard{})
			err = errors.Join(err, log.Close())
		}
	}()
	if err := s.raiseEpoch(ctx, log, store.epoch); err != nil {
		return nil, fmt.Errorf("raising the leader epoch: %w", err)
	}
	service.Register(log)
	handleSurveys(log, store.replicas)
	s.setHosted(n, hostedShard{log: log})
	if n == streamlog.Root {
		err = s.prepareRoot(ctx, log, created)
	} else {
		err = log.AwaitReady(ctx)
	}
	if err != nil {
		return nil, err
	}
	open, err := s.openServices(log, store)
	if err != nil {
		return nil, err
	}
	s.setHosted(n, hostedShard{log: log, open: open})
	if n == streamlog.Root {
		s.open.Store(open)
	}
	return open, nil
}

func (s *streams) openServices(log *streamlog.Log, store shardStore) (_ *openStreams, err error) {
	open := &openStreams{epoch: store.epoch}
	if open.Registry, err = schemaregistry.Open(log); err != nil {
		return nil, err
	}
	if s.router == nil {
		open.server, err = kafka.NewServer(log, s.kafka)
	} else {
		open.server, err = s.router.NewServer(log)
	}
	if err != nil {
		return nil, fmt.Errorf("listen.kafka: %w", err)
	}
	open.exporter = export.Start(log, open.Registry, s.agent.log)
	open.Service = service.Service{
		Log: log, Coordinator: open.server, Partitions: s.kafka.Partitions, Storage: s.config.Storage, Leader: s.agent.node.Name, Replicas: store.replicas,
		Misconfigured: s.misconfigured, ExportError: open.exporter.Failure, Spread: s.spread, Brokers: s.brokerInfos, Refused: s.refusedBrokers,
	}
	if store.replicas != nil {
		open.ReplicaStatus = func() (replica.Status, error) {
			status, _, err := s.surveyReplicas(open) // The status names the unavailable shards elsewhere.
			return status, err
		}
	}
	return open, nil
}

func (s *streams) closeLog(open *openStreams) error {
	s.open.CompareAndSwap(open, nil)
	s.setHosted(open.Log.Shard(), hostedShard{})
	open.exporter.Close()
	return open.Log.Close()
}
