package agent

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

// leadDatabase makes the child the primary while this server is the Raft leader.
//
// Raft leadership only selects the server; it does not guarantee a single writer, because a deposed leader may be
// frozen or partitioned. The storage guarantees that: a new primary fences its predecessor, which can then commit nothing
// more. Every server must therefore use the same storage and key.
func (a *Agent) leadDatabase(ctx context.Context, term uint64) {
	s := a.database
	if s == nil {
		if slices.ContainsFunc(a.members(), func(m gossip.Member) bool { return m.Database.Relay != "" }) {
			a.log.Error("the databases are unavailable while this server leads: set listen.postgres, and restart it")
		}
		return
	}
	s.term.Store(term)
	backoff := childBackoff
	var p, exited *sqlserver.Process
	available := func() bool {
		p = s.process.Load()
		return p != nil && p != exited && s.switching.Load() == 0 && !s.hasMoved()
	}
	for s.changes.await(ctx, available) == nil {
		started := time.Now()
		err := s.promote(ctx, p)
		if time.Since(started) > stableAfter {
			backoff.Reset()
		}
		if errors.Is(err, sqlserver.ErrExited) {
			exited = p // supervise reports the reason.
		} else if err != nil {
			sameChild, stop := s.changes.until(ctx, func() bool { return s.process.Load() != p })
			s.pauseAfter(sameChild, err, &backoff)
			stop()
		}
	}
}

// promote lets a child be the primary until it fails, ctx ends or a switch begins. It returns an error only in the first case.
func (s *sqlServer) promote(ctx context.Context, p *sqlserver.Process) error {
	a := s.agent
	s.promoted.Store(true)
	defer s.changes.notify()
	defer s.promoted.Store(false)
	unwanted := func() bool { return s.switching.Load() > 0 || s.process.Load() != p }
	ctx, stop := s.changes.until(ctx, unwanted)
	defer stop()
	// A server that has just lost the leadership must not fence its successor.
	if unwanted() || a.raft.Confirm(ctx) != nil {
		_ = retry.Sleep(ctx, childBackoff.Min) // ctx is about to end.
		return nil
	} else if err := a.checkDatabaseAgreement(); err != nil {
		return err
	} else if err := s.checkMovedDatabases(ctx); err != nil {
		return err
	}
	started := time.Now()
	s.restoring.Store(&started)
	defer s.restoring.Store(nil)
	defer s.child.Store(nil)
	withdrawn := make(chan struct{})
	context.AfterFunc(ctx, func() { // New clients must not reach a child that is stepping down.
		s.child.Store(nil)
		close(withdrawn)
	})
	defer func() {
		stop()
		<-withdrawn
	}()
	err := p.Lead(ctx, func() {
		s.problem.Store(nil)
		s.restoring.Store(nil)
		a.log.Info("the SQL server is ready", "pid", p.PID(), "took", time.Since(started).Round(time.Millisecond))
		s.child.Store(p)
		s.changes.notify()
	})
	if ctx.Err() != nil {
		return nil
	}
	return cmp.Or(err, sqlserver.ErrExited) // A child that stops leading by itself has received a signal.
}

// ConfirmLeader accepts no later term than that of the promotion, because another server may have been the primary in between.
func (s childRequests) ConfirmLeader(ctx context.Context) error {
	promotedIn := s.term.Load()
	if err := s.agent.raft.Confirm(ctx); err != nil {
		return err
	} else if term, leads := s.agent.raft.Leading(); !leads || term != promotedIn {
		return errors.New("its server has lost the leadership")
	}
	return nil
}

// unavailable says why the child is not serving.
func (s *sqlServer) unavailable() error {
	since := s.restoring.Load()
	if since == nil {
		return errors.New(*cmp.Or(s.problem.Load(), new("it is starting")))
	}
	reason := "it has been restoring the databases since " + since.UTC().Format(time.RFC3339) + "; connect again in a moment"
	if before := s.problem.Load(); before != nil {
		reason += " (it was restarted after: " + *before + ")"
	}
	return errors.New(reason)
}

// prepareTimeout bounds the checkpoints before a planned switch, during which writes continue.
const prepareTimeout = 3 * time.Second

