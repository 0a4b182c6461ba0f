package agent

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

// relayService is what a server asks of another on the relay port. Its name and a proof of the key take the place of a client's address.
type relayService string

const (
	servicePrefix = "@"

	// servicePrimary and serviceChild connect two children. The first requires the leader's.
	servicePrimary relayService = "@primary"
	serviceChild   relayService = "@child"
	// serviceStreams connects to the leader's listener of [sqlServer.serveStreams].
	serviceStreams relayService = "@streams"
	// These answer with one JSON value.
	serviceStreamList relayService = "@stream-list"
	serviceStatus     relayService = "@status"
)

const maxServiceAnswer = 16 << 20

func (v relayService) needsLeader() bool { return v != serviceChild && v != serviceStatus }

// proof shows that a server has the databases' key. Without TLS, nothing else keeps the host's other users from reading all data.
func (s *sqlServer) proof() string { return fmt.Sprintf("%x", s.derive("standby")) }

// derive returns a secret that all servers share.
func (s *sqlServer) derive(purpose string) [sha256.Size]byte {
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte("weir " + purpose))
	return [sha256.Size]byte(mac.Sum(nil))
}

// checkPeer returns an error unless a connection comes from a server of these databases.
func (s *sqlServer) checkPeer(conn net.Conn, proof string) error {
	if secured, ok := conn.(*tls.Conn); ok {
		if role, _, err := certs.PeerOf(new(secured.ConnectionState())); err != nil || role != certs.Server {
			return errors.New("only a server can follow the databases")
		}
	}
	if !hmac.Equal([]byte(proof), []byte(s.proof())) {
		return errors.New("the servers have different keys in database.secret_key_file")
	}
	return nil
}

// otherServers returns those with listen.postgres, including the ones that are down.
func (s *sqlServer) otherServers() []gossip.Member {
	return slices.DeleteFunc(s.agent.members(), func(m gossip.Member) bool { return m.Database.Relay == "" || m.Node.ID == s.agent.node.ID })
}

func (s *sqlServer) dialService(ctx context.Context, to gossip.Member, v relayService) (net.Conn, error) {
	if !to.Database.Standbys {
		return nil, fmt.Errorf("%s has no standby; upgrade it, and set its listen.postgres", to.Node.Name)
	}
	return s.dialRelay(ctx, to, string(v)+" "+s.proof(), v.needsLeader())
}

// dialLeader connects to a service of the leader, which may be this server.
func (s *sqlServer) dialLeader(ctx context.Context, v relayService) (net.Conn, error) {
	if leaders := s.possibleLeaders(); len(leaders) > 0 {
		return s.dialService(ctx, leaders[0], v)
	}
	conn, _, err := s.openService(ctx, v)
	return conn, err
}

// fetch decodes the answer of a service.
func (s *sqlServer) fetch(ctx context.Context, from gossip.Member, v relayService, answer any) error {
	conn, err := s.dialService(ctx, from, v)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return json.NewDecoder(io.LimitReader(conn, maxServiceAnswer)).Decode(answer)
}

// openRelayed returns the connection or the answer that the first line of a relay asks for.
func (s *sqlServer) openRelayed(ctx context.Context, peer net.Conn, from string) (_ net.Conn, answer any, _ error) {
	if !strings.HasPrefix(from, servicePrefix) {
		s.awaitPromotion(ctx)
		conn, err := s.dialChild(from)
		return conn, nil, err
	}
	name, proof, _ := strings.Cut(from, " ")
	if err := s.checkPeer(peer, proof); err != nil {
		return nil, nil, err
	}
	return s.openService(ctx, relayService(name))
}

func (s *sqlServer) openService(ctx context.Context, v relayService) (conn net.Conn, answer any, err error) {
	var p *sqlserver.Process
	switch v {
	case servicePrimary:
		s.awaitPromotion(ctx)
		if p, err = s.primary(); err == nil {
			conn, err = p.DialPeer()
		}
	case serviceChild:
		if p = s.process.Load(); p == nil {
			return nil, nil, s.unavailable()
		}
		conn, err = p.DialPeer()
	case serviceStreams:
		conn, err = s.dialOwnStreams(ctx)
	case serviceStreamList:
		answer, err = s.ownStreams()
	case serviceStatus:
		answer = s.ownStandby(ctx)
	default:
		err = fmt.Errorf("%s does not know the service %.40q; upgrade it", s.agent.node.Name, v)
	}
	return conn, answer, err
}

// awaitPromotion waits a moment for the child of a new leader, so that the caller is served without the pause before its next attempt.
func (s *sqlServer) awaitPromotion(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout/2)
	defer cancel()
	_ = s.changes.await(ctx, func() bool {
		leader, _ := s.agent.raft.Leader()
		return s.child.Load() != nil || leader != string(s.agent.node.ID)
	})
}

func (s childRequests) Peers() (ids []string) {
	for _, m := range s.otherServers() {
		if m.Status == gossip.Alive && m.Database.Standbys {
			ids = append(ids, string(m.Node.ID))
		}
	}
	return ids
}

func (s childRequests) DialPeer(ctx context.Context, id string) (conn net.Conn, err error) {
	if id == sqlserver.Primary {
		err = s.awaitSQLServer(ctx, func() (err error) {
			conn, err = s.dialLeader(ctx, servicePrimary)
			return err
		})
		return conn, err
	}
	m, ok := s.agent.member(id)
	if !ok {
		return nil, errors.New("the server has left the cluster")
	}
	return s.dialService(ctx, m, serviceChild)
}

func (s childRequests) CannotWrite() { s.agent.disk.reportFailure() }

func (s childRequests) ClusterStreams(ctx context.Context) (all []database.ClusterStream, err error) {
	err = s.awaitSQLServer(ctx, func() (err error) {
		if leaders := s.possibleLeaders(); len(leaders) > 0 {
			return s.fetch(ctx, leaders[0], serviceStreamList, &all)
		}
		all, err = s.ownStreams()
		return err
	})
	return all, errors.Unwrap(err)
}

func (s childRequests) Streams(ctx context.Context) (names []string, _ error) {
	all, err := s.ClusterStreams(ctx)
	for _, st := range all {
		if st.SchemaRevision != "" {
			names = append(names, st.Name)
		}
	}
	return names, err
}
