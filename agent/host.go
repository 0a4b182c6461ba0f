package agent

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/runtime/executor"
)

// Host is the agent's environment. The zero value is the real machine; simulations substitute their own.
type Host struct {
	node.Network
	// Gossip replaces the sockets at listen.gossip. The agent takes ownership of it.
	Gossip memberlist.Transport
	// Clock is the monotonic clock for leases.
	Clock func() time.Duration
	// Wall is the wall clock for timestamps. It may jump.
	Wall func() time.Time
	// Start starts executors.
	Start func(context.Context, executor.Command) (*executor.Child, error)
	// CheckDisk replaces the periodic check of whether the data directory can be written.
	CheckDisk func() error
}

// dial connects to an address with Dial, or over TCP if that is nil.
func (h Host) dial(ctx context.Context, addr string) (net.Conn, error) {
	if h.Dial != nil {
		return h.Dial(ctx, addr)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}
