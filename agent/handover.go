package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/base/retry"
)

// fitness orders servers by how well they would lead. A leader resigns only in favour of a strictly fitter server, so the
// leadership comes to rest, and stays where it is if all servers have the same trouble.
type fitness int

const (
	// fitnessMisconfigured is the lowest, because a server that cannot write at least reads the right data.
	fitnessMisconfigured fitness = iota
	fitnessFaulty
	fitnessDrained
	fitnessHealthy
)

func (s serverState) fitness() fitness {
	switch {
	case s.minority != "":
		return fitnessMisconfigured
	case s.fault() != "":
		return fitnessFaulty
	case s.drained:
		return fitnessDrained
	}
	return fitnessHealthy
}

// successors returns the fittest servers that could take over all of a leader's services, if they have at least a fitness.
func successors(leader serverState, all []serverState, least fitness) (best []gossip.Member) {
	least = max(least, fitnessDrained)
	for _, s := range all {
		differs := leader.minority == "" && differingKeys(s.Meta, leader.Meta) != ""
		if s.Node.ID == leader.Node.ID || differs || s.fitness() < least {
			continue
		}
		if s.fitness() > least {
			least = s.fitness()
			best = nil
		}
		best = append(best, s.Member)
	}
	return best
}

// handOverTimeout bounds a transfer of the leadership, with its preparation.
const handOverTimeout = 15 * time.Second

// beginOperation serializes removals and transfers of the leadership, whose checks would otherwise invalidate each other.
func (a *Agent) beginOperation(ctx context.Context) (end func(), err error) {
	select {
	case a.operation <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	end = func() { <-a.operation }
	if !a.Leads() {
		end()
		return nil, notLeader()
	}
	return end, nil
}

// transferLeadership makes one of the candidates the leader, and returns the server that has won the election.
func (a *Agent) transferLeadership(ctx context.Context, candidates []gossip.Member, why string) (gossip.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	end, err := a.beginOperation(ctx)
	if err != nil {
		return gossip.Member{}, err
	}
	defer end()
	resume := a.database.stepDown(ctx, candidates)
	defer resume()
	for _, to := range candidates {
		a.log.Info("transferring the leadership", "to", to.Node.Name, "why", why)
		err = a.raft.TransferTo(ctx, string(to.Node.ID))
		if err == nil || !a.Leads() {
			return a.awaitSuccessor(ctx)
		}
		err = fmt.Errorf("transferring the leadership to %s: %w", to.Node.Name, err)
	}
	return gossip.Member{}, err
}

// awaitSuccessor waits until this server knows another leader.
func (a *Agent) awaitSuccessor(ctx context.Context) (gossip.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*a.o.Config.ElectionTimeout())
	defer cancel()
	for {
		id, _ := a.raft.Leader()
		if m, known := a.member(id); known && m.Node.ID != a.node.ID {
			return m, nil
		}
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return gossip.Member{}, fmt.Errorf("waiting for another server to win the election: %w", err)
		}
	}
}

// mustLead reports whether no other server could serve the streams, because they are on this server's disk.
func (a *Agent) mustLead() bool {
	if a.streams == nil || a.hasLocalStreams() {
		return a.hasLocalStreams()
	}
	return a.streams.meta.Import && a.streams.open.Load() == nil
}

// resignIfUnfit transfers the leadership if this server leads and another is fitter. It reports whether it has tried.
func (a *Agent) resignIfUnfit(ctx context.Context) bool {
	if !a.Leads() || a.mustLead() {
		return false
	}
	all := a.serverStates()
	self, _ := findServer(all, a.node.ID)
	candidates := successors(self, all, self.fitness()+1)
	if len(candidates) == 0 {
		return false
	}
	why := self.problem()
	if why == "" {
		why = "it is drained"
	}
	if _, err := a.transferLeadership(ctx, candidates, why); err != nil && ctx.Err() == nil {
		a.log.Warn("this server should not lead, but cannot transfer the leadership", "why", why, "err", err)
	}
	return true
}

// watchFitness calls resignIfUnfit until ctx ends. Each attempt interrupts the clients, so it backs off while attempts
// fail, or while the leadership keeps coming back.
func (a *Agent) watchFitness(ctx context.Context) {
	backoff := retry.Backoff{Min: 2 * time.Second, Max: time.Minute}
	var tried time.Time
	for wait := reconcileEvery; retry.Sleep(ctx, wait) == nil; {
		wait = reconcileEvery
		if !a.resignIfUnfit(ctx) {
			continue
		}
		if time.Since(tried) > 2*backoff.Max {
			backoff.Reset()
		}
		tried = time.Now()
		wait = backoff.Next()
	}
}

// resignBeforeLeaving transfers the leadership while this server still serves its SQL clients, so that they see a planned
// switch. Otherwise [Agent.leave] does so, after the leader has recorded its own departure.
func (a *Agent) resignBeforeLeaving(ctx context.Context) {
	if a.database == nil || !a.Leads() {
		return
	}
	all := a.serverStates()
	self, _ := findServer(all, a.node.ID)
	candidates := successors(self, all, fitnessDrained)
	if len(candidates) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if _, err := a.transferLeadership(ctx, candidates, "it is stopping"); err != nil {
		a.log.Warn("cannot transfer leadership", "err", err)
	}
}
