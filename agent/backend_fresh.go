package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/flow"
)

// withEnv returns a copy of spec with an additional environment variable.
func withEnv(spec api.JobSpec, name, value string) api.JobSpec {
	env := map[string]string{}
	maps.Copy(env, spec.Env)
	env[name] = value
	spec.Env = env
	return spec
}

// validateFresh is validate for a version that must start with empty state. It sets [api.FreshEnv] in spec.
//
// A program discards its checkpoints if their versions are all lower than that variable. The job's own version is not
// always high enough: the numbering restarts at 1 after a job is deleted, while its checkpoints remain.
func (b *backend) validateFresh(ctx context.Context, v *registry.View, spec *api.JobSpec, old *registry.Job) ([]string, error) {
	*spec = withEnv(*spec, api.FreshEnv, strconv.FormatUint(spec.Version, 10))
	t, err := b.validateOnAnyAgent(ctx, v, spec)
	if err == nil && t.StoredVersion >= spec.Version {
		*spec = withEnv(*spec, api.FreshEnv, strconv.FormatUint(t.StoredVersion+1, 10))
		t, err = b.validateOnAnyAgent(ctx, v, spec)
	}
	if err == nil && (t.Finished || t.Epoch > 0 && spec.From == "") {
		return nil, api.Errorf(api.CodeConflict, "job %q cannot start with empty state: %s has checkpoints of a deleted job with this name, "+
			"and the program was built with a release that cannot discard them", spec.Name, spec.State).
			WithHint("rebuild the program, or run weir checkpoint delete --state %s %s --all", spec.State, spec.Name)
	}
	return validationNotes(ctx, spec, old, t, err)
}

// startsOver reports whether a job has finished or, if the request is a retry, whether its version started with empty state.
// j may be nil.
func startsOver(j *registry.Job, request string) bool {
	if j == nil {
		return false
	}
	for _, v := range j.Versions {
		if request != "" && v.Request == request {
			return v.Spec.FreshSince() > 0
		}
	}
	return j.Status == api.JobFinished
}

// rerun submits a finished job again, with empty state.
func (b *backend) rerun(ctx context.Context, spec api.JobSpec, request string, dry bool) (api.Submitted, error) {
	spec.Fresh = true
	s, err := b.Submit(ctx, &spec, request, dry)
	s.Notes = append(s.Notes, "has finished before and was submitted without --state, so it runs again from the start")
	return s, err
}

// storageWait bounds how long storedVersion waits for the checkpoint storage.
const storageWait = 10 * time.Second

// storedVersion returns the highest version in the checkpoint storage of a job whose program is not validated. This
// server may lack the job's credentials for the storage; it then returns a note for the user instead.
func (b *backend) storedVersion(ctx context.Context, spec *api.JobSpec) (version uint64, notes []string) {
	if spec.State == "" {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storageWait)
	defer cancel()
	st, err := b.a.openStorage(ctx, spec.State)
	if err == nil {
		version, err = store.OpenJob(st, flow.JobID(spec.Name), store.JobOptions{}).HighestVersion(ctx)
		err = errors.Join(err, st.Close())
	}
	if err != nil {
		return 0, []string{fmt.Sprintf("the server cannot read the checkpoint location, so with --unchecked the job resumes from the checkpoints "+
			"of a deleted job with this name if there are any: %v", err)}
	}
	return version, nil
}

// checkFresh rejects a version that must start with empty state but would not, without starting its program.
//
// It does not raise [api.FreshEnv] above the version as validateFresh does, because a program of an older release would then
// discard its state at every restart.
func (b *backend) checkFresh(ctx context.Context, spec *api.JobSpec) ([]string, error) {
	stored, notes := b.storedVersion(ctx, spec)
	if stored >= spec.FreshSince() {
		return nil, api.Errorf(api.CodeConflict, "job %q cannot start with empty state without validation: %s has checkpoints of a deleted job with this name",
			spec.Name, spec.State).
			WithHint("submit it without --unchecked, or run weir checkpoint delete --state %s %s --all", spec.State, spec.Name)
	}
	return notes, nil
}

// hasRun reports whether the latest version of a job must find the commit log of an earlier attempt. The checkpoints of a job
// that has finished may be deleted in order to run it again.
func hasRun(j *registry.Job) bool {
	latest := j.Spec()
	for _, v := range slices.Backward(j.Versions) {
		switch {
		case latest.State == "" || v.Spec.State != latest.State || v.Spec.From != latest.From:
			return false
		case v.Ran:
			return true
		case v.Spec.FreshSince() > 0 || v.Over == api.JobFinished:
			return false
		}
	}
	return len(j.Versions) < registry.MaxVersions && j.Report.Epoch > 0 // The report belongs to one of these versions.
}

// continuesRun is [hasRun] for a version that is being submitted. old may be nil.
func continuesRun(old *registry.Job, spec *api.JobSpec) bool {
	if old == nil {
		return false
	}
	return hasRun(&registry.Job{Report: old.Report, Versions: append(slices.Clip(old.Versions), registry.Version{Spec: *spec, Over: old.Status})})
}

// checkVisible rejects a version whose coordinator would refuse to start, because of [hasRun]. old may be nil.
func checkVisible(old *registry.Job, spec *api.JobSpec, t *api.Trial) error {
	if !t.Looked || t.Epoch > 0 || t.StoredVersion > 0 || !continuesRun(old, spec) {
		return nil
	}
	return api.Errorf(api.CodeConflict, "job %q has run before, but an agent finds none of its checkpoints at %s", spec.Name, spec.State).
		WithHint("make that location the same storage on all hosts, or submit the job with --fresh to start it with empty state")
}
