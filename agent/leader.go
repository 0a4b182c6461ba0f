package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/control"
)

// raftNode is the part of raft.Node that the leader uses.
type raftNode interface {
	Apply(ctx context.Context, c registry.Command, by string) (registry.Result, error)
	Registry() *registry.Registry
	Leading() (term uint64, ok bool)
	Leader() (id, addr string)
}

// leader receives the agents' heartbeats and, while this server leads, commits the decisions of scheduler/control. It
// implements rpc.Node.
//
// It guarantees that an agent is not declared lost while a lease may still let its executors run. A heartbeat is timed
// on arrival, whereas the agent counts its lease from sending. A new leader does not know the leases of its
// predecessor, so it counts every agent as heard at the start of its term. It grants a lease only if it still leads
// when it responds.
//
// Orders are derived from committed registry state only, so a failover cannot undo an order that an agent has received.
type leader struct {
	raft  raftNode
	opt   control.Options
	lease time.Duration
	// version is this server's release. If it is empty, agents of any release are schedulable.
	version string
	// now is monotonic, and measures elapsed time. wall provides timestamps, and may jump.
	now, wall func() time.Time
	log       *slog.Logger
	// rpc returns the RPC address of another server.
	rpc func(id string) string
	// dial connects to an agent.
	dial func(ctx context.Context, addr string) (net.Conn, error)
	// open serves the agents' read requests.
	open func(context.Context, *rpc.Read) (io.ReadCloser, error)
	// admit returns an error if an agent may not register.
	admit func(api.Node) error
	// unwritable returns the agents that cannot write.
	unwritable func() map[api.NodeID]bool

	wake chan struct{} // capacity 1; a heartbeat may have changed a scheduling decision
	wg   sync.WaitGroup
	mu   struct {
		sync.Mutex
		term     uint64
		since    time.Time // when this server became the leader
		contacts map[api.NodeID]*contact
		// probing has the agents that are being probed; see Lost. It is nil unless this server leads.
		probing map[api.NodeID]bool
		ctx     context.Context // ends with the leadership
	}
}

// contact is the leader's soft state about one agent.
type contact struct {
	at           time.Time
	dead, leaves bool
	committed    []api.AllocStatus // the last statuses that were committed to the registry
	committedAt  time.Time         // when they were committed
	latest       []api.AllocStatus
	pending      *pendingStatus // the commit in progress, or nil
	orders       *cachedOrders  // the latest orders, or nil
}

func newLeader(r raftNode, o control.Options) *leader {
	o.EnsureDefaults()
	l := &leader{raft: r, opt: o, lease: o.Lease, now: time.Now, wall: time.Now, log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1),
		rpc:        func(string) string { return "" },
		admit:      func(api.Node) error { return nil },
		unwritable: func() map[api.NodeID]bool { return nil },
		dial:       Host{}.dial}
	l.mu.contacts = map[api.NodeID]*contact{}
	return l
}

