package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs/profile/flame"
	"github.com/weirflow/weir/web"
)

const (
	// tooSmall is the share of the total time below which a function is omitted.
	tooSmall = 0.002
	// stackEvery is the interval between stack samples for off-CPU time, and stacksOver the longest period of sampling.
	stackEvery = 50 * time.Millisecond
	stacksOver = 3 * time.Second
)

// Flame profiles all executors of a job, and returns the flame graph of the chain that runs an operator.
func (b *backend) Flame(ctx context.Context, name, operator string, over time.Duration) (f api.Flame, err error) {
	g, err := b.Graph(ctx, name)
	if err != nil {
		return f, err
	}
	chain, err := chainOf(&g, operator)
	if err != nil {
		return f, err
	}
	f = api.Flame{Job: name, Over: over.Microseconds()}
	for _, o := range chain.Operators {
		f.Operators = append(f.Operators, o.Name)
	}
	all, err := liveExecutors(b.view(), name)
	if err != nil {
		return f, err
	}
	// See task.Task.Labels. The label "job" is of no use: it has a suffix, and an executor runs only one job.
	labels := map[string]string{"chain": chain.ID, "operator": strings.Join(f.Operators, " > ")}
	var root flame.Frame
	var mu sync.Mutex
	var errs []error
	var wg sync.WaitGroup
	for _, a := range all {
		wg.Go(func() {
			part, scale, err := b.flameOf(ctx, name, a.Alloc.ID, labels, over)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				f.Notes = append(f.Notes, fmt.Sprintf("Executor %s could not be profiled: %v", a.Alloc.ID, err))
				return
			}
			root.Merge(part, scale)
		})
	}
	wg.Wait()
	if len(errs) == len(all) {
		return f, errs[0] // any of the errors will do
	}
	root.Prune(tooSmall)
	f.Frames = framesOf(root.Below)
	return f, nil
}

// flameOf profiles one executor. scale converts the graph's off-CPU time to the profiling period.
//
// Go's block profile would miss sleeps and network I/O, and a call that never returns, so off-CPU time comes from
// repeated goroutine profiles. Every release can take those. They follow the CPU profile, because an executor takes
// one profile at a time.
func (b *backend) flameOf(ctx context.Context, job string, id api.AllocID, labels map[string]string, over time.Duration) (f *flame.Frame, scale float64, err error) {
	f = &flame.Frame{}
	take := func(kind string, add func(io.Reader) error) error {
		r, err := b.Profile(ctx, job, web.ProfileQuery{Kind: kind, Over: over, Alloc: id})
		if err != nil {
			return err
		}
		return errors.Join(add(r), r.Close())
	}
	if err := take("cpu", func(r io.Reader) error { return f.Add(r, labels) }); err != nil {
		return nil, 0, err
	}
	tick := time.NewTicker(stackEvery)
	defer tick.Stop()
	var sampled time.Duration
	for end := time.Now().Add(min(over, stacksOver)); sampled == 0 || time.Now().Before(end); sampled += stackEvery {
		if err := take("goroutine", func(r io.Reader) error { return f.AddWaiting(r, labels, stackEvery) }); err != nil {
			return nil, 0, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		}
	}
	return f, float64(over) / float64(sampled), nil
}

// chainOf returns the chain that contains the operator with the given ID.
func chainOf(g *api.JobGraph, operator string) (*api.GraphChain, error) {
	for i := range g.Chains {
		if slices.ContainsFunc(g.Chains[i].Operators, func(o api.GraphOperator) bool { return o.ID == operator }) {
			return &g.Chains[i], nil
		}
	}
	return nil, api.Errorf(api.CodeNotFound, "job %q has no operator %q", g.Job, operator).WithHint("the job graph lists the operator IDs")
}

func framesOf(of []*flame.Frame) []api.FlameFrame {
	all := make([]api.FlameFrame, len(of))
	for i, f := range of {
		all[i] = api.FlameFrame{Name: f.Name, CPU: f.Value / 1000, Waiting: f.Waiting / 1000}
		if len(f.Below) > 0 {
			all[i].Below = framesOf(f.Below)
		}
	}
	return all
}
