package web

import (
	"context"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// timingWithin is how long a list of checkpoints waits for their timing. The list is useful without it.
const timingWithin = 2 * time.Second

// checkpoints lists the retained checkpoints, with the timing of those that the job's coordinator remembers.
func (s *Server) checkpoints(c *call) (any, error) {
	return forJobPage(c, func(ctx context.Context, name string, p Page) (api.CheckpointList, error) {
		l, err := s.backend.Checkpoints(ctx, name, p)
		if err != nil || len(l.Items) == 0 {
			return l, err
		}
		ctx, cancel := context.WithTimeout(ctx, timingWithin)
		defer cancel()
		if h, err := s.backend.CheckpointHistory(ctx, name); err == nil {
			l.Items = slices.Clone(l.Items) // The backend may still use them.
			for _, timed := range h.Items {
				i := slices.IndexFunc(l.Items, func(c api.CheckpointInfo) bool { return c.Epoch == timed.Epoch && c.Attempt == timed.Attempt })
				if i >= 0 && timed.Status == api.CheckpointCompleted {
					l.Items[i].Duration, l.Items[i].StartDelay = timed.Duration, timed.StartDelay
				}
			}
		}
		return l, nil
	})
}

func (s *Server) checkpointHistory(c *call) (any, error) {
	return forJob(c, s.backend.CheckpointHistory)
}

func (s *Server) subtasks(c *call) (any, error) {
	return forJob(c, func(ctx context.Context, name string) (api.SubtaskList, error) {
		operator := c.query.Get("operator")
		if operator == "" || len(operator) > maxAbout {
			return api.SubtaskList{}, invalid("the parameter operator must be an operator ID").WithHint("GET /v1/jobs/%s/graph lists them", name)
		}
		return s.backend.Subtasks(ctx, name, operator)
	})
}
