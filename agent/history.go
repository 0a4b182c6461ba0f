package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// jobFigures is what a job tells of itself.
type jobFigures interface {
	Stats(ctx context.Context, job string) (api.JobStats, error)
	Graph(ctx context.Context, job string) (api.JobGraph, error)
}

// historian remembers for an hour what jobs have done. It runs where the leader is; a new leader
// begins anew.
type historian struct {
	registry *registry.Registry
	of       jobFigures
	log      interface{ Debug(string, ...any) }

	mu   sync.Mutex
	jobs map[string]*past
}

// past is what one job has done. Its points and findings belong to the historian's lock, the rest to the goroutine that looks.
type past struct {
	points   []api.JobPoint
	findings []api.Finding
	graph    *api.JobGraph // of the attempt of last
	last     *api.JobStats
	version  uint64
}

const (
	// historyEvery is the time between two points of a job's history, and historyPoints how many are kept: an hour.
	historyEvery  = 10 * time.Second
	historyPoints = 360
	// historyJobs is how many jobs have one: 360 points take 40 KB.
	historyJobs = 500
	// looksAtOnce bounds the jobs that are asked at one time.
	looksAtOnce = 8
)

func newHistorian(r *registry.Registry, of jobFigures, log interface{ Debug(string, ...any) }) *historian {
	return &historian{registry: r, of: of, log: log, jobs: map[string]*past{}}
}

// run looks at all jobs until ctx ends, and forgets them then.
func (h *historian) run(ctx context.Context) {
	defer func() {
		h.mu.Lock()
		clear(h.jobs)
		h.mu.Unlock()
	}()
	t := time.NewTicker(historyEvery)
	defer t.Stop()
	for {
		h.look(ctx)
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// look adds a point to the history of each job that runs.
func (h *historian) look(ctx context.Context) {
	v := h.registry.View()
	h.mu.Lock()
	for name := range h.jobs {
		if v.Job(name) == nil {
			delete(h.jobs, name)
		}
	}
	h.mu.Unlock()
	places := make(chan struct{}, looksAtOnce)
	var side sync.WaitGroup
	for _, j := range v.Jobs() {
		if j.Status != api.JobRunning {
			continue
		}
		p := h.past(j)
		if p == nil {
			break
		}
		places <- struct{}{}
		side.Go(func() {
			defer func() { <-places }()
			// One that does not answer keeps the others waiting only so long.
			ctx, stop := context.WithTimeout(ctx, historyEvery/2)
			defer stop()
			if err := h.add(ctx, j, p); err != nil && ctx.Err() == nil {
				h.log.Debug("cannot collect a job's metrics", "job", j.Name, "err", err)
			}
		})
	}
	side.Wait()
}

// past is the history of a job, nil if there are too many. A new version of a job begins with a new graph.
func (h *historian) past(j *registry.Job) *past {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.jobs[j.Name]
	if p == nil && len(h.jobs) < historyJobs {
		p = &past{}
		h.jobs[j.Name] = p
	}
	if p != nil && p.version != j.Spec().Version {
		p.version = j.Spec().Version
		p.graph = nil
		p.last = nil
	}
	return p
}

func (h *historian) add(ctx context.Context, j *registry.Job, p *past) error {
	name := j.Name
	s, err := h.of.Stats(ctx, name)
	if err != nil {
		return err
	}
	if p.graph == nil || p.last == nil || p.last.Attempt != s.Attempt {
		g, err := h.of.Graph(ctx, name)
		if err != nil {
			return err
		}
		p.graph = &g
	}
	point := api.PointOf(p.graph, &s, p.last)
	point.Restarts = j.Restarts(j.Report)
	p.last = &s
	p.graph.Diagnose(&s)
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(p.points) == historyPoints {
		p.points = slices.Delete(p.points, 0, 1)
	}
	p.points = append(p.points, point)
	p.findings = api.Findings(&s, p.points)
	return nil
}

// told is what is remembered of a job.
func (h *historian) told(name string) []api.JobPoint {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.jobs[name]; p != nil {
		return slices.Clone(p.points)
	}
	return nil
}

// newest is the last point of a job that runs, nil if there is none, and what was wrong then.
func (h *historian) newest(j *registry.Job) (*api.JobPoint, []api.Finding) {
	if j.Status != api.JobRunning {
		return nil, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.jobs[j.Name]
	if p == nil || len(p.points) == 0 {
		return nil, nil
	}
	last := p.points[len(p.points)-1]
	return &last, p.findings
}

// History is what the leader has seen of a job.
func (b *backend) History(_ context.Context, name string) (api.JobHistory, error) {
	if b.view().Job(name) == nil {
		return api.JobHistory{}, web.NoJob(name)
	}
	points := b.a.history.told(name)
	if points == nil {
		points = []api.JobPoint{}
	}
	return api.JobHistory{Job: name, Every: historyEvery.Microseconds(), Points: points}, nil
}
