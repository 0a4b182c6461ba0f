package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// resolver is the catalog of one statement or one job. It implements [session.Database].
type resolver struct {
	d        *database
	snapshot *snapshot
	catalog  *metadata.Catalog
	// conn is nil for a job, and ctx is that of its statement.
	conn *Conn
	ctx  context.Context

	// job, if set, makes stored relations the unbounded inputs of a job.
	job *dataflow.Job
	// appendOnly makes the job read the materialized views that never retract a row as append-only.
	appendOnly bool
	// viewKeys lets the job rely on the unique keys of views.
	viewKeys bool
	// previewing makes a query read the expired rows that a backfill would read.
	previewing bool
	// detached indicates that the session has its own definitions of all tables.
	detached bool
	// drivers, if set, replace those of the server.
	drivers []connector.Driver
	// definition, if set, records what a query that will be stored refers to.
	definition *definition
	travels    travels
	// system is set by the first call of [resolver.systemSnapshot].
	system *pgcatalog.Snapshot
}

func (d *database) jobResolver(s *snapshot, job *dataflow.Job) *resolver {
	return &resolver{d: d, snapshot: s, catalog: s.catalog, job: job}
}

// session returns a session that resolves its names with r.
func (r *resolver) session(timeZone string, parallelism int, bounded bool) (*session.Session, error) {
	server := &r.d.server.o
	o := session.Options{Runner: server.Host, Drivers: server.Drivers, Database: r, Parallelism: parallelism, Defining: r.detached}
	if r.drivers != nil {
		o.Drivers = r.drivers
	}
	if !bounded {
		o.Parallelism = cmp.Or(parallelism, 1)
	}
	if c := r.conn; c != nil {
		o.Say = func(text string) { c.notify("NOTICE", "00000", "%s", text) }
		o.Now = c.now()
	}
	n, err := session.NewDatabaseSession(o, timeZone, bounded)
	n.UseRevision(session.Revision)
	if r.conn != nil {
		n.UseDateOrder(r.conn.settings.storedDateOrder())
	}
	return n, err
}

// storedQuery returns the query of a version, and a session for it.
func (r *resolver) storedQuery(v *metadata.Version) (*session.Session, *parse.Query, error) {
	q, _, err := parse.ParseReferences(v.Query)
	if err != nil {
		return nil, nil, err
	}
	n, err := r.session(v.TimeZone, v.Parallelism, r.job == nil)
	n.UseRevision(v.SQLRevision)
	n.UseDateOrder(v.DateOrder)
	return n, q, err
}

// lookup returns the object with a name, or nil.
func (r *resolver) lookup(name []string) *metadata.Object {
	if id, _ := metadata.Referenced(name); id != 0 || r.conn == nil {
		return r.catalog.Get(id)
	}
	return r.conn.lookup(r.catalog, name)
}

// Relation implements [session.Database].
func (r *resolver) Relation(ctx context.Context, at parse.Place, name []string) (found session.Relation, err error) {
	if r.detached {
		return found, nil
	}
	if r.conn != nil {
		if found.Table, err = r.systemRelation(ctx, name); err == nil && found.Table != nil && r.definition != nil && r.job != nil {
			err = errorAt(at, "0A000", "a materialized view or a sink cannot read the system catalog").Instead("use CREATE VIEW")
		}
		if found.Table != nil || err != nil {
			return found, err
		}
	}
	if r.inPast(name) {
		return r.pastRelation(at, name)
	}
	o := r.lookup(name)
	if r.definition != nil {
		if o, err = r.definition.refer(ctx, r, at, name, o); err != nil {
			return found, err
		}
	}
	switch _, width := metadata.Referenced(name); {
	case o == nil && r.conn != nil && len(r.conn.withoutPublic(name)) < len(name):
		if o, err = r.discover(ctx, at, name); o != nil && err == nil {
			found.External, err = r.d.definitionOf(o)
		}
		return found, err
	case o == nil:
		return found, nil
	case !o.IsRelation():
		return found, errorAt(at, "42809", "%s cannot be read", r.catalog.Describe(o))
	default:
		return r.relation(ctx, at, o, min(cmp.Or(width, len(o.Columns)), len(o.Columns)))
	}
}

