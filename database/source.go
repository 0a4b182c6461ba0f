package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// positionInterval is how often a source without rows stores its position, so that a replication slot can advance.
const positionInterval = 10 * time.Second

// membersOf returns the sources that a job reads.
func membersOf(c *metadata.Catalog, job string) []*metadata.Object {
	return slices.DeleteFunc(c.Objects(), func(o *metadata.Object) bool { return o.Job != job || o.Failure != nil })
}

// ingest runs the job of some sources once.
func (w *worker) ingest() error {
	s := w.d.acquire()
	s.release()
	members := membersOf(s.catalog, w.name)
	if len(members) == 0 {
		return nil
	}
	var err error
	if isCaptured(members[0]) {
		members, err = w.capture(s, w.d.markerOf(w.name) == 0 || slices.ContainsFunc(members, hasLegacyRefresh))
	} else {
		err = w.runSources(s, members, !members[0].Ready || members[0].Resnapshot)
		if _, rejected := errors.AsType[*session.RejectedEditError](err); rejected && canRefresh(members[0]) {
			w.d.log.Info("the source has changed, and takes a new snapshot", "object", w.object.Name)
			err = w.runSources(s, members, true)
		}
	}
	if err == nil || w.ctx.Err() != nil {
		return err
	}
	w.hold.settleAfterFailure()
	failures := w.unreadable(s, members, !isTemporary(err))
	if len(failures) == 0 && len(members) > 0 && w.mustStartFresh(err) {
		w.d.log.Info("the sources of a connection cannot continue, and take a new snapshot", "object", w.object.Name, "err", err)
		if members, err = w.capture(s, true); err == nil || w.ctx.Err() != nil {
			return err
		}
	}
	if len(failures) == 0 {
		// Somebody waits for a source that has never worked, and should not wait for retries.
		for _, o := range membersOf(w.d.catalog(), w.name) {
			if failed := w.clientError(err); !o.Ready && (o.Load.Phase == metadata.Following || !isTemporary(err)) {
				failures[o.ID] = failed
				if len(members) > 1 {
					failed.Message += fmt.Sprintf(" (%d sources share this connection; weir_catalog.objects shows whether another one is the cause)", len(members))
				}
			}
		}
	}
	return errors.Join(err, w.submit(true, func(e *epoch) error {
		for _, o := range membersOf(e.catalog, w.name) {
			if failed := failures[o.ID]; failed != nil {
				_ = e.edit(func(c *metadata.Catalog) error { // It returns no error.
					c.Update(o.ID, func(o *metadata.Object) {
						if o.Ready && isCaptured(o) {
							leaveOut(o, failed)
							recordGap(o, o.Load, e.now)
							requestLoad(o, false)
						} else {
							o.Failure = failed.stored()
							o.SetLoad(metadata.Load{Requested: o.Load.Requested})
						}
					})
					return nil
				})
			}
		}
		return nil
	}))
}

// unreadable returns the errors of the sources whose own table or columns are the cause, so that the others of a job can continue without
// them. If no source can be opened, the cause may be the connection, and only changed columns count. exact is for [checkSourceColumns].
func (w *worker) unreadable(s *snapshot, members []*metadata.Object, exact bool) map[metadata.ID]*Error {
	failures := map[metadata.ID]*Error{}
	open := func(o *metadata.Object) error { return w.open(s, o, exact) }
	if len(members) == 1 && (!exact || members[0].Bounded || !canRefresh(members[0])) {
		return failures
	}
	errs := make([]error, len(members))
	for i, o := range members {
		errs[i] = open(o)
	}
	readable := slices.Index(errs, nil)
	for i, err := range errs {
		o := members[i]
		if changed, ok := errors.AsType[*Error](err); ok && changed.Code == parse.DatatypeMismatch {
			failures[o.ID] = changed
		} else if err != nil && readable >= 0 && open(members[readable]) == nil && open(o) != nil { // The connection works.
			failures[o.ID] = w.d.wordingOf(s.catalog, o).reword(jobError(inPhase(err, bindError)))
		}
	}
	return failures
}

// open returns an error if a source cannot be part of a job. exact is for [checkSourceColumns].
func (w *worker) open(s *snapshot, o *metadata.Object, exact bool) error {
	r := &resolver{d: w.d, snapshot: s, catalog: s.catalog, detached: true}
	n, err := r.session(o.TimeZone, o.Parallelism, false)
	if err == nil {
		_, err = r.selectSource(w.ctx, n, o, exact)
	}
	return n.Mask(err)
}

// markerOf returns the last checkpoint of a job that the database has committed, or 0.
func (d *database) markerOf(job string) (marker uint64) {
	s := d.acquire()
	defer s.release()
	for _, m := range markedBy(s.catalog, job) {
		marker = max(marker, s.stats.of(m.Storage).Marker)
	}
	return marker
}

