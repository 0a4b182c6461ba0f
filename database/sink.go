package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// intervalOption is the option of a sink that sets the least time between two commits to its target.
const intervalOption = "commit-interval"

func commitInterval(o *metadata.Object) (time.Duration, error) {
	interval, err := connector.Define("", table.Schema{}, map[string]string{intervalOption: o.Option(intervalOption)}).Duration(intervalOption)
	return cmp.Or(interval, time.Second), err
}

// driverOf returns the driver of an object's connector. That of files, which is built in, is returned as the zero value.
func (d *database) driverOf(o *metadata.Object) connector.Driver {
	for _, driver := range d.server.o.Drivers {
		if driver.Name == o.Option("connector") {
			return driver
		}
	}
	return connector.Driver{}
}

// canRewrite reports whether a sink can write its whole result again, and delete the other rows of its target.
func (d *database) canRewrite(o *metadata.Object) bool {
	t, err := d.definitionOf(o)
	return err == nil && len(t.Key) > 0 && d.driverOf(o).DeletesStaleRows && !strings.EqualFold(o.Option("stale-rows"), "keep")
}

// refreshSink makes a sink discard its position and the changes that it has not written, and write its whole result again.
func (r *resolver) refreshSink(at parse.Place, o *metadata.Object) error {
	if !r.d.canRewrite(o) {
		return errorAt(at, "0A000", "%s cannot replace the rows of its target: that needs a PostgreSQL, MySQL, Iceberg or Delta Lake table with a key, "+
			"and without 'stale-rows' = 'keep'", r.catalog.Describe(o)).Instead("drop the sink, delete its rows from the target, and create it again")
	}
	for _, id := range o.Inputs {
		if err := failureOf(r.catalog, r.catalog.Get(id)); err != nil {
			return err
		}
	}
	next := o.Version
	r.conn.setHistoryOptions(&next)
	if err := r.checkHistory(o, &next); err != nil {
		return err
	}
	r.warnAboutInputs(&o.Version, nil)
	return r.resnapshot(o)
}

// warnIfMoved tells the client what a change of the options of an object means, if that is a sink.
func (r *resolver) warnIfMoved(o *metadata.Object) {
	if o.Kind == metadata.Sink {
		r.conn.notify("NOTICE", "00000", "%s continues from its position: if its address has changed, the new server must have the rows that it has written",
			r.catalog.Describe(o))
	}
}

// prepareSink compiles the job of a sink.
func (r *resolver) prepareSink(ctx context.Context, o *metadata.Object, options host.Options) (*session.Session, *session.Job, error) {
	r.appendOnly = o.AppendOnly
	n, q, err := r.storedQuery(&o.Version)
	if err != nil {
		return nil, nil, err
	}
	target := *o
	target.Options = slices.DeleteFunc(slices.Clone(o.Options), func(option metadata.Option) bool { return option.Key == intervalOption })
	defaults := r.d.driverOf(o).DatabaseSinkDefaults
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		if o.Option(key) == "" {
			target.Options = append(target.Options, metadata.Option{Key: key, Value: defaults[key]})
		}
	}
	t, err := r.d.definitionOf(&target)
	if err != nil {
		return nil, nil, err
	}
	t.Name = []string{"@0/1", t.Name[len(t.Name)-1]} // No relation has this name.
	if _, err := n.Define(ctx, t); err != nil {
		return nil, nil, err
	}
	insert := &parse.Insert{Place: q.Place, Table: t.Name, Query: q}
	job, err := n.PrepareInsert(ctx, insert, options)
	// The statement that has changed the address has warned of this.
	if rejected, ok := errors.AsType[*session.RejectedEditError](err); ok &&
		!slices.ContainsFunc(rejected.Effects, func(e evolve.Effect) bool { return e.Severity != evolve.Harmless && !e.Moved }) {
		options.State.AllowDropped = true
		job, err = n.PrepareInsert(ctx, insert, options)
	}
	return n, job, err
}

// deliver runs the job of a sink once. The sink follows the change logs at its own pace, outside the loop.
func (w *worker) deliver() error {
	s, err := w.awaitInputs()
	if err == nil {
		err = w.runSink(s)
	}
	if _, v := w.d.catalog().Stored(w.version.Storage); w.ctx.Err() != nil || v == nil || v.Ready && !errors.Is(err, errNoCheckpoint) && !errors.Is(err, dataflow.ErrPosition) {
		return err
	}
	failed := w.clientError(err)
	return w.d.editVersion(w.ctx, w.version.Storage, func(v *metadata.Version) {
		v.Failure = failed.stored()
	})
}

