package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/scheduler/fleet"
)

// Executor is a process of a job that runs tasks, and dials the job's coordinator for
// them. It outlives coordinators: tasks end with the link to the one that has sent them,
// and the next one sends others.
type Executor struct {
	opt    Options
	member Member
	plan   *graph.Plan
	loaded []byte // from which Options.Load built the plan
}

// Address is where a coordinator is dialled, in its term.
type Address struct {
	Control string
	Term    uint64
}

// NewExecutor makes an executor that Run runs. It does no I/O. The plan is nil if Options.Load is set.
func NewExecutor(plan *graph.Plan, opt Options, m Member) (*Executor, error) {
	opt, err := distributed(plan, opt, &m)
	if err != nil {
		return nil, err
	}
	return &Executor{opt: opt, member: m, plan: plan}, nil
}

// How long an executor waits before it dials again: a coordinator that is not up yet is
// there soon, one that is gone is replaced by its cluster.
const (
	firstDial = 20 * time.Millisecond
	lastDial  = time.Second
)

// Run runs tasks for the newest coordinator that it hears of, until the job is over, which
// is nil, the coordinator wants no such executor, or ctx ends.
func (e *Executor) Run(ctx context.Context, coordinators <-chan Address) error {
	d, err := openState(ctx, e.opt, executes)
	if err != nil {
		return err
	}
	defer d.closeOr(e.opt.Log)
	x, err := newExchange(&e.member, e.opt.Log)
	if err != nil {
		return err
	}
	defer x.closeOr(e.opt.Log)
	e.member.Hello.Data = x.addr
	e.member.Ready(api.ExecutorReady{Data: x.addr})
	var at Address
	backoff := retry.Backoff{Min: firstDial, Max: lastDial}
	for {
		if at.Control == "" {
			select {
			case a := <-coordinators:
				at = newer(at, a)
				backoff.Reset()
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			continue
		}
		began := time.Now()
		next, err := e.session(ctx, d, x, at, coordinators)
		if time.Since(began) > lastDial {
			backoff.Reset()
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, rpc.ErrOver):
			e.opt.Log.Info("the executor is exiting", "why", err)
			return nil
		case errors.Is(err, rpc.ErrRefused), errors.Is(err, errLoad):
			return err
		case next != at:
			at = next
			backoff.Reset()
			continue
		case errors.Is(err, rpc.ErrTerm):
			// There is another one, or will be: somebody says where.
			e.opt.Log.Warn("waiting for a coordinator", "why", err)
			at.Control = ""
			continue
		}
		wait := backoff.Next()
		e.opt.Log.Warn("reconnecting to the coordinator", "after", wait, "why", err)
		t := time.NewTimer(wait)
		select {
		case <-t.C:
		case a := <-coordinators:
			if n := newer(at, a); n != at {
				at = n
				backoff.Reset()
			}
		case <-ctx.Done():
		}
		t.Stop()
	}
}

// newer is the coordinator of the higher term. One that was told without an address is
// unknown.
func newer(at, a Address) Address {
	if a.Control == "" || a.Term < at.Term || a.Term == at.Term && at.Control != "" {
		return at
	}
	return a
}

// session runs tasks for one coordinator, until the link to it ends or there is a newer
// one. All tasks have ended when it returns.
func (e *Executor) session(ctx context.Context, d *durable, x *exchange, at Address, coordinators <-chan Address) (Address, error) {
	h := e.member.Hello
	h.Term = at.Term
	sctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next, heard := at, make(chan struct{})
	go func() { // hears of newer coordinators; ends with the session
		defer close(heard)
		for {
			select {
			case a := <-coordinators:
				if n := newer(at, a); n != at {
					next = n
					cancel(fmt.Errorf("there is a new coordinator with term %d", n.Term))
					return
				}
			case <-sctx.Done():
				return
			}
		}
	}()
	err := e.work(sctx, d, x, at, h)
	cancel(nil)
	<-heard
	return next, err
}

var errLoad = errors.New("cannot load the coordinator's plan")

// load replaces the executor's plan with the coordinator's. No task is running.
func (e *Executor) load(ctx context.Context, d *durable, at Address, h api.Hello) error {
	shipped, err := rpc.FetchPlan(ctx, at.Control, e.member.ClientTLS, h, e.member.RPC)
	if err != nil || e.plan != nil && bytes.Equal(shipped, e.loaded) {
		return err
	}
	plan, err := e.opt.Load(ctx, shipped)
	if err == nil {
		e.member.Hello.Fingerprint, err = Fingerprint(plan)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("%w: %w", errLoad, err)
	}
	e.plan = plan
	e.loaded = shipped
	d.opt.inBatch(plan, h.Slots)
	if e.opt.Planned != nil {
		e.opt.Planned(plan)
	}
	return nil
}

// work joins a coordinator and does what it says.
func (e *Executor) work(ctx context.Context, d *durable, x *exchange, at Address, h api.Hello) error {
	if e.opt.Load != nil {
		if err := e.load(ctx, d, at, h); err != nil {
			return err
		}
		h.Fingerprint = e.member.Hello.Fingerprint
	}
	l, err := rpc.Dial(ctx, at.Control, e.member.ClientTLS, h, e.member.RPC)
	if err != nil {
		return err
	}
	e.opt.Log.Info("joined", "coordinator", at.Control, "term", at.Term)
	// Tasks go on until they are told that the link has ended, and not before its last message.
	wctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	agents := newAgents(wctx, &e.member)
	defer agents.closeOr(e.opt.Log)
	w := newElastic(e.plan, e.opt.Check, func(p *graph.Plan) waitable { return x.worker(wctx, d, p, l, agents) })
	x.asked.of.Store(w)
	err = l.Run(ctx, &checkedWorker{elastic: w, to: l})
	cancel()
	w.Wait()
	return err
}

// checkedWorker is a worker that refuses a deployment by reports of its tasks.
type checkedWorker struct {
	*elastic
	to api.Scheduler
}

func (w *checkedWorker) Deploy(m *api.Deploy) error {
	if err := w.elastic.Deploy(m); err != nil {
		fleet.Refused(w.to, m, err)
	}
	return nil
}
