package agent

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/web"
)

// A connection to a relay port begins with a line that has the client's address and, except in release 0.3.0,
// relayVia and the id of the relaying agent. The server answers with an empty line and the PostgreSQL protocol follows,
// or with the reason why it cannot serve the client. Relays grant nothing: the child authenticates each client. Between
// servers, the line may name a [relayService] instead of a client.
const (
	relayVia     = " via "
	relayTimeout = 2 * time.Second
	maxRelayLine = 4 << 10
)

// errNoSQLLeader is the answer of an agent that is not the leader. The relay protocol has no codes, so its text is part of the
// protocol and must not change.
var errNoSQLLeader = errors.New("the cluster has no leader with listen.postgres")

// relay is a connection to the SQL server of another agent.
type relay struct {
	net.Conn
	owner *sqlServer
	to    string // the agent's id
	// toLeader indicates that the connection is of no use once another server leads.
	toLeader bool
	input    *bufio.Reader
}

func (r *relay) Read(p []byte) (int, error) { return r.input.Read(p) }

// Close may be called more than once.
func (r *relay) Close() error {
	r.owner.relays.Lock()
	delete(r.owner.relays.all, r)
	r.owner.relays.Unlock()
	return r.Conn.Close()
}

// CloseWrite tells the server that the client has left.
func (r *relay) CloseWrite() error {
	if half, ok := r.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Dial implements web.Database.
func (s *sqlServer) Dial(ctx context.Context, from string) (net.Conn, error) {
	conn, err := s.dial(ctx, from)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "%v", err)
	}
	return conn, nil
}

// dial connects a client to the primary.
func (s *sqlServer) dial(ctx context.Context, from string) (conn net.Conn, err error) {
	err = s.awaitSQLServer(ctx, func() (err error) {
		conn, err = s.dialOnce(ctx, from)
		return err
	})
	return conn, err
}

func (s *sqlServer) dialOnce(ctx context.Context, from string) (net.Conn, error) {
	conn, err := s.dialChild(from)
	if err == nil {
		return conn, nil
	}
	for _, m := range s.possibleLeaders() {
		conn, dialErr := s.dialRelay(ctx, m, from, true)
		if dialErr == nil {
			return conn, nil
		} else if !errors.Is(dialErr, errNoSQLLeader) {
			err = dialErr
		}
	}
	return nil, err
}

func (s *sqlServer) dialChild(from string) (net.Conn, error) {
	child, err := s.primary()
	if err != nil {
		return nil, err
	}
	return child.Dial(from)
}

// primary returns this agent's child if that is the primary.
func (s *sqlServer) primary() (*sqlserver.Process, error) {
	if child := s.child.Load(); child != nil {
		return child, nil
	} else if !s.agent.Leads() {
		return nil, errNoSQLLeader
	}
	return nil, s.unavailable()
}

// possibleLeaders returns the other agents that may run the primary, the likeliest first. Only a server knows which of them leads.
func (s *sqlServer) possibleLeaders() []gossip.Member {
	a, leader := s.agent, ""
	if a.raft != nil {
		leader, _ = a.raft.Leader()
	}
	possible := slices.DeleteFunc(a.members(), func(m gossip.Member) bool {
		if a.raft != nil && string(m.Node.ID) != leader || a.raft == nil && m.Status != gossip.Alive {
			return true
		}
		return m.Database.Relay == "" || m.Node.ID == a.node.ID
	})
	latest := s.reign.Load().leader
	if i := slices.IndexFunc(possible, func(m gossip.Member) bool { return string(m.Node.ID) == latest }); i > 0 {
		possible[0], possible[i] = possible[i], possible[0]
	}
	return possible
}

