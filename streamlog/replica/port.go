package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

// networkPort is the port of a [Store]. Each request has a goroutine, which ends with its reply, its timeout or the epoch.
type networkPort struct {
	store *Store
	// appends has the latest append to each node.
	appends map[string]*pendingAppend
	arrived chan struct{}
	mu      struct {
		sync.Mutex
		replies []reply
	}
}

type pendingAppend struct {
	fragment uint64
	done     chan struct{}
	err      error
}

func (s *Store) newPort() *networkPort {
	return &networkPort{store: s, appends: map[string]*pendingAppend{}, arrived: make(chan struct{}, 1)}
}

func (p *networkPort) send(r *request) {
	if r.Op != opAppend {
		go func() { p.deliver(p.call(r)) }()
		return
	}
	previous := p.appends[r.Node]
	this := &pendingAppend{fragment: r.Fragment, done: make(chan struct{})}
	p.appends[r.Node] = this
	go func() {
		defer close(this.done)
		out := reply{request: r}
		if previous != nil && previous.fragment == r.Fragment {
			<-previous.done
			out.err = previous.err
		}
		if out.err == nil {
			out = p.call(r)
		}
		this.err = out.err
		p.deliver(out)
	}()
}

func (p *networkPort) deliver(r reply) {
	p.mu.Lock()
	p.mu.replies = append(p.mu.replies, r)
	p.mu.Unlock()
	select {
	case p.arrived <- struct{}{}:
	default:
	}
}

func (p *networkPort) take() (r reply, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.replies) == 0 {
		return r, false
	}
	r = p.mu.replies[0]
	p.mu.replies = slices.Delete(p.mu.replies, 0, 1)
	return r, true
}

func (p *networkPort) receive(wait time.Duration) (reply, bool) {
	if r, ok := p.take(); ok || wait == 0 {
		return r, ok
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-p.arrived:
			if r, ok := p.take(); ok {
				return r, true
			}
		case <-timer.C:
			return p.take()
		}
	}
}

func (p *networkPort) call(r *request) reply {
	s, out := p.store, reply{request: r}
	var node Node
	s.leader.locked(func() { node = s.leader.nodeLocked(r.Node).Node })
	switch {
	case s.ctx.Err() != nil:
	case r.Node == s.leader.o.Self:
		out = p.callLocal(r)
	case node.Down:
		out.err = errDown
	default:
		out = s.transport.call(node.Address, r)
	}
	if s.ctx.Err() != nil {
		out.err = journal.ErrFenced
	}
	return out
}

// callLocal does not let a hung disk block the repairs, or the end of the epoch. A read fills the caller's memory, so
// it cannot be abandoned, and an append has its own goroutine anyway.
func (p *networkPort) callLocal(r *request) reply {
	s := p.store
	if r.Op == opRead || r.Op == opAppend {
		return s.leader.o.Disk.handle(r)
	}
	ctx, cancel := context.WithTimeout(s.ctx, r.timeout())
	defer cancel()
	done := make(chan reply, 1)
	r.into = nil
	for slots := s.leader.o.Disk.slots; ; {
		select {
		case slots <- struct{}{}:
			slots = nil
			go func() {
				done <- s.leader.o.Disk.handle(r)
				<-s.leader.o.Disk.slots
			}()
		case out := <-done:
			return out
		case <-ctx.Done():
			return reply{request: r, err: errSilent}
		}
	}
}

func (p *networkPort) commit(c Change) error {
	if err := p.store.ctx.Err(); err != nil {
		return err
	}
	return p.store.leader.o.Catalog.Commit(p.store.ctx, c)
}
