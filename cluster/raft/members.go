package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"
)

// Server is a Raft peer, or a candidate for one.
type Server struct {
	ID   string `json:"id"`
	Addr string `json:"addr"`
}

// Seen is gossip's view of a server.
type Seen struct {
	ID, Name, Addr string
	// State is the server's gossip status.
	State Presence
	// Expect is the server's bootstrap size, or 0 if it waits to be added. Started is true if it has a Raft
	// configuration.
	Expect  int
	Started bool
}

// Presence is a server's gossip status.
type Presence uint8

// A failed server may come back. A server that has left has announced its departure. A retired server has been removed
// or replaced, which the caller knows even if gossip does not.
const (
	Alive Presence = iota + 1
	Failed
	Left
	Retired
)

// member is a server in the Raft configuration.
type member struct {
	Server
	// NonVoter is true if the server replicates the log without voting. CaughtUp is true if it lacks at most one batch.
	NonVoter, CaughtUp bool
}

// Servers returns the servers in the latest configuration that this server knows, ordered by ID.
func (n *Node) Servers() (list []Server) {
	for _, m := range n.members() {
		list = append(list, m.Server)
	}
	return list
}

func (n *Node) members() (list []member) {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	for _, s := range f.Configuration().Servers {
		m := member{Server: Server{string(s.ID), string(s.Address)}, NonVoter: s.Suffrage != hraft.Voter}
		m.CaughtUp = !m.NonVoter || n.follows(m.ID)
		list = append(list, m)
	}
	slices.SortFunc(list, func(x, y member) int { return cmp.Compare(x.ID, y.ID) })
	return list
}

// follows reports whether a server has recently acknowledged this leader's log, and lacks at most one batch.
func (n *Node) follows(id string) bool {
	matched := n.network.matchIndex(hraft.ServerID(id), max(time.Second, 2*n.o.Heartbeat))
	return matched > 0 && matched+maxAppend >= n.raft.CommitIndex()
}

// Peer is the leader's view of a server.
type Peer struct {
	Server
	Voter bool
	// CaughtUp means that the server is the leader, or has recently acknowledged nearly all of the log.
	CaughtUp bool
}

// Peers is like Servers, with the state of the replication. It must be called on the leader.
func (n *Node) Peers() (list []Peer) {
	for _, m := range n.members() {
		list = append(list, Peer{m.Server, !m.NonVoter, m.ID == n.o.ID || n.follows(m.ID)})
	}
	return list
}

// voters counts the voting members.
func voters(all []member) int {
	return len(slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.NonVoter }))
}

// Started reports whether the server has a configuration: it has been part of a cluster.
func (n *Node) Started() bool { return len(n.Servers()) > 0 }

// Bootstrap creates the first configuration if this server has no stored state, and gossip sees exactly the expected
// number of servers, none of which has started. Only the server with the lowest ID creates it. Bootstrap returns nil if
// there is nothing to do yet, and an error for a misconfiguration. seen includes this server, but may be empty if only
// one server is expected.
func (n *Node) Bootstrap(ctx context.Context, seen []Seen) error {
	if n.Started() {
		return nil
	}
	self := Seen{ID: n.o.ID, Addr: n.o.Advertise, State: Alive, Expect: n.o.Expect}
	first, err := firstServers(self, seen)
	if err != nil || first == nil {
		return err
	}
	if n.network.abstains.Load() {
		if len(first) > 1 {
			return n.lostLogError()
		}
		if err := n.endAbstention(); err != nil { // No other server could restore the log.
			return err
		}
	}
	var config hraft.Configuration
	for _, s := range first {
		config.Servers = append(config.Servers, hraft.Server{ID: hraft.ServerID(s.ID), Address: hraft.ServerAddress(s.Addr)})
	}
	err = n.do(ctx, func() error { return n.raft.BootstrapCluster(config).Error() })
	if errors.Is(err, hraft.ErrCantBootstrap) {
		return nil // another server has contacted this one in the meantime
	}
	select {
	case n.bootstrapped <- struct{}{}:
	default:
	}
	return err
}

