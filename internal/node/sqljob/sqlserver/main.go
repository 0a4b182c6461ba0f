package sqlserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/pgwire"
	"github.com/weirflow/weir/internal/node/idle"
	"github.com/weirflow/weir/internal/node/sqljob/local"
)

// Drivers returns the connectors, given the default connection to streams.
type Drivers func(streams func() (stream.Connection, error)) []connector.Driver

// child is the process of the SQL server.
type child struct {
	config Config
	log    *slog.Logger

	agent struct {
		sync.Mutex // held for a request and its response
		channel
	}
	tls struct {
		sync.Mutex
		certificate *tls.Certificate
		pem         string
	}
	// asides has a channel for each asideSocket that is awaited, by its id.
	asides    sync.Map
	lastAside atomic.Uint64
}

// socket is one that the agent has passed.
type socket struct {
	conn net.Conn
	kind socketKind
}

// Main is the main function of the child, and returns its exit code.
func Main(drivers Drivers) int {
	c := &child{}
	clients, clientsErr := adopt(clientsFD)
	requests, requestsErr := adopt(requestsFD)
	unix, ok := clients.(*net.UnixConn)
	c.agent.channel = newChannel(requests)
	if !ok || errors.Join(clientsErr, requestsErr) != nil || c.agent.receive(&c.config) != nil {
		fmt.Fprintf(os.Stderr, "weir: only an agent can start the SQL server: unset %s, and run weir agent --listen-postgres\n", Env)
		return 2
	}
	o := &slog.HandlerOptions{Level: c.config.LogLevel}
	var handler slog.Handler = slog.NewTextHandler(os.Stderr, o)
	if c.config.LogJSON {
		handler = slog.NewJSONHandler(os.Stderr, o)
	}
	c.log = slog.New(handler).With("process", "sql-server")
	harden(c.config.Passwords)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Nothing is awaited after the agent has died, because its next child will use the same directory.
	accepted := make(chan socket)
	ended := make(chan error, 2)
	go func() { ended <- c.receiveClients(unix, accepted) }()
	go func() { ended <- c.run(ctx, drivers, accepted) }()
	if <-ended != nil {
		return 1
	}
	return 0
}

func (c *child) ask(q request) (r response, err error) {
	c.agent.Lock()
	defer c.agent.Unlock()
	if err = c.agent.Encode(q); err == nil {
		err = c.agent.receive(&r)
	}
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	return r, err
}

// fail tells the agent why the process is about to exit. The agent logs that, and tells clients.
func (c *child) fail(err error) error {
	c.reportIfUnwritable(err)
	_, _ = c.ask(request{Kind: askFailed, Text: err.Error()}) // An agent that has died needs no reason.
	return err
}

func (c *child) run(ctx context.Context, drivers Drivers, accepted <-chan socket) error {
	if c.config.Dir != "" {
		if err := os.Chdir(c.config.Dir); err != nil {
			return c.fail(err)
		}
	}
	confine.Set(c.config.Policy)
	defer local.LimitMemory(c.config.Memory)()
	go idle.Trim(ctx)
	host, err := local.NewHost(database.StateMemory(c.config.Memory))
	if err != nil {
		return c.fail(err)
	}
	o := database.Options{
		Location: c.config.Storage, Work: c.config.Work, Host: host, Drivers: drivers(c.streamConnection), Memory: c.config.Memory,
		SecretKey: c.config.SecretKey, Secret: c.secret, ClusterJobs: c.clusterJobs, MaxFormat: c.maxFormat, Log: c.log,
	}
	if c.config.Streams != nil {
		o.OwnStreams = c.config.Streams
		o.Streams = c.streams
		o.ClusterStreams = c.clusterStreams
	}
	if c.config.StandbyStorage != "" {
		o.Location = c.config.StandbyStorage
		o.DialPrimary = c.dialToFollow
		o.ConfirmLeader = c.confirmLeader
		o.Peers = c
	}
	db, err := database.Open(ctx, o)
	if err != nil {
		return c.fail(err)
	}
	if err := c.serve(ctx, db, accepted); err != nil {
		return c.fail(err) // Closing could hang on the storage that has failed.
	}
	if err := errors.Join(db.Close(), host.Close()); err != nil {
		return c.fail(err)
	}
	return nil
}

// serve returns when ctx has ended and all connections are closed, or as soon as the database has failed.
func (c *child) serve(ctx context.Context, db *database.Server, accepted <-chan socket) error {
	o := pgwire.Options{Server: db, Log: c.log, MaxConnections: c.config.MaxConnections, RequireTLS: c.config.TLS, Audit: c.audit}
	if c.config.TLS {
		o.TLS = &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, GetCertificate: c.certificate}
	}
	if c.config.Passwords {
		o.Authenticate = c.authenticate
	}
	if c.config.StandbyStorage != "" {
		o.DialPrimary = c.dialToMove
		o.ForwardCancel = c.forwardCancel
	}
	wire := pgwire.New(o)
	if _, err := c.ask(request{Kind: askReady}); err != nil {
		return err
	}
	var sessions sync.WaitGroup
	exhausted := watchMemory(ctx, memoryCeiling(c.config.Memory))
	for {
		select {
		case err := <-exhausted:
			return err
		case s := <-accepted:
			sessions.Go(func() { c.serveSocket(ctx, db, wire, s) })
		case <-db.Done():
			return db.Err()
		case <-ctx.Done():
			sessions.Wait()
			return nil
		}
	}
}

