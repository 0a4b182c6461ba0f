// Package kafka serves a [streamlog.Log] to Kafka clients. A topic is a stream.
//
// A broker has a [Server] for each shard that it owns, and leads the partitions of those shards. The broker with the root
// is the controller, and the coordinator of all groups and transactions. Connections belong to the broker's [Router], so
// they outlast its shards. While the root is the only shard, the other brokers relay their clients to it.
//
// Each connection has a goroutine that reads and executes requests. A produce request only queues its batches, and a
// second goroutine sends its response when they are durable. The requests that a producer has in flight therefore share
// one sync. Any other request waits until the responses before it have been sent.
//
// Invariants:
//
//  1. The requests of a connection take effect and are answered in the order of their arrival.
//  2. Malformed input closes its connection, and affects no other.
//  3. Large requests and responses reserve their memory from [Options.Memory]. A client that stalls cannot keep memory
//     for which others are waiting.
//  4. With authentication, a client can only negotiate versions and log in until it has a valid token.
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
)

// Options configure a [Server].
type Options struct {
	// Advertise is the host:port that clients are told to connect to. It is required.
	Advertise string
	// BrokerID identifies this broker. Default: 1.
	BrokerID int32
	// Peers returns the advertised addresses of the other live brokers, by their ids. Default: there are none.
	Peers func() map[int32]string
	// Replicas returns the machines that store the log, of which this broker is the first. Default: only this broker.
	Replicas func() []Replica
	// Cluster is needed with more than one shard.
	Cluster Cluster
	// Listeners has the further ports by their names, which are the same on all brokers.
	Listeners map[string]Listener
	// CertificateUser returns the name of the token that a verified certificate stands for. It requires Users.
	// Default: clients log in with SASL.
	CertificateUser func(tls.ConnectionState) string
	// Users has the tokens that Authenticate knows. Default: there is no SCRAM, and there are no ACLs.
	Users Users
	// TLS secures the connections. Default: plain text.
	TLS *tls.Config
	// Authenticate identifies the owner of a token. It is called again while a connection is in use, so that revoking
	// a token takes effect. Default: no login, and everything is allowed.
	Authenticate func(token string) (Principal, bool)
	// AutoCreate creates a topic when a client asks for its metadata and permits that.
	AutoCreate bool
	// Partitions is the number of partitions of a topic whose creator does not choose one. Default: 1.
	Partitions int32
	// Memory is the budget in bytes for requests and responses. Default: 256 MiB.
	Memory int64
	// MaxConnections is the maximum number of open connections, if the process has the descriptors. Default: 100,000.
	MaxConnections int64
	// FetchSessions and GroupMembers are the memory in bytes for those. Default: 128 MiB each.
	FetchSessions, GroupMembers int64
	// Log receives the reasons for rejected writes and closed connections. Default: nothing is logged.
	Log *slog.Logger
	// Audit receives administrative changes and denied requests. Default: nothing is recorded.
	Audit func(AuditEvent)
}

// EnsureDefaults fills in the fields that are not set.
func (o *Options) EnsureDefaults() {
	o.Partitions = cmp.Or(o.Partitions, 1)
	o.Memory = cmp.Or(o.Memory, 256<<20)
	o.MaxConnections = connectionLimit(cmp.Or(o.MaxConnections, 100_000))
	o.FetchSessions = cmp.Or(o.FetchSessions, 128<<20)
	o.GroupMembers = cmp.Or(o.GroupMembers, group.DefaultBytes)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.BrokerID = cmp.Or(o.BrokerID, 1)
	o.Cluster.ensureDefaults(o.BrokerID)
	if o.Peers == nil {
		o.Peers = func() map[int32]string { return nil }
	}
	if o.Audit == nil {
		o.Audit = func(AuditEvent) {}
	}
}

// Server answers Kafka clients from one shard. The methods about groups may be called only on that of the root.
type Server struct {
	*host
	log       *streamlog.Log
	clusterID string
	acls      aclTable
	quotas    quotas
	assigned  assignmentTable
	shares    *shares
	// leaderEpoch is that of all partitions while there is one shard.
	leaderEpoch int32
	// ended is closed when the shard leaves the broker.
	ended chan struct{}

	// groups is nil unless the shard is the root.
	groups *coordinator
	// earlierGroups are the groups that had offsets but no stored members at the time opened.
	earlierGroups []string
	opened        time.Time
}

// NewServer returns a broker with one log, which must stay open until Serve has returned.
func NewServer(log *streamlog.Log, o Options) (*Server, error) {
	s, err := newHost(o).newServer(log)
	if err == nil {
		s.attach(s)
	}
	return s, err
}

func (h *host) newServer(log *streamlog.Log) (*Server, error) {
	if _, _, ok := splitAddress(h.o.Advertise); !ok {
		return nil, fmt.Errorf("the advertised address %q is not host:port", h.o.Advertise)
	}
	id := log.ID()
	s := &Server{
		host: h, log: log, clusterID: base64.RawURLEncoding.EncodeToString(id[:]), leaderEpoch: log.CurrentEpoch(),
		ended: make(chan struct{}), opened: time.Now(), assigned: assignmentTable{changing: make(chan struct{}, 1)},
	}
	h.setLimits(log.Limit)
	s.shares = &shares{shareSessions: &h.sharing, log: log, warn: h.warn, groups: map[string]*shareGroup{}}
	err := cmp.Or(s.shares.loadLocked(log.FollowPositions()), s.quotas.load(log), s.acls.load(log))
	if err != nil || log.Shard() != streamlog.Root {
		return s, err
	}
	s.groups = newCoordinator()
	s.groups.with(func(c *group.Coordinator, _ time.Time) { c.Limit = log.Limit("group_members", h.o.GroupMembers) })
	if log.HasOpenTxn() {
		s.wakeups.suspect(afterTakeover)
	}
	if err := s.restoreMembers(); err != nil {
		return s, err
	}
	s.serveBrokers()
	return s, nil
}

func splitAddress(address string) (host string, port int32, ok bool) {
	host, text, _ := net.SplitHostPort(address)
	n, err := strconv.ParseUint(text, 10, 16)
	return host, int32(n), err == nil && host != "" && n != 0
}

// Serve accepts clients until ctx ends. It closes the listener and all connections before it returns.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return s.accept(ctx, l, s.expireMembers, s.serveConnection)
}
