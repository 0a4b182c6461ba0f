package agent

import (
	"context"
	"crypto/tls"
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

// keyedStates asks the executors of running jobs for their keyed state, straight: each server knows from the registry
// where they are, and keeps a connection to those that it has asked.
type keyedStates struct {
	a  *Agent
	mu struct {
		sync.Mutex
		jobs   map[string]*queryable.Job
		peers  map[string]*statePeer
		closed bool
	}
}

// statePeer is a connection that is made once.
type statePeer struct {
	made chan struct{} // closed when it is, or could not be
	*queryable.Peer
	err error
}

// KeyedState is what answers for a job.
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

// stateExecutors are those of one job.
type stateExecutors struct {
	k    *keyedStates
	name string
}

// List is the addresses of those that run.
func (e *stateExecutors) List() ([]string, error) {
	all, err := live((&backend{e.k.a}).view(), e.name)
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

// reachWithin is how long it may take to reach an executor.
const reachWithin = 2 * time.Second

// At is the connection to an executor, made by the first who wants it.
func (e *stateExecutors) At(ctx context.Context, addr string) (queryable.Executor, error) {
	k := e.k
	k.mu.Lock()
	p := k.mu.peers[addr]
	if p != nil && p.gone() {
		p = nil
	}
	if p == nil {
		if k.mu.closed {
			k.mu.Unlock()
			return nil, net.ErrClosed
		}
		maps.DeleteFunc(k.mu.peers, func(_ string, p *statePeer) bool { return p.gone() })
		p = &statePeer{made: make(chan struct{})}
		k.mu.peers[addr] = p
		k.a.side.Go(func() {
			defer close(p.made)
			p.Peer, p.err = k.dial(addr)
		})
	}
	k.mu.Unlock()
	select {
	case <-p.made:
		if p.err != nil {
			return nil, p.err
		}
		return p.Peer, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Ready is the connection to an executor if it is made.
func (e *stateExecutors) Ready(addr string) queryable.Beginner {
	e.k.mu.Lock()
	defer e.k.mu.Unlock()
	p := e.k.mu.peers[addr]
	if p == nil || p.gone() {
		return nil
	}
	select {
	case <-p.made:
		return p.Peer
	default:
		return nil
	}
}

// gone reports that a connection was made and is of no use any more.
func (p *statePeer) gone() bool {
	select {
	case <-p.made:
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
	ctx, stop := context.WithTimeout(context.Background(), reachWithin)
	defer stop()
	dial := k.a.o.Host.Dial
	if dial == nil {
		dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		}
	}
	c, err := dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("an executor at %s: %w", addr, err)
	}
	if config := k.a.clientTLS(certs.Executor); config != nil {
		t := tls.Client(c, config)
		if err := t.HandshakeContext(ctx); err != nil {
			_ = c.Close() // the other error is the reason
			return nil, fmt.Errorf("an executor at %s: %w", addr, err)
		}
		c = t
	}
	p, err := queryable.NewPeer(c)
	if err != nil {
		return nil, fmt.Errorf("an executor at %s: %w", addr, err)
	}
	return p, nil
}

// close ends all connections.
func (k *keyedStates) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.closed = true
	for _, p := range k.mu.peers {
		<-p.made
		if p.err == nil {
			_ = p.Close() // nobody asks any more
		}
	}
}
