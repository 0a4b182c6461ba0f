package bench

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sdk/run"
)

// Options are the settings of a run. What a case has no use for it ignores; 0
// chooses the case's default.
type Options struct {
	Events      int64
	Keys        int64
	Value       int     // bytes of state of a key, for cluster-rescale
	Parallelism int     // default 2
	Rate        float64 // events per second, for latency; of event time, for nexmark
	Query       string  // of nexmark, files or sql-state: its name or all
	Input       string  // a directory of text, for wordcount; of events, for nexmark; of rows, for files
	Write       string  // a directory for events or rows, which nexmark and files write in place of running queries
	As          string  // their format there: jsonl, avro, csv or parquet; default jsonl
	SQL         bool    // for nexmark: run the texts that Flink runs, in place of the pipelines in Go
	TimeBounds  bool    // with SQL: use the texts whose joins declare time bounds, where there are any
	NoFloor     bool    // leave out the program written by hand
	Agents      int     // simulated ones, for scale
	Tasks       int     // of all of them
	Profile     string  // a directory for profiles of executors; empty: none
	Runs        int     // the best of so many; default 1

	// A run is durable if it has a State or a Checkpoint.
	State      string        // where checkpoints go; default a directory that is removed
	Checkpoint time.Duration // the time between epochs; default 1 s
	Backend    string        // run.BackendLSM or run.BackendMemory
	Memory     int64         // bytes that the process may take; default no limit
	Audit      run.Audit     // what is done with the books

	Mode run.Mode // default streaming; sort runs in batch mode

	// Settle is how long a cluster or an idle job is observed. The default depends on the case.
	Settle time.Duration

	// Redis is the path of redis-server, for lookups. Default: that on PATH, or none.
	Redis string

	warmUp time.Duration // of idle; 0: the default
	weir   string        // path of weir, for its agents; empty: this program
}

// Case is one benchmark.
type Case struct {
	Name string
	// What says in a line what is measured.
	What string
	run  func(ctx context.Context, o Options) (Result, error)
	// variants, where set, are the runs that options ask for.
	variants func(o Options) ([]Options, error)
}

// Variants are the options of each run that o asks for: one, but for nexmark, where it is
// one for each query.
func (c Case) Variants(o Options) ([]Options, error) {
	if c.variants == nil {
		return []Options{o}, nil
	}
	return c.variants(o)
}

// Result is what one case measured. Latencies are of the latency case only.
type Result struct {
	Case           string  `json:"case"`
	Query          string  `json:"query,omitempty"` // of nexmark and files
	Events         int64   `json:"events"`
	WallS          float64 `json:"wall_s"`
	EventsPerS     float64 `json:"events_per_s"`
	CPUS           float64 `json:"cpu_s"`
	PeakRSSMB      float64 `json:"peak_rss_mb"`
	AllocsPerEvent float64 `json:"allocs_per_event"`
	// StartCPUS is what the process took before, so that it is known of whole processes.
	StartCPUS float64 `json:"start_cpu_s"`
	// Results and Check, a sum over them, are the same for all engines. Some cases have none.
	Results       int64   `json:"results,omitempty"`
	Check         int64   `json:"check,omitempty"`
	FloorPerS     float64 `json:"floor_events_per_s,omitempty"`
	RatioToFloor  float64 `json:"ratio_to_floor,omitempty"`
	P50MS         float64 `json:"p50_ms,omitempty"`
	P99MS         float64 `json:"p99_ms,omitempty"`
	P999MS        float64 `json:"p999_ms,omitempty"`
	FirstRecordMS float64 `json:"first_record_ms,omitempty"`
	// What follows is of durable runs. The pause is for how long a task stood still at
	// a barrier.
	Checkpoints       *Checkpoints `json:"checkpoints,omitempty"`
	BarrierPauseP99MS float64      `json:"barrier_pause_p99_ms,omitempty"`
	Restart           *Restart     `json:"restart,omitempty"`
	// Figures are of the cases that measure times of a cluster.
	Figures []Figure `json:"figures,omitempty"`
	// Shuffle is of the shuffle case only.
	Shuffle *Shuffle `json:"shuffle,omitempty"`
	// Scale is of scale only.
	Scale *Scale `json:"scale,omitempty"`
}

// Cases lists the cases by name.
func Cases() []Case {
	cs := []Case{passthrough, keyed, window, files, joining, wordcount, latency, startup, restart, sorting, clusterKeyed, shuffling, scale, clusterRecovery, clusterRescale, clusterStartup, nexmarking, lookups, idling, sqlState}
	slices.SortFunc(cs, func(a, b Case) int { return strings.Compare(a.Name, b.Name) })
	return cs
}

// Run runs the case and, unless that is left out, its floor, and takes the best
// of o.Runs runs of each, in turn.
func (c Case) Run(ctx context.Context, o Options) (Result, error) {
	if o.Parallelism == 0 {
		o.Parallelism = 2
	}
	var best Result
	for i := range max(1, o.Runs) {
		r, err := c.run(ctx, o)
		if err != nil {
			return r, fmt.Errorf("bench %s: %w", c.Name, err)
		}
		r.Case = c.Name
		floor := max(r.FloorPerS, best.FloorPerS)
		if i == 0 || better(r, best) {
			best = r
		}
		best.FloorPerS = floor
		if floor > 0 {
			best.RatioToFloor = best.EventsPerS / floor
		}
	}
	return best, nil
}

func better(a, b Result) bool {
	if a.P99MS > 0 {
		return a.P99MS < b.P99MS
	}
	return a.EventsPerS > b.EventsPerS
}

// Measure runs f and fills what is the same for all cases.
func Measure(events func() int64, f func() error) (Result, error) {
	debug.FreeOSMemory()
	resetPeakRSS()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu, start := processCPU(), time.Now()
	err := f()
	wall, used := time.Since(start), processCPU()-cpu
	runtime.ReadMemStats(&after)
	n := events()
	r := Result{StartCPUS: cpu.Seconds(), Events: n, WallS: wall.Seconds(), EventsPerS: float64(n) / wall.Seconds(), CPUS: used.Seconds(),
		PeakRSSMB: peakRSS(), AllocsPerEvent: float64(after.Mallocs-before.Mallocs) / float64(max(n, 1))}
	return r, err
}

// mismatch is the error of a case whose output is not the floor's.
func mismatch(what string, got, want any) error {
	return fmt.Errorf("the engine's %s is %v, the floor's is %v: one of them is wrong", what, got, want)
}
