package agent

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
)

// keepFinished is how long the checkpoints of a finished job stay at weir:// at least.
const keepFinished = 7 * 24 * time.Hour

// collectCheckpoints runs while this server leads. Without it, jobs with generated names would fill the index of objects.
func (a *Agent) collectCheckpoints(ctx context.Context) {
	known := func(job string) bool {
		v := a.raft.Registry().View()
		return v.Job(job) != nil || v.Schedule(job) != nil
	}
	for a.streams != nil && retry.Sleep(ctx, time.Hour) == nil {
		st, err := a.openStorage(ctx, weirstore.Root)
		if err == nil {
			err = errors.Join(removeFinished(ctx, st, known, a.leader.wall().Add(-keepFinished)), st.Close())
		}
		if err != nil && ctx.Err() == nil {
			a.log.Warn("cannot delete the checkpoints of finished jobs", "err", err)
		}
	}
}

// removeFinished deletes the jobs that are not known, have written nothing since a time, and have no checkpoint from which
// they could resume.
func removeFinished(ctx context.Context, st store.Storage, known func(job string) bool, since time.Time) (failure error) {
	const root = "jobs/"
	recent := map[string]bool{}
	for info, err := range st.List(ctx, root) {
		if err != nil {
			return err
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(info.Key, root), "/")
		recent[name] = recent[name] || info.Modified.After(since)
	}
	for name := range recent {
		if recent[name] || known(name) {
			continue
		}
		job := store.OpenJob(st, flow.JobID(name), store.JobOptions{})
		all, err := job.List(ctx)
		resumable := len(all) > 0 && flow.BarrierKind(all[len(all)-1].Kind) != flow.BarrierFinal
		if _, marked := errors.AsType[*store.MovedError](err); marked {
			err = nil // The mark must remain.
		} else if err == nil && !resumable && !known(name) {
			err = job.Remove(ctx)
		}
		failure = cmp.Or(failure, err, job.Close())
	}
	return failure
}
