package agent

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/scheduler/rescale"
	"github.com/weirflow/weir/web"
)

// jobScaler is the autoscaler's interface to the leader. It offers no more than the user API does.
type jobScaler interface {
	jobMetrics
	Rescale(ctx context.Context, job string, r api.RescaleRequest) (api.Done, error)
	// addScaleEvent records an event about a job's parallelism.
	addScaleEvent(ctx context.Context, job, text string) error
}

// autoscaler adjusts the parallelism of jobs that have autoscaling enabled. It runs on the leader. Its measurements are
// not replicated, so a new leader measures again: a failover can delay a rescaling, but never repeats one.
//
//	executors ─ stats ─► sample ─► rescale.Scaler ─► what `weir job rescale` does
type autoscaler struct {
	registry *registry.Registry
	backend  jobScaler
	now      func() time.Time
	log      *slog.Logger

	mu   sync.Mutex
	last map[string]api.AutoscaleInfo // by job
}

func newAutoscaler(r *registry.Registry, of jobScaler, log *slog.Logger) *autoscaler {
	return &autoscaler{registry: r, backend: of, now: time.Now, log: log, last: map[string]api.AutoscaleInfo{}}
}

const (
	// byAutoscaler is the author of the autoscaler's events and job versions.
	byAutoscaler = "autoscaler"
	// jobScanInterval is the minimum time between two scans of the job list.
	jobScanInterval = 500 * time.Millisecond
	// A job is sampled three times during its scale-up delay, with an interval between these bounds.
	minSampleInterval, maxSampleInterval = 500 * time.Millisecond, 5 * time.Second
	// dryRunRepeat is the time after which a dry run records the same recommendation again.
	dryRunRepeat = 10 * time.Minute
)

