package raft

import (
	"context"
	"fmt"

	hraft "github.com/hashicorp/raft"
)

// Confirm returns nil if no other server had become the leader when it was called. It writes nothing: it waits for a
// round of heartbeats, which concurrent calls share.
//
// The library's VerifyLeader only starts that round. Its own result is not enough, because it counts non-voters, and
// responses to requests that were sent before the call.
func (n *Node) Confirm(ctx context.Context) error {
	called := n.network.requests.Load()
	select {
	case n.verifying <- struct{}{}:
		defer func() { <-n.verifying }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrBusy, ctx.Err())
	}
	for {
		term, leads := n.Leading()
		if !leads {
			return n.translate(hraft.ErrNotLeader)
		}
		if n.followedSince(term, called) {
			return nil
		}
		if err := n.do(ctx, func() error { return n.await(n.raft.VerifyLeader()) }); err != nil {
			return err
		}
	}
}

// followedSince reports whether a quorum has accepted requests of a term that were sent after a given one.
func (n *Node) followedSince(term, request uint64) bool {
	all := n.members()
	count := 0
	n.network.mu.Lock()
	defer n.network.mu.Unlock()
	for _, m := range all {
		if !m.NonVoter && (m.ID == n.o.ID || n.network.term == term && n.network.accepted[hraft.ServerID(m.ID)] > request) {
			count++
		}
	}
	return majority(count, voters(all))
}