func (w *worker) runSources(s *snapshot, members []*metadata.Object, fresh bool) (err error) {
	defer recoverAs(&err)
	o := w.jobOptions(fresh)
	job := &dataflow.Job{}
	earlier := &sweep{before: w.d.store.NextSerial()}
	sweepEarlierRuns := sync.OnceFunc(func() { w.d.files.requestSweep(w.name, earlier) })
	job.Checkpointed = func(complete bool) {
		if complete {
			sweepEarlierRuns()
			w.setFailing(nil)
			w.state.Store(job.StateBytes())
		}
	}
	in := &dataflow.Ingest{Job: job, Dir: w.d.dir, Bounded: members[0].Bounded, Chunks: &w.d.server.chunks}
	in.Parts = w.partWriter
	in.Commit = func(_ context.Context, checkpoint uint64, all []dataflow.Delivery) error {
		if err := w.commitSources(members, checkpoint, all); err != nil { // A repeat would find a part of the rows stored.
			return &flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err}
		}
		return nil
	}
	in.Marker = func() uint64 { return w.d.markerOf(w.name) }
	if !in.Bounded {
		in.Interval = w.d.sourceInterval(members)
		o.Interval = max(positionInterval, in.Interval)
	}
	r := &resolver{d: w.d, snapshot: s, catalog: s.catalog, detached: true}
	w.hold.attach(members[0], r, in)
	n, plan, err := r.planSources(w.ctx, members, in, o)
	if err == nil {
		err = w.prepareSources(members, fresh)
	}
	if err == nil {
		o = w.monitored(n, plan, o)
		o.Listener = o.Listener.And(w.trackIngestion(in))
		err = job.Start(w.ctx, w.d.server.o.Host, plan, o)
	}
	if err != nil {
		return err
	}
	<-job.Done()
	job.Close()
	return n.Mask(job.Err())
}

// planSources compiles the job of some sources.
func (r *resolver) planSources(ctx context.Context, members []*metadata.Object, in *dataflow.Ingest, o host.Options) (*session.Session, *graph.Plan, error) {
	n, err := r.session(members[0].TimeZone, members[0].Parallelism, false)
	if err != nil {
		return nil, nil, err
	}
	var all []session.MaterializedQuery
	for _, m := range members {
		q, err := r.selectSource(ctx, n, m, false)
		if err != nil {
			return nil, nil, err
		}
		stored := &m.Version
		if r.d.storesPositions(m) {
			stored = withPositions(m)
		}
		capture := r.captureOf(n, m)
		query := session.MaterializedQuery{Name: fmt.Sprint(m.Storage), Columns: stored.TableColumns(),
			Semantics: &session.Semantics{Revision: m.SQLRevision, TimeZone: m.TimeZone, DateOrder: m.DateOrder},
			Query:     q, Sink: in.Sink(layoutOf(m, stored), m.EventTime != "", capture)}
		if capture != nil {
			query.Capture = &capture.Capture
		}
		all = append(all, query)
	}
	plan, err := n.PrepareMaterializations(ctx, all, o)
	for i, m := range members {
		if c := all[i].Capture; err == nil && c != nil && c.Loads && !c.Reload && !o.State.Fresh && m.Ready && m.AppendOnly {
			err = Errorf("55000", "%s cannot continue from its position, and would append the rows of its table again", r.catalog.Describe(m)).
				WithHint("to accept that, run REFRESH SOURCE %s; a second source of the same table needs another '%s'",
					r.catalog.QualifiedName(m), sharingOptions[m.Option("connector")])
		}
	}
	return n, plan, err
}

// selectSource adds a source to a session, and returns the query of its rows. exact is for [checkSourceColumns].
func (r *resolver) selectSource(ctx context.Context, n *session.Session, o *metadata.Object, exact bool) (*parse.Query, error) {
	q, discovered, err := r.discoverSource(ctx, n, o)
	if err != nil {
		return nil, err
	}
	return q, cmp.Or(checkSourceColumns(o, discovered, exact), selectDropped(q, o))
}

