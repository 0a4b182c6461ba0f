package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/runtime/lease"
)

// executorManager is the part of executor.Manager that the link uses.
type executorManager interface {
	Apply([]api.Assignment) error
	Ask(api.Request)
	Statuses() []api.AllocStatus
	Known([]api.AllocID)
	Kill(ctx context.Context, why string) error
}

// linkOptions configure a link.
type linkOptions struct {
	Node api.Node
	// Life is the agent's incarnation number.
	Life      uint64
	Lease     lease.Options
	Executors executorManager
	// Servers returns the current RPC addresses of the servers.
	Servers func() []string
	TLS     *tls.Config
	// Dial connects to a server. Default: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	Log  *slog.Logger
	// Outputs returns the jobs that have files on this agent. Default: none.
	Outputs func() []string
	// Applied, if set, is called after orders have been applied.
	Applied func(*api.Orders)
	// Reported, if set, is called with the round-trip time and the result of each heartbeat.
	Reported func(took time.Duration, err error)
	// Clock is monotonic. Default: lease.Clock.
	Clock func() time.Duration
}

// link sends the agent's heartbeats to the leader, and applies the orders in the responses.
//
// It guarantees that executors run only under a lease. It applies orders only while the lease is held, and kills all
// executors before the lease expires, so the leader can reschedule the work of a silent agent without running it twice.
//
// Heartbeats and orders carry complete state, so a lost or repeated message is harmless. Responses can arrive out of
// order, so orders with a lower registry index than the applied ones are ignored. The loop in run never waits for the
// network or for a kill, because it must meet the lease's deadline.
type link struct {
	opt      linkOptions
	kick     chan struct{} // capacity 1; requests an immediate heartbeat
	results  chan reportResult
	killed   chan struct{} // closed when a kill has ended all executors
	quit     chan struct{} // tells run to ignore further orders
	left     chan struct{} // closed when the leader has acknowledged that this agent is leaving
	rejected chan error    // capacity 1; receives the reason if the cluster does not accept this agent
	once     sync.Once
	wg       sync.WaitGroup
	hasLease atomic.Bool // for health checks and metrics
	// leader is the address of the server that has last granted the lease, or nil.
	leader atomic.Pointer[string]

	mu struct {
		sync.Mutex
		answers []api.Answer // not yet acknowledged by the leader
		leaving bool
	}

	// The remaining fields belong to the goroutine of run.
	ignoreOrders bool // set when the agent leaves
	lease        *lease.Lease
	seq          uint64
	have         uint64 // the Sum of the applied orders
	index        uint64 // the Index of the applied orders
	tenure       uint64
	client       *rpc.NodeClient
	addr         string
	silent       string        // the server of the latest heartbeat that has timed out
	silentUntil  time.Duration // when dial tries that server again
	dials        int
	inFlight     int
	// giveUpAt is when rejections become final. It is 0 if there has been none since the last accepted heartbeat.
	giveUpAt time.Duration
}

// reportResult is the outcome of one heartbeat.
type reportResult struct {
	seq      uint64
	had      uint64 // the heartbeat's Have
	answers  []api.Answer
	leaving  bool // the heartbeat's Leaving
	orders   *api.Orders
	from     string
	err      error
	timedOut bool
}

// maxInFlight bounds the concurrent heartbeats: one long poll, and others that report changes.
const maxInFlight = 3

// silentPause is how long a server that has not answered is passed over. It outlasts an election.
const silentPause = 2 * time.Second

// rejectionGrace is how long the leader must reject an agent before that gives up. Just after a restart, the leader may
// still judge it by the gossip of its previous start.
const rejectionGrace = 2 * time.Second

