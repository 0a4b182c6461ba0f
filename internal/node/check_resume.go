package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	_ "github.com/weirflow/weir/internal/engine/weirstore" // Every program that reports NeedsStorage supports weir://.
	"github.com/weirflow/weir/runtime/worker"
	"github.com/weirflow/weir/scheduler"
)

// CheckResume reports the checkpoint from which a job would resume with a plan, or why it could not. It changes nothing,
// and may be called while the job runs elsewhere.
func CheckResume(ctx context.Context, plan *graph.Plan, opt Options) (t api.Trial, err error) {
	t.Looked = true
	t.Pipeline = plan.Graph.Name
	if !opt.State.durable() {
		t.NeedsStorage = true
		return t, nil
	}
	st, err := store.Open(ctx, opt.State.Location)
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	j := store.OpenJob(st, opt.Job, store.JobOptions{Log: opt.Log})
	if t.StoredVersion, err = j.HighestVersion(ctx); err != nil {
		return t, err
	}
	m, fresh, err := ownCheckpoint(ctx, j, &opt.State)
	if err != nil {
		return t, err
	}
	if m == nil && opt.State.From != "" {
		if m, err = (&durable{opt: opt}).savepoint(ctx); err != nil {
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
	t.Epoch = m.Epoch
	t.Written = m.Created
	if t.Finished {
		return t, nil // nothing of it will be restored
	}
	sql := cmp.Or(plan.Graph.SQL, &graph.SQL{})
	t.Notes = sql.Notes
	err = sql.Rejected
	if err == nil {
		err = errors.Join(scheduler.CheckResume(plan, m, opt.State.AllowDropped), worker.CheckStates(ctx, plan, m))
	}
	if err != nil {
		t.Refused = fmt.Sprintf("it cannot resume from checkpoint %d of job %q: %v", m.Epoch, opt.Job, err)
	}
	return t, nil
}

// ownCheckpoint returns the job's latest checkpoint, or nil if it has none or starts fresh.
func ownCheckpoint(ctx context.Context, j *store.Job, o *State) (m *checkpoint.Manifest, fresh bool, err error) {
	if o.Fresh {
		return nil, true, nil
	}
	if o.Since > 0 {
		if begun, err := j.Begun(ctx, o.Since); err != nil || !begun {
			return nil, true, err
		}
	}
	if m, err = j.Load(ctx, 0); errors.Is(err, store.ErrNotFound) {
		return nil, false, nil
	}
	return m, false, err
}

// LastGraph returns the job graph of the checkpoint or savepoint that a run would restore, or nil if the run would start
// with empty state. It changes nothing.
func LastGraph(ctx context.Context, opt Options) (_ *graph.Graph, err error) {
	if !opt.State.durable() {
		return nil, nil
	}
	st, err := store.Open(ctx, opt.State.Location)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	m, _, err := ownCheckpoint(ctx, store.OpenJob(st, opt.Job, store.JobOptions{Log: opt.Log}), &opt.State)
	if err == nil && m == nil && opt.State.From != "" {
		m, err = (&durable{opt: opt}).savepoint(ctx)
	}
	if err != nil || m == nil || len(m.Graph) == 0 {
		return nil, err
	}
	g, err := graph.Unmarshal(m.Graph)
	if err != nil {
		return nil, fmt.Errorf("reading the job graph of checkpoint %d: %w", m.Epoch, err)
	}
	return g, nil
}

// Reconcile returns a plan whose SQL queries continue from the state that a run would restore; see [graph.SQL]. A plan
// without SQL is returned as it is. A rejected edit is not an error here: [CheckResume] and the run report it.
func Reconcile(ctx context.Context, plan *graph.Plan, opt Options) (*graph.Plan, error) {
	sql := plan.Graph.SQL
	if sql == nil || sql.Reconcile == nil || plan.Mode == graph.Batch {
		return plan, nil
	}
	last, err := LastGraph(ctx, opt)
	if err != nil || last == nil {
		return plan, err
	}
	g, err := sql.Reconcile(plan.Graph, last, opt.State.AllowDropped)
	if err != nil {
		return nil, err
	}
	return Build(g, plan.Options)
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