// stepDown prepares a transfer of the leadership. It sorts the candidates so that the best standby comes first, and demotes the
// child. The caller calls resume after the transfer, whatever its outcome. s may be nil.
func (s *sqlServer) stepDown(ctx context.Context, candidates []gossip.Member) (resume func()) {
	if s == nil {
		return func() {}
	}
	if p := s.child.Load(); p != nil {
		preparing, cancel := context.WithTimeout(ctx, prepareTimeout)
		defer cancel()
		if err := p.PrepareSwitch(preparing); err != nil {
			s.agent.log.Warn("the next leader will replay more changes than usual", "err", err)
		}
	}
	if len(candidates) > 1 {
		sortByStandby(candidates, s.standbys(ctx, candidates))
	}
	s.switching.Add(1)
	s.changes.notify()
	_ = s.changes.await(ctx, func() bool { return !s.promoted.Load() }) // The successor fences the child in any case.
	return func() {
		s.switching.Add(-1)
		s.changes.notify()
	}
}

// sortByStandby puts the servers with ready standbys first, by whole seconds of lag, and otherwise keeps the order.
func sortByStandby(servers []gossip.Member, standbys []api.Standby) {
	cost := map[api.NodeID]float64{}
	for i, m := range servers {
		cost[m.Node.ID] = math.Inf(1)
		if standbys[i].Ready {
			cost[m.Node.ID] = math.Floor(standbys[i].LagSeconds)
		}
	}
	slices.SortStableFunc(servers, func(x, y gossip.Member) int { return cmp.Compare(cost[x.Node.ID], cost[y.Node.ID]) })
}

// statusTimeout is how long a standby may take to report its status.
const statusTimeout = time.Second

// standbys returns the status of some servers, in their order.
func (s *sqlServer) standbys(ctx context.Context, servers []gossip.Member) []api.Standby {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all := make([]api.Standby, len(servers))
	var asking sync.WaitGroup
	for i, m := range servers {
		asking.Go(func() {
			all[i].Agent = m.Node.Name
			if m.Status != gossip.Alive {
				all[i].Error = "the server is down"
			} else if err := s.fetch(ctx, m, serviceStatus, &all[i]); err != nil {
				all[i].Error = err.Error()
			}
		})
	}
	asking.Wait()
	return all
}

// ownStandby returns the status of this server's standby.
func (s *sqlServer) ownStandby(ctx context.Context) api.Standby {
	_, status, err := s.childStatus(ctx)
	if err != nil {
		status.Problem = err.Error()
	}
	return api.Standby{Agent: s.agent.node.Name, Ready: status.Following, LagSeconds: status.Lag.Seconds(), Error: status.Problem}
}

func (s *sqlServer) childStatus(ctx context.Context) (*sqlserver.Process, sqlserver.Status, error) {
	p := s.process.Load()
	if p == nil {
		return nil, sqlserver.Status{}, cmp.Or(s.checkLeader(), s.unavailable())
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	status, err := p.Status(ctx)
	return p, status, err
}

// reign is the time for which one server is the latest known leader. An election alone does not end it: the leader may only be late.
type reign struct {
	leader string // the agent's id
	ctx    context.Context
	end    context.CancelFunc
}

func newReign(leader string) *reign {
	r := &reign{leader: leader}
	r.ctx, r.end = context.WithCancel(context.Background())
	return r
}

// watchLeader ends the connections to a former leader as soon as there is a new one, and wakes those who wait for that.
func (s *sqlServer) watchLeader(ctx context.Context) {
	changes, stop := s.agent.raft.LeaderChanges()
	defer stop()
	for {
		if leader, _ := s.agent.raft.Leader(); leader != "" && leader != s.reign.Load().leader {
			s.reign.Swap(newReign(leader)).end()
		}
		s.dropStaleRelays()
		s.changes.notify()
		select {
		case <-changes:
		case <-ctx.Done():
			return
		}
	}
}

// followLease is watchLeader for an agent that is not a server. A new leader grants its lease several seconds before
// gossip declares a silent predecessor dead.
func (s *sqlServer) followLease() {
	address := s.agent.link.leader.Load()
	members := s.agent.members()
	i := slices.IndexFunc(members, func(m gossip.Member) bool {
		return address != nil && m.Node.RPC == *address && m.Status == gossip.Alive
	})
	if i < 0 || string(members[i].Node.ID) == s.reign.Load().leader {
		return
	}
	former := s.reign.Swap(newReign(string(members[i].Node.ID)))
	former.end()
	s.dropRelays(func(to string) bool { return to == former.leader })
}

// reconcile reacts to changes of the members.
func (s *sqlServer) reconcile() {
	if s.agent.raft == nil {
		s.followLease()
	}
	s.dropStaleRelays()
	s.endLostSessions()
	s.changes.notify()
}
