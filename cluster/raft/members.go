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

// Server is one that takes part, or might.
type Server struct {
	ID   string `json:"id"`
	Addr string `json:"addr"`
}

// Seen is what gossip says of an agent that is a server.
type Seen struct {
	ID, Name, Addr string
	// State is whether it is here.
	State Presence
	// Expect is how many servers it expects, 0: it waits to be taken in; Started says that it has a
	// configuration.
	Expect  int
	Started bool
}

// Presence of a server.
type Presence uint8

// Presences. A server that has failed may be back; one that has left says it will not.
const (
	Alive Presence = iota + 1
	Failed
	Left
)

// member is a server of the configuration.
type member struct {
	Server
	// Learns: it gets the log, and has no vote yet. Knows: it has all of it but what is under way.
	Learns, Knows bool
}

// Servers are those of the newest configuration this server knows, by id.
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
	decided := n.raft.CommitIndex()
	for _, s := range f.Configuration().Servers {
		m := member{Server: Server{string(s.ID), string(s.Address)}, Learns: s.Suffrage != hraft.Voter}
		has := n.network.has(s.ID, max(time.Second, 2*n.o.Heartbeat))
		m.Knows = !m.Learns || has > 0 && has+maxAppend >= decided
		list = append(list, m)
	}
	slices.SortFunc(list, func(x, y member) int { return cmp.Compare(x.ID, y.ID) })
	return list
}

// voters are those of the servers that decide.
func voters(all []member) int {
	return len(slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.Learns }))
}

// Started reports whether the server has a configuration: it has been part of a cluster.
func (n *Node) Started() bool { return len(n.Servers()) > 0 }

// Bootstrap makes the first configuration if it is time: this server has nothing stored, and
// what gossip sees are exactly the expected servers, none of which has started. Of these the
// one with the least id does it. It returns nil where there is nothing to do, and
// says of what stays wrong. seen includes this server itself; where one server is
// expected it may be empty.
func (n *Node) Bootstrap(ctx context.Context, seen []Seen) error {
	if n.Started() {
		return nil
	}
	self := Seen{ID: n.o.ID, Addr: n.o.Advertise, State: Alive, Expect: n.o.Expect}
	first, err := firstServers(self, seen)
	if err != nil || first == nil {
		return err
	}
	var config hraft.Configuration
	for _, s := range first {
		config.Servers = append(config.Servers, hraft.Server{ID: hraft.ServerID(s.ID), Address: hraft.ServerAddress(s.Addr)})
	}
	err = n.do(ctx, func() error { return n.raft.BootstrapCluster(config).Error() })
	if errors.Is(err, hraft.ErrCantBootstrap) {
		return nil // another server's word came in between
	}
	return err
}

