package agent

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/runtime/artifact"
	"github.com/weirflow/weir/runtime/executor"
)

// reconcileEvery is how often the Raft configuration is reconciled with the gossip members.
const reconcileEvery = time.Second

// Run runs the agent until ctx ends or the cluster rejects it. It then hands its partitions over, kills the executors,
// leaves the cluster and closes the agent.
func (a *Agent) Run(ctx context.Context) error {
	a.logAddresses()
	served := make(chan error, 8+config.MaxListeners)
	a.wg.Go(func() { served <- a.outputs.serve() })
	a.wg.Go(func() { served <- a.rpc.Serve(a.listener) })
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	if a.http != nil {
		a.wg.Go(func() { served <- a.serveHTTP(serving) })
	}
	if a.beam != nil {
		a.wg.Go(func() { served <- a.beam.serve(serving) })
	}
	linked, unlink := context.WithCancel(context.WithoutCancel(ctx))
	if a.streams != nil {
		a.streams.serve(serving, linked, served)
	}
	if a.database != nil {
		a.database.serve(serving, served)
	}
	a.wg.Go(func() { a.link.run(linked) })
	watching, stop := context.WithCancel(ctx)
	a.wg.Go(func() { a.reconcile(watching) })
	a.wg.Go(func() { a.watchDisk(watching) })
	if a.raft != nil {
		a.wg.Go(func() { a.watchFitness(watching) })
	}
	if a.id != nil {
		a.wg.Go(func() { a.renewExecutorCerts(watching) })
	}
	a.wg.Go(func() { a.backups.finishRestore(watching) })
	if os.Getpid() == 1 {
		a.wg.Go(func() { executor.WaitForOrphans(watching) })
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-served:
	case err = <-a.link.rejected:
	}
	stop()
	a.streams.handOverShards(context.WithoutCancel(ctx))
	a.resignBeforeLeaving(context.WithoutCancel(ctx))
	stopServing()
	a.leave(context.WithoutCancel(ctx))
	unlink()
	a.storage.stop()
	a.rpc.Close()
	a.outputs.close()
	a.states.close()
	a.conns.close()
	a.wg.Wait()
	return errors.Join(err, a.Close())
}

// leaveTimeout bounds a graceful shutdown.
const leaveTimeout = 10 * time.Second

// leaveAckTimeout bounds the wait for the leader's acknowledgement. If all servers stop, the last ones have no leader.
const leaveAckTimeout = 3 * time.Second

// leave kills the executors, reports that to the leader, and then leaves Raft and gossip.
func (a *Agent) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	a.link.stopApplyingOrders(ctx)
	if err := a.executors.Kill(ctx, "the agent is leaving the cluster"); err != nil {
		a.log.Error("cannot stop the executors", "err", err)
	}
	hctx, heard := context.WithTimeout(ctx, leaveAckTimeout)
	a.link.leave(hctx)
	heard()
	if a.raft != nil {
		if err := a.raft.Leave(ctx); err != nil {
			a.log.Warn("cannot transfer leadership", "err", err)
		}
	}
	if err := a.gossip.Load().Leave(ctx); err != nil {
		a.log.Warn("cannot announce that this agent is leaving", "err", err)
	}
}

// reconcile bootstraps Raft, and keeps its configuration in line with the gossip members.
func (a *Agent) reconcile(ctx context.Context) {
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	events := a.gossip.Load().Events()
	asked := a.gossip.Load().Asked()
	started, lowered := false, uint64(0)
	for {
		if a.raft != nil {
			seen := a.raftPeers()
			if err := a.bootstrap(ctx, seen); err != nil && ctx.Err() == nil {
				a.log.Warn("cannot bootstrap the cluster", "err", err)
			}
			if _, leads := a.raft.Leading(); leads {
				if err := a.raft.Repair(ctx, seen); err != nil && ctx.Err() == nil {
					a.log.Warn("cannot change the Raft membership", "err", err)
				}
			}
			a.fetchMissingPrograms(ctx)
			lowered = a.snapshotIfLowered(ctx, lowered)
			if now := a.raft.Started(); now != started {
				started = now
				a.updateMeta(ctx, func(m *gossip.Meta) { m.Started = now })
			}
		}
		if a.database != nil {
			a.database.reconcile()
		}
		select {
		case <-tick.C:
		case <-asked:
			asked = nil
		case _, ok := <-events:
			if !ok {
				return
			}
			if a.leader != nil {
				a.leader.nudge() // The state of a member's disk may have changed.
			}
		case <-ctx.Done():
			return
		}
	}
}

