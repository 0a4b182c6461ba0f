package database

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
)

// The job of CDC sources keeps its position in the upstream log whatever happens to one of them. The connector blocks and loads a
// table within the running job. To add, drop or refresh a source, the job restarts with an edited plan, and loads only that table.

const (
	badValuesOption   = "bad-values"
	nullColumnsOption = "bad-values.null-columns"
)

// isCaptured reports whether the job of a source can load its table without losing its position.
func isCaptured(o *metadata.Object) bool {
	return o.HasConnector() && sharingOptions[o.Option("connector")] != "" && o.Option("history") == ""
}

// reloadsItself reports whether a source is loaded again without a statement. No snapshot has the changes that an
// append-only one has missed.
func reloadsItself(o *metadata.Object) bool { return isCaptured(o) && !o.AppendOnly }

// isSupervised reports whether a captured source can be blocked. An append-only one that delays no other stops its job instead,
// which loses no changes.
func (r *resolver) isSupervised(o *metadata.Object) bool {
	return reloadsItself(o) || o.Load.Phase != metadata.Following || len(membersOf(r.catalog, o.Job)) > 1
}

// hasLegacyRefresh reports whether an earlier release has begun a new snapshot of all sources of the job.
func hasLegacyRefresh(o *metadata.Object) bool { return o.Resnapshot && o.Load == metadata.Load{} }

func isBlocked(o *metadata.Object) bool {
	return o.Load.Cause != nil && o.Load.Phase == metadata.Waiting
}

// isStale reports whether the rows of a source are older than those of the others in its job.
func isStale(o *metadata.Object) bool { return o.Ready && o.Load.Phase != metadata.Following }

// requestLoad restarts the job of a source, which then loads its table.
func requestLoad(o *metadata.Object, awaited bool) {
	l := o.Load
	l.Requested++
	l.Awaited = l.Awaited || awaited
	o.SetLoad(l)
}

// leaveOut records that a source misses changes until a job loads it. cause may be nil.
func leaveOut(o *metadata.Object, cause *Error) {
	l := o.Load
	l.Phase = metadata.Waiting
	l.Staging = 0
	l.Served = -1
	if cause != nil {
		l.Cause = cause.stored()
		l.Awaited = false
	}
	o.SetLoad(l)
}

// captureOf returns nil unless a source is captured.
func (r *resolver) captureOf(n *session.Session, o *metadata.Object) *dataflow.Capture {
	if !isCaptured(o) {
		return nil
	}
	c := &dataflow.Capture{Source: o}
	c.Reload = o.Load.Served != o.Load.Requested || !o.Ready && o.Load.Phase == metadata.Following
	c.Upserts = strings.EqualFold(o.Option("changelog-mode"), "upsert")
	// The previous job may have ended while it waited to try a failing row again.
	c.Reload = c.Reload || c.Upserts && isBlocked(o) && o.Load.Cause.Recoverable
	c.Incremental, _ = connector.ParseBool(o.Option("scan.incremental.snapshot.enabled")) // The connector reports an invalid value.
	c.Altered = func(unread []string) {
		if w := r.d.workerOf(&o.Version); w != nil && o.FollowsColumns {
			w.altered.Load().add(o.ID, unread)
		}
	}
	c.Describe = func(err error) *metadata.Failure {
		words := r.d.wordingOf(r.catalog, o)
		latest := r.d.catalog()
		if now := latest.Get(o.ID); now != nil && now.Ready {
			words = r.d.wordingOf(latest, now)
			words.setOption = "run ALTER SOURCE " + latest.QualifiedName(now) + " SET (…) with "
		}
		return words.reword(jobError(n.Mask(err))).stored()
	}
	if r.isSupervised(o) {
		c.Supervisor = c
	}
	return c
}

// capture runs the job of CDC sources once, and returns those that it has read. It leaves out the blocked sources that cannot be
// planned, and those that might fail the first snapshot of the others.
func (w *worker) capture(s *snapshot, fresh bool) (members []*metadata.Object, err error) {
	all := membersOf(s.catalog, w.name)
	anyHealthy := slices.ContainsFunc(all, func(o *metadata.Object) bool { return o.Load.Cause == nil })
	omitted := map[metadata.ID]*Error{}
	for _, o := range all {
		if o.Load.Cause == nil {
			members = append(members, o)
		} else if awaitsRefresh(o) {
			omitted[o.ID] = nil
		} else if err = w.open(s, o, true); err != nil {
			omitted[o.ID] = w.d.wordingOf(s.catalog, o).reword(jobError(inPhase(err, bindError)))
		} else if fresh && anyHealthy {
			omitted[o.ID] = nil
		} else {
			members = append(members, o)
		}
	}
	ctx, cancel := context.WithCancel(w.ctx)
	var probing sync.WaitGroup
	defer probing.Wait()
	defer cancel()
	altered := newAlteredTables()
	w.altered.Store(altered)
	probing.Go(func() { w.followColumns(ctx, s, altered) })
	for id, cause := range omitted {
		if err := w.editSource(id, func(o *metadata.Object) { leaveOut(o, cause) }); err != nil {
			return nil, err
		}
		if o := s.catalog.Get(id); !awaitsRefresh(o) {
			probing.Go(func() { w.probe(ctx, s, o, len(members) > 0 && fresh) })
		}
	}
	if len(members) == 0 {
		w.setFailing(nil)
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	return members, w.runSources(s, members, fresh)
}

// probe restarts the job when a source that it has left out can be planned. With fresh, it first awaits the snapshot of the others.
func (w *worker) probe(ctx context.Context, s *snapshot, o *metadata.Object, fresh bool) {
	before := w.d.markerOf(w.name)
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: maxBackoff}
	for backoff.Wait(ctx) == nil {
		if marker := w.d.markerOf(w.name); fresh && (marker == 0 || marker == before) {
			before = marker
		} else if w.open(s, o, true) == nil {
			_ = w.editSource(o.ID, func(o *metadata.Object) { requestLoad(o, false) }) // It fails only if the worker has been stopped.
			return
		} else if slices.ContainsFunc(o.Columns, func(c metadata.Column) bool { return c.Followed && !c.Dropped }) {
			w.altered.Load().add(o.ID, nil)
		}
	}
}

