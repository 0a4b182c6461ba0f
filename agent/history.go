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

// jobMetrics provides the metrics and the graph of a running job.
type jobMetrics interface {
	Stats(ctx context.Context, job string) (api.JobStats, error)
	Graph(ctx context.Context, job string) (api.JobGraph, error)
}

// sampledJobs also provides the ids of the streams that a running job reads.
type sampledJobs interface {
	jobMetrics
	Inputs(ctx context.Context, job string) ([]string, error)
}

// metricsHistory retains one hour of metrics for each job. It runs on the leader; a new leader starts with no history.
type metricsHistory struct {
	registry *registry.Registry
	metrics  sampledJobs
	log      interface{ Debug(string, ...any) }

	mu   sync.Mutex
	jobs map[string]*jobHistory
}

// jobHistory is the history of one job. metricsHistory.mu guards points, findings and inputs; the sampler owns the rest.
type jobHistory struct {
	points   []api.JobPoint
	findings []api.Finding
	inputs   []string      // nil until the job has reported them
	graph    *api.JobGraph // belongs to the same attempt as last
	last     *api.JobStats
	version  uint64
}

const (
	// historyEvery is the time between two points of a job's history, and historyPoints how many are kept: an hour.
	historyEvery  = 10 * time.Second
	historyPoints = 360
	// historyJobs bounds the jobs that have a history: 360 points take 40 KB.
	historyJobs = 500
	// maxParallelSamples bounds the jobs that are sampled concurrently.
	maxParallelSamples = 8
)

func newMetricsHistory(r *registry.Registry, of sampledJobs, log interface{ Debug(string, ...any) }) *metricsHistory {
	return &metricsHistory{registry: r, metrics: of, log: log, jobs: map[string]*jobHistory{}}
}

// run samples all jobs until ctx ends, and then discards their history.
func (h *metricsHistory) run(ctx context.Context) {
	defer func() {
		h.mu.Lock()
		clear(h.jobs)
		h.mu.Unlock()
	}()
	t := time.NewTicker(historyEvery)
	defer t.Stop()
	for {
		h.sample(ctx)
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// sample adds a point to the history of each running job.
func (h *metricsHistory) sample(ctx context.Context) {
	v := h.registry.View()
	h.mu.Lock()
	for name := range h.jobs {
		if v.Job(name) == nil {
			delete(h.jobs, name)
		}
	}
	h.mu.Unlock()
	slots := make(chan struct{}, maxParallelSamples)
	var wg sync.WaitGroup
	for _, j := range v.Jobs() {
		if j.Status != api.JobRunning {
			continue
		}
		p := h.historyOf(j)
		if p == nil {
			break
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			// An unresponsive job must not delay the others for long.
			ctx, stop := context.WithTimeout(ctx, historyEvery/2)
			defer stop()
			if err := h.add(ctx, j, p); err != nil && ctx.Err() == nil {
				h.log.Debug("cannot collect a job's metrics", "job", j.Name, "err", err)
			}
		})
	}
	wg.Wait()
}

// historyOf returns a job's history, or nil if too many jobs have one. A new version invalidates the cached graph.
func (h *metricsHistory) historyOf(j *registry.Job) *jobHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.jobs[j.Name]
	if p == nil && len(h.jobs) < historyJobs {
		p = &jobHistory{}
		h.jobs[j.Name] = p
	}
	if p != nil && p.version != j.Spec().Version {
		p.version = j.Spec().Version
		p.graph = nil
		p.last = nil
		p.inputs = nil
	}
	return p
}

func (h *metricsHistory) add(ctx context.Context, j *registry.Job, p *jobHistory) error {
	name := j.Name
	s, err := h.metrics.Stats(ctx, name)
	if err != nil {
		return err
	}
	if p.graph == nil || p.last == nil || p.last.Attempt != s.Attempt {
		g, err := h.metrics.Graph(ctx, name)
		if err != nil {
			return err
		}
		p.graph = &g
	}
	h.sampleInputs(ctx, name, p)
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

// sampleInputs asks a job for the streams that it reads. A program of an earlier release cannot answer.
func (h *metricsHistory) sampleInputs(ctx context.Context, name string, p *jobHistory) {
	if ids, err := h.metrics.Inputs(ctx, name); err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		p.inputs = append([]string{}, ids...)
	}
}

// inputsOf returns the ids of the streams that a job read when it last ran. The caller must not modify them.
func (h *metricsHistory) inputsOf(name string) (ids []string, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.jobs[name]; p != nil {
		ids = p.inputs
	}
	return ids, ids != nil
}

// pointsOf returns a copy of a job's history.
func (h *metricsHistory) pointsOf(name string) []api.JobPoint {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.jobs[name]; p != nil {
		return slices.Clone(p.points)
	}
	return nil
}

// latest returns the last point of a running job, or nil, and the findings at that time.
func (h *metricsHistory) latest(j *registry.Job) (*api.JobPoint, []api.Finding) {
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

// History returns the metrics that the leader has sampled for a job.
func (b *backend) History(_ context.Context, name string) (api.JobHistory, error) {
	if b.view().Job(name) == nil {
		return api.JobHistory{}, web.NoJob(name)
	}
	points := b.a.history.pointsOf(name)
	if points == nil {
		points = []api.JobPoint{}
	}
	return api.JobHistory{Job: name, Every: historyEvery.Microseconds(), Points: points}, nil
}
