package raft

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	hraft "github.com/hashicorp/raft"

	"github.com/weirflow/weir/cluster/registry"
)

// Errors of Node's methods. Test for them with errors.Is, and for NotLeader with errors.As.
var (
	// ErrClosed: the server is closed.
	ErrClosed = errors.New("raft: the server is closed")
	// ErrUncertain: the command may or may not be committed, now or later. Read the state, or retry an idempotent
	// command.
	ErrUncertain = errors.New("raft: it is unknown whether the change was committed")
	// ErrBusy: the command was not submitted. Retry it.
	ErrBusy = errors.New("raft: the server is busy")
)

// NotLeader is returned by a server that is not the leader. The command was not submitted.
type NotLeader struct {
	// ID and Addr identify the leader. They are empty if there is none.
	ID, Addr string
}

func (e *NotLeader) Error() string {
	if e.ID == "" {
		return "raft: there is currently no leader: try again"
	}
	return fmt.Sprintf("raft: this server is not the leader: contact server %s at %s", e.ID, e.Addr)
}

// Apply commits and applies a command. An error of package registry means that the state machine rejected the command.
// For other errors, see those of this package.
func (n *Node) Apply(ctx context.Context, c registry.Command, by string) (registry.Result, error) {
	data, err := registry.Encode(c, n.o.Now().UnixMicro(), by)
	if err != nil {
		return registry.Result{}, err
	}
	return n.ApplyEntry(ctx, data)
}

// ApplyEntry is Apply for a command that another server has encoded.
func (n *Node) ApplyEntry(ctx context.Context, data []byte) (result registry.Result, err error) {
	if err := registry.Check(data); err != nil {
		return result, err
	}
	if err := n.o.Registry.Behind(); err != nil {
		return result, err
	}
	answer := make(chan registry.Result, 1)
	err = n.do(ctx, func() error {
		f := n.raft.Apply(data, rpcTimeout)
		if err := n.await(f); err != nil {
			return err
		}
		r, ok := f.Response().(registry.Result)
		if !ok {
			return fmt.Errorf("raft: an entry was answered with %T", f.Response())
		}
		answer <- r
		return nil
	})
	if err != nil {
		var notLeader *NotLeader
		if !errors.As(err, &notLeader) && !errors.Is(err, ErrBusy) && !errors.Is(err, ErrClosed) && !errors.Is(err, ErrUncertain) {
			err = fmt.Errorf("%w: %w", ErrUncertain, err) // a disk error: the entry may have been stored
		}
		return result, err
	}
	result = <-answer
	return result, result.Err()
}

// Sync is a read barrier. It succeeds once this server, as the leader, has applied all entries committed before the
// call.
func (n *Node) Sync(ctx context.Context) error {
	return n.do(ctx, func() error { return n.await(n.raft.Barrier(rpcTimeout)) })
}

// Snapshot takes a snapshot and compacts the log now.
func (n *Node) Snapshot(ctx context.Context) error {
	if err := n.o.Registry.Behind(); err != nil {
		return err
	}
	err := n.do(ctx, func() error { return n.raft.Snapshot().Error() })
	if errors.Is(err, hraft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

// Leave transfers leadership if this server is the leader, so that the cluster need not wait for an election timeout.
// It does nothing if there is no other voter.
func (n *Node) Leave(ctx context.Context) error {
	if n.raft.State() != hraft.Leader || voters(n.members()) < 2 {
		return nil
	}
	return n.do(ctx, func() error { return n.raft.LeadershipTransfer().Error() })
}

// TransferTo transfers the leadership to a server.
func (n *Node) TransferTo(ctx context.Context, id string) error {
	for _, s := range n.Servers() {
		if s.ID == id {
			return n.do(ctx, func() error {
				return n.raft.LeadershipTransferToServer(hraft.ServerID(id), hraft.ServerAddress(s.Addr)).Error()
			})
		}
	}
	return fmt.Errorf("raft: %s is not a server of the cluster", id)
}

// do runs a library call on another goroutine, because the library takes no contexts. The call itself returns when it
// is committed, when leadership is lost, or when the server is closed.
func (n *Node) do(ctx context.Context, call func() error) error {
	select {
	case n.inFlight <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrBusy, ctx.Err())
	case <-n.closing:
		return ErrClosed
	}
	select {
	case <-n.closing: // Close does not wait for calls that start after this point
		<-n.inFlight
		return ErrClosed
	default:
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-n.inFlight }()
		done <- n.translate(call())
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUncertain, context.Cause(ctx))
	case <-n.ended:
		return fmt.Errorf("%w: %w", ErrClosed, ErrUncertain)
	}
}

// await waits for the future of a log entry, or until the server has shut down. The library never completes an entry that is
// committed but not applied at shutdown. Its futures have a field for this case, which it sets only for snapshots.
func (n *Node) await(f hraft.Future) error {
	if shutdown := reflect.Indirect(reflect.ValueOf(f)).FieldByName("ShutdownCh"); shutdown.CanSet() {
		shutdown.Set(reflect.ValueOf(n.ended))
	}
	return f.Error()
}

// translate converts the library's errors to those of this package.
func (n *Node) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, hraft.ErrNotLeader):
		id, addr := n.Leader()
		if id == n.o.ID {
			id, addr = "", "" // this server has just lost leadership
		}
		return &NotLeader{ID: id, Addr: addr}
	case errors.Is(err, hraft.ErrRaftShutdown):
		// The entry may already be stored.
		return fmt.Errorf("%w: %w", ErrClosed, ErrUncertain)
	case errors.Is(err, hraft.ErrEnqueueTimeout), errors.Is(err, hraft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %w", ErrBusy, err)
	case errors.Is(err, hraft.ErrLeadershipLost), errors.Is(err, hraft.ErrAbortedByRestore):
		return fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	return fmt.Errorf("raft: %w", err)
}
