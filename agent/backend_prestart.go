package agent

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/runtime/executor"
	"github.com/weirflow/weir/scheduler/control"
)

const (
	// prestartTimeout bounds each request about prestarted executors. Those that are not withdrawn expire.
	prestartTimeout = 2 * time.Second
	// maxPrestartAgents bounds the agents that one submission contacts for them.
	maxPrestartAgents = 64
)

// prestart is a submission's request that agents start its executors' processes while its program is validated. Otherwise
// the job would wait for two process starts in sequence.
//
// The validated process cannot itself become an executor: it has planned from a checkpoint that the running version may
// supersede, it is on only one of the job's agents, and programs of earlier releases accept one configuration.
type prestart struct {
	agent     *Agent
	id        string
	began     time.Time
	nodes     []*registry.Node
	requested sync.WaitGroup
}

// begin predicts the placement of a version, and sends the requests in the background. old may be nil.
func (p *prestart) begin(ctx context.Context, v *registry.View, spec api.JobSpec, old *registry.Job) {
	p.id = randomText()
	p.began = time.Now()
	l := p.agent.leader
	expected := map[api.NodeID][]api.Assignment{}
	for _, alloc := range control.Predict(control.From(v, nil, l.wall().UnixMicro(), l.version), spec, l.opt) {
		a := api.Assignment{Alloc: alloc, Job: spec}
		if alloc.Coordinator && continuesRun(old, &spec) {
			a.Job = withEnv(spec, api.HasRunEnv, "1")
		}
		expected[alloc.Node] = append(expected[alloc.Node], a)
	}
	for id, executors := range expected {
		if len(p.nodes) == maxPrestartAgents {
			break
		}
		n := v.Node(id)
		p.nodes = append(p.nodes, n)
		p.requested.Add(1)
		p.agent.wg.Go(func() {
			defer p.requested.Done()
			p.send(ctx, n, executors)
		})
	}
}

// withdraw ends the processes that no allocation has adopted, and waits for their exit.
func (p *prestart) withdraw(ctx context.Context) {
	p.requested.Wait()
	var withdrawn sync.WaitGroup
	for _, n := range p.nodes {
		withdrawn.Go(func() { p.send(ctx, n, nil) })
	}
	withdrawn.Wait()
	p.nodes = nil
}

// mayHaveCaused reports whether a rejection may be due to the prestarted processes. A program of release 0.3.0 runs its
// main function in them immediately, and may have taken a port or a lock that the validated process needed.
func (p *prestart) mayHaveCaused(rejection error, spec *api.JobSpec) bool {
	e, ok := errors.AsType[*api.Error](rejection)
	return ok && e.Code == api.CodeConflict && spec.Artifact != "" && len(p.nodes) > 0 && time.Since(p.began) < executor.DefaultSpareTimeout
}

// send ignores failures: an agent that misses the request starts the executors when they are allocated.
func (p *prestart) send(ctx context.Context, n *registry.Node, executors []api.Assignment) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), prestartTimeout)
	defer cancel()
	r, err := p.agent.openNode(ctx, n.Info.ID, n.Info.RPC, &rpc.Read{Prestart: &rpc.Prestart{ID: p.id, Executors: executors}})
	if err == nil {
		_, err = io.Copy(io.Discard, r)
		err = errors.Join(err, r.Close())
	}
	if err != nil {
		p.agent.log.Debug("cannot prestart executors", "agent", n.Info.Name, "err", err)
	}
}

// servePrestart is the agent's side of [prestart].
func (a *Agent) servePrestart(ctx context.Context, q *rpc.Prestart) (io.ReadCloser, error) {
	if len(q.Executors) == 0 {
		return http.NoBody, a.executors.Withdraw(ctx, q.ID)
	}
	a.executors.Prestart(q.ID, q.Executors)
	return http.NoBody, nil
}
