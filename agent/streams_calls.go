package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/replica"
)

// leaderCall is a request of a broker to the Raft leader, in JSON. No request can change anything but shards.
type leaderCall[Q, A any] struct {
	path    string
	timeout time.Duration
	handle  func(*brokerController, context.Context, Q) (A, error)
}

var (
	reportCall  = leaderCall[brokerReport, *ownerTable]{"/leader/report", 5 * reportEvery, (*brokerController).report}
	claimCall   = leaderCall[registry.ClaimShard, replica.Contents]{"/leader/claim", time.Minute, (*brokerController).claim}
	changeCall  = leaderCall[registry.ChangeShard, registry.Result]{"/leader/change", 5 * time.Second, (*brokerController).change}
	confirmCall = leaderCall[int, uint64]{"/leader/confirm", 5 * time.Second, (*brokerController).confirm}
)

const (
	maxLeaderRequest = 16 << 20
	// maxLeaderReply exceeds a full catalog.
	maxLeaderReply = 2 * registry.MaxFragments * registry.MaxFragment
)

var errNoController = errors.New("the leader is unknown, has changed, or runs an earlier release")

// leaderRoute leads to the server that this agent takes for the leader. Its context ends when that changes.
type leaderRoute struct {
	ctx     context.Context
	address string
}

func (c leaderCall[Q, A]) register(routes *http.ServeMux, s *streams) {
	routes.HandleFunc("POST "+c.path, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLeaderRequest)).Decode(&q); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer, err := c.handleHere(r.Context(), s, q)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(answer) // The caller notices a truncated answer.
	})
}

func (c leaderCall[Q, A]) handleHere(ctx context.Context, s *streams, q Q) (answer A, err error) {
	controller := s.controller.Load()
	if controller == nil {
		return answer, errNoController
	}
	return c.handle(controller, ctx, q)
}

// call makes one attempt. After an error, the outcome is unknown.
func (c leaderCall[Q, A]) call(ctx context.Context, s *streams, q Q) (answer A, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	route := s.leader.Load()
	if route == nil || route.address == "" || s.controller.Load() != nil {
		return c.handleHere(ctx, s, q)
	}
	defer context.AfterFunc(route.ctx, cancel)()
	body, err := json.Marshal(q)
	if err != nil {
		return answer, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+route.address+c.path, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	response, err := s.toLeader.RoundTrip(request)
	if err != nil {
		return answer, fmt.Errorf("reaching the leader at its streams.replica_port: %w", err)
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxLeaderReply))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%.1000s", bytes.TrimSpace(body))
	}
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// leaderMember returns the zero value if the leader is unknown.
func (a *Agent) leaderMember() gossip.Member {
	leader := a.storage.leader()
	for _, m := range a.members() {
		if string(m.Node.ID) == leader || m.Node.RPC == leader && m.Status == gossip.Alive {
			return m
		}
	}
	return gossip.Member{}
}

// followLeader keeps the route to the leader current until ctx ends.
func (s *streams) followLeader(ctx context.Context) {
	a := s.agent
	for ctx.Err() == nil {
		leader := a.storage.leader()
		member := a.leaderMember()
		if id := member.Node.ID; id != "" && id != a.node.ID {
			s.followed.Store(&id)
		}
		address := peerAddress(member)
		term, end := context.WithCancel(ctx)
		s.leader.Store(&leaderRoute{term, address})
		s.reportSoon()
		for checked := time.Now(); retry.Sleep(ctx, leaderPoll) == nil && a.storage.leader() == leader; {
			if time.Since(checked) < reconcileEvery {
				continue
			}
			checked = time.Now()
			if peerAddress(a.leaderMember()) != address {
				break
			}
		}
		end()
	}
}
