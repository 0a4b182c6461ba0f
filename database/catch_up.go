package database

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/scheduler"
)

// ingestion is the progress of one run of a source's job.
type ingestion struct {
	sinks   *dataflow.Ingest
	monitor *jobMonitor
	// discovered indicates that the splits that existed at the start are known, and drained that all of them have been read.
	discovered, drained atomic.Bool
	// injected is the latest checkpoint that has begun.
	injected atomic.Uint64
}

// trackIngestion returns the listener with which the worker's next job reports its progress.
func (w *worker) trackIngestion(sinks *dataflow.Ingest) scheduler.Listener {
	in := &ingestion{sinks: sinks, monitor: w.monitor.Load()}
	w.ingestion.Store(in)
	return scheduler.Listener{
		Injected: func(b flow.Barrier) { in.injected.Store(uint64(b.Epoch)) },
		Splits: func(_ flow.OperatorID, unfinished int) {
			in.discovered.Store(true)
			if unfinished == 0 {
				in.drained.Store(true)
			}
		},
	}
}

// backlog returns the unread records of a topic, or math.MaxInt64 until all subtasks have measured theirs.
func (in *ingestion) backlog() (records int64) {
	in.monitor.registry.MeasureBacklogs()
	measured := 0
	for _, o := range in.monitor.registry.Operators() {
		if b := o.Backlog(); b.Unit == obs.BacklogRecords {
			measured++
			records += b.Amount
		}
	}
	if measured < in.monitor.plan.Chains[0].Parallelism {
		return math.MaxInt64
	}
	return records
}

// recordsRead returns the number of rows that the job's source has emitted.
func (in *ingestion) recordsRead() (records int64) {
	for _, o := range in.monitor.registry.Operators() {
		if o.Kind == graph.KindSource {
			records += o.RecordsOut.Load()
		}
	}
	return records
}

// watchesFiles reports whether a source reads each new file of a directory once.
func (d *database) watchesFiles(o *metadata.Object) bool {
	return d.driverOf(o).Name == "" && o.Option("source.monitor-interval") != "" && o.Option("follow") == ""
}

// awaitInput waits until a source has stored the input that existed when its job started, and reports whether it has. It gives up if
// the source makes no progress, and at once unless the source reads a topic or watches files. The error is that of the job or of ctx.
func (d *database) awaitInput(ctx context.Context, o *metadata.Object) (complete bool, _ error) {
	files := d.watchesFiles(o)
	if !files && d.driverOf(o).Topic == nil {
		return false, nil
	}
	w := &inputWait{d: d, source: o, leastBacklog: math.MaxInt64}
	if files {
		complete = w.until(ctx, w.filesRead) && w.commit(ctx)
	} else {
		// A reader without splits has no backlog. The barrier of a checkpoint reaches it after its splits.
		complete = w.until(ctx, w.discovered) && w.commit(ctx) && w.awaitBacklog(ctx) && w.commit(ctx)
	}
	return complete, w.err
}

// inputWait is the state of [database.awaitInput].
type inputWait struct {
	d      *database
	source *metadata.Object
	run    *ingestion
	err    error

	progressed            time.Time
	records, leastBacklog int64
}

// until polls a condition on the job's run, and reports whether it has come true.
func (w *inputWait) until(ctx context.Context, done func() bool) bool {
	w.progressed = time.Now()
	for time.Since(w.progressed) < existingRowsPatience && w.d.ctx.Err() == nil {
		if worker := w.d.workerOf(&w.source.Version); worker != nil {
			if failing := worker.failing.Load(); failing != nil {
				w.err = failing.err
				return false
			} else if w.run == nil {
				w.run = worker.ingestion.Load()
			}
		}
		if w.run != nil && done() {
			return true
		} else if w.d.catalog().Get(w.source.ID) == nil || w.hasEnoughRows() {
			return false
		}
		if retry.Sleep(ctx, awaitPoll) != nil {
			w.err = context.Cause(ctx)
			return false
		}
	}
	return false
}

// hasEnoughRows reports whether a server leaves the rest of the input to the background.
func (w *inputWait) hasEnoughRows() bool {
	s := w.d.acquire()
	defer s.release()
	return !w.d.server.o.Embedded && s.stats.of(w.source.Storage).Rows > maxAwaitedRows
}

func (w *inputWait) discovered() bool { return w.run.discovered.Load() }

func (w *inputWait) filesRead() bool {
	w.noteRecords()
	return w.run.drained.Load()
}

// noteRecords counts it as progress if the job has processed any record.
func (w *inputWait) noteRecords() {
	var records int64
	for _, o := range w.run.monitor.registry.Operators() {
		records += o.RecordsIn.Load() + o.Bad.Load()
	}
	if records != w.records {
		w.records = records
		w.progressed = time.Now()
	}
}

// awaitBacklog waits until the backlog is 0 or, because producers may keep it above that, until the job has read as many records as it had.
func (w *inputWait) awaitBacklog(ctx context.Context) bool {
	// A measurement is reused for a second, and one for the metrics may be from before the reader had its splits.
	for _, o := range w.run.monitor.registry.Operators() {
		if o.Backlog().Unit == obs.BacklogRecords {
			_ = retry.Sleep(ctx, time.Second) // The next wait reports the end of ctx.
			break
		}
	}
	if !w.until(ctx, func() bool { return w.topicRead() || w.leastBacklog < math.MaxInt64 }) {
		return false
	} else if w.leastBacklog == 0 {
		return true
	} else if !w.commit(ctx) { // The counters then include all that was read before the measurement.
		return false
	}
	wanted := w.run.recordsRead() + w.leastBacklog
	// A record of a changelog may have several rows.
	return w.until(ctx, func() bool { return w.topicRead() || w.source.AppendOnly && w.run.recordsRead() >= wanted })
}

// topicRead counts only a shrinking backlog as progress, because the producers may never pause.
func (w *inputWait) topicRead() bool {
	if backlog := w.run.backlog(); backlog < w.leastBacklog {
		w.leastBacklog = backlog
		w.progressed = time.Now()
	}
	return w.leastBacklog == 0
}

// commit waits until the database has all that the job has read.
func (w *inputWait) commit(ctx context.Context) bool {
	before := w.run.injected.Load()
	next := before
	return w.until(ctx, func() bool {
		if next == before {
			next = w.run.injected.Load()
		}
		if next != before && w.d.markerOf(w.source.Job) >= next {
			return true
		}
		w.run.sinks.Deliver()
		return false
	})
}
