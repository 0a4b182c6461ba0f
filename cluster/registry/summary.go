package registry

import (
	"encoding/json"

	"github.com/weirflow/weir/api"
)

// summarise adds what an executor reported on exit to the summary of its job. Older servers ignore summaries, so no
// command may depend on one. j is the caller's own copy.
func summarise(j *Job, was *Alloc, report string) {
	if was.Alloc.Version != j.Spec().Version || was.Alloc.Coordinator && was.Alloc.Term != j.Term {
		return
	}
	var sum, part api.JobSummary
	if j.Summary != nil {
		sum = *j.Summary
	}
	switch {
	case len(report) <= api.MaxSummary && json.Unmarshal([]byte(report), &part) == nil:
		sum = sum.Merge(part)
	case was.Status.State == api.AllocRunning:
		sum.Partial = true
	default:
		return // it never ran a task
	}
	if encoded, err := marshal(&sum); err == nil && len(encoded) <= api.MaxSummary {
		j.Summary = &sum
	}
}

// Final returns the graph and the record counts of an ended job. It returns nil while the job runs, and if no executor
// has reported them.
func (j *Job) Final() *api.JobSummary {
	if !j.Status.Ended() || j.Summary == nil || len(j.Summary.Operators) == 0 {
		return nil
	}
	sum := *j.Summary
	if sum.Graph == nil || sum.Graph.Mode == "batch" {
		sum.Partial = sum.Partial || sum.Graph == nil
		return &sum
	}
	// A streaming job restarts all its tasks after it loses an executor, so only the last attempt's subtasks matter.
	subtasks := map[string]int{}
	for _, o := range sum.Operators {
		subtasks[o.ID] = o.Subtasks
	}
	missing := false
	for _, c := range sum.Graph.Chains {
		missing = missing || subtasks[c.ID] < c.Parallelism
	}
	sum.Partial = sum.Partial && missing
	return &sum
}
