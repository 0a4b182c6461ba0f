package raft

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
)

// rpcTimeout bounds an RPC to another server. For snapshots the library scales it with their size.
const rpcTimeout = 2 * time.Second

// Node is one Raft server. It adds three guarantees to hashicorp/raft. Calls honour contexts, and their errors say
// whether the command may have been committed, so that callers know when a retry is safe. Options.Lead starts only
// after a barrier, so a leader never decides on stale state. Disk errors stall the server instead of crashing the
// process, which also supervises executors.
type Node struct {
	o       Options
	raft    *hraft.Raft
	stream  *streamLayer
	network *transport
	storage *storage
	catchUp catchUp

	// inFlight is a semaphore that bounds concurrent library calls.
	inFlight chan struct{}
	// verifying admits one round of Confirm at a time, and bootstrapped wakes watchContact.
	verifying, bootstrapped chan struct{}
	// closing is closed when Close starts, and ended when the library has shut down.
	closing, ended chan struct{}
	wg             sync.WaitGroup

	mu struct {
		sync.Mutex
		leading   uint64          // the term in which Lead is running, or 0
		termEnded <-chan struct{} // closed when that term ends, before Lead returns
		// laggingSince holds the time at which each non-voter was first seen lagging, or the zero time after the
		// warning.
		laggingSince map[string]time.Time
	}
	closeOnce sync.Once
	closeErr  error
}

// Open starts a server from the state in its directory. The listener is closed by Close, or if Open fails.
func Open(o Options) (_ *Node, err error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		if o.Listener != nil {
			_ = o.Listener.Close()
		}
		return nil, err
	}
	n := &Node{o: o, inFlight: make(chan struct{}, 256), closing: make(chan struct{}), ended: make(chan struct{})}
	if n.storage, err = openStorage(&n.o); err != nil {
		return nil, errors.Join(err, o.Listener.Close())
	}
	stored, err := n.storage.scan()
	if err == nil && stored.Lost != 0 {
		err = fmt.Errorf("raft: start server %s: %w; if the other servers have a quorum, remove this agent's data directory, and it joins them as a new server; "+
			"if it was the only server, weir agent recover restores the log up to that entry", o.ID, stored.Err)
	}
	var lost bool
	if err == nil {
		lost, err = n.storage.hasLostLog(&n.o)
	}
	if err != nil {
		return nil, errors.Join(err, n.storage.close(), o.Listener.Close())
	}
	n.bootstrapped = make(chan struct{}, 1)
	n.verifying = make(chan struct{}, 1)
	n.stream = newStreamLayer(&n.o)
	n.network = &transport{incoming: make(chan hraft.RPC), NetworkTransport: hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
		Stream: n.stream, MaxPool: 3, Timeout: rpcTimeout, Logger: newLogger(o.Logger), ServerAddressProvider: n.provider(),
		// Disable pipelining. With two requests in flight, the library can block for ever after a follower rejects
		// entries: that follower then gets only heartbeats, and the leader cannot be closed.
		MaxRPCsInFlight: 1,
	})}
	n.network.preVotePause = n.o.Heartbeat / 3
	n.network.closing = n.closing
	if lost {
		n.network.abstains.Store(true)
		o.Logger.Warn("raft: the log of this server has been deleted", "dir", o.Dir, "error", n.lostLogError())
	}
	n.raft, err = hraft.NewRaft(n.o.config(), fsm{o.Registry}, n.storage.logs, n.storage.stable, n.storage.snapshots, n.network)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("raft: start server %s: %w", o.ID, err), n.network.Close(), n.storage.close())
	}
	if n.storage.logStore != nil {
		n.storage.logStore.running.Store(true)
	}
	n.raft.RegisterObserver(hraft.NewObserver(nil, false, n.catchUp.observe))
	n.wg.Go(n.relay)
	n.wg.Go(n.watchContact)
	n.wg.Go(n.watchLeadership)
	return n, nil
}

// provider returns a nil interface if there is no address lookup, because the library tests for nil.
func (n *Node) provider() hraft.ServerAddressProvider {
	if n.o.Address == nil {
		return nil
	}
	return addresses(n.o.Address)
}

type addresses func(id string) (string, bool)

// ServerAddr finds a server's address.
func (a addresses) ServerAddr(id hraft.ServerID) (hraft.ServerAddress, error) {
	if hostPort, ok := a(string(id)); ok {
		return hraft.ServerAddress(hostPort), nil
	}
	return "", fmt.Errorf("raft: the current address of server %s is unknown", id)
}

