package webtest

import (
	"context"

	"github.com/weirflow/weir/api"
)

// CheckpointHistory returns the history that the test has given the job.
func (c *Cluster) CheckpointHistory(_ context.Context, name string) (api.CheckpointHistory, error) {
	return ask(c, name, func(j *Job) api.CheckpointHistory {
		return api.CheckpointHistory{Job: name, Items: append([]api.CheckpointStats{}, j.CheckpointHistory...)}
	})
}

// Subtasks returns one subtask for each unit of the operator's parallelism.
func (c *Cluster) Subtasks(_ context.Context, name, operator string) (api.SubtaskList, error) {
	return ask(c, name, func(j *Job) api.SubtaskList {
		l := api.SubtaskList{Job: name, Operator: operator, Items: []api.SubtaskStats{}}
		for _, o := range j.Stats.Operators {
			for i := 0; o.ID == operator && i < o.Parallelism; i++ {
				l.Items = append(l.Items, api.SubtaskStats{Subtask: i, Busy: o.Busy})
			}
		}
		return l
	})
}