// discoverSource adds a source to a session, and returns the query and the columns of all that its connector has now.
func (r *resolver) discoverSource(ctx context.Context, n *session.Session, o *metadata.Object) (*parse.Query, []table.Column, error) {
	n.UseRevision(o.SQLRevision)
	n.UseDateOrder(o.DateOrder)
	name, err := r.defineSource(ctx, n, o)
	if err != nil {
		return nil, nil, err
	}
	q := parse.SelectAll(&parse.Table{Name: name})
	bound, err := n.Bind(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	return q, bound.Columns(), nil
}

// checkSourceColumns returns an error if the columns that a connector has discovered cannot be stored in those of a source without loss.
// Unless exact is set, it accepts a wider integer type: the job then fails on the first value that is out of range.
func checkSourceColumns(o *metadata.Object, discovered []table.Column, exact bool) error {
	integers := []table.Kind{table.Int16, table.Int32, table.Int64}
	for _, stored := range o.Columns {
		i := slices.IndexFunc(discovered, func(c table.Column) bool { return c.Name == stored.Name })
		var now string
		switch {
		case stored.Dropped:
			continue
		case i < 0:
			now = "no longer exists"
		case discovered[i].Type.Declaration() == stored.Type.Declaration(), slices.Contains(integers, discovered[i].Type.Kind) &&
			(slices.Contains(integers, stored.Type.Kind) && (!exact || discovered[i].Type.Kind < stored.Type.Kind) || stored.Type.Kind == table.Decimal):
			continue
		default:
			now = fmt.Sprintf("has the type %s now, instead of %s", discovered[i].Type.Declaration(), stored.Type.Declaration())
		}
		return Errorf(parse.DatatypeMismatch, "the column %s that %s reads %s", parse.QuoteName(stored.Name), o.Name, now).
			WithHint("undo that change; or create another source, and move the views to it with CREATE OR REPLACE MATERIALIZED VIEW")
	}
	return nil
}

// canRefresh reports whether a source can read a new snapshot, and apply its difference.
func canRefresh(o *metadata.Object) bool {
	return o.Bounded || !o.AppendOnly && sharingOptions[o.Option("connector")] != ""
}

// prepareSources refuses to read an append-only source twice. A job without checkpoints may use their numbers again, so its marker is reset.
func (w *worker) prepareSources(members []*metadata.Object, fresh bool) error {
	if !fresh {
		last, err := w.d.server.o.Host.LastGraph(w.ctx, w.jobOptions(false))
		if err != nil || last != nil {
			return err
		} else if members[0].AppendOnly {
			return Errorf("XX001", "the checkpoints of its job are missing, so its position is unknown").
				WithHint("restore the storage from a backup, or drop the source and create it again")
		}
	}
	if w.d.markerOf(w.name) == 0 {
		return nil
	}
	return w.submit(false, func(e *epoch) error {
		e.setMarker(w.name, 0)
		return nil
	})
}

// sharingOptions are the options by which the CDC tables of one server share a connection.
var sharingOptions = map[string]string{"postgres-cdc": "slot", "mysql-cdc": "shared-source"}

// sharingKey is equal for the sources that one job can read with whole transactions. It is "" for a source that has its own.
func sharingKey(o *metadata.Object) string {
	if sharingOptions[o.Option("connector")] == "" || o.Option("history") != "" || strings.Contains(o.Definition, "watermark for ") {
		return ""
	}
	var parts []string
	for _, option := range o.Options {
		if !slices.Contains([]string{"table", "table-name", "schema-name", "changelog-mode", nullColumnsOption}, option.Key) {
			parts = append(parts, option.Key+"="+option.Value)
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, "\x00")
}

// jobFor returns the name of the job that ingests a source, which is own unless it can share another.
func jobFor(c *metadata.Catalog, o *metadata.Object, own string) string {
	if key := sharingKey(o); key != "" {
		for _, other := range c.Objects() {
			if other.Job != "" && other.ID != o.ID && sharingKey(other) == key {
				return other.Job
			}
		}
	}
	return own
}

// definitionOf returns the CREATE TABLE of an object with a connector.
func (d *database) definitionOf(o *metadata.Object) (*parse.CreateTable, error) {
	parsed, err := parse.Parse(o.Definition)
	if err != nil {
		return nil, fmt.Errorf("the stored definition of %s: %w", o.Name, err)
	}
	t := parsed[0].(*parse.CreateTable)
	t.Options = nil
	for _, option := range o.Options {
		t.Options = append(t.Options, parse.Option{Place: t.Place, Key: option.Key, Value: option.Value})
	}
	if option := sharingOptions[o.Option("connector")]; option != "" && chosenSlot(o) == "" {
		t.Options = append(t.Options, parse.Option{Place: t.Place, Key: option, Value: d.slotOf(o)})
	}
	return t, nil
}

// defineSource adds a source, and its dead-letter table, to the session of a job. It returns the source's name there, which does not
// change when the source is renamed.
func (r *resolver) defineSource(ctx context.Context, n *session.Session, o *metadata.Object) ([]string, error) {
	for _, id := range o.Depends {
		if letters := r.catalog.Get(id); letters.HasConnector() {
			if err := r.define(ctx, n, letters, []string{o.Option("bad-records.table")}); err != nil {
				return nil, err
			}
		}
	}
	t, err := r.d.definitionOf(o)
	if err != nil {
		return nil, err
	}
	name := metadata.Reference(o, t.Name[len(t.Name)-1])
	t.Name = name
	if o.ChecksEventTime && o.Option(exec.MaxFutureOption) == "" {
		t.Options = append(t.Options, parse.Option{Place: t.Place, Key: exec.MaxFutureOption, Value: defaultMaxFuture.String()})
	}
	if r.d.storesPositions(o) {
		addPositionColumns(t)
	}
	_, err = n.Define(ctx, t)
	return name, err
}

func (r *resolver) define(ctx context.Context, n *session.Session, o *metadata.Object, name []string) error {
	t, err := r.d.definitionOf(o)
	if err == nil {
		t.Name = name
		_, err = n.Define(ctx, t)
	}
	return err
}
