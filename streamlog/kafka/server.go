// Package kafka serves a [streamlog.Log] to Kafka clients, as a cluster of one broker. A topic is a stream.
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
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/weirflow/weir/streamlog"
)

// Options configure a [Server].
type Options struct {
	// Advertise is the host:port that clients are told to connect to. It is required.
	Advertise string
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
	// MaxConnections is the maximum number of open connections. Default: 4096.
	MaxConnections int64
	// Log receives the reasons for rejected writes and closed connections. Default: nothing is logged.
	Log *slog.Logger
	// Audit receives administrative changes and denied requests. Default: nothing is recorded.
	Audit func(AuditEvent)
}

// EnsureDefaults fills in the fields that are not set.
func (o *Options) EnsureDefaults() {
	o.Partitions = cmp.Or(o.Partitions, 1)
	o.Memory = cmp.Or(o.Memory, 256<<20)
	o.MaxConnections = cmp.Or(o.MaxConnections, 4096)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Audit == nil {
		o.Audit = func(AuditEvent) {}
	}
}

const (
	brokerID    = 1
	maxListings = 4
)

// Server answers Kafka clients.
type Server struct {
	o         Options
	log       *streamlog.Log
	host      string
	port      int32
	clusterID string
	groups    *coordinator
	// A request reserves from the budgets in this order, and at most once from each, which rules out deadlock.
	frames, elements, responses, smallFetches *budget

	// listings limits how many responses of unknown size are built at once, before their memory is reserved.
	listings chan struct{}
	// earlierGroups are the groups that had offsets when the server started.
	earlierGroups []string
	started       time.Time

	connections atomic.Int64
	warnings    *rate.Limiter
}

// NewServer returns a server for a log, which must stay open until Serve has returned.
func NewServer(log *streamlog.Log, o Options) (*Server, error) {
	o.EnsureDefaults()
	host, portText, splitErr := net.SplitHostPort(o.Advertise)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	if splitErr != nil || portErr != nil || host == "" || port == 0 {
		return nil, fmt.Errorf("the advertised address %q is not host:port", o.Advertise)
	}
	id := log.ID()
	return &Server{
		o: o, log: log, host: host, port: int32(port), clusterID: base64.RawURLEncoding.EncodeToString(id[:]),
		groups: newCoordinator(), warnings: rate.NewLimiter(1, 20), listings: make(chan struct{}, maxListings),
		earlierGroups: log.Groups(), started: time.Now(),
		frames: newBudget(o.Memory * 8 / 20), elements: newBudget(o.Memory * 3 / 20),
		responses: newBudget(o.Memory * 5 / 20), smallFetches: newBudget(o.Memory * 4 / 20),
	}, nil
}

// Connections returns the number of open connections.
func (s *Server) Connections() int64 { return s.connections.Load() }

// Serve accepts clients until ctx ends. It closes the listener and all connections before it returns.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	goroutines.Go(func() {
		s.groups.run(ctx)
		_ = l.Close() // this ends Accept
	})
	for {
		socket, err := l.Accept()
		switch {
		case err == nil && s.connections.Load() >= s.o.MaxConnections:
			s.warn("rejecting a Kafka client: too many connections", "client", socket.RemoteAddr(), "limit", s.o.MaxConnections)
			_ = socket.Close()
		case err == nil:
			s.connections.Add(1)
			goroutines.Go(func() {
				defer s.connections.Add(-1)
				s.serveConnection(ctx, socket)
			})
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accepting Kafka clients: %w", err)
		default: // such as a lack of file descriptors
			s.warn("cannot accept a Kafka client", "err", err)
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	}
}

// warn logs at a limited rate, because clients retry quickly.
func (s *Server) warn(message string, args ...any) {
	if s.warnings.Allow() {
		s.o.Log.Warn(message, args...)
	}
}
