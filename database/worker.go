package database

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
)

// worker is the goroutine that maintains one version of a view, an index or a sink, or some sources.
type worker struct {
	d *database
	workerSpec
	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{}

	// held is the epoch after which the worker may need the changes in its logs.
	held atomic.Uint64
	// stepSince is when the loop began to wait for the worker, in microseconds since 1970, or 0.
	stepSince atomic.Int64
	// ingestion is the progress of the current run of a source's job, or nil.
	ingestion atomic.Pointer[ingestion]
	// altered is set while the job of CDC sources runs.
	altered atomic.Pointer[alteredTables]
	// hold is nil unless the worker reads one of the cluster's streams. It is set before the first job starts.
	hold *sourceHold
	// These are for monitoring.
	failing                                   atomic.Pointer[failedAttempt]
	failingRows                               atomic.Pointer[dataflow.FailingRows] // nil if there are none
	monitor                                   atomic.Pointer[jobMonitor]
	incomplete                                atomic.Pointer[string] // the warning of a backfill that lacks expired rows
	recovering                                atomic.Bool
	busy, rowsIn, rowsOut, read, total, state atomic.Int64
	consumed                                  atomic.Int64 // the time of the last snapshot that a sink has written
}

// failedAttempt is the last run of a job that is being retried.
type failedAttempt struct {
	err   *Error
	began time.Time
}

// workerSpec is what the catalog says of a worker.
type workerSpec struct {
	name string
	// revision differs if the worker must be restarted.
	revision   string
	resnapshot bool
	catalog    *metadata.Catalog
	object     *metadata.Object
	version    *metadata.Version
	// parked indicates that the object is dropped. The worker then runs no job, but its checkpoints are kept.
	parked bool
	// logs are the change logs that it may read.
	logs []metadata.ID
}

// workerName returns the name of the worker of a version.
func workerName(v *metadata.Version) string {
	if v.Job != "" {
		return v.Job
	}
	return fmt.Sprint(v.Storage)
}

func needsWorker(o *metadata.Object, v *metadata.Version) bool {
	complete := v.Bounded && v.Ready && !v.Resnapshot
	return (v.Storage != 0 || o.Kind == metadata.Job) && o.Kind != metadata.Table && !v.Stopped() && !complete
}

// workersOf returns the workers that a catalog calls for.
func workersOf(c *metadata.Catalog) map[string]workerSpec {
	return workersWith(c, c.ChangedSince(metadata.New()))
}

// workersWith is like [workersOf], but omits the parked workers of all but some objects.
func workersWith(c *metadata.Catalog, parked []metadata.ID) map[string]workerSpec {
	all := map[string]workerSpec{}
	for _, o := range c.Objects() {
		for _, v := range o.Versions() {
			if !needsWorker(o, v) {
				continue
			}
			spec := all[workerName(v)]
			spec.name = workerName(v)
			spec.catalog = c
			if spec.object == nil || v.Ready { // Errors of a shared job should not name a source whose creation they fail.
				spec.object = o
				spec.version = v
			}
			spec.logs = append(slices.Clone(v.Inputs), v.Storage)
			spec.resnapshot = spec.resnapshot || v.Resnapshot && !isCaptured(o)
			if o.Kind == metadata.MaterializedView {
				spec.logs = append(spec.logs, o.ID)
			}
			if o.Kind == metadata.Job {
				spec.logs = nil
				spec.revision = v.Definition
			}
			spec.revision += fmt.Sprint(v.Storage, v.Load.Requested, o.Options, o.CommitInterval)
			for _, id := range v.Depends {
				spec.revision += string(c.Get(id).Sealed)
			}
			all[spec.name] = spec
		}
	}
	addParkedWorkers(c, parked, all)
	return all
}