// lead runs the scheduling loop until ctx ends, which is when this server loses leadership.
func (l *leader) lead(ctx context.Context, term uint64) {
	l.mu.Lock()
	l.mu.term, l.mu.since = term, l.now()
	// Forget the heartbeats of earlier terms: their statuses may not have been committed.
	l.mu.contacts = map[api.NodeID]*contact{}
	l.mu.Unlock()
	defer l.beginTerm(ctx)()
	l.log.Info("leading", "term", term)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var reasons time.Time // when changes that only update a job's reason were last committed
	var recorded map[control.Note]bool
	for ctx.Err() == nil {
		v := l.raft.Registry().View()
		changed := l.raft.Registry().Watch(v.Index())
		now, wall := l.now(), l.wall()
		d := control.Decide(control.From(v, l.lastHeard(v, now, wall), wall.UnixMicro(), l.version), l.opt)
		due := now.Sub(reasons) >= reasonsEvery
		err := l.commitDecision(ctx, &d, v.Index(), due)
		if err != nil && ctx.Err() == nil {
			l.log.Debug("a scheduling decision was not applied", "err", err)
		}
		recorded = l.recordWaits(ctx, d.Notes, recorded)
		wait := time.Minute
		if d.Next > 0 {
			wait = time.Duration(d.Next-l.wall().UnixMicro()) * time.Microsecond
		}
		switch {
		case due:
			reasons = now
		case slices.ContainsFunc(d.Jobs, func(j control.JobChange) bool { return j.Minor }):
			wait = min(wait, reasonsEvery)
		}
		if err != nil {
			wait = min(wait, retryEvery)
		}
		timer.Reset(max(wait, time.Millisecond))
		select {
		case <-changed:
		case <-l.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

const (
	// reasonsEvery rate-limits log entries that only update a job's reason.
	reasonsEvery = 2 * time.Second
	// retryEvery is the delay before the leader decides again after a rejected command.
	retryEvery = 100 * time.Millisecond
)

// recordWaits adds an event for each change that is blocked while its job runs, and returns the recorded set for the
// next call. Each blocked change gets one event, even if the cause of the wait changes.
func (l *leader) recordWaits(ctx context.Context, notes []control.Note, recorded map[control.Note]bool) map[control.Note]bool {
	now := map[control.Note]bool{}
	for _, n := range notes {
		about := control.Note{Node: n.Node, Job: n.Job}
		if !recorded[about] {
			if _, err := l.raft.Apply(ctx, &registry.AddEvent{Job: n.Job, Node: n.Node, Kind: registry.EventPlaced, Text: n.Text}, ""); err != nil {
				continue // retried after the next decision
			}
		}
		now[about] = true
	}
	return now
}

// lastHeard returns the liveness of each agent. Every agent counts as heard at the start of the term. Ages are measured
// on the monotonic clock, so a jump of the wall clock cannot expire a lease.
func (l *leader) lastHeard(v *registry.View, now, wall time.Time) map[api.NodeID]control.Heard {
	unwritable := l.unwritable()
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[api.NodeID]control.Heard{}
	for _, n := range v.Nodes() {
		h, at := control.Heard{}, l.mu.since
		if c := l.mu.contacts[n.Info.ID]; c != nil {
			h.Dead, h.Leaves = c.dead, c.leaves
			if c.at.After(at) {
				at = c.at
			}
		}
		h.Unwritable = unwritable[n.Info.ID]
		h.At = wall.Add(-now.Sub(at)).UnixMicro()
		all[n.Info.ID] = h
	}
	return all
}

// commitDecision commits the commands of a decision one by one. A rejected command does not block the others; the
// leader decides it again on a newer view.
func (l *leader) commitDecision(ctx context.Context, d *control.Decision, at uint64, reasons bool) error {
	var refused error
	for _, c := range d.Commands(at, reasons) {
		switch _, err := l.raft.Apply(ctx, c, ""); {
		case err == nil:
		case errors.Is(err, registry.ErrConflict), errors.Is(err, registry.ErrRefused), errors.Is(err, registry.ErrNotFound), errors.Is(err, registry.ErrLimit):
			refused = err
		default:
			return err
		}
	}
	return refused
}

// Report handles a heartbeat, and responds with the agent's orders and a lease.
func (l *leader) Report(ctx context.Context, r *api.Report) (*api.Orders, error) {
	if r.Node.ID == "" {
		return nil, errors.New("the agent's report has no id")
	}
	term, ok := l.raft.Leading()
	l.mu.Lock()
	ok = ok && l.mu.term == term
	l.mu.Unlock()
	if !ok {
		id, _ := l.raft.Leader()
		if id == "" {
			return nil, errors.New("the cluster currently has no leader")
		}
		return &api.Orders{Seq: r.Seq, Leader: l.rpc(id)}, nil
	}
	if err := l.recordHeartbeat(ctx, r); err != nil {
		return nil, err
	}
	o := l.awaitOrders(ctx, r)
	// A deposed leader must not grant a lease.
	if now, ok := l.raft.Leading(); !ok || now != term {
		return nil, errLeadershipLost
	}
	o.Seq = r.Seq
	o.Lease = l.lease.Microseconds()
	if r.Brief && o.Sum == r.Have {
		o.Allocs = nil
		o.Requests = nil
	}
	return &o, nil
}

// recordHeartbeat notes the time of a heartbeat, and commits the registration, answers and statuses that are new.
func (l *leader) recordHeartbeat(ctx context.Context, r *api.Report) error {
	now := l.now()
	n := l.raft.Registry().View().Node(r.Node.ID)
	// An agent without an incarnation number signals a restart by its first heartbeat, provided that this heartbeat
	// reaches the leader.
	fresh := r.Life == 0 && r.Seq == 1
	if n == nil || fresh || r.Life != 0 && r.Life != n.Life || n.Gone() || !sameNode(&n.Info, &r.Node) {
		if err := l.admit(r.Node); err != nil {
			return err
		}
		if _, err := l.raft.Apply(ctx, &registry.RegisterNode{Node: r.Node, Fresh: fresh, Life: r.Life}, string(r.Node.ID)); err != nil {
			return err
		}
	}
	l.mu.Lock()
	c := l.mu.contacts[r.Node.ID]
	if c == nil {
		c = &contact{}
		l.mu.contacts[r.Node.ID] = c
	}
	changed := c.at.IsZero() || c.dead || c.leaves != r.Leaving
	c.at = now
	c.dead = false
	c.leaves = r.Leaving
	c.latest = r.Allocs
	committed := c.isCommitted(r.Allocs, now)
	l.mu.Unlock()
	// Commit the answers before the statuses, because a job may have completed a savepoint just before it ended.
	if err := l.recordSavepoints(ctx, r); err != nil {
		return err
	}
	if !committed {
		if err := l.recordStatus(ctx, r.Node.ID, c); err != nil {
			return err
		}
	}
	if changed {
		l.nudge()
	}
	return nil
}

// recordSavepoints commits the results of savepoint requests.
func (l *leader) recordSavepoints(ctx context.Context, r *api.Report) error {
	if len(r.Answers) == 0 {
		return nil
	}
	for _, j := range l.raft.Registry().View().Jobs() {
		for _, a := range r.Answers {
			if a.ID == 0 || j.Save.Request != a.ID {
				continue
			}
			epoch, where := j.Report.Epoch, ""
			if _, err := fmt.Sscanf(a.Answer, api.SavepointAnswer, &epoch, &where); err != nil {
				epoch = j.Report.Epoch // the answer has another format
			}
			c := &registry.AddSavepoint{Job: j.Name, Request: a.ID, Error: a.Error,
				Savepoint: registry.Savepoint{Where: cmp.Or(j.Save.Where, a.Answer), Time: l.wall().UnixMicro(), Version: j.Spec().Version,
					Epoch: epoch, Attempt: j.Report.Attempt}}
			if _, err := l.raft.Apply(ctx, c, string(r.Node.ID)); err != nil && !errors.Is(err, registry.ErrRefused) {
				return err
			}
		}
	}
	return nil
}

// awaitOrders long-polls for orders that differ from the agent's current ones, for as long as the heartbeat allows.
func (l *leader) awaitOrders(ctx context.Context, r *api.Report) api.Orders {
	o := l.orders(r)
	if o.Sum != r.Have || r.Wait <= 0 {
		return o
	}
	timer := time.NewTimer(min(time.Duration(r.Wait)*time.Microsecond, l.lease/3))
	defer timer.Stop()
	for o.Sum == r.Have {
		select {
		case <-l.raft.Registry().Watch(o.Index):
			o = l.orders(r)
		case <-timer.C:
			return o
		case <-ctx.Done():
			return o
		}
	}
	return o
}

// orders derives an agent's orders from the registry. Every change wakes all long polls but affects few agents, so the
// orders are cached until a change invalidates them.
func (l *leader) orders(r *api.Report) api.Orders {
	v := l.raft.Registry().View()
	l.mu.Lock()
	c := l.mu.contacts[r.Node.ID]
	var cached *cachedOrders
	if c != nil {
		cached = c.orders
	}
	l.mu.Unlock()
	if cached == nil || !v.Still(cached.mark) {
		cached = makeOrders(v, r.Node.ID)
		if c != nil {
			l.mu.Lock()
			c.orders = cached
			l.mu.Unlock()
		}
	}
	o := cached.orders
	o.Index = v.Index()
	for _, s := range r.Allocs {
		if !s.State.Ended() {
			continue
		}
		if a := v.Alloc(s.Alloc); a == nil || !a.Live() {
			o.Known = append(o.Known, s.Alloc)
		}
	}
	for _, name := range r.Outputs {
		if j := v.Job(name); j == nil || j.Status.Ended() {
			o.Clear = append(o.Clear, name)
		}
	}
	if len(o.Known) > 0 || len(o.Clear) > 0 {
		o.Sum = ordersChecksum(o)
	}
	return o
}

// cachedOrders are immutable orders without Known and Clear. They are valid for as long as the mark is.
type cachedOrders struct {
	mark   *registry.Mark
	orders api.Orders
}

func makeOrders(v *registry.View, id api.NodeID) *cachedOrders {
	m := &cachedOrders{mark: v.Mark(id)}
	o := &m.orders
	jobs := map[string]*registry.Job{}
	for _, a := range v.AllocsOn(id) {
		j := jobs[a.Alloc.Job]
		if j == nil {
			if j = v.Job(a.Alloc.Job); j == nil {
				continue
			}
			jobs[j.Name] = j
		}
		as := api.Assignment{Alloc: a.Alloc, Job: scaledSpec(j, a.Alloc.Version), Wish: j.Wish, Savepoint: j.Save.Where, Term: j.Term}
		as.Coordinator = v.Control(j.Name) // empty until the coordinator listens
		if a.Alloc.Coordinator && a.Alloc.Version == j.Spec().Version && hasRun(j) {
			as.Job = withEnv(as.Job, api.HasRunEnv, "1")
		}
		o.Allocs = append(o.Allocs, as)
		if a.Alloc.Coordinator && a.Alloc.Term == j.Term && j.Save.Request != 0 {
			switch j.Wish {
			case api.WishRun:
				o.Requests = append(o.Requests, api.Request{ID: j.Save.Request, Alloc: a.Alloc.ID, Savepoint: j.Save.Where})
			case api.WishSave:
				o.Allocs[len(o.Allocs)-1].Save = j.Save.Request
			}
		}
	}
	o.Sum = ordersChecksum(*o)
	return m
}

// specOf returns the specification of a job version, or the latest one if that version is no longer retained.
func specOf(j *registry.Job, version uint64) *api.JobSpec {
	for i := range j.Versions {
		if s := &j.Versions[i].Spec; s.Version == version {
			return s
		}
	}
	return j.Spec()
}

// scaledSpec is specOf with the job's current parallelism.
func scaledSpec(j *registry.Job, version uint64) api.JobSpec {
	s := *specOf(j, version)
	if p := j.Scale.Parallelism; p > 0 && version == j.Spec().Version {
		s.Parallelism = p
	}
	return s
}

// Open serves a read request, such as one for a program.
func (l *leader) Open(ctx context.Context, q *rpc.Read) (io.ReadCloser, error) {
	if l.open == nil || *q == (rpc.Read{}) {
		return nil, errors.New("there is nothing to read")
	}
	return l.open(ctx, q)
}

// latestReport returns the coordinator's latest report. A new epoch alone is not committed immediately, so the leader
// may have a newer report than the registry.
func (l *leader) latestReport(v *registry.View, j *registry.Job) api.JobReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range v.AllocsOf(j.Name) {
		c := l.mu.contacts[a.Alloc.Node]
		if c == nil || !a.Alloc.Coordinator || a.Alloc.Term != j.Term {
			continue
		}
		for i := range c.latest {
			if r := c.latest[i].Job; r != nil && c.latest[i].Alloc == a.Alloc.ID && r.Attempt >= j.Report.Attempt && r.Epoch > j.Report.Epoch {
				return *r
			}
		}
	}
	return j.Report
}

// lastSeen returns the time of an agent's last heartbeat in Unix microseconds. It returns 0 if this server does not
// lead, or has had no heartbeat from the agent.
func (l *leader) lastSeen(id api.NodeID) int64 {
	term, ok := l.raft.Leading()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !ok || l.mu.term != term {
		return 0 // the heartbeats belong to an earlier term
	}
	if c := l.mu.contacts[id]; c != nil {
		return c.at.UnixMicro()
	}
	return 0
}

var (
	_ raftNode  = (*raft.Node)(nil)
	_ rpc.Node  = (*leader)(nil)
	_ rpc.Loser = (*leader)(nil)
)
