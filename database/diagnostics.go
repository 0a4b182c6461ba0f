package database

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/opstats"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
)

// jobMonitor has what one run of a job reports about itself.
type jobMonitor struct {
	registry obs.Registry
	plan     *graph.Plan
	// session knows the secrets of the job.
	session *session.Session
	// warning is the latest one since the job's last checkpoint, such as what a sink waits for.
	warning atomic.Pointer[string]
	// outdated caches the result of [resolver.isOutdated].
	outdated atomic.Pointer[bool]
}

// monitored returns the options with which the worker's next job reports to a new monitor.
func (w *worker) monitored(n *session.Session, plan *graph.Plan, o host.Options) host.Options {
	m := &jobMonitor{session: n, plan: plan}
	w.monitor.Store(m)
	o.Registry = &m.registry
	o.Log = slog.New(slog.NewMultiHandler(o.Log.Handler(), session.WarningHandler(func(text string) { m.warning.Store(&text) })))
	o.Listener.Committed = func(flow.Barrier) { m.warning.Store(nil) }
	return o
}

// shown returns a text of the job without its secrets, or "" for nil.
func (m *jobMonitor) shown(text *string) string {
	if text == nil {
		return ""
	}
	return shownError(m.session.Mask(errors.New(*text)))
}

// monitorOf returns an empty monitor for an object without a job.
func (d *database) monitorOf(o *metadata.Object) *jobMonitor {
	if w := d.workerOf(&o.Version); w != nil && w.monitor.Load() != nil {
		return w.monitor.Load()
	}
	return &jobMonitor{}
}

// sum returns the statistics of all operators together, and the latest bad record of one.
func (m *jobMonitor) sum() (stats api.OperatorStats, lastBad string) {
	for _, o := range m.registry.Operators() {
		opstats.Add(&stats, o)
		lastBad = cmp.Or(lastBad, m.shown(o.LastBad.Load()))
	}
	return stats, lastBad
}

// lastLate describes the late row that has arrived at the highest watermark, or returns "".
func (m *jobMonitor) lastLate() (text string) {
	const layout = "2006-01-02 15:04:05.000"
	highest := int64(flow.MinTime)
	for _, o := range m.registry.Operators() {
		if watermark := o.LastLateWatermark.Load(); o.Late.Load() > 0 && watermark > highest {
			highest = watermark
			due := time.UnixMicro(o.LastLateDeadline.Load()).UTC()
			arrived := time.UnixMicro(watermark).UTC()
			text = fmt.Sprintf("a row that was due by the watermark %s arrived at the watermark %s", due.Format(layout), arrived.Format(layout))
		}
	}
	return text
}

// measureBacklogs asks all sources for their backlogs at the same time.
func (r *resolver) measureBacklogs() {
	var measuring sync.WaitGroup
	for _, o := range r.catalog.Objects() {
		if o.HasConnector() || o.Kind == metadata.Job {
			measuring.Go(r.d.monitorOf(o).registry.MeasureBacklogs)
		}
	}
	measuring.Wait()
}

// diagnosticColumns are the last columns of weir_catalog.objects.
var diagnosticColumns = []string{"warning text", "bad_records bigint", "last_bad_record text", "late_records bigint", "watermark timestamptz",
	"watermark_held_by text", "backlog_records bigint", "backlog_bytes bigint", "blocking_seconds double", "last_late_record text"}

// slowStep is the duration of a step from which its view gets a warning.
const slowStep = 2 * time.Second

// diagnostics returns the values of [diagnosticColumns].
func (r *resolver) diagnostics(o *metadata.Object, w *worker) []any {
	m := r.d.monitorOf(o)
	stats, lastBad := m.sum()
	if failing := w.failingRows.Load(); failing != nil {
		stats.BadRecords += failing.Count
		if n := len(failing.Causes); n > 0 {
			lastBad = failing.Causes[n-1].Message
		}
	}
	var warnings []string
	blocking := r.d.blockingTime(o)
	if blocking >= slowStep {
		warnings = append(warnings, fmt.Sprintf("The writes and sources of the database have been waiting for this %s for %v.", o.Kind, blocking.Round(time.Second)))
	}
	var watermark, heldBy any
	if slowest := r.slowestTimedInput(o); slowest != nil {
		if t := r.snapshot.stats.of(slowest.ID).Watermark; t != flow.MaxTime && t != flow.MinTime {
			watermark = orNull(int64(t))
		}
		if future := r.futureWatermark(slowest); future != "" {
			warnings = append(warnings, future)
		}
		source, _ := r.d.monitorOf(slowest).sum()
		if held := source.Partitions.Finding(r.catalog.QualifiedName(slowest)); held != nil {
			heldBy = source.Partitions.Slowest
			warnings = append(warnings, held.Text, held.Hint)
		}
	}
	if blocked := blockedTables(stats.CDC); blocked != "" && o.Kind == metadata.Job {
		warnings = append(warnings, blocked+".")
	}
	if logged := m.shown(m.warning.Load()); logged != "" {
		warnings = append(warnings, logged)
	}
	warnings = append(warnings, r.definitionWarnings(o, m)...)
	known := func(n *int64) any {
		if n == nil {
			return nil
		}
		return *n
	}
	return []any{orNull(strings.Join(warnings, " ")), stats.BadRecords, orNull(lastBad), stats.LateRecords, watermark,
		heldBy, known(stats.BacklogRecords), known(stats.BacklogBytes), blocking.Seconds(), orNull(m.lastLate())}
}

// slowestTimedInput returns the relation whose watermark is that of an object, or nil.
func (r *resolver) slowestTimedInput(o *metadata.Object) (slowest *metadata.Object) {
	if o.EventTime != "" {
		return o
	}
	watermark := func(o *metadata.Object) flow.Time { return cmp.Or(r.snapshot.stats.of(o.ID).Watermark, flow.MinTime) }
	for _, id := range o.Inputs {
		if input := r.catalog.Get(id); input.EventTime != "" && (slowest == nil || watermark(input) < watermark(slowest)) {
			slowest = input
		}
	}
	return slowest
}
