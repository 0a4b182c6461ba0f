package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/parse"
)

// DROP parks an object for the time travel window: its job stops, but its rows, its change log and the job's checkpoints stay as they
// are. UNDROP (undrop.go) is then like a restart of that job. CDC jobs are the exception. A replication slot would retain WAL on
// somebody else's server, so they are deleted at once, and take a new snapshot if they are restored.

// maxDropped is the number of dropped objects beyond which the oldest are purged early.
const maxDropped = 10_000

func isCDC(o *metadata.Object) bool {
	return o.Kind == metadata.Job || o.HasConnector() && sharingOptions[o.Option("connector")] != ""
}

// keepsDropped reports whether a DROP can be undone.
func (d *database) keepsDropped(c *metadata.Catalog) bool { return d.keepsHistory() && windowOf(c) > 0 }

// park returns the edit that drops some objects with all that depends on them, so that they can be restored.
func (r *resolver) park(ids []metadata.ID) edit {
	statement := r.d.newID()
	return func(c *metadata.Catalog) error {
		before := &resolver{d: r.d, catalog: c.Clone()}
		for _, id := range ids {
			_ = dropCascade(id)(c) // It cannot fail.
		}
		committed := r.d.acquire()
		defer committed.release()
		var parked []*metadata.Object
		for _, o := range before.catalog.Objects() {
			if c.Get(o.ID) != nil || committed.catalog.Entry(o.ID) == nil || isTemporarySchema(cmp.Or(before.catalog.Get(o.Schema), o)) {
				continue
			}
			dropped := parkedForm(committed, o)
			dropped.Dropped.Statement = statement
			dropped.Dropped.Definition, _ = before.createStatement(dropped) // An object that cannot be shown must still be dropped.
			parked = append(parked, dropped)
			c.Put(dropped)
		}
		for _, o := range parked {
			o.Dropped.Needs = c.NeedsOf(o)
		}
		return nil
	}
}

// parkedForm returns an object as it is kept after a drop that follows a snapshot.
func parkedForm(s *snapshot, live *metadata.Object) *metadata.Object {
	o := *live
	o.Next = nil
	o.Dropped = &metadata.Drop{At: s.d.wallClock(time.Now())}
	switch committed := s.catalog.Entry(o.ID); {
	case o.Kind == metadata.Table: // The drop discards the transaction's rows, so its ALTER statements must not apply either.
		o.Version = committed.Version
	case o.Kind == metadata.Index, o.Kind == metadata.MaterializedView && !o.Ready:
		o.Version = *rebuilt(o.Version, 0)
	case committed.Dropped != nil: // The transaction has restored it.
		o.Dropped.Position = committed.Dropped.Position
	default:
		// A worker that has not read its checkpoint yet holds everything, but no floor has passed that checkpoint.
		o.Dropped.Position = cmp.Or(s.d.workerOf(&o.Version), &worker{}).held.Load()
		for _, id := range o.Inputs {
			o.Dropped.Position = max(o.Dropped.Position, s.stats.of(id).Floor)
		}
	}
	return &o
}

// addParkedWorkers adds a worker without a job for each of some objects whose checkpoints must be kept.
func addParkedWorkers(c *metadata.Catalog, ids []metadata.ID, to map[string]workerSpec) {
	for _, id := range ids {
		o := c.Retained(id)
		if !c.IsParked(id) || !needsWorker(o, &o.Version) || isCDC(o) {
			continue
		}
		spec := workerSpec{name: workerName(&o.Version), revision: "parked", parked: true, catalog: c, object: o, version: &o.Version}
		if !o.HasConnector() { // Each would keep another version of the catalog in memory.
			spec.catalog = metadata.New()
		}
		to[spec.name] = spec
	}
}

// keepParked maintains the hold of a dropped source, so that it neither loses rows nor keeps its stream from deleting records.
func (w *worker) keepParked() {
	w.held.Store(math.MaxUint64)
	defer w.startHold()()
	if w.hold == nil {
		return
	}
	for w.object.Ready && len(w.object.Decodings) > 0 { // The job's last checkpoint may have references that are not committed yet.
		err := w.commitLastCheckpoint(w.object)
		if err == nil || errors.Is(err, dataflow.ErrPosition) {
			break
		} else if retry.Sleep(w.ctx, holdRetryDelay) != nil {
			return
		}
		w.d.log.Warn("committing the last checkpoint of a dropped source", "object", w.object.Name, "err", err)
	}
	w.hold.recovered()
}

// markedBy returns the sources that have the marker of a job, which may be parked.
func markedBy(c *metadata.Catalog, job string) []*metadata.Object {
	if members := membersOf(c, job); len(members) > 0 {
		return members
	}
	return slices.DeleteFunc(c.Parked(), func(o *metadata.Object) bool { return o.Job != job || isCDC(o) })
}

// parkedPositions has the epoch after which parked objects need each change log that they need at all.
type parkedPositions map[metadata.ID]uint64

// parkedPositionsOf gives an explicit retention precedence over dropped readers, because it may have to bound the size of a source.
func parkedPositionsOf(c *metadata.Catalog) parkedPositions {
	p := parkedPositions{}
	for _, o := range c.Parked() {
		p[o.ID] = 0
		p[o.Storage] = 0
		for _, id := range o.Inputs {
			if input := c.Get(id); input != nil && input.Retention == 0 && needsWorker(o, &o.Version) {
				p[id] = min(p.of(id), o.Dropped.Position)
			}
		}
	}
	return p
}

