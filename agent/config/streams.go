package config

import (
	"math"
	"net"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/streamlog"
)

// Streams configures stream storage, which listen.kafka enables.
type Streams struct {
	Storage    string `yaml:"storage" about:"where acknowledged records are stored: local (the disk of a single server), replicated (the disks of three of the agents that set this value) or bucket (only streams.bucket)"`
	Advertise  string `yaml:"advertise" about:"host:port that Kafka clients are told to connect to, such as a DNS name or a forwarded port; defaults to the address of listen.kafka, or to advertise if that listens on all addresses"`
	AutoCreate bool   `yaml:"auto_create" about:"creates a stream when a Kafka client first uses its name"`
	Partitions int    `yaml:"partitions" about:"number of partitions of a stream whose creator does not choose one"`
	Quota      Size   `yaml:"quota" about:"total size of the stream files on the disk above which records are rejected; 0 means no limit"`
	MinFree    Size   `yaml:"min_free" about:"free disk space below which records are rejected"`
	Buffers    Size   `yaml:"buffers" about:"memory for the requests and responses of Kafka clients"`

	Auth          string   `yaml:"auth" about:"how the clients of listen.kafka authenticate if the agent has TLS and tokens: sasl (a password), mtls (a certificate whose common name is that of a token) or both (any valid certificate, and a password)"`
	Listeners     []string `yaml:"listeners" about:"further ports for Kafka clients, each as NAME://HOST:PORT?advertise=HOST:PORT&auth=sasl, where both parameters are optional; all brokers need the same names"`
	TLSMinVersion string   `yaml:"tls_min_version" about:"oldest version of TLS that Kafka clients may use: 1.2 or 1.3"`
	TLSCert       string   `yaml:"tls_cert" about:"file with a certificate chain from any CA, which Kafka clients see instead of tls.cert"`
	TLSKey        string   `yaml:"tls_key" about:"file with the private key of streams.tls_cert"`
	TLSClientCA   string   `yaml:"tls_client_ca" about:"file with further CAs whose certificates Kafka clients may present"`

	Defaults map[string]string `yaml:"defaults" about:"values of the settings that a stream does not set itself, such as retention.ms; they also apply to existing streams"`

	Bucket      string `yaml:"bucket" about:"URL of a directory in object storage, such as s3://bucket/streams, to which older stream files are moved; by default all stay on the disk"`
	LocalSize   Size   `yaml:"local_size" about:"size of the newest stream files that stay on the disk if there is a bucket; at most a quarter of streams.quota is used"`
	BucketCache Size   `yaml:"bucket_cache" about:"memory for caching what is read from the bucket"`
	IndexMemory Size   `yaml:"index_memory" about:"memory for the index of the stream files; the index of older files is read from the disk or the bucket when it is needed"`

	ReplicaPort     int      `yaml:"replica_port" about:"port on the host of listen.rpc at which the brokers reach this agent and its replicas; 0 lets the operating system choose"`
	RepairDelay     Duration `yaml:"repair_delay" about:"how long an agent may be down before its replicas are restored on other agents"`
	UncleanRecovery bool     `yaml:"unclean_recovery" about:"lets a new leader continue with the replicas that it can reach, even if that loses acknowledged records; set it only to recover from a disaster"`

	Spread bool `yaml:"spread" about:"lets all brokers serve partitions when the cluster creates its stream storage; otherwise, and with existing storage, the leader serves them all until weir stream spread"`

	Balance StreamBalance `yaml:"balance"`
	Limits  StreamLimits  `yaml:"limits"`
	Expiry  StreamExpiry  `yaml:"expiry"`
}

// The values of streams.storage.
const (
	StorageLocal      = "local"
	StorageReplicated = "replicated"
	StorageBucket     = "bucket"
)

// minIndexMemory is enough for the spans of the active extent and of one that waits to be packed.
const minIndexMemory Size = 64 << 20

const minBucketCache Size = 16 << 20

// minStreamBuffers is enough for a request with a batch of the maximum size.
const minStreamBuffers Size = 4 * streamlog.MaxBatch

func (c *Config) checkStreams(wrong func(key, format string, args ...any)) {
	c.checkStreamStorage(wrong)
	if c.Listen.Kafka == "" {
		return
	}
	c.checkKafkaListeners(wrong)
	s := &c.Streams
	if s.Partitions < 1 || s.Partitions > streamlog.MaxPartitions {
		wrong("streams.partitions", "%d must be from 1 to %d", s.Partitions, streamlog.MaxPartitions)
	}
	if s.Quota < 0 || s.MinFree < 0 {
		wrong("streams.quota", "streams.quota and streams.min_free must not be negative")
	}
	if s.Buffers < minStreamBuffers {
		wrong("streams.buffers", "%s must be at least %s", s.Buffers, minStreamBuffers)
	}
	if err := streamlog.Config(s.Defaults).ValidateDefaults(); err != nil {
		wrong("streams.defaults", "%w", err)
	}
	if s.IndexMemory < minIndexMemory {
		wrong("streams.index_memory", "%s must be at least %s", s.IndexMemory, minIndexMemory)
	}
	s.checkBucket(wrong)
	s.Balance.check(wrong)
	s.Limits.check(wrong)
	s.Expiry.check(wrong)
}

func (c *Config) checkStreamStorage(wrong func(key, format string, args ...any)) {
	s, listens := &c.Streams, c.Listen.Kafka != ""
	switch local := s.Storage == StorageLocal; {
	case !local && s.Storage != StorageReplicated && s.Storage != StorageBucket:
		wrong("streams.storage", "%q must be local, replicated or bucket", s.Storage)
	case listens && local && !c.Server.Enabled:
		wrong("listen.kafka", "only servers can have local streams: set streams.storage as on the servers, use --dev, or set server.enabled")
	case listens && local && c.Server.BootstrapExpect != 1:
		wrong("listen.kafka", "streams are not replicated by default, which suits only a single server: "+
			"set streams.storage to replicated or bucket, or server.bootstrap_expect to 1")
	case !listens && !local && c.Server.Enabled:
		wrong("listen.kafka", "any server may become the leader of the streams, so each needs this key")
	case listens && s.Storage == StorageBucket && s.Bucket == "":
		wrong("streams.bucket", "streams.storage is bucket, so this key is required")
	}
	if s.ReplicaPort < 0 || s.ReplicaPort > math.MaxUint16 {
		wrong("streams.replica_port", "%d is not a port", s.ReplicaPort)
	}
	if s.RepairDelay < 0 {
		wrong("streams.repair_delay", "it must not be negative")
	}
}

func (s *Streams) checkBucket(wrong func(key, format string, args ...any)) {
	if s.Bucket == "" {
		return
	}
	if !object.IsURL(s.Bucket) || strings.HasPrefix(s.Bucket, "file:") {
		wrong("streams.bucket", "%q is not the URL of a bucket, such as s3://bucket/streams", s.Bucket)
	} else if err := object.Check(s.Bucket); err != nil {
		wrong("streams.bucket", "%v", err)
	}
	if s.LocalSize < 0 {
		wrong("streams.local_size", "it must not be negative")
	}
	if s.BucketCache < minBucketCache {
		wrong("streams.bucket_cache", "%s must be at least %s", s.BucketCache, minBucketCache)
	}
}

// AllAddresses reports whether a host:port stands for all addresses of the machine.
func AllAddresses(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}