// run monitors all autoscaled jobs until ctx ends, and waits for its goroutines.
func (s *autoscaler) run(ctx context.Context) {
	ctx = web.WithCaller(ctx, byAutoscaler)
	followed := map[string]context.CancelFunc{}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() {
		for _, stop := range followed {
			stop()
		}
		s.mu.Lock()
		clear(s.last)
		s.mu.Unlock()
	}()
	for delay := time.Duration(0); retry.Sleep(ctx, delay) == nil; delay = jobScanInterval {
		v := s.registry.View()
		changed := s.registry.Watch(v.Index())
		for name, stop := range followed {
			if j := v.Job(name); j == nil || !autoscaled(j) {
				stop()
				delete(followed, name)
				s.forget(name)
			}
		}
		for _, j := range v.Jobs() {
			if name := j.Name; autoscaled(j) && followed[name] == nil {
				job, stop := context.WithCancel(ctx)
				followed[name] = stop
				wg.Go(func() { s.monitor(job, name) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func autoscaled(j *registry.Job) bool { return j.Spec().Autoscale != nil && !j.Status.Ended() }

// monitor samples one job until ctx ends.
func (s *autoscaler) monitor(ctx context.Context, name string) {
	defer s.forget(name)
	f := &scaledJob{s: s, name: name, every: minSampleInterval}
	for retry.Sleep(ctx, f.every) == nil {
		f.evaluate(ctx)
	}
}

func (s *autoscaler) forget(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.last, name)
}

func (s *autoscaler) setDecision(name string, i api.AutoscaleInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last[name] = i
}

// lastDecision returns the latest decision about a job, or nil if there is none. A follower reads it from the job's
// events.
func (s *autoscaler) lastDecision(j *registry.Job) *api.AutoscaleInfo {
	if j.Spec().Autoscale == nil {
		return nil
	}
	s.mu.Lock()
	i, ok := s.last[j.Name]
	s.mu.Unlock()
	if ok {
		return &i
	}
	for k := len(j.Events) - 1; k >= 0; k-- {
		if e := &j.Events[k]; e.Kind == registry.EventScale {
			return &api.AutoscaleInfo{Time: e.Time, Decision: e.Text}
		}
	}
	return nil
}

// scaledJob is the autoscaler's state for one job. It belongs to one goroutine.
type scaledJob struct {
	s        *autoscaler
	name     string
	settings api.Autoscale // the settings from which scaler was created
	scaler   *rescale.Scaler
	every    time.Duration

	lastReported   string // the last change that a dry run has recorded
	lastReportedAt time.Time
}

// evaluate samples the job once, and rescales it if that is due.
func (f *scaledJob) evaluate(ctx context.Context) {
	f.every = maxSampleInterval
	v := f.s.registry.View()
	j := v.Job(f.name)
	if j == nil || !autoscaled(j) {
		return
	}
	if w := *j.Spec().Autoscale; f.scaler == nil || w != f.settings {
		o := rescale.Options{Min: w.Min, Max: w.Max, Utilisation: w.Utilization, UpAfter: micros(w.UpAfter), DownAfter: micros(w.DownAfter),
			Settle: micros(w.Settle), DryRun: w.DryRun}
		scaler, err := rescale.New(o)
		if err != nil {
			f.setDecision("stay: "+err.Error(), nil)
			return
		}
		f.settings = w
		f.scaler = scaler
		f.lastReported = ""
	}
	if up := micros(f.settings.UpAfter); up > 0 {
		f.every = min(max(up/3, minSampleInterval), maxSampleInterval)
	}
	if j.Status != api.JobRunning || j.Wish != api.WishRun {
		return
	}
	sample, err := f.measure(ctx, j)
	if err != nil {
		if ctx.Err() == nil {
			f.setDecision("no change: cannot measure the job: "+err.Error(), nil)
		}
		return
	}
	d := f.scaler.Observe(sample)
	if d.Change && !d.DryRun {
		capToFreeSlots(&d, &sample, freeSlots(v, j.Spec().Zone))
	}
	f.setDecision(d.String(), d.Lines)
	if d.Change {
		f.change(ctx, &sample, &d)
	}
}

func micros(us int64) time.Duration { return time.Duration(us) * time.Microsecond }

func (f *scaledJob) setDecision(decision string, figures []string) {
	f.s.setDecision(f.name, api.AutoscaleInfo{Time: f.s.now().UnixMicro(), Decision: decision, Figures: figures})
}

// measure collects the metrics of the job's executors.
func (f *scaledJob) measure(ctx context.Context, j *registry.Job) (rescale.Sample, error) {
	g, err := f.s.backend.Graph(ctx, f.name)
	if err != nil {
		return rescale.Sample{}, err
	}
	stats, err := f.s.backend.Stats(ctx, f.name)
	if err != nil {
		return rescale.Sample{}, err
	}
	return sampleOf(parallelism(j), f.s.now(), &g, &stats)
}

// change applies a decision, or only records it in a dry run.
func (f *scaledJob) change(ctx context.Context, sample *rescale.Sample, d *rescale.Decision) {
	text := fmt.Sprintf("from %d to %d: %s", sample.Parallelism, d.Parallelism, d.Reason)
	if len(d.Lines) > 0 {
		text += " (" + strings.Join(d.Lines, "; ") + ")"
	}
	now := f.s.now()
	if d.DryRun {
		to := fmt.Sprint(sample.Parallelism, d.Parallelism)
		if to == f.lastReported && now.Sub(f.lastReportedAt) < dryRunRepeat {
			return
		}
		if err := f.s.backend.addScaleEvent(ctx, f.name, "would rescale "+text); err != nil {
			f.s.log.Warn("cannot record an autoscaler event", "job", f.name, "err", err)
			return
		}
		f.lastReported = to
		f.lastReportedAt = now
		return
	}
	f.s.log.Info("autoscaler rescaled a job", "job", f.name, "from", sample.Parallelism, "to", d.Parallelism, "why", d.Reason)
	if _, err := f.s.backend.Rescale(ctx, f.name, api.RescaleRequest{Parallelism: d.Parallelism}); err != nil {
		f.s.log.Warn("autoscaler cannot rescale a job", "job", f.name, "to", d.Parallelism, "err", err)
		f.setDecision(fmt.Sprintf("%s; the request was rejected: %v", d, err), d.Lines)
		return
	}
	if err := f.s.backend.addScaleEvent(ctx, f.name, "rescales "+text); err != nil {
		f.s.log.Warn("cannot record an autoscaler event", "job", f.name, "err", err)
	}
}