// firstServers returns the servers of the first configuration, or nil if self must not bootstrap now.
func firstServers(self Seen, seen []Seen) ([]Server, error) {
	servers := []Server{{self.ID, self.Addr}}
	for _, s := range seen {
		if s.ID == self.ID || s.State != Alive {
			continue
		}
		if s.Started {
			return nil, nil // that cluster's leader will add this server
		}
		if s.Expect == 0 {
			continue // it is added after the bootstrap
		}
		if s.Expect != self.Expect {
			return nil, fmt.Errorf("raft: server %s expects %d servers and this one %d: configure the same number on all", s.ID, s.Expect, self.Expect)
		}
		servers = append(servers, Server{s.ID, s.Addr})
	}
	if len(servers) > self.Expect {
		return nil, fmt.Errorf("raft: %d servers are present, but %d are expected: start the cluster with that number, and add the others afterwards",
			len(servers), self.Expect)
	}
	slices.SortFunc(servers, func(x, y Server) int { return cmp.Compare(x.ID, y.ID) })
	if len(servers) < self.Expect || servers[0].ID != self.ID {
		return nil, nil
	}
	return servers, nil
}

// Join adds a server, or updates its address. It must be called on the leader. A new server is a non-voter until Repair
// finds that it has caught up. Otherwise an unreachable server would count towards the quorum, and a one-server cluster
// that added it could commit nothing, not even its removal (hashicorp/raft, configuration.go: nextConfiguration).
func (n *Node) Join(ctx context.Context, s Server) error {
	if slices.Contains(n.Servers(), s) {
		return nil
	}
	return n.do(ctx, func() error {
		return n.raft.AddNonvoter(hraft.ServerID(s.ID), hraft.ServerAddress(s.Addr), 0, rpcTimeout).Error()
	})
}

// promote makes a server a voter.
func (n *Node) promote(ctx context.Context, s Server) error {
	return n.do(ctx, func() error {
		return n.raft.AddVoter(hraft.ServerID(s.ID), hraft.ServerAddress(s.Addr), 0, rpcTimeout).Error()
	})
}

// Remove removes a server. It must be called on the leader, which steps down if it removes itself.
func (n *Node) Remove(ctx context.Context, id string) error {
	if !slices.ContainsFunc(n.Servers(), func(s Server) bool { return s.ID == id }) {
		return nil
	}
	return n.do(ctx, func() error { return n.raft.RemoveServer(hraft.ServerID(id), 0, rpcTimeout).Error() })
}

// Repair makes at most one membership change, to bring the configuration closer to gossip's view. The leader calls it
// periodically.
func (n *Node) Repair(ctx context.Context, seen []Seen) error {
	have := n.members()
	n.warnOfLaggingServers(have, seen)
	c := nextChange(Seen{ID: n.o.ID, Expect: n.o.Expect}, have, seen)
	switch c.Kind {
	case addServer:
		return n.Join(ctx, c.Server)
	case promoteServer:
		return n.promote(ctx, c.Server)
	case removeServer:
		return n.Remove(ctx, c.Server.ID)
	}
	return nil
}

// catchUpWarningAfter is how long a new server may lag before a warning is logged.
const catchUpWarningAfter = 10 * time.Second

// warnOfLaggingServers logs a likely cause, once, for each live non-voter that does not catch up.
func (n *Node) warnOfLaggingServers(have []member, seen []Seen) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.mu.laggingSince
	n.mu.laggingSince = map[string]time.Time{}
	for _, m := range have {
		if m.CaughtUp || !slices.ContainsFunc(seen, func(s Seen) bool { return s.ID == m.ID && s.State == Alive }) {
			continue
		}
		since, known := was[m.ID]
		switch {
		case !known:
			since = time.Now()
		case !since.IsZero() && time.Since(since) >= n.o.testing.catchUpWarningAfter:
			since = time.Time{}
			n.o.Logger.Warn("raft: a new server is not receiving the log, and cannot vote until it does: its Raft port, which is the listen.rpc port plus one, must be reachable from all servers",
				"server", m.ID, "address", m.Addr)
		}
		n.mu.laggingSince[m.ID] = since
	}
}

