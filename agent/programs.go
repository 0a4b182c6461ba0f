package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/runtime/artifact"
)

// replicationTimeout is how long an upload waits for replication. Slow or absent servers fetch the program later.
const replicationTimeout = 15 * time.Second

// replicateProgram has the other live servers fetch a program, so that it survives the loss of this server.
func (a *Agent) replicateProgram(ctx context.Context, h artifact.Hash) {
	ctx, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, m := range a.members() {
		if !m.Node.Server || m.Status != gossip.Alive || m.Node.ID == a.node.ID {
			continue
		}
		all.Go(func() {
			e := &remoteServer{addr: m.Node.RPC, tls: a.clientTLS(certs.Server), dial: a.o.Host.Dial}
			if err := e.requestReplica(ctx, h); err != nil {
				a.log.Warn("cannot replicate a program to a server yet", "server", m.Node.Name, "hash", h, "err", err)
			}
		})
	}
	all.Wait()
}

// requestReplica asks the server to fetch and store a program.
func (e *remoteServer) requestReplica(ctx context.Context, h artifact.Hash) (err error) {
	c, err := rpc.NewNodeClient(e.addr, e.tls, rpc.Options{Dial: e.dial})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	r, err := c.Open(ctx, &rpc.Read{Program: h.String(), Keep: true})
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// storeReplica fetches a program from the other servers, unless this server has it.
func (a *Agent) storeReplica(ctx context.Context, h artifact.Hash) error {
	switch {
	case a.raft == nil:
		return errors.New("this agent is not a server")
	case a.artifacts.Has(h):
		return nil
	}
	// The local registry may not list the program yet, so this trusts the caller, who has it and is authorized.
	if err := a.artifacts.Fetch(ctx, h, a.sources(api.JobSpec{})...); err != nil {
		return fmt.Errorf("fetching %s: %w", h, err)
	}
	return nil
}