// reconcile starts and stops workers, so that they are those of a catalog instead of the previous one. It runs in the loop.
func (d *database) reconcile(previous, c *metadata.Catalog) {
	changed := c.ChangedSince(previous)
	running := workersWith(previous, changed)
	wanted := workersWith(c, changed)
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range running {
		w := d.mu.workers[name]
		spec, ok := wanted[name]
		if ok && spec.revision == w.revision && (w.resnapshot || !spec.resnapshot) {
			w.resnapshot = spec.resnapshot
			continue
		}
		w.cancel(nil)
		delete(d.followers, w.version.Storage)
		delete(d.mu.workers, name)
		if ok {
			d.startLocked(spec, w.done, (*worker).run)
			continue
		}
		deleted := make(chan struct{})
		d.mu.deleting[name] = deleted
		d.running.Go(func() {
			defer close(deleted)
			<-w.done
			d.checkedSinks.Delete(name)
			d.resumedSinks.Delete(name)
			d.deleteJob(w)
			w.dropSlot()
			d.mu.Lock()
			defer d.mu.Unlock()
			if d.mu.deleting[name] == deleted {
				delete(d.mu.deleting, name)
			}
		})
	}
	for name, spec := range wanted {
		if d.mu.workers[name] == nil {
			d.startLocked(spec, d.mu.deleting[name], (*worker).run)
		}
	}
}

// startLocked starts a worker, which waits for its predecessor if it has one.
func (d *database) startLocked(spec workerSpec, after <-chan struct{}, run func(*worker)) {
	w := &worker{d: d, workerSpec: spec, done: make(chan struct{})}
	w.ctx, w.cancel = context.WithCancelCause(d.ctx)
	d.mu.workers[spec.name] = w
	d.running.Go(func() {
		defer close(w.done)
		if after != nil {
			<-after
		}
		run(w)
	})
}

func (w *worker) run() {
	switch {
	case w.parked:
		w.keepParked()
	case w.object.HasConnector():
		w.held.Store(math.MaxUint64)
		defer w.startHold()()
		w.retry(w.ingest)
	case w.object.Kind == metadata.Job:
		w.held.Store(math.MaxUint64)
		w.retry(w.replicate)
	case w.object.Kind == metadata.Sink:
		w.retry(w.deliver)
	default:
		w.retry(w.build)
	}
}

// maxBackoff is the longest pause between two attempts of a job.
const maxBackoff = 10 * time.Second

// retry runs a job until it succeeds or the worker is stopped.
func (w *worker) retry(attempt func() error) {
	defer w.setFailing(nil)
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: maxBackoff}
	for {
		began := time.Now()
		err := attempt()
		w.d.checkFenced(err)
		if err == nil || w.ctx.Err() != nil {
			return
		}
		if w.failing.Load() == nil { // It has worked in the meantime.
			backoff.Reset()
		}
		wait := backoff.Next()
		failing := w.clientError(err)
		if w.object.Kind == metadata.Sink && !isTemporary(err) {
			w.adviseOnRetries(failing)
		}
		w.setFailing(&failedAttempt{failing, began})
		w.d.log.Warn("the job has failed, and is restarted", "object", w.object.Name, "after", wait, "err", err)
		if retry.Sleep(w.ctx, wait) != nil {
			return
		}
	}
}

// clientError converts the failure of a source's or a sink's job.
func (w *worker) clientError(err error) *Error {
	name := w.catalog.QualifiedName(w.object)
	if rejected, ok := errors.AsType[*session.RejectedEditError](err); ok {
		return Errorf("55000", "%s cannot continue from its position: %s", name, rejected.Effects[0].Text).
			WithHint("undo the change of its secret or of the external system, or drop %s and create it again", name)
	}
	words := w.d.wordingOf(w.catalog, w.object)
	if errors.Is(err, dataflow.ErrPosition) {
		return Errorf("XX001", "%s", jobError(err).Message).
			WithHint("restore a backup of weir backup create, or %s", words.startFresh)
	}
	return words.reword(jobError(err))
}

// adviseOnRetries adds the ways out to the error of a sink, unless its hint already has one.
func (w *worker) adviseOnRetries(e *Error) {
	remedies := e.explanation().Remedies()
	if e.Hint != "" && remedies == nil || slices.ContainsFunc(remedies, startsFresh) {
		return
	}
	e.Hint = w.d.wordingOf(w.catalog, w.object).hint(append(remedies, flow.StartFresh.Remedy().Prefix(
		"the sink retries by itself, and ALTER SINK … SET changes its options; if its target can never accept a row, "+
			"correct the data or the view, and ")))
}