func newLink(o linkOptions) (*link, error) {
	o.Lease.EnsureDefaults()
	if o.Clock == nil {
		o.Clock = lease.Clock
	}
	if o.Reported == nil {
		o.Reported = func(time.Duration, error) {}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Outputs == nil {
		o.Outputs = func() []string { return nil }
	}
	held, err := lease.New(o.Lease)
	if err != nil {
		return nil, err
	}
	return &link{opt: o, kick: make(chan struct{}, 1), quit: make(chan struct{}), left: make(chan struct{}), results: make(chan reportResult, maxInFlight),
		rejected: make(chan error, 1), lease: held}, nil
}

// holdsLease reports whether the agent holds a lease.
func (l *link) holdsLease() bool { return l.hasLease.Load() }

// reportSoon requests an immediate heartbeat, because something has changed.
func (l *link) reportSoon() { offer(l.kick, struct{}{}) }

// answered queues an executor's answer until the leader acknowledges it.
func (l *link) answered(a api.Answer) {
	l.mu.Lock()
	l.mu.answers = append(l.mu.answers, a)
	l.mu.Unlock()
	l.reportSoon()
}

// run sends heartbeats and applies orders until ctx ends. It returns when all its goroutines have exited.
func (l *link) run(ctx context.Context) {
	calls, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		l.wg.Wait()
		l.disconnect()
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		kicked := false
		select {
		case <-timer.C:
		case <-l.kick:
			kicked = true
		case a := <-l.results:
			l.inFlight--
			l.handleResult(a)
		case <-l.quit:
			l.ignoreOrders = true
		case <-l.killed:
			l.killed = nil
			l.lease.Stopped(l.opt.Clock())
		case <-ctx.Done():
		}
		act := l.lease.Poll(l.opt.Clock())
		if act.Stop {
			l.kill(calls, act.Reason)
		}
		l.hasLease.Store(l.lease.State(l.opt.Clock()) == lease.Held)
		if act.Report || kicked {
			l.report(calls)
		}
		timer.Reset(max(l.lease.Next()-l.opt.Clock(), time.Millisecond))
	}
}

// stopApplyingOrders guarantees that no orders are applied after it returns. The leader does not know yet that this
// agent is leaving, and would order replacements for the executors that the agent kills.
func (l *link) stopApplyingOrders(ctx context.Context) {
	select {
	case l.quit <- struct{}{}:
	case <-ctx.Done():
	}
}

// leave announces a graceful shutdown, and returns when the leader has acknowledged it or ctx ends.
func (l *link) leave(ctx context.Context) {
	l.mu.Lock()
	l.mu.leaving = true
	l.mu.Unlock()
	l.reportSoon()
	select {
	case <-l.left:
	case <-ctx.Done():
	}
}

// kill kills all executors in the background.
func (l *link) kill(ctx context.Context, why string) {
	l.opt.Log.Warn("stopping all executors", "why", why)
	l.have, l.index = 0, 0
	done := make(chan struct{})
	l.killed = done
	l.wg.Go(func() {
		defer close(done)
		// The lease stays expired until the kill succeeds, so no executor starts while an old one may be alive.
		for l.opt.Executors.Kill(ctx, why) != nil && ctx.Err() == nil {
			_ = retry.Sleep(ctx, 50*time.Millisecond) // the loop checks ctx
		}
	})
}

// report sends a heartbeat to the server that responded last, or else to the next one.
func (l *link) report(ctx context.Context) {
	if l.inFlight >= maxInFlight {
		return
	}
	if l.client == nil && !l.dial() {
		l.seq++
		l.lease.Sent(l.opt.Clock(), l.seq)
		return
	}
	l.mu.Lock()
	answers := slices.Clone(l.mu.answers)
	leaving := l.mu.leaving
	l.mu.Unlock()
	l.seq++
	r := &api.Report{Seq: l.seq, Life: l.opt.Life, Node: l.opt.Node, Leaving: leaving, Allocs: l.opt.Executors.Statuses(), Answers: answers, Outputs: l.opt.Outputs(),
		Have: l.have, Wait: l.opt.Lease.Every.Microseconds(), Brief: true}
	l.lease.Sent(l.opt.Clock(), l.seq)
	client, from := l.client, l.addr
	l.inFlight++
	l.wg.Go(func() {
		// Later heartbeats do not wait for this one. A response after the timeout grants no lease.
		ctx, cancel := context.WithTimeout(ctx, l.opt.Lease.Every+2*l.opt.Lease.Margin)
		defer cancel()
		sent := time.Now()
		o, err := client.Report(ctx, r)
		l.opt.Reported(time.Since(sent), err)
		l.results <- reportResult{r.Seq, r.Have, answers, leaving, o, from, err, ctx.Err() != nil}
	})
}

