package agent

import (
	"context"
	"maps"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// withEnv returns a copy of spec with an additional environment variable.
func withEnv(spec api.JobSpec, name, value string) api.JobSpec {
	env := map[string]string{}
	maps.Copy(env, spec.Env)
	env[name] = value
	spec.Env = env
	return spec
}

// tryFresh is try for a version that must start with empty state. It sets [api.FreshEnv] in spec.
//
// A program discards its checkpoints if their versions are all lower than that variable. The job's own version is not
// always high enough: the numbering restarts at 1 after a job is deleted, while its checkpoints remain.
func (b *backend) tryFresh(ctx context.Context, v *registry.View, spec *api.JobSpec, old *registry.Job) ([]string, error) {
	*spec = withEnv(*spec, api.FreshEnv, strconv.FormatUint(spec.Version, 10))
	t, err := b.tryAnywhere(ctx, v, spec)
	if err == nil && t.StoredVersion >= spec.Version {
		*spec = withEnv(*spec, api.FreshEnv, strconv.FormatUint(t.StoredVersion+1, 10))
		t, err = b.tryAnywhere(ctx, v, spec)
	}
	if err == nil && (t.Finished || t.Epoch > 0 && spec.From == "") {
		return nil, api.Errorf(api.CodeConflict, "job %q cannot start with empty state: %s has checkpoints of a deleted job with this name, "+
			"and the program was built with a release that cannot discard them", spec.Name, spec.State).
			WithHint("rebuild the program, or run weir checkpoint delete --state %s %s --all", spec.State, spec.Name)
	}
	return judge(ctx, spec, old, t, err)
}
