package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/runtime/worker"
	"github.com/weirflow/weir/scheduler"
)

// CheckResume says from what a job would go on with a plan, and refuses what it could not go on from. It
// changes nothing, and may be asked while the job runs elsewhere.
func CheckResume(ctx context.Context, plan *graph.Plan, opt Options) (t api.Trial, err error) {
	t.Looked, t.Pipeline = true, plan.Graph.Name
	o := opt.State
	if !o.durable() {
		return t, nil
	}
	st, err := store.Open(ctx, o.Location)
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	j := store.OpenJob(st, opt.Job, store.JobOptions{Log: opt.Log})
	if t.StoredVersion, err = j.HighestVersion(ctx); err != nil {
		return t, err
	}
	fresh := o.Fresh
	if o.Since > 0 && !fresh {
		begun, err := j.Begun(ctx, o.Since)
		if err != nil {
			return t, err
		}
		fresh = !begun
	}
	var m *checkpoint.Manifest
	if !fresh {
		if m, err = j.Load(ctx, 0); err != nil && !errors.Is(err, store.ErrNotFound) {
			return t, err
		}
	}
	if m == nil && o.From != "" {
		d := &durable{opt: opt}
		if m, err = d.savepoint(ctx); err != nil {
			t.Refused = err.Error()
			return t, ctx.Err()
		}
	} else if m != nil {
		t.Finished = flow.BarrierKind(m.Kind) == flow.BarrierFinal
	}
	if m == nil {
		t.Others, err = others(ctx, st, opt.Job, flow.JobID(plan.Graph.Name))
		t.Others = t.Others && !fresh
		return t, err
	}
	t.Epoch, t.Written = m.Epoch, m.Created
	if t.Finished {
		return t, nil // nothing of it will be restored
	}
	if err := errors.Join(scheduler.CheckResume(plan, m, o.AllowDropped), worker.CheckStates(ctx, plan, m)); err != nil {
		t.Refused = fmt.Sprintf("it cannot resume from checkpoint %d of job %q: %v", m.Epoch, opt.Job, err)
	}
	return t, nil
}

// Kept reports whether there is anything of a job at a location.
func Kept(ctx context.Context, location string, job flow.JobID) (ok bool, err error) {
	st, err := store.Open(ctx, location)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	all, err := store.Jobs(ctx, st)
	return slices.Contains(all, job), err
}

// others reports whether there is nothing of a job, but of the one that has its pipeline's name.
func others(ctx context.Context, st store.Storage, job, pipeline flow.JobID) (bool, error) {
	all, err := store.Jobs(ctx, st)
	return !slices.Contains(all, job) && slices.Contains(all, pipeline), err
}