// dial connects to the next server, round robin. It passes over a silent one for a while, because each attempt there
// takes a large part of the lease. Another server still redirects the agent to it if it leads.
func (l *link) dial() bool {
	all := l.opt.Servers()
	if len(all) == 0 {
		return false
	}
	if all[l.dials%len(all)] == l.silent && l.opt.Clock() < l.silentUntil {
		l.dials++
	}
	addr := all[l.dials%len(all)]
	l.dials++
	return l.connect(addr)
}

func (l *link) connect(addr string) bool {
	l.disconnect()
	c, err := rpc.NewNodeClient(addr, l.opt.TLS, rpc.Options{Dial: l.opt.Dial})
	if err != nil {
		l.opt.Log.Warn("cannot connect to a server", "server", addr, "err", err)
		return false
	}
	l.client = c
	l.addr = addr
	return true
}

func (l *link) disconnect() {
	if l.client != nil {
		_ = l.client.Close() // calls in flight fail, and run receives their errors
		l.client = nil
	}
}

// handleResult follows a redirect to the leader, or renews the lease and applies the orders.
func (l *link) handleResult(a reportResult) {
	now := l.opt.Clock()
	if rejection, ok := errors.AsType[*rpc.Rejection](a.err); ok {
		l.handleRejection(rejection, now)
		return
	}
	switch {
	case a.err != nil:
		l.opt.Log.Debug("heartbeat failed", "server", a.from, "err", a.err)
		if a.timedOut {
			l.silent = a.from
			l.silentUntil = now + silentPause
		}
		if a.from == l.addr {
			l.disconnect() // the next heartbeat goes to another server
		}
		return
	case a.orders.Leader != "":
		if a.from == l.addr && a.orders.Leader != a.from && l.connect(a.orders.Leader) {
			l.reportSoon()
		}
		return
	case !l.lease.Answered(now, a.seq, time.Duration(a.orders.Lease)*time.Microsecond):
		return
	}
	l.giveUpAt = 0
	l.leader.Store(new(a.from))
	if t := l.lease.Tenure(); t != l.tenure {
		l.tenure, l.have, l.index = t, 0, 0
	}
	l.dropAcknowledged(a.answers)
	if a.leaving {
		l.once.Do(func() { close(l.left) })
	}
	l.opt.Executors.Known(a.orders.Known)
	if l.ignoreOrders || a.orders.Index < l.index || a.orders.Sum == l.have || l.lease.State(now) != lease.Held {
		return
	}
	if a.orders.Sum == a.had {
		l.reportSoon() // The response omits orders that this agent lacks; the next heartbeat asks for them.
		return
	}
	if err := l.opt.Executors.Apply(a.orders.Allocs); err != nil {
		l.opt.Log.Error("cannot apply the leader's instructions", "err", err)
		return
	}
	l.have, l.index = a.orders.Sum, a.orders.Index
	for _, r := range a.orders.Requests {
		l.opt.Executors.Ask(r)
	}
	if l.opt.Applied != nil {
		l.opt.Applied(a.orders)
	}
}

// handleRejection reports a rejection once it has lasted for rejectionGrace.
func (l *link) handleRejection(r *rpc.Rejection, now time.Duration) {
	if l.giveUpAt == 0 {
		l.giveUpAt = now + rejectionGrace
	}
	if now >= l.giveUpAt {
		l.once.Do(func() { close(l.left) }) // The leader has no departure to acknowledge.
		offer[error](l.rejected, r)
	}
}

// dropAcknowledged removes the answers that the leader has received.
func (l *link) dropAcknowledged(answers []api.Answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.answers = slices.DeleteFunc(l.mu.answers, func(a api.Answer) bool { return slices.Contains(answers, a) })
}