func (w *worker) setFailing(attempt *failedAttempt) {
	switch was := w.failing.Swap(attempt); {
	case was == nil && attempt != nil:
		w.d.retrying.Add(1)
	case was != nil && attempt == nil:
		w.d.retrying.Add(-1)
	}
}

// submit runs a request of the worker, unless the worker has been stopped by then.
func (w *worker) submit(alone bool, apply func(*epoch) error) error {
	return w.d.submit(w.ctx, &request{alone: alone, apply: func(e *epoch) error {
		if w.ctx.Err() != nil {
			return context.Cause(w.ctx)
		}
		return apply(e)
	}}, false)
}

// workerOf returns the worker of a version, or nil.
func (d *database) workerOf(v *metadata.Version) *worker {
	d = d.withJobs()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.workers[workerName(v)]
}

func (w *worker) jobOptions(fresh bool) host.Options {
	return w.d.jobOptions(w.object, w.version, fresh)
}

// jobOptions returns the options of the job of a version.
func (d *database) jobOptions(o *metadata.Object, v *metadata.Version, fresh bool) host.Options {
	job := d.jobPrefix() + workerName(v)
	if o.Kind == metadata.Job {
		job = d.replicationPrefix() + workerName(v)
	}
	return host.Options{Job: flow.JobID(job), Log: d.log.With("object", o.Name),
		State: host.State{Location: d.server.o.Location, Fresh: fresh, Embedded: true, Work: filepath.Join(d.dir, job),
			Gate: &d.server.backup.jobs, ExportRows: func() bool { return d.format.Load() < partsFormat }}}
}

// checkJob compiles the job of a sink or a source as a catalog has it, and checks it against its checkpoint.
func (d *database) checkJob(ctx context.Context, s *snapshot, c *metadata.Catalog, o *metadata.Object) (err error) {
	r, options := &resolver{d: d, snapshot: s, catalog: c}, d.jobOptions(o, &o.Version, !o.Ready || o.Bounded)
	if r.detached = o.HasConnector(); !r.detached {
		r.job = &dataflow.Job{}
		_, _, err = r.prepareSink(ctx, o, options)
	} else if o.Failure == nil {
		members := slices.DeleteFunc(membersOf(c, o.Job), func(m *metadata.Object) bool { return m.ID != o.ID && m.Load.Served < 0 })
		_, _, err = r.planSources(ctx, members, &dataflow.Ingest{}, options)
	}
	if rejected, ok := errors.AsType[*session.RejectedEditError](err); ok {
		return Errorf("0A000", "%s cannot continue from its position with these options: %s", c.Describe(o), rejected.Effects[0].Text).
			WithHint("create another %s", o.Kind)
	}
	return err
}

func (d *database) deleteJob(w *worker) {
	_ = os.RemoveAll(d.jobFilesDir(w.name)) // The next term removes what is left.
	if err := d.server.deleteKeys(d.ctx, "jobs/"+string(w.jobOptions(false).Job)+"/", nil); err != nil && d.ctx.Err() == nil {
		d.log.Warn("deleting the checkpoints of a job", "object", w.object.Name, "err", err)
	} else if w.object.HasConnector() {
		d.files.requestSweep(w.name, &sweep{before: d.store.NextSerial()})
	}
}

// deleteUnusedJobs deletes the checkpoints that an earlier process had no time to delete.
func (d *database) deleteUnusedJobs(ctx context.Context) error {
	wanted := workersOf(d.catalog())
	return d.deleteJobs(ctx, func(name string) bool {
		_, ok := wanted[name]
		return ok
	})
}

// deleteJobs deletes the checkpoints of the database's workers, except for those that keep reports.
func (d *database) deleteJobs(ctx context.Context, keep func(worker string) bool) error {
	for _, prefix := range []string{"jobs/" + d.jobPrefix(), "jobs/" + d.replicationPrefix()} {
		err := d.server.deleteKeys(ctx, prefix, func(key string) bool {
			name, _, _ := strings.Cut(key[len(prefix):], "/")
			return keep(name)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
