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
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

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
)

// streams is the agent's part in stream storage.
type streams struct {
	agent  *Agent
	config *config.Streams
	meta   gossip.Streams

	// A server has these. Unless the storage is local, it also has a router and a cache.
	kafkaPorts map[string]net.Listener // by the names of their listeners
	kafka      kafka.Options
	options    streamlog.Options
	bucket     streamBucket
	router     *kafka.Router
	cache      journal.Dir

	// Each agent with replicated storage has these.
	replicaListener net.Listener
	disk            *replica.Disk

	// open is set while this agent serves the streams. problem says why a leader does not.
	open    atomic.Pointer[openStreams]
	problem atomic.Pointer[string]
}

type openStreams struct {
	service.Service
	*schemaregistry.Registry
	server   *kafka.Server
	exporter *export.Exporter
}

func (o *openStreams) close() error {
	o.exporter.Close()
	return o.Log.Close()
}

func (a *Agent) openStreams() (err error) {
	c := &a.o.Config
	if c.Listen.Kafka == "" && c.Streams.Storage != config.StorageReplicated {
		return nil
	}
	s := &streams{agent: a, config: &c.Streams}
	for dir, storage := range map[string]string{replicasDir: config.StorageReplicated, bucketCacheDir: config.StorageBucket} {
		if _, err := os.Stat(a.dir(dir)); err == nil && c.Streams.Storage != storage {
			return fmt.Errorf("streams.storage is %s, but this agent has used %s, so it would start without its streams; "+
				"correct the key, or take a backup and move %s away", c.Streams.Storage, storage, a.dir(dir))
		}
	}
	a.streams = s
	if c.Streams.Storage == config.StorageReplicated {
		err = s.openDisk()
	}
	if err != nil || !c.Server.Enabled {
		return err
	}
	if err := errors.Join(s.listenKafka(), s.configureLog(), a.scrapes.own.Register(streamCollector{s})); err != nil {
		return err
	}
	if s.router != nil {
		return s.prepareToLead()
	}
	open, err := s.openLog(context.Background(), s.options, nil)
	if err == nil {
		a.onClose(open.close)
	}
	return err
}

func (s *streams) openDisk() (err error) {
	a := s.agent
	if s.disk, err = replica.OpenDisk(vfs.Default, a.dir(replicasDir), string(a.node.ID)); err != nil {
		return err
	}
	a.onClose(s.disk.Close)
	host, _, _ := net.SplitHostPort(a.o.Config.Listen.RPC)
	if s.replicaListener, err = a.o.Host.At(net.JoinHostPort(host, strconv.Itoa(s.config.ReplicaPort))); err != nil {
		return fmt.Errorf("streams.replica_port: %w", err)
	}
	a.closeListener(s.replicaListener)
	s.meta.Replica = a.advertised(s.replicaListener)
	if a.id != nil {
		s.replicaListener = tls.NewListener(s.replicaListener, a.serverTLS(certs.Server))
	}
	return nil
}

func (s *streams) configureLog() (err error) {
	a, c := s.agent, s.config
	s.options = streamlog.Options{
		Dir: a.dir(localStreamsDir), Quota: int64(c.Quota), MinFree: int64(c.MinFree), LocalBytes: int64(c.LocalSize), BucketCache: int(c.BucketCache),
		IndexMemory: int(c.IndexMemory), CheckLocation: a.checkExportLocation, Now: a.o.Host.Wall, Log: a.log,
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

// prepareToLead creates the directory of the leader's temporary files, and looks for local streams to import.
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
	return errors.Join(os.MkdirAll(s.cache.Path, 0o700), bucketstore.ClearCache(s.cache))
}

// openLog opens the log, and makes it available to the HTTP API and the metrics.
func (s *streams) openLog(ctx context.Context, o streamlog.Options, replicas *replica.Store) (*openStreams, error) {
	log, err := streamlog.Open(o)
	if err != nil {
		return nil, err
	}
	if err := s.raiseEpoch(ctx, log); err != nil {
		return nil, errors.Join(fmt.Errorf("raising the leader epoch: %w", err), log.Close())
	}
	registry, err := schemaregistry.Open(log)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	var server *kafka.Server
	if s.router == nil {
		server, err = kafka.NewServer(log, s.kafka)
	} else {
		server, err = s.router.NewServer(log)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen.kafka: %w", err), log.Close())
	}
	exporter := export.Start(log, registry, s.agent.log)
	open := &openStreams{server: server, exporter: exporter, Registry: registry, Service: service.Service{
		Log: log, Coordinator: server, Partitions: s.kafka.Partitions, Storage: s.config.Storage, Leader: s.agent.node.Name, Replicas: replicas,
		Misconfigured: s.misconfigured, ExportError: exporter.Failure,
	}}
	s.open.Store(open)
	return open, nil
}

// serve starts the listeners, each of which sends its outcome. The replicas outlast the clients, because the next
// leader needs them while this agent leaves.
func (s *streams) serve(clients, peers context.Context, served chan<- error) {
	a := s.agent
	if s.disk != nil {
		a.wg.Go(func() { served <- s.disk.Serve(peers, s.replicaListener, a.log) })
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
