package control

import (
	"slices"

	"github.com/weirflow/weir/api"
)

// Predict returns the executors that Decide would start for a new version of a job, once those of its previous version have
// exited and if nothing else changes. Like Decide, it modifies c.
func Predict(c *Cluster, spec api.JobSpec, o Options) []api.Alloc {
	next := &Job{Spec: spec, Wish: api.WishRun, WishAt: c.Now, Status: api.JobPending, Since: c.Now}
	if i := slices.IndexFunc(c.Jobs, func(j *Job) bool { return j.Spec.Name == spec.Name }); i >= 0 {
		next.Term = c.Jobs[i].Term
		c.Jobs[i] = next
	} else {
		c.Jobs = append(c.Jobs, next)
	}
	for _, a := range c.Allocs {
		if a.Job == spec.Name && a.live() {
			a.Stop = true
			a.Status.State = api.AllocEnded
		}
	}
	for _, n := range c.Nodes {
		n.Heard = c.Now // Only the leader knows the heartbeats.
	}
	for _, change := range Decide(c, o).Jobs {
		if change.Job == spec.Name {
			return change.Start
		}
	}
	return nil
}
