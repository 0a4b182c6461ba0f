package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/web"
)

// Submit submits a job, or reports what a submission would do. The program is first validated while the current version
// still runs, so that a version that cannot start does not replace a working one.
func (b *backend) Submit(ctx context.Context, spec *api.JobSpec, request string, dry bool) (s api.Submitted, err error) {
	v := b.view()
	requested := *spec
	spec = new(requested)
	located, err := b.resolveState(ctx, v, spec)
	if err != nil {
		return s, err
	}
	// Without --state, each submission of a bounded job runs it, whether or not the cluster has a default location.
	reruns := requested.State == "" && spec.State != "" && spec.From == "" && !spec.Fresh
	if reruns && startsOver(v.Job(spec.Name), request) {
		return b.rerun(ctx, requested, request, dry)
	}
	set := *spec
	set.Submitted = time.Now().UnixMicro()
	set.By = web.Caller(ctx)
	s = api.Submitted{Job: set.Name, Version: 1, DryRun: dry, Index: v.Index()}
	old, retried := v.Job(set.Name), false
	var fresh uint64 // from the first attempt, if the request is a retry
	if old != nil {
		s.Version = old.Spec().Version + 1
		s.Notes = append(s.Notes, fmt.Sprintf("replaces version %d, which is %s", old.Spec().Version, old.Status))
		for _, o := range old.Versions {
			if retried = request != "" && o.Request == request; retried {
				s.Version = o.Spec.Version
				fresh = cmp.Or(o.Spec.FreshSince(), s.Version)
				break
			}
		}
	}
	if !retried {
		if err := checkRelated(v, spec); err != nil {
			return s, err
		}
	}
	s.Notes = append(s.Notes, fmt.Sprintf("needs %d slots, %d are free", set.Parallelism, freeSlots(v, set.Zone)))
	s.Notes = append(s.Notes, located...)
	if set.State == "" {
		s.Notes = append(s.Notes, "has no checkpoint location (--state): after a failure it restarts from scratch, and repeats any output that it has committed by then")
	}
	set.Fresh, set.Unchecked, set.Replace = false, false, false // they apply to this request only
	if spec.Fresh {
		set = withEnv(set, api.FreshEnv, strconv.FormatUint(cmp.Or(fresh, s.Version), 10))
	}
	spares := &prestart{agent: b.a}
	defer func() {
		if err != nil {
			spares.withdraw(ctx)
		}
	}()
	stored := set.Artifact == "" || v.Artifact(set.Artifact) != nil
	switch {
	case !stored && !dry:
		return s, api.Errorf(api.CodeConflict, "the program %s has not been uploaded", set.Artifact).WithHint("upload it first")
	case !stored:
		s.Notes = append(s.Notes, "the program has not been uploaded, so it was not validated")
	case !retried && !spec.Unchecked:
		candidate := set
		candidate.Version = s.Version
		candidate.Replace = spec.Replace
		if !dry {
			spares.begin(ctx, v, candidate, old)
		}
		var notes []string
		notes, s.Finished, err = b.validateSubmission(ctx, v, &candidate, old, spec.Fresh)
		if spares.mayHaveCaused(err, spec) {
			spares.withdraw(ctx)
			notes, s.Finished, err = b.validateSubmission(ctx, v, &candidate, old, spec.Fresh)
		}
		if err != nil {
			return s, err
		}
		if reruns && s.Finished { // The registry has dropped the job, but its checkpoints remain.
			spares.withdraw(ctx)
			return b.rerun(ctx, requested, request, dry)
		}
		set.Env = candidate.Env
		s.Notes = append(s.Notes, notes...)
	case !retried && spec.Fresh:
		notes, err := b.checkFresh(ctx, &set)
		if err != nil {
			return s, err
		}
		s.Notes = append(s.Notes, notes...)
	}
	if dry {
		return s, nil
	}
	cmd := &registry.SubmitJob{Spec: set, Request: request}
	if spec.Fresh && old != nil {
		cmd.If = old.Spec().Version // api.FreshEnv assumes the next version number
	}
	if _, isSQL := set.SQL(); isSQL && !retried && !spec.Replace {
		// checkRelated must have seen the job that is replaced.
		cmd.New = old == nil
		if old != nil {
			cmd.If = old.Spec().Version
		}
	}
	r, err := b.commit(ctx, cmd)
	if r.Repeat {
		s.Notes = nil // they describe the state after the first attempt
	} else {
		b.traceVersion("submit", &set, r, err)
	}
	s.Version, s.Index = cmp.Or(r.Version, s.Version), r.Index
	return s, err
}