func (p parkedPositions) of(log metadata.ID) uint64 {
	if position, needed := p[log]; needed {
		return position
	}
	return math.MaxUint64
}

// outdateReaders records that the dropped views and sinks of a table cannot continue from their checkpoints.
func outdateReaders(c *metadata.Catalog, table metadata.ID) {
	for _, o := range c.Dropped() {
		if slices.Contains(o.Inputs, table) {
			reader := *o
			reader.Dropped = new(*o.Dropped)
			reader.Dropped.Outdated = true
			c.Put(&reader)
		}
	}
}

// restorable returns the dropped objects that a statement can name, the latest first.
func restorable(c *metadata.Catalog) []*metadata.Object {
	all := slices.DeleteFunc(c.Dropped(), func(o *metadata.Object) bool { return o.Implicit || o.Dropped.At == 0 })
	slices.SortStableFunc(all, func(a, b *metadata.Object) int { return cmp.Compare(b.Dropped.Statement, a.Dropped.Statement) })
	return all
}

// findDropped returns the dropped objects that had a name, the latest first.
func (r *resolver) findDropped(at parse.Place, kind parse.ObjectKind, name []string) ([]*metadata.Object, error) {
	c := r.catalog
	if kind == "database" {
		c = r.d.server.first.catalog()
	}
	name = r.conn.withoutDatabase(name)
	schemas := r.conn.settings.searchPath
	if len(name) > 1 {
		schemas = []string{strings.Join(name[:len(name)-1], ".")}
	}
	for _, schema := range schemas {
		if schema == "$user" {
			schema = r.conn.options.User
		}
		found := slices.DeleteFunc(restorable(c), func(o *metadata.Object) bool {
			hasKind := slices.Contains(kindsOf(kind), o.Kind) || kind == "table" && o.Kind == metadata.Source && isCDC(o)
			return !hasKind || o.Name != name[len(name)-1] || o.Schema != 0 && c.Entry(o.Schema).Name != schema
		})
		if len(found) > 0 {
			return found, nil
		}
	}
	if !r.d.keepsHistory() {
		return nil, errNoHistory
	}
	return nil, errorAt(at, "42704", "there is no dropped %s %q", kind, strings.Join(name, ".")).
		Instead("SHOW DROPPED lists the dropped objects, which are kept for %s", windowOf(c))
}

func (r *resolver) showDropped() *Result {
	rows := newRows("kind text", "name text", "dropped_at timestamptz", "kept_until timestamptz", "rows bigint", "bytes bigint", "definition text")
	for i, c := range []*metadata.Catalog{r.catalog, r.d.server.first.catalog()} {
		for _, o := range restorable(c) {
			if (o.Kind == metadata.Database) == (i == 1) {
				stored := r.snapshot.stats.of(c.Retained(o.ID).Storage)
				rows.add(string(o.Kind), c.QualifiedName(o), o.Dropped.At, o.Dropped.At+windowOf(c).Microseconds(), orNull(stored.Rows),
					orNull(stored.Bytes), orNull(o.Dropped.Definition))
			}
		}
	}
	return rows.result("SHOW")
}

// purging returns the edit that deletes some dropped objects, unless they have been restored. It only marks a database, whose storage
// [database.deletePurgedDatabases] deletes first.
func purging(objects []*metadata.Object) edit {
	return func(c *metadata.Catalog) error {
		for _, o := range objects {
			switch now := c.Entry(o.ID); {
			case now == nil || now.Dropped == nil || now.Dropped.Statement != o.Dropped.Statement:
			case o.Kind == metadata.Database:
				marked := *now
				marked.Dropped = &metadata.Drop{Unique: now.Dropped.Unique}
				c.Put(&marked)
			default:
				c.Delete(o.ID)
			}
		}
		return nil
	}
}

func (r *resolver) purge(ctx context.Context, s *parse.Purge) error {
	if s.Name == nil {
		return r.edit(purging(slices.DeleteFunc(r.catalog.Dropped(), func(o *metadata.Object) bool { return o.Kind == metadata.Database })))
	}
	found, err := r.findDropped(s.Place, s.Kind, s.Name)
	if err != nil {
		return err
	} else if s.Kind != "database" {
		return r.edit(purging(found))
	} else if err := r.conn.checkAutocommit("PURGE DATABASE"); err != nil {
		return err
	}
	first := r.d.server.first.primary()
	if first == nil {
		return errDemoted
	} else if err := first.edit(ctx, true, purging(found)); err != nil {
		return err
	}
	return first.deletePurgedDatabases(ctx)
}

// purgeExpired deletes the objects that were dropped before the window.
func (d *database) purgeExpired(now time.Time) error {
	c := d.catalog()
	cutoff := d.wallClock(now) - windowOf(c).Microseconds()
	isOld := func(o *metadata.Object) bool { return o.Dropped.At != 0 && o.Dropped.At < cutoff }
	if all := c.Dropped(); len(all) <= maxDropped && !slices.ContainsFunc(all, isOld) { // An idle database sorts nothing.
		return d.deletePurgedDatabases(d.ctx)
	}
	var expired []*metadata.Object
	for i, o := range restorable(c) {
		if i >= maxDropped || isOld(o) {
			expired = append(expired, o)
		}
	}
	if expired != nil {
		if err := d.edit(d.ctx, false, purging(expired)); err != nil {
			return err
		}
	}
	return d.deletePurgedDatabases(d.ctx)
}
