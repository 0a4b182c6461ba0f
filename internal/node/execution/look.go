package execution

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/scheduler"
)

// Look is what people are shown of a job that runs in one process: what a cluster's executors would be
// asked for. Its methods may be called from any goroutine.
type Look struct {
	mu  sync.Mutex
	job *askable
}

// NewLook looks at a job by its plan and its counters.
func NewLook(job string, p *graph.Plan, r *obs.Registry) *Look {
	return &Look{job: newAskable(job, p, r, true)}
}

// Graph is the job's plan.
func (l *Look) Graph() *api.JobGraph { return jobGraph(l.job.job, l.job.plan.Load()) }

// Stats is what the job does just now.
func (l *Look) Stats(now time.Time) *api.JobStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.job.stats(now)
	l.Graph().Diagnose(s)
	return s
}

// Listener returns the scheduler listener that records the job's checkpoint history.
func (l *Look) Listener() scheduler.Listener { return l.job.checkpoints.listener(l.job.plan.Load) }

// CheckpointHistory returns the job's recent checkpoints.
func (l *Look) CheckpointHistory(now time.Time) *api.CheckpointHistory {
	return l.job.checkpoints.history(l.job.job, now)
}

// Subtasks returns the metrics of each subtask of an operator.
func (l *Look) Subtasks(operator string, now time.Time) *api.SubtaskList {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.job.subtasks(operator, now)
	slices.SortFunc(list.Items, func(a, b api.SubtaskStats) int { return a.Subtask - b.Subtask })
	return list
}

// Sample looks at the records of an edge for a while. A job that has just been started may have no tasks yet, and is waited for.
func (l *Look) Sample(ctx context.Context, edge string, records int, over time.Duration) (*api.Sample, error) {
	for end := time.Now().Add(over); ; {
		s, err := l.job.sample(ctx, edge, records, over)
		early := errors.Is(err, obs.ErrNotRunning) || err == nil && s.Type == "" // a task that is there says of which type its records are
		if !early || time.Now().After(end) {
			return s, err
		}
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
