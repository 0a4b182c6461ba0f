package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
)

var clusterRecovery = Case{
	Name: "cluster-recovery",
	What: "longest time without a result when a process is killed: an executor, the coordinator, the leader, an agent",
	run:  runClusterRecovery,
}

// runClusterRecovery has a worker more than the job has executors, so that these are on two
// workers again when one was killed, and each fault hits what its name says.
func runClusterRecovery(ctx context.Context, o Options) (r Result, err error) {
	err = onCluster(ctx, rigged{servers: 3, workers: 3, slots: 4, weir: o.weir}, func(ctx context.Context, c *cluster) error {
		began := time.Now()
		h, err := c.begin(ctx, o, 2)
		if err != nil {
			return err
		}
		for _, f := range []struct {
			what string
			goal float64
			hit  func(context.Context) (*blow, error)
		}{
			{"nothing", 100, func(context.Context) (*blow, error) { return &blow{strike: func() error { return nil }}, nil }},
			{"an executor", 500, func(ctx context.Context) (*blow, error) { return h.hitExecutor(ctx, false) }},
			{"an agent", 1500, func(ctx context.Context) (*blow, error) { return h.hitAgent(ctx, false) }},
			{"the coordinator's executor", 500, func(ctx context.Context) (*blow, error) { return h.hitExecutor(ctx, true) }},
			{"the leader", 1000, h.hitLeader},
			{"the agent of the coordinator", 1500, func(ctx context.Context) (*blow, error) { return h.hitAgent(ctx, true) }},
		} {
			d, err := h.suffer(ctx, f.hit)
			if err != nil {
				return fmt.Errorf("%s is killed: %w", f.what, err)
			}
			r.Figures = append(r.Figures, milliseconds(f.what, d, f.goal))
		}
		return h.into(&r, began)
	})
	return r, err
}

// blow is a fault that was prepared.
type blow struct {
	strike func() error
	// hit wants that which was meant to be gone. Default nil: nothing was meant.
	hit func(context.Context) error
	// mend brings what was killed back. Default nil: the cluster does.
	mend func(context.Context) error
}

// suffer looks at the job anew, strikes, and returns the longest gap. A blow that killed nothing
// of the job's is an error: its gap would say nothing.
func (h *heartJob) suffer(ctx context.Context, prepare func(context.Context) (*blow, error)) (time.Duration, error) {
	b, err := prepare(ctx)
	if err != nil {
		return 0, err
	}
	d, err := h.gapAfter(ctx, b.strike, h.runs)
	if err != nil {
		return 0, err
	}
	if b.hit != nil {
		if err := b.hit(ctx); err != nil {
			return 0, err
		}
	}
	if b.mend == nil {
		return d, nil
	}
	if err := b.mend(ctx); err != nil {
		return 0, err
	}
	return d, h.c.Ready(ctx)
}

// victim is the coordinator's executor or the other one. They have to be on two workers.
func (h *heartJob) victim(ctx context.Context, coordinator bool) (api.AllocInfo, error) {
	co, other, err := h.executors(ctx)
	if err != nil {
		return co, err
	}
	if co.NodeName == other.NodeName {
		return co, fmt.Errorf("%s and %s are both on %s: what is killed there is not one of them", co.Alloc.ID, other.Alloc.ID, co.NodeName)
	}
	if coordinator {
		return co, nil
	}
	return other, nil
}

// ended wants an executor to run no more.
func (h *heartJob) ended(id api.AllocID) func(context.Context) error {
	return func(ctx context.Context) error {
		j, err := h.cl.Job(ctx, h.name, client.Wait{})
		if err != nil {
			return err
		}
		for _, a := range j.Allocs {
			if a.Alloc.ID == id && !a.Status.State.Ended() {
				return fmt.Errorf("%s was killed, and is %s", id, a.Status.State)
			}
		}
		return nil
	}
}

func (h *heartJob) hitExecutor(ctx context.Context, coordinator bool) (*blow, error) {
	v, err := h.victim(ctx, coordinator)
	if err != nil {
		return nil, err
	}
	return &blow{strike: func() error { return kill(v.Status.PID) }, hit: h.ended(v.Alloc.ID)}, nil
}

func (h *heartJob) hitAgent(ctx context.Context, coordinator bool) (*blow, error) {
	v, err := h.victim(ctx, coordinator)
	if err != nil {
		return nil, err
	}
	n := h.c.Node(v.NodeName)
	return &blow{strike: n.Kill, hit: h.ended(v.Alloc.ID), mend: n.Start}, nil
}

func (h *heartJob) hitLeader(ctx context.Context) (*blow, error) {
	n, err := h.c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return &blow{strike: n.Kill, mend: n.Start, hit: func(ctx context.Context) error {
		now, err := h.c.Leader(ctx)
		if err == nil && now == n {
			err = errors.New("it leads all the same")
		}
		return err
	}}, nil
}
