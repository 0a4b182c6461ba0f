// Package kafka serves a [streamlog.Log] to Kafka clients. A topic is a stream. One broker leads all partitions
// and coordinates all groups; any others relay their clients to it (see [Router]).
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
	"sync/atomic"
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
	if o.Peers == nil {
		o.Peers = func() map[int32]string { return nil }
	}
	if o.Audit == nil {
		o.Audit = func(AuditEvent) {}
	}
}

const maxListings = 4

// Server answers Kafka clients.
type Server struct {
	*acceptor
	log       *streamlog.Log
	acls      aclTable
	wakeups   wakeups
	clusterID string
	groups    *coordinator
	shares    *shares
	quotas    quotas
	// A request reserves from the budgets in this order, and at most once from each, which rules out deadlock.
	frames, elements, responses, largeFetches, smallFetches *budget
	// No request waits for these.
	largeChunks, smallChunks *budget
	// lastLargeRead is when a large fetch has last read its records, as the time since started.
	lastLargeRead atomic.Int64

	connectionTable, sessionTable, shareSessionTable sharedTable

	// listings limits how many responses of unknown size are built at once, before their memory is reserved.
	listings chan struct{}
	// earlierGroups are the groups that had offsets but no stored members when the server started.
	earlierGroups []string
	started       time.Time
	leaderEpoch   int32
}

// NewServer returns a server for a log, which must stay open until Serve has returned.
func NewServer(log *streamlog.Log, o Options) (*Server, error) {
	o.EnsureDefaults()
	if _, _, ok := splitAddress(o.Advertise); !ok {
		return nil, fmt.Errorf("the advertised address %q is not host:port", o.Advertise)
	}
	id := log.ID()
	s := &Server{
		acceptor: newAcceptor(o), log: log, clusterID: base64.RawURLEncoding.EncodeToString(id[:]),
		groups: newCoordinator(), listings: make(chan struct{}, maxListings), started: time.Now(),
		frames: newBudget(o.Memory * 8 / 20), elements: newBudget(o.Memory * 3 / 20),
		responses: newBudget(o.Memory * 3 / 20), largeFetches: newBudget(o.Memory * 4 / 20), smallFetches: newBudget(o.Memory / 20),
		largeChunks: newBudget(o.Memory / 40), smallChunks: newBudget(o.Memory / 40),
	}
	s.setLimits()
	if log.HasOpenTxn() {
		s.wakeups.suspect(afterTakeover)
	}
	s.leaderEpoch = log.CurrentEpoch()
	var err error
	s.shares, err = loadShares(log, s.warn)
	return s, cmp.Or(err, s.quotas.load(log), s.acls.load(log), s.restoreMembers())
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
