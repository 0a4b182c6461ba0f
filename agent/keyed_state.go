package agent

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/web"
)

// keyedStates serves queryable state. Each server finds a job's executors in the registry, queries them directly, and
// caches the connections.
type keyedStates struct {
	a  *Agent
	mu struct {
		sync.Mutex
		jobs   map[string]*queryable.Job
		peers  map[string]*statePeer
		closed bool
	}
}

// statePeer is a connection to an executor, which concurrent callers dial only once.
type statePeer struct {
	dialled chan struct{} // closed when the dial has succeeded or failed
	*queryable.Peer
	err error
}

// KeyedState returns the client for a job's queryable state.
func (b *backend) KeyedState(name string) (web.KeyedState, error) {
	k := &b.a.states
	switch j := b.view().Job(name); {
	case j == nil:
		k.forget(name)
		return nil, web.NoJob(name)
	case j.Status.Ended():
		k.forget(name)
		return nil, api.Errorf(api.CodeConflict, "job %q has ended: it is %s", name, j.Status).WithHint("weir state get --state DIR reads its last checkpoint")
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	j := k.mu.jobs[name]
	if j == nil {
		if k.mu.jobs == nil {
			k.mu.jobs = map[string]*queryable.Job{}
			k.mu.peers = map[string]*statePeer{}
		}
		j = queryable.NewJob(name, &stateExecutors{k, name}).WithLayouts(session.StateLayout)
		k.mu.jobs[name] = j
	}
	return j, nil
}

func (k *keyedStates) forget(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.mu.jobs, name)
}

// stateExecutors provides the executors of one job.
type stateExecutors struct {
	k    *keyedStates
	name string
}

// List returns the addresses of the running executors.
func (e *stateExecutors) List() ([]string, error) {
	all, err := liveExecutors((&backend{e.k.a}).view(), e.name)
	if err != nil {
		return nil, err
	}
	var at []string
	for _, x := range all {
		if x.Status.Data != "" {
			at = append(at, x.Status.Data)
		}
	}
	return at, nil
}

// stateDialTimeout bounds the dial and the handshake with an executor.
const stateDialTimeout = 2 * time.Second

// At returns the connection to an executor. The first caller dials it.
func (e *stateExecutors) At(ctx context.Context, addr string) (queryable.Executor, error) {
	k := e.k
	k.mu.Lock()
	p := k.mu.peers[addr]
	if p != nil && p.broken() {
		p = nil
	}
	if p == nil {
		if k.mu.closed {
			k.mu.Unlock()
			return nil, net.ErrClosed
		}
		maps.DeleteFunc(k.mu.peers, func(_ string, p *statePeer) bool { return p.broken() })
		p = &statePeer{dialled: make(chan struct{})}
		k.mu.peers[addr] = p
		k.a.wg.Go(func() {
			defer close(p.dialled)
			p.Peer, p.err = k.dial(addr)
		})
	}
	k.mu.Unlock()
	select {
	case <-p.dialled:
		if p.err != nil {
			return nil, p.err
		}
		return p.Peer, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Ready returns the connection to an executor if it is already established, and nil otherwise.
func (e *stateExecutors) Ready(addr string) queryable.Beginner {
	e.k.mu.Lock()
	defer e.k.mu.Unlock()
	p := e.k.mu.peers[addr]
	if p == nil || p.broken() {
		return nil
	}
	select {
	case <-p.dialled:
		return p.Peer
	default:
		return nil
	}
}

// broken reports whether the dial has failed or the connection has ended.
func (p *statePeer) broken() bool {
	select {
	case <-p.dialled:
	default:
		return false
	}
	if p.err != nil {
		return true
	}
	select {
	case <-p.Ended():
		return true
	default:
		return false
	}
}

func (k *keyedStates) dial(addr string) (*queryable.Peer, error) {
	ctx, stop := context.WithTimeout(context.Background(), stateDialTimeout)
	defer stop()
	c, err := k.a.dialer(certs.Executor)(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("an executor at %s: %w", addr, err)
	}
	p, err := queryable.NewPeer(c)
	if err != nil {
		return nil, fmt.Errorf("an executor at %s: %w", addr, err)
	}
	return p, nil
}

// close closes all connections.
func (k *keyedStates) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.closed = true
	for _, p := range k.mu.peers {
		<-p.dialled
		if p.err == nil {
			_ = p.Close() // no more queries are served
		}
	}
}
