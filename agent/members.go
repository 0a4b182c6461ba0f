package agent

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/api"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
)

// gossipMembers returns all members that gossip knows, or nil before it has started.
func (a *Agent) gossipMembers() []gossip.Member {
	if g := a.gossip.Load(); g != nil {
		return a.ignoreMovedStorage(g.Members())
	}
	return nil
}

// members returns the gossip members. On a server it omits the removed agents and the rejected servers, so that they get
// no votes, replicas or clients, even if their release does not know that they should exit.
func (a *Agent) members() []gossip.Member {
	all := a.gossipMembers()
	if len(all) < 2 || a.raft == nil {
		return all
	}
	servers := a.raft.Servers()
	return slices.DeleteFunc(slices.Clone(all), func(m gossip.Member) bool {
		return m.Node.ID != a.node.ID && (a.raft.Registry().Removed(m.Node.ID) || joinRefusal(m, servers, all) != "")
	})
}

// member finds an agent by its id.
func (a *Agent) member(id string) (gossip.Member, bool) {
	return findMember(a.members(), api.NodeID(id))
}

func findMember(all []gossip.Member, id api.NodeID) (gossip.Member, bool) {
	for _, m := range all {
		if m.Node.ID == id {
			return m, true
		}
	}
	return gossip.Member{}, false
}

// updateMeta changes this agent's gossip metadata.
func (a *Agent) updateMeta(ctx context.Context, change func(*gossip.Meta)) {
	a.metaMu.Lock()
	defer a.metaMu.Unlock()
	self, _ := findMember(a.gossip.Load().Members(), a.node.ID)
	change(&self.Meta)
	switch err := a.gossip.Load().SetMeta(ctx, self.Meta); {
	case errors.Is(err, gossip.ErrMeta):
		a.log.Error("cannot update this agent's gossip metadata", "err", err)
	case err != nil && ctx.Err() == nil:
		a.log.Debug("this agent's gossip metadata has not reached the others yet", "err", err)
	}
}

// servers returns the RPC addresses of the live servers, starting with this one.
func (a *Agent) servers() (all []string) {
	if a.raft != nil {
		all = append(all, a.node.RPC)
	}
	for _, m := range a.members() {
		if m.Node.Server && m.Status == gossip.Alive && m.Node.ID != a.node.ID {
			all = append(all, m.Node.RPC)
		}
	}
	return all
}

// executorEnv tells jobs where the servers are, so that they find the cluster's streams.
func (a *Agent) executorEnv() map[string]string {
	var urls []string
	for _, m := range a.members() {
		if m.Node.Server {
			urls = append(urls, m.Node.HTTP)
		}
	}
	return map[string]string{apistreams.AddressEnv: strings.Join(slices.Compact(urls), ",")}
}

// raftPeers returns the servers among the gossip members, and the retired ones that are still in Raft.
func (a *Agent) raftPeers() (all []raft.Seen) {
	retired := a.raft.Registry().View().Retired()
	for _, m := range a.members() {
		if m.Status == gossip.Alive {
			delete(retired, m.Node.ID) // A replaced server may return with its disk. A removed one is not a member.
		}
		if !m.Node.Server || retired[m.Node.ID] {
			continue
		}
		s := raft.Seen{ID: string(m.Node.ID), Name: m.Node.Name, Addr: m.Raft, State: raft.Alive, Expect: m.Expect, Started: m.Started}
		switch m.Status {
		case gossip.Failed:
			s.State = raft.Failed
		case gossip.Left:
			s.State = raft.Left
		}
		all = append(all, s)
	}
	for _, s := range a.raft.Servers() {
		if retired[api.NodeID(s.ID)] {
			all = append(all, raft.Seen{ID: s.ID, Addr: s.Addr, State: raft.Retired})
		}
	}
	return all
}

// memberAnswer is one member's response.
type memberAnswer[T any] struct {
	name  string // the member's name
	value T
	err   error
}

// askEach calls ask for all members concurrently, and waits for the results.
func askEach[T any](all []gossip.Member, ask func(gossip.Member) (T, error)) []memberAnswer[T] {
	answers := make([]memberAnswer[T], len(all))
	var wg sync.WaitGroup
	for i, m := range all {
		wg.Go(func() {
			of, err := ask(m)
			answers[i] = memberAnswer[T]{m.Node.Name, of, err}
		})
	}
	wg.Wait()
	return answers
}
