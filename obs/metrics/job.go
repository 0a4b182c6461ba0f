package metrics

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/obs"
)

// Job is a Prometheus collector for one process's metrics of its job. The process that runs the job's scheduler calls
// the other methods to report job events. Other processes do not call them, and do not export the families that they
// update.
type Job struct {
	registry *obs.Registry
	now      func() time.Time
	states   []string

	mu struct {
		sync.Mutex
		told    bool // that this process runs the scheduler
		state   string
		attempt uint64
		// began is when the attempt did, failed when the job stopped working; zero otherwise.
		began, failed time.Time
		open          map[uint64]epoch // those under way
	}

	restarts                   prometheus.Counter
	restore, recovery          prometheus.Histogram
	finished                   *prometheus.CounterVec
	unaligned, added           prometheus.Counter
	read                       *prometheus.CounterVec
	phase                      *prometheus.HistogramVec
	taskPause, taskTook        prometheus.Histogram
	epoch, at, size, overtaken prometheus.Gauge
}

// epoch is one under way.
type epoch struct {
	began, gathered time.Time
	snapshot        Snapshot
}

// Snapshot summarises the snapshots that all tasks took for one checkpoint.
type Snapshot struct {
	// Bytes is the total size of the checkpoint's files, Added is the incremental size, and Overtaken is the size of
	// the in-flight records.
	Bytes, Added, Overtaken int64
	// Took and Paused have one entry per task: the time from the barrier to the acknowledgement, and the time for which
	// the task stopped processing records.
	Took, Paused []time.Duration
}

// Fine from a millisecond to a minute: what a checkpoint takes, and a recovery.
var seconds = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60}

// NewJob returns the collector of a job. states lists all possible job states.
func NewJob(r *obs.Registry, states []string) *Job {
	j := &Job{registry: r, now: time.Now, states: states}
	j.mu.open = map[uint64]epoch{}
	histogram := func(name, help string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: "weir_" + name, Help: help, Buckets: seconds})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "weir_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "weir_" + name, Help: help})
	}
	j.restarts = counter("job_restarts_total", "Restarts of the job after a failure, counted by the current coordinator.")
	j.restore = histogram("job_start_duration_seconds", "Time from the start of an attempt until all tasks are running, including finding the latest checkpoint, waiting for slots and restoring state.")
	j.recovery = histogram("job_recovery_duration_seconds", "Time from a failure until all tasks of the next attempt are running.")
	j.finished = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "weir_checkpoints_total",
		Help: "Checkpoints by kind and by result (committed or aborted)."}, []string{"kind", "result"})
	j.unaligned = counter("checkpoints_unaligned_total", "Completed unaligned checkpoints, which include in-flight records.")
	j.added = counter("checkpoint_added_bytes_total", "Bytes that checkpoints added to storage (the incremental size).")
	j.read = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "weir_restored_bytes_total",
		Help: "Bytes of state files read during restores, from the task's own host (local) or from the checkpoint location (storage)."}, []string{"from"})
	j.phase = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "weir_checkpoint_duration_seconds",
		Help:    "Duration of completed checkpoints by phase: tasks lasts from the trigger until all tasks have acknowledged, commit from then until sinks have committed, and whole is the end-to-end duration.",
		Buckets: seconds}, []string{"phase"})
	j.taskPause = histogram("checkpoint_task_pause_seconds", "Time for which a task stopped processing records for a checkpoint barrier.")
	j.taskTook = histogram("checkpoint_task_duration_seconds", "Time from the arrival of the checkpoint barrier at a task until the task's acknowledgement.")
	j.epoch = gauge("checkpoint_last_epoch", "Number of the latest completed checkpoint.")
	j.at = gauge("checkpoint_last_timestamp_seconds", "Completion time of the latest checkpoint, in Unix seconds. It is 0 until the current coordinator has completed one.")
	j.size = gauge("checkpoint_last_size_bytes", "Total size of the files of the latest checkpoint.")
	j.overtaken = gauge("checkpoint_last_overtaken_bytes", "Size of the in-flight records in the latest checkpoint.")
	return j
}

var (
	jobState   = prometheus.NewDesc("weir_job_state", "1 for the job's current state, and 0 for all other states.", []string{"state"}, nil)
	jobAttempt = prometheus.NewDesc("weir_job_attempt", "Number of the job's current attempt.", nil, nil)
)

// own are the families that are filled by what the job is told.
func (j *Job) own() []prometheus.Collector {
	return []prometheus.Collector{j.restarts, j.restore, j.recovery, j.finished, j.unaligned, j.added, j.read, j.phase, j.taskPause, j.taskTook,
		j.epoch, j.at, j.size, j.overtaken}
}

// Describe lists the families.
func (j *Job) Describe(to chan<- *prometheus.Desc) {
	for _, d := range operatorFamilies {
		to <- d
	}
	to <- jobState
	to <- jobAttempt
	for _, c := range j.own() {
		c.Describe(to)
	}
}

