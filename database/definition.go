package database

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// definition is a query that will be stored, with what it refers to.
type definition struct {
	version metadata.Version
	// written is the query of a plain view before its literals get their offsets.
	written string
	// named has the object of each name in the query's own text.
	named map[parse.Place]*metadata.Object
	// used has those and the objects behind its plain views, as they were when it was planned.
	used map[metadata.ID]*metadata.Object
	// added are the implicit external tables that the catalog lacks, and the external tables with the storage that they need.
	added map[metadata.ID]*metadata.Object
	// nows are the positions at which the query reads the current time.
	nows []parse.Place
	// paths are the files that it reads without an object of the catalog.
	paths []string
}

// refer records a reference, and returns the object that it will have. o is the object that the catalog has, or nil.
func (d *definition) refer(ctx context.Context, r *resolver, at parse.Place, name []string, o *metadata.Object) (_ *metadata.Object, err error) {
	id, _ := metadata.Referenced(name)
	for _, added := range d.added {
		if o != nil && added.ID == o.ID || o == nil && (added.ID == id || added.Name == strings.Join(r.conn.withoutPublic(name), ".")) {
			o = added
		}
	}
	if o == nil {
		if o, err = r.discover(ctx, at, name); o == nil {
			return nil, err
		}
		d.added[o.ID] = o
	}
	if o.Kind == metadata.External && o.Storage == 0 && r.job != nil {
		if o, err = r.withStorage(ctx, at, o); err != nil {
			return nil, err
		}
		d.added[o.ID] = o
	}
	d.used[o.ID] = o
	if id == 0 {
		d.named[at] = o
	}
	return o, nil
}

// discover returns the implicit external table of a stream or of a table in an external catalog, or nil.
func (r *resolver) discover(ctx context.Context, at parse.Place, name []string) (*metadata.Object, error) {
	n, err := r.detachedSession()
	if err != nil {
		return nil, err
	}
	name = r.conn.withoutPublic(name)
	t, err := n.Discovered(ctx, at, name)
	if t == nil || err != nil {
		return nil, err
	}
	o := &metadata.Object{ID: r.d.newID(), Kind: metadata.External, Schema: metadata.Public, Name: strings.Join(name, "."), Implicit: true}
	return o, r.defineExternal(ctx, o, t)
}

// detachedSession returns a session without tables, which reads sources as a job does.
func (r *resolver) detachedSession() (*session.Session, error) {
	detached := &resolver{d: r.d, snapshot: r.snapshot, catalog: r.catalog, conn: r.conn, ctx: r.ctx, detached: true}
	return detached.session(r.conn.settings.value("timezone"), 0, false)
}

// namedQuery returns the query of a view, with the names that it gives to the columns.
func namedQuery(v *parse.CreateView) *parse.Query {
	if v.Columns == nil {
		return v.Query
	}
	inner := *v.Query
	q := parse.SelectAll(&parse.Derived{Place: v.Place, Query: &inner, Alias: parse.Alias{Name: v.Name[len(v.Name)-1], Columns: v.Columns}})
	q.EmitOnClose, inner.EmitOnClose = inner.EmitOnClose, false
	return q
}

