// Package sqlserver runs the SQL server as a child process of an agent, so that no query can take the agent down.
// [Start] is the agent's side, and [Main] is the child's.
//
// The two processes share two Unix sockets. Over the first, the agent passes the sockets of clients, which then talk
// to the child directly. Over the second, it sends the [Config] and answers the child's requests, as lines of JSON.
// Whatever may wait gets a socket of its own, which is passed over the first: an order of the agent, such as to become
// the primary; a request that involves another server; and a connection from the child of another server.
//
// Invariants:
//
//  1. The child opens none of the agent's files, so it can run as executor_user. It asks its [Agent] instead.
//  2. The child exits when the first socket is closed, which the kernel does when the agent dies.
//  3. It also exits when nothing arrives there for [Config.Lease]. A frozen agent has lost the leadership by then,
//     and its child cannot reach the next primary.
//  4. The child answers each heartbeat with one byte on the first socket. The agent kills a child that has stopped answering.
package sqlserver

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database"
)

// Env is set in the environment of a process that must call [Main].
const Env = "WEIR_SQL_SERVER"

// The child's file descriptors.
const (
	clientsFD = 3 + iota
	requestsFD
)

// Config configures the child.
type Config struct {
	// Storage is the directory or URL of the durable data, and Work is a directory for working files.
	Storage, Work string
	// StandbyStorage takes the place of Storage for a child that starts as a standby, which only agents of release 0.3.0 do not ask
	// for. If the program is replaced by that release, the child then fails, instead of fencing the primary.
	StandbyStorage string
	Memory         int64
	MaxConnections int
	SecretKey      []byte
	Policy         *confine.Policy
	// Dir, if set, is the directory to which the relative paths in statements refer.
	Dir string
	// Streams is nil if the cluster stores no streams.
	Streams *stream.Connection
	// TLS requires clients to use TLS, and Passwords requires them to authenticate.
	TLS, Passwords bool
	// Lease is how long the child outlasts the agent's latest heartbeat.
	Lease time.Duration
	// AnswerHeartbeats is not set by an agent of release 0.3.0, which reads no answers.
	AnswerHeartbeats bool
	LogLevel         slog.Level
	LogJSON          bool
}

// Client identifies a connection.
type Client struct {
	// From is the client's address.
	From string
	// Name and Role are those of the token. They are empty until the client has authenticated.
	Name, Role string
	ReadOnly   bool
}

// Event is an entry for the audit log.
type Event struct {
	Client
	Database, Text, Error string
}

// Agent answers the requests of the child. The methods with a context are called concurrently.
type Agent interface {
	// Authenticate identifies the owner of a password. Its error is shown to the client.
	Authenticate(from, password string) (Client, error)
	// Certificate returns the certificate chain and the key that the child presents to clients, as PEM.
	Certificate() (cert, key []byte, err error)
	Secret(name string) (string, error)
	// Streams returns the names of the streams that have a schema.
	Streams(context.Context) ([]string, error)
	// ClusterStreams and ClusterJobs answer SHOW STREAMS and SHOW JOBS.
	ClusterStreams(context.Context) ([]database.ClusterStream, error)
	ClusterJobs() []database.ClusterJob
	// MaxFormat answers [database.Options.MaxFormat].
	MaxFormat() int
	Audit(Event)
	// Peers returns the ids of the other servers that should have a child.
	Peers() []string
	// DialPeer connects to [Process.DialPeer] of one of them, or of [Primary]. The connection outlasts ctx.
	DialPeer(ctx context.Context, id string) (net.Conn, error)
	// ConfirmLeader answers [database.Options.ConfirmLeader].
	ConfirmLeader(context.Context) error
	// CannotWrite reports that the child has failed because of a disk.
	CannotWrite()
}

// Primary stands for the server whose child is the primary, which may be this one.
const Primary = ""

type requestKind string

const (
	askReady          requestKind = "ready"
	askFailed         requestKind = "failed"
	askAuthenticate   requestKind = "authenticate"
	askCertificate    requestKind = "certificate"
	askSecret         requestKind = "secret"
	askStreams        requestKind = "streams"
	askAudit          requestKind = "audit"
	askClusterStreams requestKind = "cluster-streams"
	askClusterJobs    requestKind = "cluster-jobs"
	askMaxFormat      requestKind = "max-format"
	askPeers          requestKind = "peers"
	askDial           requestKind = "dial"
	askAside          requestKind = "aside"
	askCannotWrite    requestKind = "cannot-write"
	askConfirmLeader  requestKind = "confirm-leader"
)

type request struct {
	Kind requestKind
	// Text is a password, the name of a secret, the id of a server or of an asideSocket, or the cause of a failure.
	Text  string `json:",omitempty"`
	Event Event  `json:",omitzero"`
}

type response struct {
	Error   string                   `json:",omitempty"`
	Client  Client                   `json:",omitzero"`
	Values  []string                 `json:",omitempty"`
	Streams []database.ClusterStream `json:",omitempty"`
	Format  int                      `json:",omitempty"`
	Jobs    []database.ClusterJob    `json:",omitempty"`
}

// maxLine is the size of the largest message, in bytes.
const maxLine = 16 << 20

// channel exchanges lines of JSON.
type channel struct {
	*json.Encoder
	lines *bufio.Scanner
}

func newChannel(socket io.ReadWriter) channel {
	c := channel{json.NewEncoder(socket), bufio.NewScanner(socket)}
	c.lines.Buffer(nil, maxLine)
	return c
}

func (c channel) receive(message any) error {
	if c.lines.Scan() {
		return json.Unmarshal(c.lines.Bytes(), message)
	}
	if err := c.lines.Err(); err != nil {
		return err
	}
	return io.EOF
}

// originSize is the size of the message that accompanies a client's socket. For a connection that an agent relays, it
// has the client's address, padded with zeros. For a client's own socket it has only zeros.
const originSize = 128

// socketKind is the last byte of that message, which no address reaches.
type socketKind byte

const (
	clientSocket socketKind = iota
	orderSocket
	peerSocket
	// asideSocket has been requested with askAside, whose id takes the place of the address.
	asideSocket
	backupSocket
)

// heartbeat takes the place of the address in a message without a socket.
const heartbeat = "heartbeat"

// Monitor is the address of the connections by which the agent reads the catalog. They do not count against [Config.MaxConnections].
const Monitor = "monitor"
