package agent

import (
	"slices"
	"strings"
	"sync"

	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
)

// members returns the gossip members, or nil before gossip has started.
func (a *Agent) members() []gossip.Member {
	if g := a.gossip.Load(); g != nil {
		return g.Members()
	}
	return nil
}

// member finds an agent by its id.
func (a *Agent) member(id string) (gossip.Member, bool) {
	for _, m := range a.members() {
		if string(m.Node.ID) == id {
			return m, true
		}
	}
	return gossip.Member{}, false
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

// raftPeers returns the servers among the gossip members.
func (a *Agent) raftPeers() (all []raft.Seen) {
	for _, m := range a.members() {
		if !m.Node.Server {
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