// validateSubmission is validate for a submitted version. It also reports whether the job has already finished.
func (b *backend) validateSubmission(ctx context.Context, v *registry.View, spec *api.JobSpec, old *registry.Job, fresh bool) (notes []string, finished bool, err error) {
	if fresh {
		notes, err = b.validateFresh(ctx, v, spec, old)
		return notes, false, err
	}
	t, err := b.validateOnAnyAgent(ctx, v, spec)
	notes, err = validationNotes(ctx, spec, old, t, err)
	return notes, t.Finished, cmp.Or(err, checkVisible(old, spec, &t))
}

// validate has an agent start a job's program, and rejects a program that cannot run. It returns its findings as notes.
// old is the existing job, or nil.
func (b *backend) validate(ctx context.Context, v *registry.View, spec *api.JobSpec, old *registry.Job) (notes []string, err error) {
	t, err := b.validateOnAnyAgent(ctx, v, spec)
	return validationNotes(ctx, spec, old, t, err)
}

// validationNotes converts the result of a validation run, or the error that prevented it, to notes or a rejection.
func validationNotes(ctx context.Context, spec *api.JobSpec, old *registry.Job, t api.Trial, err error) ([]string, error) {
	if ctx.Err() != nil {
		return nil, api.Errorf(api.CodeTimeout, "validation of the program of job %q did not finish, and nothing was changed", spec.Name)
	}
	switch {
	case err != nil && spec.FreshSince() > 0:
		return nil, api.Errorf(api.CodeUnavailable, "cannot determine whether the program of job %q supports a fresh start: %v", spec.Name, err)
	case err != nil:
		return []string{fmt.Sprintf("the program was not validated: %v", err)}, nil
	case t.Refused != "":
		e := api.Errorf(api.CodeConflict, "version %d of job %q cannot run: %s", spec.Version, spec.Name, refusal(&t))
		if old != nil && !old.Status.Ended() {
			return nil, e.WithHint("version %d keeps running", old.Spec().Version)
		}
		return nil, e
	case !t.Looked && spec.FreshSince() > 0:
		return nil, api.Errorf(api.CodeConflict, "the program of job %q was built with a release that does not support --fresh on a cluster", spec.Name).
			WithHint("rebuild the program, or delete the job's checkpoints: weir checkpoint delete --state %s %s --all", cmp.Or(spec.State, "DIR"), spec.Name)
	case !t.Looked:
		return []string{"the program starts, but it was built with an older release, so it is unknown whether it can restore the job's checkpoints; " +
			"files that it writes to relative paths are lost when it exits"}, nil
	case t.Finished:
		return []string{fmt.Sprintf("the job already finished with checkpoint %d at %s: there is nothing to do; submit it with --fresh to run it again from scratch", t.Epoch, formatMicros(t.Written))}, nil
	case t.Others:
		return []string{fmt.Sprintf("job %q has no checkpoints, but %q does, which is its name under `weir run`: submit it with --job %s to resume from them", spec.Name, t.Pipeline, t.Pipeline)}, nil
	case t.Epoch > 0:
		return append([]string{fmt.Sprintf("resumes from checkpoint %d or a later one", t.Epoch)}, t.Notes...), nil
	}
	return t.Notes, nil
}

func formatMicros(at int64) string { return time.UnixMicro(at).UTC().Format(time.RFC3339) }

// refusal returns the reason why a program cannot run, with its last output if that has several lines.
func refusal(t *api.Trial) string {
	lines := t.Lines[max(0, len(t.Lines)-maxLines):]
	if len(lines) < 2 {
		return t.Refused
	}
	return t.Refused + "; its output: " + strings.Join(lines, " / ")
}

// maxLines is the number of output lines in a refusal.
const maxLines = 5

// maxTries is the number of agents on which validation is attempted. Agents of older releases do not support it.
const maxTries = 8

