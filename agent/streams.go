package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/bucketstore"
	"github.com/weirflow/weir/streamlog/export"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/streamlog/peer"
	"github.com/weirflow/weir/streamlog/replica"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/streamlog/service"
	"github.com/weirflow/weir/web"
)

// The directories of stream storage in the data directory.
const (
	localStreamsDir = "streams"
	replicasDir     = "stream-replicas"
	bucketCacheDir  = "stream-cache"
	shardCachesDir  = "stream-shard-caches"
)

// streams is the agent's part in stream storage.
type streams struct {
	agent  *Agent
	config *config.Streams
	meta   gossip.Streams
	// logins has the result of [streams.loginAt] by the name of the listener.
	logins map[string]string

	// A broker has these. With local storage it has no cache and, unless it has restored shards, no router.
	kafkaPorts map[string]net.Listener // by the names of their listeners
	kafka      kafka.Options
	options    streamlog.Options
	bucket     streamBucket
	router     *kafka.Router
	cache      journal.Dir

	// disk is set with replicated storage, and port unless the storage is local.
	disk *replica.Disk
	port net.Listener

	// open is set while this agent serves the root. problem says why a leader does not.
	open    atomic.Pointer[openStreams]
	problem atomic.Pointer[string]
	// controller is set while this server leads.
	controller atomic.Pointer[brokerController]

	// The remaining fields concern streams that are spread.
	// hadShards means that an earlier start of this agent has owned a shard. A server that restarts knows that seconds before
	// its registry has caught up.
	hadShards bool
	table     currentTable
	leader    atomic.Pointer[leaderRoute]
	toLeader  *http.Transport
	// followed is the latest leader other than this agent.
	followed atomic.Pointer[api.NodeID]
	peers    streamlog.Peers
	changed  chan struct{} // capacity 1; requests a report
	// sharded is set for good once there is a shard besides the root. unheard means that the latest report has failed.
	sharded, stopping, unheard atomic.Bool
	mu                         struct {
		sync.RWMutex
		hosted map[streamlog.Shard]hostedShard
		// closed has the counters of the shards that this agent has closed.
		closed streamCounters
	}
}

// openStreams is a shard with its services. Only that of the root serves the HTTP API's requests about all streams.
type openStreams struct {
	service.Service
	*schemaregistry.Registry
	server   *kafka.Server
	exporter *export.Exporter
	// epoch is as in shardStore.
	epoch uint64
}

func (s *streams) isLocal() bool { return s.config.Storage == config.StorageLocal }

func (a *Agent) openStreams() (err error) {
	c := &a.o.Config
	if c.Listen.Kafka == "" && c.Streams.Storage != config.StorageReplicated {
		return nil
	}
	s := &streams{agent: a, config: &c.Streams, changed: make(chan struct{}, 1)}
	s.table.set(ownerTable{})
	s.mu.hosted = map[streamlog.Shard]hostedShard{}
	for dir, storage := range map[string]string{replicasDir: config.StorageReplicated, bucketCacheDir: config.StorageBucket} {
		if _, err := os.Stat(a.dir(dir)); err == nil && c.Streams.Storage != storage {
			return fmt.Errorf("streams.storage is %s, but this agent has used %s, so it would start without its streams; "+
				"correct the key, or take a backup and move %s away", c.Streams.Storage, storage, a.dir(dir))
		}
	}
	a.streams = s
	if c.Streams.Storage == config.StorageReplicated {
		if s.disk, err = replica.OpenDisk(vfs.Default, a.dir(replicasDir), string(a.node.ID)); err != nil {
			return err
		}
		a.onClose(s.disk.Close)
	}
	if s.isLocal() {
		err = s.findLocalShards()
	} else {
		err = s.openPort()
	}
	if err != nil || c.Listen.Kafka == "" {
		return err
	}
	return s.openBroker()
}

func (s *streams) openBroker() error {
	a := s.agent
	if a.id != nil && !a.node.Server && !a.id.MayBeBroker() {
		return fmt.Errorf("listen.kafka makes this worker a broker, which %s does not allow; create a certificate with weir tls cert --role broker", a.o.Config.TLS.Cert)
	}
	if !s.isLocal() || s.sharded.Load() {
		s.connectPeers()
	}
	if err := errors.Join(s.listenKafka(), s.configureLog(), a.scrapes.own.Register(streamCollector{s})); err != nil {
		return err
	}
	if !s.isLocal() {
		return s.prepareToLead()
	}
	open, err := s.openLog(context.Background(), shardStore{options: s.options})
	if err == nil {
		a.onClose(func() error { return s.closeLog(open) })
	}
	return err
}

func (s *streams) connectPeers() {
	a := s.agent
	peers := peer.NewClient(peer.Options{Local: s.localLog, Locate: s.locate, Dial: a.dialer(certs.Server, certs.Broker)})
	s.peers = peers
	dial := a.dialer(certs.Server)
	s.toLeader = &http.Transport{MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
	s.toLeader.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, firstByteTimeout) // The transport continues to dial after its request has ended.
		defer cancel()
		return dial(ctx, address)
	}
	a.onClose(func() error {
		peers.Close()
		s.toLeader.CloseIdleConnections()
		return nil
	})
}