func (c *child) serveSocket(ctx context.Context, db *database.Server, wire *pgwire.Server, s socket) {
	defer s.conn.Close()
	switch s.kind {
	case clientSocket:
		serveSession(ctx, wire, s.conn)
	case orderSocket:
		c.obey(ctx, db, s.conn)
	case backupSocket:
		db.ServeBackup(ctx, s.conn)
	case peerSocket:
		if err := servePeer(ctx, db, wire, s.conn); err != nil {
			c.log.Debug("a connection of another server has ended", "err", err)
		}
	}
}

// receiveClients receives sockets until the agent is gone.
func (c *child) receiveClients(agent *net.UnixConn, accepted chan<- socket) error {
	origin, control := make([]byte, originSize), make([]byte, syscall.CmsgSpace(4))
	for {
		n, controlSize, err := c.awaitMessage(agent, origin, control)
		if err == nil {
			_, err = io.ReadFull(agent, origin[n:])
		}
		if err != nil {
			return err
		}
		kind := socketKind(origin[originSize-1])
		from := strings.TrimRight(string(origin[:originSize-1]), "\x00")
		if controlSize == 0 && from == heartbeat {
			if c.config.AnswerHeartbeats {
				_, _ = agent.Write([]byte{0}) // If the agent has died, the next read fails.
			}
			continue
		}
		conn, err := receivedSocket(control[:controlSize])
		if waiting, ok := c.asides.Load(from); ok && kind == asideSocket {
			waiting.(chan net.Conn) <- conn
			continue
		} else if err != nil {
			c.log.Warn("cannot accept a client", "err", err)
			continue
		}
		if from != "" {
			conn = relayed{conn, address(from)}
		}
		go func() { accepted <- socket{conn, kind} }() // A server that is stopping takes no more, and the agent's death must still be noticed.
	}
}

// awaitMessage reads a message within the lease. It waits in two halves, so that a pause of the whole host, which ends
// only one of them, does not count as the agent's silence.
func (c *child) awaitMessage(agent *net.UnixConn, origin, control []byte) (n, controlSize int, err error) {
	for range 2 {
		if err = agent.SetReadDeadline(time.Now().Add(c.config.Lease / 2)); err == nil {
			n, controlSize, _, _, err = agent.ReadMsgUnix(origin, control)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, controlSize, err
		}
	}
	c.log.Error("the SQL server exits because its agent does not respond")
	return 0, 0, err
}

func receivedSocket(control []byte) (net.Conn, error) {
	if messages, err := syscall.ParseSocketControlMessage(control); err == nil && len(messages) == 1 {
		if fds, err := syscall.ParseUnixRights(&messages[0]); err == nil && len(fds) == 1 {
			return adopt(fds[0])
		}
	}
	return nil, errTooManyFiles
}

var errTooManyFiles = errors.New("the process has too many open files; raise the agent's limit (ulimit -n)")

// relayed is a connection that an agent has decrypted.
type relayed struct {
	net.Conn
	from address
}

// Encrypted tells pgwire that the client need not start TLS.
func (relayed) Encrypted() bool { return true }

// Reserved tells pgwire that the connection takes a reserved slot.
func (r relayed) Reserved() bool { return r.from == Monitor }

func (r relayed) RemoteAddr() net.Addr { return r.from }

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// certificate asks the agent for each handshake, so that a new certificate takes effect as soon as on the agent's own ports.
func (c *child) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.tls.Lock()
	defer c.tls.Unlock()
	r, err := c.ask(request{Kind: askCertificate})
	if err != nil {
		c.log.Error("cannot get a certificate for clients", "err", err)
		return nil, err
	}
	if r.Values[0] != c.tls.pem {
		pair, err := tls.X509KeyPair([]byte(r.Values[0]), []byte(r.Values[1]))
		if err != nil {
			return nil, err
		}
		c.tls.certificate = &pair
		c.tls.pem = r.Values[0]
	}
	return c.tls.certificate, nil
}

func (c *child) secret(name string) (string, bool) {
	r, err := c.ask(request{Kind: askSecret, Text: name})
	if err != nil {
		c.log.Warn("a secret is unavailable", "err", err)
		return "", false
	}
	return r.Values[0], true
}

func (c *child) streams(ctx context.Context) ([]string, error) {
	r, err := c.askLeader(ctx, request{Kind: askStreams})
	return r.Values, err
}

func (c *child) streamConnection() (stream.Connection, error) {
	if c.config.Streams == nil {
		return stream.Connection{}, errors.New("this cluster stores no streams: set listen.kafka on its servers, or the option address")
	}
	return *c.config.Streams, nil
}

func (c *child) clusterStreams(ctx context.Context) ([]database.ClusterStream, error) {
	r, err := c.askLeader(ctx, request{Kind: askClusterStreams})
	return r.Streams, err
}

func (c *child) clusterJobs(context.Context) ([]database.ClusterJob, error) {
	r, err := c.ask(request{Kind: askClusterJobs})
	return r.Jobs, err
}

func (c *child) confirmLeader(ctx context.Context) error {
	_, err := c.askLeader(ctx, request{Kind: askConfirmLeader})
	return err
}

func (c *child) maxFormat() int {
	r, _ := c.ask(request{Kind: askMaxFormat}) // Without an answer, the format stays as it is.
	return r.Format
}
