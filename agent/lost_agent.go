package agent

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// maxSuspects bounds the agents that are probed concurrently. Further failures are detected by lease expiry.
const maxSuspects = 256

// probeDelays are the delays before the probes of an agent whose connection has ended. A live agent sends a heartbeat
// within that time. One probe is not enough: an exiting process may close its listener just after its connections, and
// a host refuses connections only once it has rebooted.
var probeDelays = []time.Duration{0, 10 * time.Millisecond, 30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond, time.Second}

// probeTimeout bounds one probe. A host that does not respond is left to lease expiry.
const probeTimeout = time.Second

// Lost is called when an agent's heartbeat connection has ended. It probes the agent's address. A refused connection
// shows that the process has exited, and its executors with it, because their standard input has closed. The leader can
// then reschedule them without waiting for the lease to expire.
func (l *leader) Lost(id api.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.probing == nil || len(l.mu.probing) >= maxSuspects || l.mu.probing[id] {
		return
	}
	v := l.raft.Registry().View()
	n := v.Node(id)
	if n == nil || n.Gone() || n.Info.RPC == "" {
		return
	}
	if l.mu.contacts[id] == nil { // The connection ended while the agent's registration was being committed.
		l.mu.contacts[id] = &contact{at: l.mu.since}
	}
	l.mu.probing[id] = true
	ctx, since := l.mu.ctx, l.mu.contacts[id].at
	l.wg.Go(func() {
		dead := l.probeExited(ctx, n.Info.RPC, func() bool { return l.heardSince(id, since) })
		l.mu.Lock()
		delete(l.mu.probing, id)
		// The result is out of date if the agent has reported meanwhile.
		c := l.mu.contacts[id]
		if dead = dead && ctx.Err() == nil && c != nil && !c.at.After(since); dead {
			c.dead = true
		}
		l.mu.Unlock()
		if dead {
			l.log.Warn("an agent's process has exited", "node", id, "rpc", n.Info.RPC)
			l.nudge()
		}
	})
}

// heardSince reports whether an agent has sent a heartbeat after the given time.
func (l *leader) heardSince(id api.NodeID, at time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.mu.contacts[id]
	return c != nil && c.at.After(at)
}

// probeExited reports whether addr refuses connections. It gives up after a heartbeat, or after the last probe.
func (l *leader) probeExited(ctx context.Context, addr string, heard func() bool) bool {
	for _, wait := range probeDelays {
		if retry.Sleep(ctx, wait) != nil || heard() {
			return false
		}
		dctx, cancel := context.WithTimeout(ctx, probeTimeout)
		c, err := l.dial(dctx, addr)
		cancel()
		switch {
		case err == nil:
			_ = c.Close() // nothing was sent
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		}
	}
	return false
}

// beginTerm enables the background work of a term: probes and status commits. end cancels that work and waits for it.
func (l *leader) beginTerm(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	l.mu.Lock()
	l.mu.ctx = ctx
	l.mu.probing = map[api.NodeID]bool{}
	l.mu.Unlock()
	return func() {
		l.mu.Lock()
		l.mu.probing = nil
		l.mu.Unlock()
		cancel()
		l.wg.Wait()
	}
}

// nudge wakes the scheduling loop.
func (l *leader) nudge() { offer(l.wake, struct{}{}) }