// Collect reads all counters.
func (j *Job) Collect(to chan<- prometheus.Metric) {
	j.registry.MeasureBacklogs()
	now := j.now()
	for _, f := range operators(j.registry, now) {
		f.collect(to, now)
	}
	for name, n := range j.registry.Counters() {
		to <- prometheus.MustNewConstMetric(userCounter, prometheus.CounterValue, float64(n), name)
	}
	j.mu.Lock()
	told := j.mu.told
	state := j.mu.state
	attempt := j.mu.attempt
	j.mu.Unlock()
	if !told {
		return
	}
	for _, s := range j.states {
		v := 0.0
		if s == state {
			v = 1
		}
		to <- prometheus.MustNewConstMetric(jobState, prometheus.GaugeValue, v, s)
	}
	to <- prometheus.MustNewConstMetric(jobAttempt, prometheus.GaugeValue, float64(attempt))
	for _, c := range j.own() {
		c.Collect(to)
	}
}

// State records the job's current state, which must be one of those passed to [NewJob]. starting, running and failing
// classify the state for the start and recovery durations.
func (j *Job) State(state string, starting, running, failing bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.told = true
	j.mu.state = state
	now := j.now()
	switch {
	case failing:
		if j.mu.failed.IsZero() {
			j.mu.failed = now
		}
		j.mu.began = time.Time{}
		clear(j.mu.open)
	case starting:
		j.mu.began = now
	case running:
		if !j.mu.began.IsZero() {
			j.restore.Observe(now.Sub(j.mu.began).Seconds())
		}
		if !j.mu.failed.IsZero() {
			j.recovery.Observe(now.Sub(j.mu.failed).Seconds())
		}
		j.mu.began, j.mu.failed = time.Time{}, time.Time{}
	}
}

// Restored records the checkpoint that an attempt restores; epoch is 0 if it starts with empty state.
func (j *Job) Restored(attempt, epoch uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.told = true
	j.mu.attempt = attempt
	if epoch > 0 {
		j.epoch.Set(float64(epoch))
	}
}

// Restarting records a restart after a failure.
func (j *Job) Restarting() { j.restarts.Inc() }

// maxEpochs bounds the epochs that are remembered. The coordinator has far fewer under way.
const maxEpochs = 64

// Injected records that a checkpoint's barrier was sent to the sources.
func (j *Job) Injected(number uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.mu.open) < maxEpochs {
		j.mu.open[number] = epoch{began: j.now()}
	}
}

// Read records how many bytes of state an attempt restored from local files and from storage.
func (j *Job) Read(local, storage int64) {
	j.read.WithLabelValues("local").Add(float64(local))
	j.read.WithLabelValues("storage").Add(float64(storage))
}

// Acknowledged records that all tasks have acknowledged a checkpoint.
func (j *Job) Acknowledged(number uint64, s Snapshot) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e, ok := j.mu.open[number]; ok {
		e.gathered = j.now()
		e.snapshot = s
		j.mu.open[number] = e
	}
}

// Committed records that a checkpoint was committed.
func (j *Job) Committed(number uint64, kind string) {
	j.mu.Lock()
	e, ok := j.mu.open[number]
	delete(j.mu.open, number)
	now := j.now()
	j.mu.Unlock()
	j.finished.WithLabelValues(kind, "committed").Inc()
	j.epoch.Set(float64(number))
	j.at.Set(float64(now.UnixMicro()) / 1e6)
	if !ok || e.gathered.IsZero() {
		return
	}
	observe := func(phase string, d time.Duration) { j.phase.WithLabelValues(phase).Observe(d.Seconds()) }
	observe("tasks", e.gathered.Sub(e.began))
	observe("commit", now.Sub(e.gathered))
	observe("whole", now.Sub(e.began))
	for i := range e.snapshot.Took {
		j.taskTook.Observe(e.snapshot.Took[i].Seconds())
		j.taskPause.Observe(e.snapshot.Paused[i].Seconds())
	}
	j.added.Add(float64(e.snapshot.Added))
	j.size.Set(float64(e.snapshot.Bytes))
	j.overtaken.Set(float64(e.snapshot.Overtaken))
	if e.snapshot.Overtaken > 0 {
		j.unaligned.Inc()
	}
}

// Aborted records that a checkpoint was aborted.
func (j *Job) Aborted(number uint64, kind string) {
	j.mu.Lock()
	delete(j.mu.open, number)
	j.mu.Unlock()
	j.finished.WithLabelValues(kind, "aborted").Inc()
}

// maxLabel is how long a name that a program has chosen may be in a label.
const maxLabel = 200

// label is a name as a label can hold it.
func label(name string) string {
	if len(name) > maxLabel {
		name = name[:maxLabel]
	}
	return strings.ToValidUTF8(name, "?")
}