// An agent registers a moment after it starts. Validation polls for one every agentPoll, for up to agentWait.
const (
	agentWait = 5 * time.Second
	agentPoll = 50 * time.Millisecond
)

// awaitEligibleAgents returns the agents that could run a job. It waits up to agentWait for the first.
func (b *backend) awaitEligibleAgents(ctx context.Context, v *registry.View, spec *api.JobSpec) (*registry.View, []*registry.Node) {
	ctx, cancel := context.WithTimeout(ctx, agentWait)
	defer cancel()
	for {
		all := slices.DeleteFunc(v.Nodes(), func(n *registry.Node) bool {
			return !n.Usable() || n.Info.Slots == 0 || spec.Zone != "" && spec.Zone != n.Info.Zone
		})
		if len(all) > 0 {
			return v, all
		}
		if retry.Sleep(ctx, agentPoll) != nil {
			return v, nil
		}
		v = b.view()
	}
}

// validateOnAnyAgent runs the validation on the agent with the most free slots. An error means that no agent ran it.
func (b *backend) validateOnAnyAgent(ctx context.Context, v *registry.View, spec *api.JobSpec) (t api.Trial, err error) {
	v, all := b.awaitEligibleAgents(ctx, v, spec)
	if len(all) == 0 {
		return t, errors.New("no agent is available to run it")
	}
	if _, isSQL := spec.SQL(); isSQL {
		all = onNewestRelease(all)
	}
	free := func(n *registry.Node) int { return n.Info.Slots - v.Used(n.Info.ID) }
	slices.SortStableFunc(all, func(x, y *registry.Node) int { return cmp.Compare(free(y), free(x)) })
	for _, n := range all[:min(len(all), maxTries)] {
		if t, err = b.validateOn(ctx, n, spec); err == nil || ctx.Err() != nil {
			return t, err
		}
		err = fmt.Errorf("agent %s: %w", n.Info.Name, err)
	}
	return t, err
}

func (b *backend) validateOn(ctx context.Context, n *registry.Node, spec *api.JobSpec) (t api.Trial, err error) {
	r, err := b.a.openNode(ctx, n.Info.ID, n.Info.RPC, &rpc.Read{Try: spec})
	if err != nil {
		return t, err
	}
	err = json.NewDecoder(io.LimitReader(r, api.MaxExecutorEvent)).Decode(&t)
	return t, errors.Join(err, r.Close())
}

// Restart resubmits the job unchanged, so that it restores its latest checkpoint. A failed job is validated first.
func (b *backend) Restart(ctx context.Context, name string) (api.Done, error) {
	v := b.view()
	j := v.Job(name)
	if j == nil {
		return api.Done{}, web.NoJob(name)
	}
	newest := &j.Versions[len(j.Versions)-1]
	set := newest.Spec
	if newest.Ran {
		set = set.Again()
	}
	message := "restarting " + restorePoint(&set)
	if len(set.Secrets) > 0 && j.Spec().By != web.Caller(ctx) {
		// The new version belongs to the caller, who may not be allowed to use its secrets. Find that out while the
		// current version still runs.
		candidate := *j.Spec()
		candidate.By = web.Caller(ctx)
		if _, err := b.validate(ctx, v, &candidate, j); err != nil {
			return api.Done{}, err
		}
	}
	if before := rollbackTarget(j, 0); j.Status == api.JobFailed && before != nil && sameRun(&before.Spec, j.Spec()) {
		hint := fmt.Sprintf("weir job rollback %s restores version %d", name, before.Spec.Version)
		if _, err := b.validate(ctx, v, j.Spec(), j); err != nil {
			if e, ok := errors.AsType[*api.Error](err); ok {
				return api.Done{}, e.WithHint("%s", hint)
			}
			return api.Done{}, err
		}
		message += fmt.Sprintf(", as version %d, which has failed; %s", j.Spec().Version, hint)
	}
	set.Submitted = time.Now().UnixMicro()
	set.By = web.Caller(ctx)
	r, err := b.commit(ctx, &registry.SubmitJob{Spec: set, If: j.Spec().Version})
	b.traceVersion("restart", &set, r, err)
	return api.Done{Message: message, Version: r.Version, Index: r.Index}, err
}

