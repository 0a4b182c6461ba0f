package agent

import (
	"context"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/internal/node/storagemove"
	"github.com/weirflow/weir/web"
)

// StorageMove implements web.MovesBackend.
func (b *backend) StorageMove() moves.Move {
	m := b.view().Storage().Move
	if running := b.a.move.Load(); running != nil && running.Revision == m.Revision {
		return *running
	}
	return m
}

// MoveStorage implements web.MovesBackend.
func (b *backend) MoveStorage(ctx context.Context, r moves.Request, dryRun bool) (moves.Move, error) {
	r.To = storagemove.Canonical(r.To, r.Job)
	v := b.view()
	m := v.Storage().Move
	same := m.Request.Job == r.Job && m.Request.To == r.To
	switch active := m.Progress.Phase.Active(); {
	case active && !same:
		return m, api.Errorf(api.CodeConflict, "%s are being moved to %s", storagemove.Data(m.Request), m.Request.To).
			WithHint("wait for that move, or cancel it")
	case active:
		m.Request.Cancel = m.Request.Cancel || r.Cancel
		m.Request.DeleteSource = m.Request.DeleteSource || r.DeleteSource
		return b.recordMove(ctx, m, dryRun)
	case r.Cancel && same:
		return m, nil
	case r.Cancel:
		return m, api.Errorf(api.CodeNotFound, "%s are not being moved to %s", storagemove.Data(r), r.To)
	}
	from, spec, err := b.moveSource(v, r.Job)
	next := moves.Move{Request: r, From: from, Started: time.Now().UnixMicro(), Revision: m.Revision}
	switch {
	case err != nil:
	case storagemove.Canonical(from, r.Job) != r.To:
		next.Progress, err = b.checkMove(ctx, v, next, spec)
		next.Progress.Phase = moves.Copying
	case !r.DeleteSource:
		next.Progress.Phase = moves.Done
		return next, nil
	case same && m.Progress.Phase == moves.Done:
		next.From = m.From
		next.Progress.Phase = moves.Deleting
	default:
		err = api.Errorf(api.CodeConflict, "%s are at %s, but the cluster remembers only the source of its latest move", storagemove.Data(r), r.To).
			WithHint("name the old location with --from")
	}
	if err != nil {
		return m, err
	}
	return b.recordMove(ctx, next, dryRun)
}

func (b *backend) recordMove(ctx context.Context, m moves.Move, dryRun bool) (moves.Move, error) {
	if dryRun || m == b.view().Storage().Move {
		return m, nil
	}
	_, err := b.commit(ctx, &registry.PutStorageMove{Move: m})
	m.Revision++
	return m, err
}

// moveSource returns the current location of the databases, or that of a job with its specification.
func (b *backend) moveSource(v *registry.View, job string) (from string, spec *api.JobSpec, _ error) {
	switch {
	case job == "" && b.a.database == nil:
		return "", nil, api.Errorf(api.CodeConflict, "the leader runs no SQL server").WithHint("set listen.postgres, or name the location with --from")
	case job == "":
		return storagemove.Canonical(b.a.database.location(), ""), nil, nil
	case v.Job(job) != nil:
		spec = v.Job(job).Spec()
	case v.Schedule(job) != nil:
		spec = &v.Schedule(job).Spec.Job
	default:
		return "", nil, web.NoJob(job)
	}
	if spec.State == "" {
		return "", nil, api.Errorf(api.CodeConflict, "job %q was submitted without --state", job).
			WithHint("if its program names a location, submit it again with that location as --state")
	}
	return spec.State, spec, nil
}

// checkMove rejects a move after which the SQL server or the job could not run. spec is nil for the databases.
func (b *backend) checkMove(ctx context.Context, v *registry.View, m moves.Move, spec *api.JobSpec) (p moves.Progress, err error) {
	a := b.a
	to := m.Request.To
	if err := a.requireLevel(registry.OperationsLevel, "moves between storages"); err != nil {
		return p, err
	}
	if weirstore.Is(to) {
		if err := a.storage.checkJobs(); err != nil {
			return p, err
		}
	} else if spec == nil {
		err = a.o.Config.CheckDatabaseDestination(to)
	}
	if err == nil {
		p, err = a.runMoveTask(ctx, storagemove.Task{Request: m.Request, From: m.From, DryRun: true}, func(moves.Progress) {})
	}
	if err != nil {
		return p, api.Errorf(api.CodeConflict, "%v", err)
	} else if spec == nil {
		return p, nil
	}
	// Under another name, the program finds no mark of an earlier move.
	probe := spec.Again()
	probe.Name = "storage-move-probe"
	probe.State = to
	probe.From = ""
	switch t, err := b.validateOnAnyAgent(ctx, v, &probe); {
	case err != nil:
		return p, api.Errorf(api.CodeUnavailable, "cannot determine whether job %q can use %s: %v", spec.Name, to, err)
	case t.Refused != "":
		return p, api.Errorf(api.CodeConflict, "job %q cannot use %s: %s", spec.Name, to, refusal(&t)).
			WithHint("first submit a version that is built with this release, and that has the credentials for that location")
	case !t.Looked:
		return p, api.Errorf(api.CodeConflict, "the program of job %q is too old to tell whether it can use %s", spec.Name, to).
			WithHint("first submit a version that is built with this release")
	}
	return p, nil
}
