package agent

import (
	"context"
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
}