// rollbackTarget returns the version with the given number. For 0, it returns the latest earlier version that differs
// from the current one, and prefers one that is known to have run. It returns nil if no such version is retained.
func rollbackTarget(j *registry.Job, number uint64) *registry.Version {
	last := len(j.Versions) - 1
	before := j.Versions[:last]
	now := &j.Versions[last]
	if number != 0 {
		if i := slices.IndexFunc(before, func(o registry.Version) bool { return o.Spec.Version == number }); i >= 0 {
			return &before[i]
		}
		return nil
	}
	for _, ran := range []bool{true, false} {
		for i := last - 1; i >= 0; i-- {
			o := &before[i]
			if sameProgram(o, now) || ran && !slices.ContainsFunc(before, func(v registry.Version) bool { return v.Ran && sameProgram(&v, o) }) {
				continue
			}
			return o
		}
	}
	return nil
}

// sameProgram reports whether two versions run the same program with the same options, apart from a fresh start.
func sameProgram(x, y *registry.Version) bool {
	return (&registry.Version{Spec: x.Spec.Again()}).Same(&registry.Version{Spec: y.Spec.Again()})
}

// sameRun reports whether two versions have the same scheduled time, or none. Otherwise they read different input, and
// one must not resume from the checkpoint of the other.
func sameRun(x, y *api.JobSpec) bool {
	a, _ := x.ScheduledTime()
	b, _ := y.ScheduledTime()
	return a.Equal(b)
}

// Rollback resubmits an earlier version, if that version can restore the latest checkpoint.
func (b *backend) Rollback(ctx context.Context, name string, r api.RollbackRequest) (api.Done, error) {
	v := b.view()
	j := v.Job(name)
	if j == nil {
		return api.Done{}, web.NoJob(name)
	}
	now := j.Spec().Version
	to := rollbackTarget(j, r.Version)
	if to == nil {
		e := api.Errorf(api.CodeConflict, "job %q has no version before %d that differs from it", name, now)
		if r.Version != 0 {
			e = api.Errorf(api.CodeConflict, "job %q has no version %d to roll back to", name, r.Version)
		}
		return api.Done{}, e.WithHint("versions %d to %d are retained; submit the program that you want to run", j.Versions[0].Spec.Version, now)
	}
	if !sameRun(&to.Spec, j.Spec()) {
		return api.Done{}, api.Errorf(api.CodeConflict, "job %q cannot roll back to version %d, which does not have the scheduled time of version %d and "+
			"would continue another run", name, to.Spec.Version, now).
			WithHint("submit the earlier program with --schedule, and repeat the run with weir schedule run %s --time TIME", name)
	}
	set := to.Spec.Again()
	set.Version = to.Spec.Version
	set.By = web.Caller(ctx)
	candidate := set
	candidate.Replace = true // Both are versions of one job.
	notes, err := b.validate(ctx, v, &candidate, j)
	if err != nil {
		if e, ok := errors.AsType[*api.Error](err); ok {
			if s := latestSavepoint(j, to.Spec.Version); s != "" {
				return api.Done{}, e.WithHint("to restore it from its savepoint, submit it under another name with --from %s; input since the savepoint is then processed again", s)
			}
		}
		return api.Done{}, err
	}
	message := fmt.Sprintf("version %d replaces version %d, which is %s, and starts %s", set.Version, now, j.Status, restorePoint(&set))
	if len(notes) > 0 {
		message += "; " + strings.Join(notes, "; ")
	}
	if r.DryRun {
		return api.Done{Message: "would roll back: " + message, Index: b.Index()}, nil
	}
	set.Submitted = time.Now().UnixMicro()
	set.By = web.Caller(ctx)
	done, err := b.commit(ctx, &registry.SubmitJob{Spec: set, If: now})
	b.traceVersion("rollback", &set, done, err)
	return api.Done{Message: fmt.Sprintf("%s, as version %d", message, done.Version), Version: done.Version, Index: done.Index}, err
}

// latestSavepoint returns the location of the latest savepoint of the given or an earlier version.
func latestSavepoint(j *registry.Job, version uint64) string {
	for _, s := range slices.Backward(j.Savepoints) {
		if s.Version <= version {
			return s.Where
		}
	}
	return ""
}