type changeKind string

const (
	noChange      changeKind = "nothing"
	addServer     changeKind = "add"
	promoteServer changeKind = "promote"
	removeServer  changeKind = "remove"
)

// change is a single-server membership change.
type change struct {
	Kind   changeKind
	Server Server
	Why    string
}

// nextChange chooses the next membership change. A failed server stays, because it may return with its log, unless it
// is retired, a live server has taken its name, or a new one has taken its address, which must be unique.
//
// A voter that has left also stays unless there are more voters than the bootstrap size: a host that reboots announces
// its departure, and removing it would reduce the fault tolerance. A non-voter that has left is removed.
func nextChange(self Seen, have []member, seen []Seen) change {
	byID, size := map[string]Seen{}, self.Expect
	for _, s := range seen {
		byID[s.ID] = s
		if s.State == Alive {
			size = max(size, s.Expect)
		}
	}
	byID[self.ID] = Seen{ID: self.ID, Name: byID[self.ID].Name, State: Alive}
	alive, votes := 0, voters(have)
	for _, m := range have {
		if !m.NonVoter && byID[m.ID].State == Alive {
			alive++
		}
	}
	seen = slices.SortedFunc(slices.Values(seen), func(x, y Seen) int { return cmp.Compare(x.ID, y.ID) })
	// quorumWithout reports whether the live voters are a quorum after the removal of an absent server.
	quorumWithout := func(m member) bool { return m.NonVoter || majority(alive, votes-1) }

	for _, m := range have {
		is := byID[m.ID]
		switch {
		case is.State == Left && (m.NonVoter || votes > size) && quorumWithout(m):
			return change{removeServer, m.Server, "it has left"}
		case is.State == Retired && quorumWithout(m):
			return change{removeServer, m.Server, "it is retired"}
		case is.State != Alive && quorumWithout(m) && newServerAt(m.Addr, have, seen):
			return change{removeServer, m.Server, "a new server has taken its address"}
		case is.State != Alive && is.Name != "" && quorumWithout(m) &&
			slices.ContainsFunc(seen, func(o Seen) bool { return o.State == Alive && o.Name == is.Name && o.ID != is.ID }):
			return change{removeServer, m.Server, "another server has taken its name"}
		}
	}
	for _, s := range seen {
		if s.State != Alive || s.ID == self.ID {
			continue
		}
		at := slices.IndexFunc(have, func(m member) bool { return m.ID == s.ID })
		switch {
		case at < 0 && slices.ContainsFunc(have, func(m member) bool { return m.Addr == s.Addr }):
			// It waits until the previous owner of its address is known to have failed or moved.
		case at < 0 && majority(alive, votes):
			return change{addServer, Server{s.ID, s.Addr}, "it is new"}
		case at >= 0 && have[at].Addr != s.Addr:
			return change{addServer, Server{s.ID, s.Addr}, "it has moved from " + have[at].Addr}
		case at >= 0 && have[at].NonVoter && have[at].CaughtUp && majority(alive+1, votes+1):
			return change{promoteServer, have[at].Server, "it has caught up"}
		}
	}
	for _, m := range have {
		if _, known := byID[m.ID]; !known && (m.NonVoter || votes > size) && quorumWithout(m) {
			return change{removeServer, m.Server, "it is no longer a gossip member"} // it left so long ago that gossip has forgotten it
		}
	}
	return change{Kind: noChange}
}

// newServerAt reports whether a live server that is not in the configuration has an address.
func newServerAt(addr string, have []member, seen []Seen) bool {
	return slices.ContainsFunc(seen, func(s Seen) bool {
		return s.State == Alive && s.Addr == addr && !slices.ContainsFunc(have, func(m member) bool { return m.ID == s.ID })
	})
}

// majority reports whether n of all voters are a quorum.
func majority(n, all int) bool { return all > 0 && n > all/2 }
