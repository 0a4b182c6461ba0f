package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog/objectstore"
)

// clusterStorage is the agent's part in weir:// storage. As a [weirstore.Handler], it routes requests to the leader.
type clusterStorage struct {
	agent *Agent
	// clients serves this agent's processes and the HTTP API, and peers the other agents. They have separate limits, because
	// the requests of clients wait for those of peers.
	clients, peers *weirstore.Server
	// secret signs the tokens of this agent's processes, none of which outlives it.
	secret []byte
	// gateway returns the address for those processes, at which it listens from the first call on.
	gateway func() (string, error)

	ctx        context.Context
	stop       context.CancelFunc
	goroutines sync.WaitGroup

	mu struct {
		sync.Mutex
		route *storageRoute
	}
}

// storageRoute leads to another server for as long as that is the leader.
type storageRoute struct {
	leader string
	remote weirstore.Remote
}

func (a *Agent) openClusterStorage() error {
	s := &clusterStorage{agent: a, clients: weirstore.NewServer(), peers: weirstore.NewServer(), secret: []byte(rand.Text())}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.gateway = sync.OnceValues(s.openGateway)
	a.storage = s
	a.onClose(s.close)
	if c := &a.o.Config; c.Server.Enabled && c.Listen.Kafka != "" {
		a.listener = s.shareListener(a.listener)
	}
	return nil
}

func (s *clusterStorage) close() error {
	s.stop()
	s.goroutines.Wait()
	s.routeTo("")
	return nil
}

// openStorage is [store.Open] with this agent's access to weir://.
func (a *Agent) openStorage(ctx context.Context, location string) (store.Storage, error) {
	if weirstore.Is(location) {
		return weirstore.Open(a.storage, location)
	}
	return store.Open(ctx, location)
}

// leaderPoll is how often a request that is waiting checks whether its leader has been replaced.
const leaderPoll = 50 * time.Millisecond

var (
	errNoStorageLeader = fmt.Errorf("%w: there is no leader; check that most servers are running", weirstore.ErrUnavailable)
	errLeaderReplaced  = fmt.Errorf("%w: the leader has been replaced", weirstore.ErrUnavailable)
	errNoStreamStorage = errors.New("weir:// requires stream storage; set listen.kafka on the servers, or name a directory or bucket")
)

// Do implements [weirstore.Handler].
func (s *clusterStorage) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	a := s.agent
	if a.raft != nil && (a.streams == nil || a.streams.open.Load() != nil) {
		return ownObjects{a}.Do(ctx, q)
	}
	leader := s.leader()
	switch leader {
	case "":
		return weirstore.Response{}, errNoStorageLeader
	case string(a.node.ID):
		return ownObjects{a}.Do(ctx, q)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A leader that is frozen or cut off never answers.
	watch := time.AfterFunc(leaderPoll, func() {
		for ctx.Err() == nil && s.leader() == leader {
			_ = retry.Sleep(ctx, leaderPoll) // The loop checks ctx.
		}
		cancel(errLeaderReplaced)
	})
	defer watch.Stop()
	return s.routeTo(leader).remote.Do(ctx, q)
}

// leader returns the leader's id on a server, and its RPC address on other agents. It returns "" if none is known.
func (s *clusterStorage) leader() string {
	if s.agent.raft != nil {
		id, _ := s.agent.raft.Leader()
		return id
	}
	if address := s.agent.link.leader.Load(); address != nil {
		return *address
	}
	return ""
}

// routeTo closes the route to any other leader.
func (s *clusterStorage) routeTo(leader string) *storageRoute {
	s.mu.Lock()
	old := s.mu.route
	route := old
	if old == nil || old.leader != leader {
		route = &storageRoute{leader: leader}
		route.remote.Dial = func(ctx context.Context) (net.Conn, error) { return s.dialLeader(ctx, leader) }
		s.mu.route = route
	}
	s.mu.Unlock()
	if old != nil && old != route {
		old.remote.Close()
	}
	return route
}

func (s *clusterStorage) dialLeader(ctx context.Context, leader string) (net.Conn, error) {
	a := s.agent
	address := leader
	if a.raft != nil {
		m, known := a.member(leader)
		if !known {
			return nil, errNoStorageLeader
		}
		address = m.Node.RPC
	}
	ctx, cancel := context.WithTimeout(ctx, prefaceTimeout)
	defer cancel()
	socket, err := a.o.Host.dial(ctx, address)
	if err == nil {
		_, err = io.WriteString(socket, storagePreface)
		if err != nil {
			err = errors.Join(err, socket.Close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: connecting to the leader: %w", weirstore.ErrUnavailable, err)
	}
	if a.id == nil {
		return socket, nil
	}
	return tls.Client(socket, a.clientTLS(certs.Server)), nil
}

// ownObjects executes requests on the log that this server has open.
type ownObjects struct{ agent *Agent }

// Do implements [weirstore.Handler].
func (o ownObjects) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	s := o.agent.streams
	if s == nil {
		return weirstore.Response{}, errNoStreamStorage
	}
	if open := s.open.Load(); open != nil {
		return objectstore.Handler{Log: open.Log}.Do(ctx, q)
	}
	problem := cmp.Or(s.problem.Load(), new("it is recovering them, or is no longer the leader"))
	return weirstore.Response{}, fmt.Errorf("%w: %s does not serve the streams: %s", weirstore.ErrUnavailable, o.agent.node.Name, *problem)
}

// access returns the environment that gives a process of this agent a scope.
func (s *clusterStorage) access(scope weirstore.Scope) []string {
	address, err := s.gateway()
	if err != nil {
		s.agent.log.Error("the processes of this agent cannot use weir://; correct the error, and restart the agent", "err", err)
		return nil
	}
	return []string{weirstore.Env + "=" + scope.Token(s.secret) + "@" + address}
}

// jobEnv returns the environment of a job's executors. A job with another location may still write a savepoint to weir://.
func (s *clusterStorage) jobEnv(job *api.JobSpec) []string {
	hasStreams := s.agent.streams != nil || slices.ContainsFunc(s.agent.members(), func(m gossip.Member) bool { return m.Streams.Kafka != "" })
	if weirstore.Is(job.State) || weirstore.Is(job.From) || hasStreams && job.State != "" {
		return s.access(weirstore.JobScope(job.Name, job.From))
	}
	return nil
}

// storageEnv returns the environment of the SQL server's process.
func (s *sqlServer) storageEnv() []string {
	if s.agent.streams == nil {
		return nil
	}
	prefix, _ := weirstore.Prefix(weirstore.Databases) // The constant is valid.
	return s.agent.storage.access(weirstore.Scope{Who: "the SQL server", Write: []string{prefix}})
}