func (w *worker) editSource(id metadata.ID, f func(*metadata.Object)) error {
	return w.submit(true, func(e *epoch) error {
		return e.edit(update(id, func(_ *metadata.Catalog, o *metadata.Object) error {
			f(o)
			return nil
		}))
	})
}

// mustStartFresh reports whether a statement has requested a load from a job that cannot continue, for example without its slot.
func (w *worker) mustStartFresh(err error) bool {
	return !isTemporary(err) && w.d.markerOf(w.name) != 0 &&
		slices.ContainsFunc(membersOf(w.d.catalog(), w.name), func(o *metadata.Object) bool { return o.Load.Awaited })
}

// addSourceColumn makes a source read one more column of its table, which it loads again.
func (r *resolver) addSourceColumn(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	if !s.Column.Physical() || excludesWriters(s) {
		return errorAt(s.Column.Place, "0A000", "a column that is added to a source has only a name and a type")
	}
	typ, err := typeOf(s.Column.Type)
	if err != nil {
		return err
	} else if o.Column(s.Column.Name) >= 0 && s.IfNotExists {
		r.conn.notify("NOTICE", "42701", "column %q of relation %q already exists, skipping", s.Column.Name, o.Name)
		return nil
	}
	changed := *o
	changed.Columns = append(slices.Clip(o.Columns), metadata.Column{Name: s.Column.Name, Type: metadata.Type{Type: typ}})
	if err := checkColumns(s.Column.Place, changed.Columns); err != nil {
		return err
	}
	t, err := r.d.definitionOf(o)
	if err != nil {
		return err
	}
	declared := slices.ContainsFunc(t.Columns, parse.ColumnDefinition.Physical)
	if err := r.checkUpstreamColumn(ctx, s.Column, typ.Declaration(), *t, declared); err != nil {
		return err
	}
	if declared {
		t.Columns = append(t.Columns, *s.Column)
		t.Options = []parse.Option{{Key: "connector"}}
		changed.Definition = parse.Print(t)
	}
	requestLoad(&changed, false)
	if err := r.checkOptions(ctx, s.Place, &changed); err != nil {
		return err
	}
	return r.build(o.Storage, update(o.ID, func(_ *metadata.Catalog, source *metadata.Object) error {
		if len(source.Columns) != len(o.Columns) {
			return errConcurrentDefinition
		}
		source.Columns = append(slices.Clip(source.Columns), changed.Columns[len(o.Columns)])
		source.Definition = changed.Definition
		source.Failure = nil
		leaveOut(source, nil)
		requestLoad(source, true)
		return nil
	}))
}

// checkUpstreamColumn returns an error unless the table of a source has a column of some type, because the column cannot be dropped
// again. A source with declared columns can also read it as text.
func (r *resolver) checkUpstreamColumn(ctx context.Context, c *parse.ColumnDefinition, typ string, t parse.CreateTable, declared bool) error {
	n, err := r.detachedSession()
	if err != nil {
		return err
	}
	options := slices.DeleteFunc(slices.Clone(t.Options), func(o parse.Option) bool { return o.Key == "changelog-mode" || o.Key == "unchanged-values" })
	t = parse.CreateTable{Place: t.Place, Name: t.Name[len(t.Name)-1:], Options: options}
	if _, err := n.Define(ctx, &t); err != nil {
		return jobError(inPhase(err, bindError))
	}
	bound, err := n.Bind(ctx, parse.SelectAll(&parse.Table{Name: t.Name}))
	if err != nil {
		return jobError(inPhase(err, bindError))
	}
	for _, found := range bound.Columns() {
		if found.Name != c.Name {
			continue
		} else if has := found.Type.Declaration(); has != typ && !(declared && typ == "text") {
			return errorAt(c.Place, parse.DatatypeMismatch, "the upstream column %q is read as %s", c.Name, has).Instead("declare that type")
		}
		return nil
	}
	return errorAt(c.Place, "42703", "the upstream table has no column %q", c.Name).Instead("add it there first")
}