// firstServers decides whether self makes the first configuration, and of whom.
func firstServers(self Seen, seen []Seen) ([]Server, error) {
	servers := []Server{{self.ID, self.Addr}}
	for _, s := range seen {
		if s.ID == self.ID || s.State != Alive {
			continue
		}
		if s.Started {
			return nil, nil // the leader there will take this one in
		}
		if s.Expect == 0 {
			continue // it is taken in when the cluster has begun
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

// Join takes a server in, or follows it to another address. Only the leader can. A new one has no vote until Repair finds
// that it has the log: one that can't be reached would otherwise count for the majority, and a cluster of one that takes
// it in would decide nothing any more, not even that it goes (hashicorp/raft, configuration.go: nextConfiguration).
func (n *Node) Join(ctx context.Context, s Server) error {
	if slices.Contains(n.Servers(), s) {
		return nil
	}
	return n.do(ctx, func() error {
		return n.raft.AddNonvoter(hraft.ServerID(s.ID), hraft.ServerAddress(s.Addr), 0, rpcTime).Error()
	})
}

// promote gives a server a vote.
func (n *Node) promote(ctx context.Context, s Server) error {
	return n.do(ctx, func() error {
		return n.raft.AddVoter(hraft.ServerID(s.ID), hraft.ServerAddress(s.Addr), 0, rpcTime).Error()
	})
}

// Remove takes a server out. Only the leader can, also itself: it then ends to lead.
func (n *Node) Remove(ctx context.Context, id string) error {
	if !slices.ContainsFunc(n.Servers(), func(s Server) bool { return s.ID == id }) {
		return nil
	}
	return n.do(ctx, func() error { return n.raft.RemoveServer(hraft.ServerID(id), 0, rpcTime).Error() })
}

// Repair makes the next change that brings the configuration to what gossip sees, if there is
// one. The leader calls it from time to time; it returns nil where there is nothing to do.
func (n *Node) Repair(ctx context.Context, seen []Seen) error {
	have := n.members()
	n.sayWhoLearns(have, seen)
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

// learnsLong is after what time without the log it is said what may be in a new server's way.
const learnsLong = 10 * time.Second

// sayWhoLearns says once of each server that is here and does not get the log what may be the reason.
func (n *Node) sayWhoLearns(have []member, seen []Seen) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.mu.learning
	n.mu.learning = map[string]time.Time{}
	for _, m := range have {
		if m.Knows || !slices.ContainsFunc(seen, func(s Seen) bool { return s.ID == m.ID && s.State == Alive }) {
			continue
		}
		since, known := was[m.ID]
		switch {
		case !known:
			since = time.Now()
		case !since.IsZero() && time.Since(since) >= n.o.testing.learnsLong:
			since = time.Time{}
			n.o.Logger.Warn("raft: a new server is not receiving the log, and cannot vote until it does: its Raft port, which is the listen.rpc port plus one, must be reachable from all servers",
				"server", m.ID, "address", m.Addr)
		}
		n.mu.learning[m.ID] = since
	}
}

type changeKind string

const (
	noChange      changeKind = "nothing"
	addServer     changeKind = "add"
	promoteServer changeKind = "promote"
	removeServer  changeKind = "remove"
)

// change is one step from a configuration to the next.
type change struct {
	Kind   changeKind
	Server Server
	Why    string
}

// nextChange decides on one step. A server that only failed stays, since it may be back with its log, unless another
// with its name is here to take its place. One that has left stays, too, while there are no more than the cluster was
// made of: a host that is started again says goodbye, and without it one less may fail. One that has no vote yet goes
// when it has left: nobody waits for it.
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
		if !m.Learns && byID[m.ID].State == Alive {
			alive++
		}
	}
	seen = slices.SortedFunc(slices.Values(seen), func(x, y Seen) int { return cmp.Compare(x.ID, y.ID) })
	// others are enough to decide without a server that is not here.
	others := func(m member) bool { return m.Learns || majority(alive, votes-1) }

	for _, m := range have {
		is := byID[m.ID]
		switch {
		case is.State == Left && (m.Learns || votes > size) && others(m):
			return change{removeServer, m.Server, "it has left"}
		case is.State == Failed && is.Name != "" && others(m) &&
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
		case at < 0 && majority(alive, votes):
			return change{addServer, Server{s.ID, s.Addr}, "it is new"}
		case at >= 0 && have[at].Addr != s.Addr:
			return change{addServer, Server{s.ID, s.Addr}, "it has moved from " + have[at].Addr}
		case at >= 0 && have[at].Learns && have[at].Knows && majority(alive+1, votes+1):
			return change{promoteServer, have[at].Server, "it has caught up"}
		}
	}
	for _, m := range have {
		if _, known := byID[m.ID]; !known && (m.Learns || votes > size) && others(m) {
			return change{removeServer, m.Server, "it is no longer a gossip member"} // it left long ago
		}
	}
	return change{Kind: noChange}
}

// majority reports whether n of all servers can decide.
func majority(n, all int) bool { return all > 0 && n > all/2 }