// relation returns the first columns of an object.
func (r *resolver) relation(ctx context.Context, at parse.Place, o *metadata.Object, width int) (found session.Relation, err error) {
	columns := o.TableColumns()[:width]
	var key, primary, padded []int
	for i, c := range o.Columns {
		if c.Padded {
			padded = append(padded, i)
		}
	}
	unique := o.Unique && (r.job == nil || !o.ReusesKeys) && !slices.ContainsFunc(o.Key, func(c int) bool { return c >= width })
	if unique {
		key = o.Key
	}
	if o.Kind == metadata.Table || o.Kind == metadata.Source {
		primary = key
	}
	switch {
	case o.Kind == metadata.View, r.job == nil && o.Kind == metadata.MaterializedView && o.Failure == nil && r.isBehind(o):
		if o.Kind == metadata.MaterializedView {
			if err := r.checkRecomputation(ctx, at, o); err != nil {
				return found, err
			}
		}
		found.View, _, err = parse.ParseReferences(o.Query)
		if err == nil && width < len(o.Columns) {
			found.View = parse.SelectColumns(&parse.Derived{Query: found.View}, (&table.Schema{Columns: columns}).Names())
		}
		return found, err
	case r.job != nil:
		appendOnly := o.AppendOnly && (o.Kind != metadata.MaterializedView || r.appendOnly)
		// The key of a view may change when it is replaced.
		found.Table = r.job.Input(dataflow.Input{Relation: uint32(o.ID), Columns: table.Schema{Columns: columns, Time: o.EventTime},
			Key: key, Primary: primary, Padded: padded, Unique: unique && (o.Kind != metadata.MaterializedView || r.viewKeys), AppendOnly: appendOnly})
		return found, nil
	case o.Kind == metadata.External && !o.Ready:
		found.External, err = r.d.definitionOf(o)
		return found, err
	}
	if err := failureOf(r.catalog, o); err != nil {
		return found, err
	} else if !o.Ready && r.definition == nil {
		return found, errorAt(at, "55000", "%s has not read its snapshot yet", r.catalog.Describe(o)).Instead("wait until its CREATE has returned")
	}
	t := &storedTable{d: r.d, snapshot: r.snapshot, catalog: r.catalog, object: o, columns: columns, primary: primary, padded: padded}
	found.Table = t
	if r.conn != nil {
		t.pending, err = r.conn.txn.read(r.snapshot, o)
		r.warnIfStale(o)
	}
	return found, cmp.Or(err, r.addHistory(t))
}

// warnIfStale tells the client about the failing sources of a relation.
func (r *resolver) warnIfStale(o *metadata.Object) {
	if r.d.withJobs().retrying.Load() == 0 && !r.snapshot.stale {
		return
	}
	for _, source := range append(r.catalog.Upstream(o), o) {
		if isStale(source) {
			why := "is being loaded again"
			if cause := source.Load.Cause; cause != nil {
				why = storedError("is blocked: ", cause).Error()
			}
			r.conn.notify("WARNING", "01000", "the result may be out of date, because %s %s", r.catalog.Describe(source), why)
		}
		if w := r.d.workerOf(&source.Version); w != nil && source.HasConnector() {
			if failing := w.failing.Load(); failing != nil {
				r.conn.notify("WARNING", "01000", "the result may be out of date, because %s is failing: %v", r.catalog.Describe(source), failing.err)
			}
		}
	}
}

// Catalog implements [session.Database].
func (r *resolver) Catalog(name string) *parse.CreateCatalog {
	o := r.catalog.Named(metadata.ExternalCatalog, name)
	if o == nil {
		return nil
	}
	c := &parse.CreateCatalog{Name: name}
	for _, option := range o.Options {
		c.Options = append(c.Options, parse.Option{Key: option.Key, Value: option.Value})
	}
	return c
}

// Secret implements [session.Database].
func (r *resolver) Secret(name string) (string, error) {
	if o := cmp.Or(r.catalog.Named(metadata.Secret, name), r.catalog.Named(metadata.Secret, strings.ToLower(name))); o != nil {
		return r.d.unseal(o)
	}
	if find := r.d.server.o.Secret; find != nil {
		if value, ok := find(name); ok {
			return value, nil
		}
	}
	return "", fmt.Errorf("the secret %s does not exist; create it with CREATE SECRET %[1]s AS '…'", name)
}

// CheckPath implements [session.Database].
func (r *resolver) CheckPath(at parse.Place, path string) error {
	if r.conn != nil && r.conn.options.ReadOnly {
		return errorAt(at, "42501", "permission denied for %q: this connection may read only the objects of the catalog", path).
			Instead("connect with a token that may submit jobs")
	}
	if r.inPast(nil) {
		return errorAt(at, "0A000", "%q has no history for FOR SYSTEM_TIME AS OF", path).Instead("write the clause after the stored relations instead")
	}
	if d := r.definition; d != nil && !slices.Contains(d.paths, path) {
		d.paths = append(d.paths, path)
	}
	return nil
}

// each runs a bounded query, and passes its rows to f.
func (r *resolver) each(ctx context.Context, n *session.Session, q *parse.Query, f func(*table.Chunk) error) error {
	_, rows, err := r.query(ctx, n, q)
	if err != nil {
		return err
	}
	defer rows.Close()
	return drain(ctx, rows, f)
}

// drain passes the remaining rows to f.
func drain(ctx context.Context, rows Rows, f func(*table.Chunk) error) error {
	for {
		c, err := rows.Next(ctx)
		if c == nil || err != nil {
			return err
		}
		if err := f(c); err != nil {
			return err
		}
	}
}

// now returns the value of now(), which is the start of the transaction.
func (c *Conn) now() time.Time { return c.txn.start }

// inPhase gives the errors in SQL text a SQLSTATE, unless they have one.
func inPhase(err error, code string) error {
	if e, ok := errors.AsType[*parse.Error](err); ok && e.SQLState == "" {
		e.SQLState = stateOf(err, code)
	}
	return err
}
