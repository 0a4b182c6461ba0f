package agent

import (
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/sql/session"
)

const replaceHint = "give this job another name (--job), or confirm that it replaces that one (--replace)"

// checkRelated rejects a SQL job that would replace an unrelated job or schedule. The default name of a SQL job is
// derived from a table name, so unrelated scripts collide easily.
func checkRelated(v *registry.View, spec *api.JobSpec) error {
	if _, ok := spec.SQL(); !ok || spec.Replace {
		return nil
	}
	// A schedule's input may be named by date, so only its sink identifies it.
	if s := v.Schedule(spec.Name); s != nil && !related(spec, &s.Spec.Job, false) {
		return api.Errorf(api.CodeConflict, "the schedule %q exists, and its job writes to other tables", spec.Name).WithHint(replaceHint)
	}
	j := v.Job(spec.Name)
	if j == nil || j.Status == api.JobFinished || j.Status == api.JobCancelled {
		return nil // Nothing is interrupted, and the validation run protects the checkpoints.
	}
	if !related(spec, j.Spec(), !j.Status.Ended() && !spec.AllowsDroppedState()) {
		return api.Errorf(api.CodeConflict, "job %q exists and is %s, and it reads or writes other tables", spec.Name, j.Status).
			WithHint(replaceHint)
	}
	return nil
}

// related reports whether a SQL job is a new version of another job: they have a sink in common and, if that is
// required, a source.
func related(spec, old *api.JobSpec, sameSource bool) bool {
	script, _ := spec.SQL()
	oldScript, ok := old.SQL()
	if !ok {
		return false
	}
	common, err := session.CompareJobs(script, oldScript)
	if err != nil {
		return true // The validation run reports an invalid new script, and an invalid old one cannot be running.
	}
	return common.Sink && (common.Source || !sameSource)
}

// onNewestRelease returns the agents on which a SQL job would be placed.
func onNewestRelease(all []*registry.Node) []*registry.Node {
	newest := slices.MaxFunc(all, func(a, b *registry.Node) int { return control.CompareReleases(a.Info.Version, b.Info.Version) })
	return slices.DeleteFunc(all, func(n *registry.Node) bool { return n.Info.Version != newest.Info.Version })
}