func (s *sqlServer) dialRelay(ctx context.Context, to gossip.Member, from string, toLeader bool) (net.Conn, error) {
	a := s.agent
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	if r := s.reign.Load(); toLeader && r.leader == string(to.Node.ID) { // A frozen leader does not answer.
		defer context.AfterFunc(r.ctx, cancel)()
	}
	conn, err := a.o.Host.dial(ctx, to.Database.Relay)
	if err != nil {
		return nil, fmt.Errorf("%s cannot reach %s: %w", a.node.Name, to.Node.Name, err)
	}
	if a.id != nil {
		conn = tls.Client(conn, a.clientTLS(certs.Server))
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	input := bufio.NewReaderSize(conn, 2*maxRelayLine)
	var reason []byte
	if _, err = fmt.Fprintln(conn, from+relayVia+string(a.node.ID)); err == nil {
		reason, err = input.ReadSlice('\n')
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		err = fmt.Errorf("%s cannot reach %s: %w", a.node.Name, to.Node.Name, err)
	} else if string(reason) == errNoSQLLeader.Error()+"\n" {
		err = errNoSQLLeader
	} else if len(reason) > 1 {
		err = errors.New(strings.TrimSpace(string(reason)))
	}
	if err != nil {
		_ = conn.Close() // The error above says more.
		return nil, err
	}
	r := &relay{conn, s, string(to.Node.ID), toLeader, input}
	s.relays.Lock()
	defer s.relays.Unlock()
	s.relays.all[r] = struct{}{}
	return r, nil
}

// serveRelay connects another agent's client to the child, or provides a service.
func (s *sqlServer) serveRelay(ctx context.Context, conn net.Conn) {
	if conn.SetDeadline(time.Now().Add(relayTimeout)) != nil {
		return
	}
	peer := peek(conn)
	line, err := peer.input.ReadSlice('\n')
	if err != nil {
		return
	}
	from, via, _ := strings.Cut(strings.TrimSpace(string(line)), relayVia)
	child, answer, err := s.openRelayed(ctx, conn, from)
	if err != nil {
		_, _ = fmt.Fprintln(conn, strings.ReplaceAll(api.Shorten(err.Error(), maxRelayLine), "\n", "; ")) // The peer tries again anyway.
		return
	} else if child == nil {
		if _, err := fmt.Fprintln(conn); err == nil {
			_ = json.NewEncoder(conn).Encode(answer) // The peer notices a failure.
		}
		return
	}
	defer child.Close()
	session := &relayedSession{via: via, peer: conn, child: child}
	s.relayed.Store(session, nil)
	defer s.relayed.Delete(session)
	if _, err := fmt.Fprintln(conn); err == nil && conn.SetDeadline(time.Time{}) == nil {
		web.Relay(ctx, peer, peer, child)
	}
}

// relayedSession is the session of a client that another agent has connected to the child.
type relayedSession struct {
	via         string // the agent's id
	peer, child net.Conn
}

// endLostSessions ends the sessions that a lost agent has relayed, which would otherwise keep their locks until TCP gives up.
// The agent's lease must have expired too, because gossip may suspect an agent that is only slow.
func (s *sqlServer) endLostSessions() {
	for key := range s.relayed.Range {
		session := key.(*relayedSession)
		m, known := s.agent.member(session.via)
		lost := known && m.Status != gossip.Alive // An agent that has not registered yet has no lease.
		if n := s.agent.raft.Registry().View().Node(api.NodeID(session.via)); n != nil {
			lost = n.Gone() && (lost || !known)
		}
		if lost {
			_ = errors.Join(session.child.Close(), session.peer.SetDeadline(time.Now())) // The session may have ended meanwhile.
		}
	}
}

// dropStaleRelays closes the connections to a former leader, which never ends them if it is frozen or cut off.
func (s *sqlServer) dropStaleRelays() {
	if r := s.agent.raft; r != nil {
		if leader, _ := r.Leader(); leader == "" {
			return // The leader may only be late.
		}
	}
	current := s.possibleLeaders()
	s.dropRelays(func(to string) bool {
		return !slices.ContainsFunc(current, func(m gossip.Member) bool { return string(m.Node.ID) == to })
	})
}

// dropRelays closes the connections to the former leaders among the agents, which it names by their ids.
func (s *sqlServer) dropRelays(isFormer func(to string) bool) {
	var stale []*relay
	s.relays.Lock()
	for r := range s.relays.all {
		if r.toLeader && isFormer(r.to) {
			stale = append(stale, r)
		}
	}
	s.relays.Unlock()
	for _, r := range stale {
		_ = r.SetDeadline(time.Now()) // Its user closes it, which may block.
	}
}
