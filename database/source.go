package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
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

// ingest runs the job of some sources once. If one of them is not ready, the job starts with a new snapshot of all.
func (w *worker) ingest() error {
	s := w.d.acquire()
	s.release()
	members := membersOf(s.catalog, w.name)
	if len(members) == 0 {
		return nil
	}
	err := w.runSources(s, members, slices.ContainsFunc(members, func(o *metadata.Object) bool { return !o.Ready || o.Resnapshot }))
	// The job cannot continue from its position if one of its sources was dropped, or their columns have changed upstream.
	if _, rejected := errors.AsType[*session.RejectedEditError](err); rejected && canRefresh(members[0]) {
		w.d.log.Info("the sources of a connection have changed, and take a new snapshot", "object", w.object.Name)
		err = w.runSources(s, members, true)
	}
	if err == nil || w.ctx.Err() != nil {
		return err
	}
	failures := w.unreadable(s, members, !isTemporary(err))
	if len(failures) == 0 {
		// Somebody waits for a source that has never worked, and should not wait for retries.
		for _, o := range membersOf(w.d.catalog(), w.name) {
			if failed := w.clientError(err); !o.Ready {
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
						o.Failure = failed.stored()
						o.Resnapshot = false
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
	r := &resolver{d: w.d, snapshot: s, catalog: s.catalog, detached: true}
	open := func(o *metadata.Object) error {
		n, err := r.session(o.TimeZone, o.Parallelism, false)
		if err == nil {
			_, err = r.selectSource(w.ctx, n, o, exact)
		}
		return n.Mask(err)
	}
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

func (w *worker) runSources(s *snapshot, members []*metadata.Object, fresh bool) (err error) {
	defer recoverAs(&err)
	o := w.jobOptions(fresh)
	job := &dataflow.Job{}
	job.Checkpointed = func(complete bool) {
		if complete {
			w.setFailing(nil)
			w.state.Store(job.StateBytes())
		}
	}
	in := &dataflow.Ingest{Job: job, Dir: w.d.dir, Bounded: members[0].Bounded}
	in.Commit = func(_ context.Context, checkpoint uint64, all []dataflow.Delivery) error {
		if err := w.commitSources(members, checkpoint, all); err != nil { // A repeat would find a part of the rows stored.
			return &flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err}
		}
		return nil
	}
	in.Marker = func() (marker uint64) {
		latest := w.d.acquire()
		defer latest.release()
		for _, m := range members {
			marker = max(marker, latest.stats[m.Storage].Marker)
		}
		return marker
	}
	if !in.Bounded {
		o.Interval = positionInterval
	}
	if err := w.prepareSources(members, fresh); err != nil {
		return err
	}
	n, plan, err := (&resolver{d: w.d, snapshot: s, catalog: s.catalog, detached: true}).planSources(w.ctx, members, in, o)
	if err == nil {
		err = job.Start(w.ctx, w.d.server.o.Host, plan, w.monitored(n, plan, o))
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
		all = append(all, session.MaterializedQuery{Name: fmt.Sprint(m.Storage), Columns: stored.TableColumns(),
			Semantics: &session.Semantics{Revision: m.SQLRevision, TimeZone: m.TimeZone, DateOrder: m.DateOrder},
			Query:     q, Sink: in.Sink(layoutOf(m, stored), m.EventTime != "")})
	}
	plan, err := n.PrepareMaterializations(ctx, all, o)
	return n, plan, err
}

// selectSource adds a source to a session, and returns the query of its rows. exact is for [checkSourceColumns].
func (r *resolver) selectSource(ctx context.Context, n *session.Session, o *metadata.Object, exact bool) (*parse.Query, error) {
	n.UseRevision(o.SQLRevision)
	n.UseDateOrder(o.DateOrder)
	name, err := r.defineSource(ctx, n, o)
	if err != nil {
		return nil, err
	}
	q := parse.SelectAll(&parse.Table{Name: name})
	bound, err := n.Bind(ctx, q)
	if err != nil {
		return nil, err
	}
	return q, checkSourceColumns(o, bound.Columns(), exact)
}

// checkSourceColumns returns an error if the columns that a connector has discovered cannot be stored in those of a source without loss.
// Unless exact is set, it accepts a wider integer type: the job then fails on the first value that is out of range.
func checkSourceColumns(o *metadata.Object, discovered []table.Column, exact bool) error {
	integers := []table.Kind{table.Int16, table.Int32, table.Int64}
	for _, stored := range o.Columns {
		i := slices.IndexFunc(discovered, func(c table.Column) bool { return c.Name == stored.Name })
		var now string
		switch {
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

// prepareSources deletes the rows of an unfinished snapshot, and refuses to read an append-only source twice.
func (w *worker) prepareSources(members []*metadata.Object, fresh bool) error {
	if fresh {
		return w.submit(false, func(e *epoch) error {
			for _, m := range members {
				if !m.Ready {
					e.clear(m.Storage)
				}
			}
			return nil
		})
	}
	last, err := w.d.server.o.Host.LastGraph(w.ctx, w.jobOptions(false))
	if err == nil && last == nil && members[0].AppendOnly {
		return Errorf("XX001", "the checkpoints of its job are missing, so its position is unknown").
			WithHint("restore the storage from a backup, or drop the source and create it again")
	}
	return err
}

// commitSources commits one checkpoint of the job, unless the database has it already.
func (w *worker) commitSources(members []*metadata.Object, checkpoint uint64, all []dataflow.Delivery) error {
	s := w.d.acquire()
	defer s.release()
	updates := make([]*zset.Update, len(members))
	becomesReady := false
	for i, member := range members {
		m, delivery := s.catalog.Get(member.ID), &all[i]
		if m == nil || m.Storage != member.Storage {
			return errors.New("the source was dropped")
		}
		l := layoutOf(m, &m.Version)
		// A snapshot is applied as its difference from the stored rows, so it may be repeated.
		if m.Ready && checkpoint <= s.stats[m.Storage].Marker && (!delivery.Complete || l.Append) {
			return nil
		}
		changes, err := w.changesOf(s, m, delivery)
		if err == nil {
			updates[i], err = s.check(m.Storage, l, changes)
		}
		if err != nil {
			return describeViolation(err, m, &m.Version)
		}
		becomesReady = becomesReady || delivery.Complete && (!m.Ready || m.Resnapshot)
	}
	return w.submit(becomesReady, func(e *epoch) error {
		for i, m := range members {
			e.store(m.Storage, updates[i])
			e.publish(m.ID, updates[i].Changes, all[i].Watermark)
			e.updateStats(m.Storage, func(s *stats) { s.Marker = checkpoint })
		}
		if !becomesReady {
			return nil
		}
		return e.edit(func(c *metadata.Catalog) error {
			for _, m := range members {
				if !c.Get(m.ID).Ready && !m.AppendOnly {
					e.updateStats(m.ID, func(s *stats) { s.Floor, s.Changed, s.ChangedAt = e.number, e.number, e.now.UnixMicro() })
				}
				c.Update(m.ID, w.keepMissingColumns)
				c.Update(m.ID, func(o *metadata.Object) { o.Ready, o.Resnapshot, o.Since = true, false, cmp.Or(o.Since, e.number) })
			}
			return nil
		})
	})
}

// changesOf returns what a delivery changes in the rows that can be read. It stores the first snapshot itself, in slices.
func (w *worker) changesOf(s *snapshot, m *metadata.Object, delivery *dataflow.Delivery) (*zset.Changes, error) {
	l := layoutOf(m, &m.Version)
	if l.Append || !delivery.Complete {
		w.rowsOut.Add(delivery.Changes.Entries)
		return delivery.Changes, nil
	}
	defer delivery.Changes.Close()
	buffer := zset.NewBuffer(l, w.d.dir)
	defer buffer.Close()
	err := buffer.AddChanges(w.ctx, delivery.Changes)
	if err == nil && m.Ready {
		err = s.rows(w.ctx, m, &m.Version, func(_ metadata.ID, block string, _ flow.Time) error { return buffer.AddBlock(w.ctx, block, -1) })
	}
	if err != nil {
		return nil, err
	}
	changes, err := buffer.Seal(w.ctx)
	if err != nil || m.Ready {
		return changes, err
	}
	defer changes.Close()
	return nil, w.load(m.Storage, l, changes)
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
		if !slices.Contains([]string{"table", "table-name", "schema-name", "changelog-mode"}, option.Key) {
			parts = append(parts, option.Key+"="+option.Value)
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, "\x00")
}

// jobFor returns the name of the job that ingests a source.
func jobFor(c *metadata.Catalog, o *metadata.Object) string {
	if key := sharingKey(o); key != "" {
		for _, other := range c.Objects() {
			if other.Job != "" && other.ID != o.ID && sharingKey(other) == key {
				return other.Job
			}
		}
	}
	return fmt.Sprint(o.Storage)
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