// runSink releases its snapshot.
func (w *worker) runSink(s *snapshot) (err error) {
	defer recoverAs(&err)
	defer func() { s.release() }()
	// The wait for changes ends with the job.
	ctx, ended := context.WithCancel(w.ctx)
	defer ended()
	checkpointed := make(chan struct{}, 1)
	job := &dataflow.Job{Ended: ended, Checkpointed: func(bool) { signal(checkpointed) }, Snapshot: w.d.canRewrite(w.object)}
	_, stored := s.catalog.Stored(w.version.Storage)
	fresh := stored != nil && stored.Resnapshot
	options := w.jobOptions(fresh)
	n, prepared, err := w.d.jobResolver(s, job).prepareSink(w.ctx, w.object, options)
	if err != nil {
		return err
	}
	defer func() { err = n.Mask(cmp.Or(job.Err(), err)); job.Close() }()
	if err := job.Start(w.sinkContext(fresh), w.d.server.o.Host, prepared.Plan, w.monitored(n, prepared.Plan, options)); err != nil {
		return err
	}
	if err := w.checkSinkPosition(job); err != nil {
		return err
	}
	push := func(id metadata.ID, block string, watermark flow.Time) error {
		w.rowsIn.Add(zset.Count(block))
		return job.Push(uint32(id), block, watermark)
	}
	interval, _ := commitInterval(w.object) // CREATE SINK has checked it.
	for {
		start := time.Now()
		_, v := s.catalog.Stored(w.version.Storage)
		switch position, ok := job.Durable(); {
		case v == nil:
			return errors.New("the sink was dropped")
		case ok:
			w.held.Store(position)
			err = s.replayFor(ctx, job, v.Inputs, position, push, nil)
		case v.Ready && !fresh:
			return errNoCheckpoint // Starting again would repeat rows.
		default:
			err = w.pushRows(s, job, push, job.Drain)
		}
		if err == nil {
			err = commitSink(ctx, job, s.epoch, checkpointed)
		}
		if err == nil && (!v.Ready || fresh) {
			err = w.d.editVersion(ctx, v.Storage, func(v *metadata.Version) { v.Ready, v.Resnapshot = true, v.Resnapshot && !fresh })
			fresh = false
		}
		if err != nil {
			return err
		}
		position := s.epoch
		w.held.Store(position)
		w.consumed.Store(start.UnixMicro())
		w.busy.Add(int64(time.Since(start)))
		w.setFailing(nil)
		s.release()
		s = nil
		err = retry.Sleep(ctx, interval-time.Since(start))
		if err != nil {
			return err
		}
		if s, err = w.d.await(ctx, func(s *snapshot) (bool, error) {
			changed := s.changedSince(v.Inputs, position)
			if !changed {
				w.consumed.Store(0)
			} else {
				w.consumed.CompareAndSwap(0, s.committed.UnixMicro())
			}
			o := s.catalog.Get(w.object.ID)
			return changed && (o == nil || s.catalog.Failed(o) == nil), nil // A view with failing rows has an incomplete result.
		}); err != nil {
			return err
		}
	}
}

// checkSinkPosition refuses a checkpoint of an earlier process that is ahead of the database, as it may be in a copy of the storage.
func (w *worker) checkSinkPosition(job *dataflow.Job) error {
	_, checked := w.d.checkedSinks.Load(w.name)
	if position, ok := job.Durable(); ok && !checked && position > w.d.restored {
		return fmt.Errorf("%w: it has written changes that the database no longer has", dataflow.ErrPosition)
	}
	w.d.checkedSinks.Store(w.name, true)
	return nil
}

// commitSink returns when the sink's target has all changes up to a position.
func commitSink(ctx context.Context, job *dataflow.Job, position uint64, checkpointed <-chan struct{}) error {
	for {
		if durable, ok := job.Durable(); ok && durable == position {
			return nil
		}
		if err := job.Checkpoint(position); err != nil {
			return err
		}
		select {
		case <-checkpointed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