func (s *streams) configureLog() (err error) {
	a, c := s.agent, s.config
	s.options = streamlog.Options{
		Dir: a.dir(localStreamsDir), Quota: int64(c.Quota), MinFree: int64(c.MinFree), LocalBytes: int64(c.LocalSize), BucketCache: int(c.BucketCache),
		IndexMemory: int(c.IndexMemory), CheckLocation: a.checkExportLocation, Now: a.o.Host.Wall, Log: a.log,
		Peers: s.peers, Owner: a.node.Name, Eligible: s.takesPartitions,
	}
	s.options.Defaults = c.Defaults
	s.options.Limits = c.LogLimits()
	if c.Bucket == "" {
		return nil
	}
	if s.bucket, err = openStreamBucket(context.Background(), c.Bucket); err != nil {
		return fmt.Errorf("streams.bucket: %w", err)
	}
	a.onClose(s.bucket.bucket.Close)
	s.options.Bucket = s.bucket
	return nil
}

// prepareToLead creates the directory of the root's temporary files, and looks for local streams to import.
func (s *streams) prepareToLead() (err error) {
	a := s.agent
	s.meta.LeaderEpochs = true
	s.options.MayPack = func() bool { return s.allServersReadFormat(streamlog.PackFormat) }
	s.options.MayStoreBlobs = func() bool { return s.allServersReadFormat(streamlog.BlobFormat) }
	location, _, _ := strings.Cut(s.config.Bucket, "?")
	s.meta.Storage = crc32.ChecksumIEEE([]byte(s.config.Storage + strings.TrimSuffix(location, "/")))
	if s.meta.Import, err = streamlog.Exists(journal.Dir{FS: vfs.Default, Path: s.options.Dir}); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if s.meta.Import {
		a.log.Warn("this server has local streams, which are imported only if the cluster has no stream storage yet", "dir", s.options.Dir)
	}
	s.cache = journal.Dir{FS: vfs.Default, Path: a.dir(bucketCacheDir), Log: a.log}
	if s.disk != nil {
		s.cache.Path = filepath.Join(a.dir(replicasDir), "tmp")
	}
	return errors.Join(os.MkdirAll(s.cache.Path, 0o700), bucketstore.ClearCache(s.cache), s.clearShardCaches())
}

func (s *streams) clearShardCaches() error {
	dir := s.agent.dir(shardCachesDir)
	caches, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s.hadShards = true
	for _, cache := range caches {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, cache.Name())))
	}
	return err
}

// serve starts the listeners, each of which sends its outcome. The replicas outlast the clients, because the next
// leader needs them while this agent leaves.
func (s *streams) serve(clients, peers context.Context, served chan<- error) {
	a := s.agent
	if s.port != nil {
		a.wg.Go(func() { served <- s.servePort(peers) })
	}
	if s.router != nil && s.isLocal() {
		a.wg.Go(func() { s.serveLog(peers, s.open.Load()) })
		a.wg.Go(func() { s.hostShards(peers) })
	} else if s.router != nil {
		a.wg.Go(func() { s.runBroker(peers) })
	}
	var broker kafkaBroker = s.router
	if open := s.open.Load(); s.router == nil && open != nil {
		broker = open.server
	}
	for name, port := range s.kafkaPorts {
		if name == "" {
			a.wg.Go(func() { served <- broker.Serve(clients, port) })
		} else {
			a.wg.Go(func() { served <- broker.ServeListener(clients, name, port) })
		}
	}
}

// forHTTP implements the field Streams of web.Options.
func (s *streams) forHTTP() (web.Streams, error) {
	if open := s.open.Load(); open != nil {
		return open, nil
	}
	return nil, api.Errorf(api.CodeNoLeader, "the streams are unavailable: %s", *cmp.Or(s.problem.Load(), new("the leader is recovering them")))
}

// brokerForHTTP implements the field Broker of web.Options.
func (s *streams) brokerForHTTP(relays bool) *service.Broker {
	b := &service.Broker{Agent: string(s.agent.node.ID), Brokers: s.brokerInfos, Relays: relays}
	b.Logs = func() (logs []*streamlog.Log) {
		for _, open := range s.servedShards() {
			logs = append(logs, open.Log)
		}
		return logs
	}
	b.Grants = func(user, action, name string) bool {
		served := s.servedShards()
		return len(served) > 0 && served[0].Allows(user, action, name)
	}
	return b
}

// dialer returns a function that connects to an agent with one of some roles.
func (a *Agent) dialer(roles ...certs.Role) func(context.Context, string) (net.Conn, error) {
	return a.dialerWith(a.clientTLS(roles...))
}

// dialerWith is like dialer for a TLS configuration, which may be nil.
func (a *Agent) dialerWith(security *tls.Config) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		socket, err := a.o.Host.dial(ctx, address)
		if err != nil || security == nil {
			return socket, err
		}
		secured := tls.Client(socket, security)
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, socket.Close())
		}
		return secured, nil
	}
}
