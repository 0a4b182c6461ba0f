package raft

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/weirflow/weir/cluster/registry"
)

// DefaultHeartbeat lets a leader survive a stall of one second.
const DefaultHeartbeat = 1400 * time.Millisecond

// Options configure a Node.
type Options struct {
	// ID identifies the server, and must stay the same for the lifetime of Dir.
	ID string
	// Listener accepts connections from other servers. Open takes ownership of it.
	Listener net.Listener
	// Advertise is the host:port at which other servers reach this one. Default: the address of Listener.
	Advertise string
	// Dial connects to another server. Default: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Dir holds the log and the snapshots. If it is empty, they are kept in memory only.
	Dir string
	// Marker is a file outside Dir, by which the server notices that Dir has been deleted. Default: none.
	Marker string
	// ServerTLS and ClientTLS are for inbound and outbound connections. If both are nil, connections are unencrypted.
	ServerTLS, ClientTLS *tls.Config

	// Expect is the number of servers to bootstrap with: 1, 3 or 5. Default: 1.
	Expect int
	// Heartbeat is the election timeout: the time without contact from the leader after which the followers elect
	// another. Default: DefaultHeartbeat.
	Heartbeat time.Duration
	// QuorumTimeout is the time without contact with a quorum after which a leader steps down, at most Heartbeat.
	// Default: 95 % of Heartbeat.
	QuorumTimeout time.Duration
	// SnapshotEvery is the number of entries after which a snapshot compacts the log. Default: 4096.
	SnapshotEvery uint64
	// SnapshotInterval is how often that threshold is checked. Default: 30 s.
	SnapshotInterval time.Duration

	// Registry is the state machine. Default: a new registry.
	Registry *registry.Registry
	// Lead is called on its own goroutine when this server is the leader and has caught up. It must return when its
	// context ends. Default: it only waits.
	Lead func(ctx context.Context, term uint64)
	// Address returns a server's current address according to gossip. If it finds none, the address in the Raft
	// configuration is used. Default: none.
	Address func(id string) (hostPort string, ok bool)
	// Now is the time written into entries. Default: time.Now.
	Now func() time.Time
	// Logger receives the library's log output. Default: none.
	Logger *slog.Logger

	testing struct {
		// disk intercepts raft-wal's disk access.
		disk func(types.VFS, types.MetaStore) (types.VFS, types.MetaStore)
		// segment overrides segmentSize.
		segment int
		// wrap intercepts the server's connections.
		wrap func(net.Conn) net.Conn
		// trailing is the number of entries that the log retains after a snapshot.
		trailing uint64
		// catchUpWarningAfter overrides the constant.
		catchUpWarningAfter time.Duration
	}
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	if o.Expect == 0 {
		o.Expect = 1
	}
	if o.Heartbeat == 0 {
		o.Heartbeat = DefaultHeartbeat
	}
	if o.QuorumTimeout == 0 {
		o.QuorumTimeout = o.Heartbeat * 95 / 100
	}
	if o.SnapshotEvery == 0 {
		o.SnapshotEvery = 4096
	}
	if o.SnapshotInterval == 0 {
		o.SnapshotInterval = 30 * time.Second
	}
	if o.Registry == nil {
		o.Registry = registry.New()
	}
	if o.Lead == nil {
		o.Lead = func(ctx context.Context, _ uint64) { <-ctx.Done() }
	}
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Advertise == "" && o.Listener != nil {
		o.Advertise = o.Listener.Addr().String()
	}
	if o.testing.catchUpWarningAfter == 0 {
		o.testing.catchUpWarningAfter = catchUpWarningAfter
	}
	if o.testing.trailing == 0 {
		o.testing.trailing = o.SnapshotEvery
	}
}

// Validate rejects invalid options. Call it after EnsureDefaults.
func (o *Options) Validate() error {
	switch {
	case o.ID == "":
		return errors.New("raft: the server has no id")
	case o.Listener == nil:
		return errors.New("raft: the server has no listener")
	case o.Expect != 1 && o.Expect != 3 && o.Expect != 5:
		return fmt.Errorf("raft: %d servers are expected: the number must be 1, 3 or 5", o.Expect)
	case o.Heartbeat < 20*time.Millisecond || o.Heartbeat > time.Minute:
		return fmt.Errorf("raft: a heartbeat of %s is not between 20 ms and 1 min", o.Heartbeat)
	case o.QuorumTimeout < 5*time.Millisecond || o.QuorumTimeout > o.Heartbeat:
		return fmt.Errorf("raft: a quorum timeout of %s is not between 5 ms and the heartbeat, %s", o.QuorumTimeout, o.Heartbeat)
	case o.SnapshotInterval < 5*time.Millisecond:
		return fmt.Errorf("raft: a snapshot interval of %s is below 5 ms", o.SnapshotInterval)
	case (o.ServerTLS == nil) != (o.ClientTLS == nil):
		return errors.New("raft: TLS is set for one direction only")
	}
	host, port, err := net.SplitHostPort(o.Advertise)
	if err != nil || port == "" || port == "0" {
		return fmt.Errorf("raft: %q cannot be advertised: it is not host:port", o.Advertise)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("raft: %q cannot be advertised: other hosts cannot connect to it; set an address at which they can reach this host", o.Advertise)
	}
	return nil
}

// maxAppend is the number of entries per AppendEntries request. Each has at most registry.MaxEntry bytes.
const maxAppend = 16

func (o *Options) config() *hraft.Config {
	c := hraft.DefaultConfig()
	c.LocalID = hraft.ServerID(o.ID)
	c.HeartbeatTimeout = o.Heartbeat
	c.ElectionTimeout = o.Heartbeat + 1 // checkLeaderNow needs the nanosecond
	c.LeaderLeaseTimeout = o.QuorumTimeout
	c.CommitTimeout = min(50*time.Millisecond, o.Heartbeat/4)
	c.MaxAppendEntries = maxAppend
	c.SnapshotInterval = o.SnapshotInterval
	c.SnapshotThreshold = o.SnapshotEvery
	c.TrailingLogs = o.testing.trailing
	c.ShutdownOnRemove = false // the agent decides what to do after its removal
	c.Logger = newLogger(o.Logger)
	c.NoLegacyTelemetry = true
	return c
}