// defineQuery binds a query that will be stored. With forJob, it also returns the plan of a job that maintains its result.
func (r *resolver) defineQuery(ctx context.Context, q *parse.Query, forJob bool) (d *definition, plan *physical.Plan, err error) {
	d = &definition{named: map[parse.Place]*metadata.Object{}, used: map[metadata.ID]*metadata.Object{}, added: map[metadata.ID]*metadata.Object{}}
	defining, v := *r, &d.version
	defining.definition = d
	if forJob {
		defining.job = &dataflow.Job{}
		v.SQLRevision = session.Revision
		r.conn.setHistoryOptions(v)
		v.Parallelism = r.conn.settings.parallelism
		v.TimeZone = r.conn.settings.storedZone()
		v.DateOrder = r.conn.settings.storedDateOrder()
	}
	n, err := defining.session(v.TimeZone, v.Parallelism, !forJob)
	if err != nil {
		return nil, nil, err
	}
	bound, err := n.Bind(ctx, q) // The errors have their positions in the client's text.
	if err == nil && forJob {
		if plan, err = n.CompileMaterializations(ctx, []session.MaterializedQuery{{Query: q}}); err == nil {
			err = checkMaintainable(q.Place, plan)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	logical.Walk(bound, func(n logical.Node) { d.nows = append(d.nows, callsOf(n, "now")...) })
	v.Columns = metadata.ColumnsOf(bound.Columns())
	if err := checkColumns(q.Place, v.Columns); err != nil {
		return nil, nil, err
	}
	// The statement's tree may be run again, so the names are replaced in a copy.
	clear(d.named)
	stored, references, err := parse.ParseReferences(parse.Print(q))
	if err == nil {
		_, err = n.Bind(ctx, stored)
	}
	if err != nil {
		return nil, nil, jobError(err)
	}
	for _, t := range references {
		if o := d.named[t.Place]; o != nil {
			t.Name = metadata.Reference(o, t.Name[len(t.Name)-1])
			v.Depends = append(v.Depends, o.ID)
		} else if id, _ := metadata.Referenced(t.Name); d.used[id] != nil {
			v.Depends = append(v.Depends, id)
		}
	}
	slices.Sort(v.Depends)
	v.Query, v.Depends = parse.Print(stored), slices.Compact(v.Depends)
	if !forJob {
		d.written = v.Query
		if v.Query, err = r.withOffsets(ctx, n, v.Query); err != nil {
			return nil, nil, err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.used)) {
		if forJob && d.used[id].Kind != metadata.View && plan.Unbounded() {
			v.Inputs = append(v.Inputs, id)
		}
	}
	if len(v.Inputs) > 0 {
		orderLookups(v, plan)
	}
	return d, plan, nil
}

// maxColumns is PostgreSQL's limit.
const maxColumns = 1600

func checkColumns(at parse.Place, columns []metadata.Column) error {
	if len(columns) == 0 || len(columns) > maxColumns {
		return errorAt(at, "54011", "a relation must have between 1 and %d columns", maxColumns)
	}
	seen := map[string]bool{}
	for _, c := range columns {
		if seen[c.Name] {
			return errorAt(at, "42701", "column %q specified more than once", c.Name).Instead("give each column its own name with AS")
		}
		seen[c.Name] = true
	}
	return nil
}

// checkMaintainable rejects the plans whose result would not be that of their query.
func checkMaintainable(at parse.Place, p *physical.Plan) error {
	stored := false
	for _, o := range p.Operators {
		if scan, ok := o.Node.(*logical.Scan); ok {
			_, input := scan.Table.(*dataflow.Input)
			stored = stored || input
			if o.Unbounded && !input {
				return errorAt(scan.Place, "0A000", "%s is unbounded, but is not in the catalog", scan.TableName()).Instead("create it with CREATE SOURCE")
			}
		}
		switch {
		case o.HasTTL():
			return errorAt(at, "0A000", "a state TTL would make the result differ from that of the query").
				Instead("remove the hint, and filter by time: WHERE at > now() - INTERVAL '1 day'")
		case o.Kind == physical.TemporalJoin && o.Inputs[1].From.Retracting():
			return errorAt(at, "0A000", "a temporal join needs the earlier versions of rows, which a database does not store").
				Instead("use a regular join, or FOR SYSTEM_TIME AS OF proctime()")
		}
	}
	if p.Unbounded() && !stored {
		return errorAt(at, "0A000", "a query with a temporal filter must read a table, a source or a materialized view")
	}
	return nil
}

// callsOf returns the positions of the calls of a function in the expressions of a node.
func callsOf(n logical.Node, function string) (all []parse.Place) {
	logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		logical.Visit(e, func(e logical.Expr) {
			if call, ok := e.(*logical.Call); ok && call.Name == function {
				all = append(all, call.Place)
			}
		})
		return e
	})
	return all
}

// checkCurrentTime rejects a plan that evaluates now() only once for a row, which would then become out of date.
func (d *definition) checkCurrentTime(p *physical.Plan) error {
	frozen := d.nows
	if p.Unbounded() {
		frozen = nil
		for _, o := range p.Operators {
			if o.Node != nil {
				frozen = append(frozen, slices.DeleteFunc(callsOf(o.Node, "proctime"), func(at parse.Place) bool { return !slices.Contains(d.nows, at) })...)
			}
		}
	}
	if len(frozen) == 0 {
		return nil
	}
	return errorAt(frozen[0], "0A000", "a materialized view can use the current time only in a temporal filter, such as WHERE at > now() - INTERVAL '1 hour'").
		Instead("move the expression into a plain view over it, or write proctime() for the time at which each row is processed")
}

// planView returns the definition of a materialized view, with the layout of its rows.
func (r *resolver) planView(ctx context.Context, s *parse.CreateView) (*definition, *physical.Plan, error) {
	d, plan, err := r.defineQuery(ctx, namedQuery(s), true)
	if err != nil {
		return nil, nil, err
	}
	if err := d.checkCurrentTime(plan); err != nil {
		return nil, nil, err
	}
	sink, v := plan.Sinks()[0], &d.version
	v.AppendOnly = !sink.Retracting()
	v.Key = []int{0}
	if len(sink.UniqueKeys) > 0 {
		v.Key = slices.MinFunc(sink.UniqueKeys, func(a, b []int) int { return len(a) - len(b) })
		v.Unique = true
	} else if v.AppendOnly && len(v.Inputs) > 0 && r.d.storesParts() {
		v.Key = nil
		v.InBlocks = true
	}
	return d, plan, nil
}