// bootstrap creates the first Raft configuration, if that is this server's task. It waits until the seeds have been
// contacted, because they may already have a cluster. They need not respond, because the first server has no live
// seeds.
func (a *Agent) bootstrap(ctx context.Context, seen []raft.Seen) error {
	if a.o.Config.Server.BootstrapExpect == 0 {
		return nil
	}
	select {
	case <-a.gossip.Load().Asked():
		return a.raft.Bootstrap(ctx, seen)
	default:
		return nil
	}
}

// fetchMissingPrograms fetches the programs that the registry lists and this server lacks.
func (a *Agent) fetchMissingPrograms(ctx context.Context) {
	var want []artifact.Hash
	for _, p := range a.raft.Registry().View().Artifacts() {
		h, err := artifact.ParseHash(p.Hash)
		if err != nil {
			continue
		}
		want = append(want, h)
		if a.artifacts.Has(h) {
			continue
		}
		if err := a.artifacts.Fetch(ctx, h, a.sources(api.JobSpec{})...); err != nil && ctx.Err() == nil {
			a.log.Debug("fetching a program", "hash", p.Hash, "err", err)
		}
	}
	a.artifacts.Want(want)
}

// read dispatches a read request.
func (a *Agent) read(ctx context.Context, q *rpc.Read) (io.ReadCloser, error) {
	if kind, over, ok := api.AsksProfile(q.Ask); ok {
		return a.profileOf(ctx, q.Of, kind, over)
	}
	switch {
	case q.Ask != "":
		_, _, over, sampling := api.AsksSample(q.Ask)
		if sampling {
			over += api.SampleGrace
		}
		_, text, err := a.ask(ctx, q.Of, q.Ask, over+askTimeout)
		return io.NopCloser(strings.NewReader(text)), err
	case q.Keys != nil:
		return a.changeKeys(q.Keys)
	case q.Decide != nil:
		return a.commitForwarded(ctx, q.Decide)
	case q.Prestart != nil:
		return a.servePrestart(ctx, q.Prestart)
	case q.Try != nil:
		return a.validator.answer(ctx, q.Try)
	case q.Audit > 0 && a.audit == nil:
		return nil, errors.New("this agent does not accept requests")
	case q.Audit > 0:
		return a.audit.read(q.Audit)
	case q.Program == "":
		return a.executors.Logs(ctx, q.Log, executor.LogOptions{Tail: q.Tail, Stream: q.Stream, Follow: q.Follow})
	}
	h, err := artifact.ParseHash(q.Program)
	if err != nil {
		return nil, err
	}
	if q.Keep {
		return http.NoBody, a.storeReplica(ctx, h)
	}
	return a.artifacts.Get(ctx, h)
}

// nonServer implements rpc.Node for an agent that is not a server.
type nonServer struct{ a *Agent }

func (nonServer) Report(context.Context, *api.Report) (*api.Orders, error) {
	return nil, errors.New("this agent is not a server")
}

func (r nonServer) Open(ctx context.Context, q *rpc.Read) (io.ReadCloser, error) {
	return r.a.serve(ctx, q)
}

// serve authorises and dispatches a read request from another agent.
func (a *Agent) serve(ctx context.Context, q *rpc.Read) (io.ReadCloser, error) {
	if q.Keys != nil || q.Audit != 0 || q.Decide != nil || q.Try != nil || q.Prestart != nil {
		if err := a.requireServerPeer(ctx); err != nil {
			return nil, err
		}
	}
	return a.read(ctx, q)
}

// remoteServer is another server as a source of programs.
type remoteServer struct {
	addr string
	tls  *tls.Config
	dial func(context.Context, string) (net.Conn, error)
}

func (e *remoteServer) Get(ctx context.Context, h artifact.Hash) (io.ReadCloser, error) {
	c, err := rpc.NewNodeClient(e.addr, e.tls, rpc.Options{Dial: e.dial})
	if err != nil {
		return nil, err
	}
	r, err := c.Open(ctx, &rpc.Read{Program: h.String()})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("fetch %s from %s: %w", h, e.addr, err), c.Close())
	}
	return &clientStream{r, c}, nil
}

// clientStream is a response stream that closes its connection when it is closed.
type clientStream struct {
	io.ReadCloser
	c *rpc.NodeClient
}

func (f *clientStream) Close() error { return errors.Join(f.ReadCloser.Close(), f.c.Close()) }

// randomText returns ten random letters and digits, for unique names.
func randomText() string { return strings.ToLower(rand.Text()[:10]) }
