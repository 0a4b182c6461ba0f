package agent

import (
	"context"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/web"
)

// exited waits until the executors of an ended job have exited, which takes a moment after the job reports its end. It
// returns the job, which has not ended if it was still running or was submitted again meanwhile.
func (b *backend) exited(ctx context.Context, name string) (*registry.Job, error) {
	for {
		v := b.view()
		j := v.Job(name)
		if j == nil {
			return nil, web.NoJob(name)
		}
		if !j.Status.Ended() || !slices.ContainsFunc(v.AllocsOf(name), (*registry.Alloc).Live) {
			return j, nil
		}
		if err := b.Wait(ctx, v.Index()); err != nil {
			return nil, api.Errorf(api.CodeUnavailable, "job %q is %s, and its executors are still exiting", name, j.Status).
				WithHint("try again in a moment")
		}
	}
}

// final returns the summary of an ended job, and nil for a job that has not ended.
func (b *backend) final(ctx context.Context, name string) (*registry.Job, *api.JobSummary, error) {
	j, err := b.exited(ctx, name)
	if err != nil || !j.Status.Ended() {
		return nil, nil, err
	}
	s := j.Final()
	if s == nil || s.Graph == nil {
		return nil, nil, api.Errorf(api.CodeNotFound, "job %q is %s, and its graph and record counts were not recorded", name, j.Status).
			WithHint("the job never started, its coordinator was killed, or it ran with an older release")
	}
	return j, s, nil
}

// finalStats presents the summary of an ended job as statistics without rates.
func finalStats(j *registry.Job, s *api.JobSummary) api.JobStats {
	stats := api.JobStats{Job: j.Name, Time: j.Since, Attempt: s.Attempt, Epoch: j.Report.Epoch, Final: true}
	for _, o := range s.Operators {
		stats.Operators = append(stats.Operators,
			api.OperatorStats{ID: o.ID, Name: o.Name, Parallelism: o.Subtasks, RecordsIn: o.RecordsIn, RecordsOut: o.RecordsOut})
	}
	return stats
}

// DeleteJob removes an ended job from the registry, with its checkpoints if the cluster stores them.
func (b *backend) DeleteJob(ctx context.Context, name string) (api.Done, error) {
	j, err := b.exited(ctx, name)
	if err != nil {
		return api.Done{}, err
	}
	if !j.Status.Ended() {
		return api.Done{}, api.Errorf(api.CodeConflict, "job %q is %s, and only an ended job can be deleted", name, j.Status).
			WithHint("run weir job stop %s or weir job cancel %s first", name, name)
	}
	message := "deleted"
	if weirstore.Is(j.Spec().State) {
		if err := b.a.removeCheckpoints(ctx, j.Spec()); err != nil {
			return api.Done{}, unreachable(err)
		}
		message += " with its checkpoints; any savepoints remain"
	} else if j.Spec().State != "" {
		message += "; its checkpoints remain in " + j.Spec().State
	}
	if b.view().Schedule(name) != nil {
		message += "; its schedule remains until weir schedule delete " + name
	}
	r, err := b.commit(ctx, &registry.ForgetJob{Job: name})
	return api.Done{Message: message, Index: r.Index}, err
}