// prerequisites returns the edit that adds what the definition needs, and checks that the rest is as it was planned.
func (d *definition) prerequisites() edit {
	return func(c *metadata.Catalog) error {
		for _, id := range slices.Sorted(maps.Keys(d.added)) {
			o := *d.added[id]
			switch current := c.Get(id); {
			case current == nil && o.Implicit:
			case current == nil || !slices.Equal(current.Options, o.Options):
				return errConcurrentDefinition
			case current.Storage != 0:
				continue
			default:
				o.Schema = current.Schema
				o.Name = current.Name
				o.Comment = current.Comment
			}
			if o.Storage != 0 {
				o.Job = jobFor(c, &o, fmt.Sprint(o.Storage))
			}
			if err := create(&o)(c); err != nil {
				return errConcurrentDefinition
			}
		}
		for id, planned := range d.used {
			o := c.Get(id)
			if o == nil || !o.Extends(planned.Columns) || o.Kind == metadata.View && o.Query != planned.Query || o.Storage == 0 && planned.Storage != 0 {
				return errConcurrentDefinition
			}
		}
		return nil
	}
}

// defineExternal sets the definition and the options of an object with a connector.
func (r *resolver) defineExternal(ctx context.Context, o *metadata.Object, t *parse.CreateTable) error {
	for _, c := range t.Columns {
		if c.Default != nil || c.Identity {
			return errorAt(c.Place, "0A000", "a column of a table with a connector cannot have a default")
		}
	}
	n, err := r.detachedSession()
	if err != nil {
		return err
	}
	defined := *t
	defined.IfNotExists, defined.Temporary = false, false
	portable, err := n.Define(ctx, &defined)
	if err != nil {
		return err
	}
	o.Options = nil
	o.Columns = nil
	for _, option := range portable.Options {
		o.Options = append(o.Options, metadata.Option{Key: option.Key, Value: option.Value})
	}
	portable.Options = []parse.Option{{Key: "connector"}} // The parser needs a WITH clause.
	o.Definition, o.Depends = parse.Print(portable), secretsIn(r.catalog, o.Options)
	if name := o.Option("bad-records.table"); name != "" {
		letters, err := r.find(t.Place, strings.Split(name, "."), metadata.External)
		if err != nil && !isMissing(err) {
			return errorAt(t.Place, "42809", "%s is not an external table, so it cannot receive bad records", name).
				Instead("name a table with a connector, as in CREATE TABLE rejected (source text, reason text) WITH (connector = 'stream')")
		} else if err != nil {
			return err
		}
		o.Depends = append(o.Depends, letters.ID)
	}
	for _, c := range portable.Columns {
		if c.As != nil {
			o.Columns = nil
			break
		}
		typ, err := typeOf(c.Type)
		o.Columns = append(o.Columns, metadata.Column{Name: c.Name, Type: metadata.Type{Type: typ}})
		if err != nil {
			return err
		}
	}
	if o.Columns == nil { // Only the connector or the binder knows them.
		described, err := r.withStorage(ctx, t.Place, o)
		if err != nil {
			return err
		}
		o.Columns = described.Columns
	}
	return nil
}

// withStorage opens a table with a connector, and returns a copy of it that is to be ingested.
func (r *resolver) withStorage(ctx context.Context, at parse.Place, external *metadata.Object) (*metadata.Object, error) {
	o := *external
	n, err := r.detachedSession()
	if err != nil {
		return nil, err
	}
	t, err := r.d.definitionOf(&o)
	if err != nil {
		return nil, err
	}
	t.Name = []string{o.Name}
	var bound logical.Node
	var plan *physical.Plan
	q := parse.SelectAll(&parse.Table{Place: at, Name: t.Name})
	if _, err = n.Define(ctx, t); err == nil {
		if bound, err = n.Bind(ctx, q); err == nil {
			plan, err = n.CompileMaterializations(ctx, []session.MaterializedQuery{{Query: q}})
		}
	}
	if err != nil {
		return nil, jobError(inPhase(err, bindError)) // The positions are in the stored definition.
	}
	sink := plan.Sinks()[0]
	o.Columns = metadata.ColumnsOf(bound.Columns())
	o.Storage = r.d.newID()
	o.Parallelism = r.conn.settings.parallelism
	o.TimeZone = r.conn.settings.storedZone()
	o.DateOrder = r.conn.settings.storedDateOrder()
	o.SQLRevision = session.Revision
	o.Bounded, o.AppendOnly = !sink.Unbounded, sink.Unbounded && !sink.Retracting()
	if o.AppendOnly {
		if t.Watermark != nil {
			o.EventTime = o.Columns[(&table.Schema{Columns: bound.Columns()}).Find(t.Watermark.Column)].Name
			o.ChecksEventTime = r.d.driverOf(&o).Open == nil // Only such a table can skip a bad record.
		}
		return &o, nil
	}
	key := t.Key
	if scans := plan.Scans(); key == nil && len(scans) == 1 {
		key = scans[0].Table.Schema().Key
	}
	for _, name := range key {
		o.Key = append(o.Key, o.Column(name))
	}
	// The key of a bounded table is not enforced.
	o.Unique = key != nil && !o.Bounded
	if key == nil || slices.Contains(o.Key, -1) {
		o.Key = []int{0}
		o.Unique = false
	}
	return &o, nil
}