// Close stops the server without transferring leadership; see Leave. Repeated calls return the same result.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		close(n.closing)
		n.drainCalls()
		// The library waits for its goroutines before it closes connections, but some of them are blocked on peers. The
		// connections are therefore closed between starting the shutdown and waiting for it.
		done := n.raft.Shutdown()
		_ = n.network.Close()
		n.storage.retrier.giveUp()
		n.closeErr = done.Error()
		close(n.ended)
		n.network.CloseStreams()
		n.wg.Wait()
		if err := n.storage.close(); err != nil && n.closeErr == nil {
			n.closeErr = fmt.Errorf("raft: close the storage of server %s: %w", n.o.ID, err)
		}
	})
	return n.closeErr
}

// drainCalls waits for the calls in flight, because the library never answers those that are committed but not applied
// at shutdown. A leader without a quorum answers when its lease expires, so only a hanging disk causes the timeout.
func (n *Node) drainCalls() {
	late := time.NewTimer(max(2*n.o.Heartbeat, 2*time.Second)) // a lower bound, because short heartbeats do not make disks faster
	defer late.Stop()
	for range cap(n.inFlight) {
		select {
		case n.inFlight <- struct{}{}:
		case <-late.C:
			return
		}
	}
}

// Registry returns this server's replica of the state machine.
func (n *Node) Registry() *registry.Registry { return n.o.Registry }

// ID returns this server's ID.
func (n *Node) ID() string { return n.o.ID }

// Addr returns this server's advertised address.
func (n *Node) Addr() string { return n.o.Advertise }

// Leader returns the leader that this server knows of, or empty strings.
func (n *Node) Leader() (id, addr string) {
	a, i := n.raft.LeaderWithID()
	return string(i), string(a)
}

// Leading returns the current term if this server is the leader and has caught up.
func (n *Node) Leading() (term uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.mu.termEnded:
		return 0, false
	default:
		return n.mu.leading, n.mu.leading != 0
	}
}

// watchLeadership runs lead for each term in which this server is the leader, never two at once.
func (n *Node) watchLeadership() {
	stop := func() {}
	for {
		select {
		case leads := <-n.raft.LeaderCh():
			// LeaderCh drops notifications, so a second true may hide a loss of leadership. Treat it as a new term.
			stop()
			stop = func() {}
			if leads {
				ctx, cancel := context.WithCancel(context.Background())
				done := make(chan struct{})
				go func() {
					defer close(done)
					n.lead(ctx)
				}()
				stop = func() {
					cancel()
					<-done
				}
			}
		case <-n.closing:
			stop()
			return
		}
	}
}

// lead applies the entries of earlier terms, and then calls Options.Lead.
func (n *Node) lead(ctx context.Context) {
	for n.Sync(ctx) != nil {
		if retry.Sleep(ctx, n.o.Heartbeat/10) != nil {
			return
		}
	}
	if err := n.o.Registry.Behind(); err != nil {
		n.o.Logger.Error("raft: this server cannot apply a committed entry, and is transferring leadership", "error", err)
		if err := n.do(ctx, func() error { return n.raft.LeadershipTransfer().Error() }); err != nil {
			n.o.Logger.Error("raft: no server can take over leadership: upgrade a server", "error", err)
		}
		return
	}
	term := n.raft.CurrentTerm()
	if ctx.Err() != nil {
		return
	}
	n.setLeading(term, ctx.Done())
	defer n.setLeading(0, nil)
	n.CaughtUp() // sets ever, which outlasts this term
	n.o.Lead(ctx, term)
}

func (n *Node) setLeading(term uint64, termEnded <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.leading = term
	n.mu.termEnded = termEnded
}

// Stats describes a server's Raft state, for status output.
type Stats struct {
	State   string `json:"state"`
	Term    uint64 `json:"term"`
	Last    uint64 `json:"last"`    // the last stored index
	Commit  uint64 `json:"commit"`  // the commit index
	Applied uint64 `json:"applied"` // the last index applied to the registry
	// Contact is the time of a follower's last contact with the leader.
	Contact time.Time `json:"contact,omitzero"`
}

// Stats returns this server's Raft state.
func (n *Node) Stats() Stats {
	return Stats{
		State: n.raft.State().String(), Term: n.raft.CurrentTerm(), Last: n.raft.LastIndex(),
		Commit: n.raft.CommitIndex(), Applied: n.o.Registry.Applied(), Contact: n.raft.LastContact(),
	}
}
