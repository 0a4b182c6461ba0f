package database

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
)

// The isolation levels.
const (
	readCommitted  = "read committed"
	repeatableRead = "repeatable read"
	serializable   = "serializable"
)

// transaction is the state of a connection between two commits.
type transaction struct {
	d         *database
	processID int32
	start     time.Time
	// explicit indicates a transaction block, and failed that a statement has failed.
	explicit, failed, readOnly bool
	// refreshed has the builds of versions that existed before the transaction. They remain if a build fails.
	refreshed []metadata.ID
	isolation string
	// used indicates that a statement has read the database.
	used bool
	// pinned is the snapshot of all statements, unless each takes its own.
	pinned *snapshot
	// unconfirmed is the error for reading rows, if the snapshot may lack the commits of another server.
	unconfirmed error
	// past, unless nil, is what the queries read instead of the present.
	past *past
	transactionState
	savepoints []savepoint
	// initial are the connection's settings after a rollback, and kept those after a commit.
	initial, kept *settings
	locked        map[metadata.ID]lockMode
	// unchanged has the relations that must still be at the given epoch when the transaction commits.
	unchanged map[metadata.ID]uint64
	owned     []*zset.Changes
	memory    *mempool.Reservation

	// catalog is base after the first applied edits.
	base, catalog *metadata.Catalog
	applied       int
}

// transactionState is what a savepoint restores.
type transactionState struct {
	edits  []edit
	writes map[metadata.ID]*pending
	// builds are the storage ids whose backfill the commit waits for.
	builds []metadata.ID
	// notices are sent when the transaction has committed.
	notices []string
	// storages has the storage ids of the tables whose layout the transaction relies on.
	storages map[metadata.ID]metadata.ID
	// rewritten are the tables whose writes are all their rows, for a new storage id.
	rewritten []metadata.ID
	// checked has the epoch up to which no other transaction has inserted a key of the writes, and upserted that of the first ON CONFLICT.
	checked, upserted map[metadata.ID]uint64
	// sequences has the last values of the identity counters that the transaction has restarted.
	sequences map[metadata.ID]int64
	// watermarks has those that the transaction has reset.
	watermarks map[metadata.ID]flow.Time
}

type savepoint struct {
	name string
	transactionState
	settings, kept *settings
}

// clone returns a state that later changes of s do not affect.
func (s *transactionState) clone() transactionState {
	c := transactionState{slices.Clip(s.edits), map[metadata.ID]*pending{}, slices.Clip(s.builds), slices.Clip(s.notices),
		maps.Clone(s.storages), slices.Clip(s.rewritten), maps.Clone(s.checked), maps.Clone(s.upserted), maps.Clone(s.sequences),
		maps.Clone(s.watermarks)}
	for id, p := range s.writes {
		c.writes[id] = &pending{rows: p.freeze(), bytes: p.bytes, shared: true, large: slices.Clip(p.large), columns: p.columns}
	}
	return c
}

// snapshot returns the snapshot of the next statement, which the caller must release, and the catalog with the transaction's edits.
func (t *transaction) snapshot() (s *snapshot, _ *metadata.Catalog, err error) {
	t.used = true
	if t.pinned != nil {
		s = t.pinned.retain()
	} else {
		s = t.d.acquire()
		if t.explicit && t.readOnly || t.isolation != readCommitted {
			t.pinned = s.retain()
		}
	}
	if t.base != s.catalog {
		t.base = s.catalog
		t.catalog = s.catalog
		t.applied = 0
	}
	if t.catalog, err = edited(t.catalog, t.edits[t.applied:]...); err == nil {
		err = t.checkStorage(t.catalog)
	}
	if err != nil {
		t.base = nil
		s.release()
		return nil, nil, err
	}
	t.applied = len(t.edits)
	return s, t.catalog, nil
}

// edit adds a change of the catalog, if it applies to the catalog of the current statement.
func (t *transaction) edit(f edit) error {
	c, err := edited(t.catalog, f)
	if err != nil {
		return err
	}
	for _, o := range c.Objects() {
		if o == t.catalog.Get(o.ID) {
			continue
		}
		for _, v := range o.Versions() { // Its job was planned for the keys of its inputs.
			for _, id := range v.Inputs {
				t.expectStorage(c.Get(id))
			}
		}
	}
	t.edits = append(t.edits, f)
	t.catalog = c
	t.applied++
	return nil
}

// expectStorage makes the transaction fail if another one rewrites a table. It ignores other objects, and nil.
func (t *transaction) expectStorage(o *metadata.Object) {
	if o == nil || o.Kind != metadata.Table || t.storages[o.ID] != 0 {
		return
	} else if t.storages == nil {
		t.storages = map[metadata.ID]metadata.ID{}
	}
	t.storages[o.ID] = o.Storage
}

func (t *transaction) checkStorage(c *metadata.Catalog) error {
	for id, storage := range t.storages {
		if o := c.Get(id); o != nil && o.Storage != storage {
			return errConcurrentDefinition
		}
	}
	return nil
}

// read returns the changes that a query of a relation must see, or nil.
func (t *transaction) read(s *snapshot, o *metadata.Object) (*pending, error) {
	if t.unconfirmed != nil {
		return nil, t.unconfirmed
	}
	if t.isolation == serializable {
		t.expectUnchanged(s, o.ID)
	}
	p := t.writes[o.ID]
	if p == nil {
		return nil, nil
	} else if err := t.checkKeys(s, o, p); err != nil {
		return nil, err
	}
	for len(p.large) > 0 {
		if err := t.index(s, o, p, p.large[0]); err != nil {
			return nil, err
		}
		p.large = p.large[1:]
	}
	return p, nil
}

func (t *transaction) expectUnchanged(s *snapshot, relation metadata.ID) {
	remember(&t.unchanged, relation, s.epoch)
}

// write adds the changes of a statement, and takes them over.
func (t *transaction) write(s *snapshot, o *metadata.Object, c *zset.Changes) error {
	if c.Empty() {
		return nil
	}
	t.expectStorage(o)
	if t.writes == nil {
		t.writes = map[metadata.ID]*pending{}
	}
	p := t.writes[o.ID]
	if p == nil {
		p = &pending{}
		t.writes[o.ID] = p
		remember(&t.checked, o.ID, s.epoch)
	}
	p.columns = len(o.Columns)
	if c.Entries <= smallChanges && len(p.large) == 0 {
		defer c.Close()
		return t.index(s, o, p, c)
	}
	t.owned, p.large = append(t.owned, c), append(p.large, c)
	if c.Duplicate != nil {
		return describeViolation(&zset.Violation{Entry: *c.Duplicate}, o, &o.Version)
	}
	return t.reserve(0)
}

func (t *transaction) index(s *snapshot, o *metadata.Object, p *pending, c *zset.Changes) error {
	if err := t.reserve(2*c.Bytes + c.Entries*entryOverhead); err != nil {
		return err
	}
	return t.describeConflict(p.add(s, o, c), s, o)
}

// reserve accounts for the changes in memory, and for some more bytes.
func (t *transaction) reserve(more int64) error {
	for _, p := range t.writes {
		more += p.bytes
	}
	for _, c := range t.owned {
		more += c.Resident()
	}
	if t.memory == nil && more < 1<<16 {
		return nil
	} else if t.memory == nil {
		t.memory = mempool.Process().Open(0).Reserve("the transaction", "commit more often, or do not read a table after a large change of it")
	}
	return t.memory.Resize(more)
}

var errConcurrentUpdate = Errorf("40001", "could not serialize access due to concurrent update").WithHint("run the transaction again")

// lock waits until the transaction holds the lock of a table in a mode.
func (t *transaction) lock(ctx context.Context, table metadata.ID, mode lockMode) error {
	if t.locked[table] >= mode {
		return nil
	} else if err := t.d.locks.acquire(ctx, t, table, mode); err != nil {
		return err
	} else if t.locked == nil {
		t.locked = map[metadata.ID]lockMode{}
	}
	t.locked[table] = mode
	if mode == insertLock {
		return nil
	}
	latest := t.d.acquire()
	defer latest.release()
	if t.pinned != nil && latest.stats.of(table).Changed > t.pinned.epoch {
		t.locked[table] = insertLock // After a rollback to a savepoint, the next request must fail too.
		return errConcurrentUpdate
	}
	return nil
}

// close releases what the transaction holds.
func (t *transaction) close() {
	t.d.locks.release(t)
	t.pinned.release()
	t.memory.Free()
	for _, c := range t.owned {
		c.Close()
	}
}

// commit makes the transaction durable, and closes it.
func (t *transaction) commit(ctx context.Context) error {
	if len(t.edits) == 0 && len(t.writes) == 0 {
		t.close()
		return nil
	}
	if t.base == nil { // The catalog may have edits that were rolled back to a savepoint.
		s, _, err := t.snapshot()
		s.release()
		if err != nil {
			t.close()
			return err
		}
	}
	sealed := map[metadata.ID]*zset.Changes{}
	times := map[metadata.ID]*timeRange{}
	for id, p := range t.writes {
		if o := t.catalog.Get(id); o != nil { // Otherwise the transaction has dropped it.
			c, err := p.seal(ctx, layoutOf(o, &o.Version), t.d.dir)
			if err == nil && !c.Empty() {
				sealed[id], t.owned = c, append(t.owned, c)
				times[id], err = timesOf(ctx, o, c)
			}
			if err != nil {
				t.close()
				return err
			}
		}
	}
	// The locks are held until the outcome is known, even if the client is not told.
	r := &request{alone: len(t.edits) > 0 || t.unchanged != nil, finish: t.close, apply: func(e *epoch) error { return t.apply(e, sealed, times) }}
	r.cancellable = t.sequences == nil // apply restarts them outside the epoch.
	if len(sealed) == 0 && t.unchanged == nil {
		r.edits = t.edits
	}
	return t.d.submit(ctx, r, true)
}

// apply adds the transaction to an epoch.
func (t *transaction) apply(e *epoch, sealed map[metadata.ID]*zset.Changes, times map[metadata.ID]*timeRange) error {
	for id, epoch := range t.unchanged {
		if e.base.stats.of(id).Changed > epoch {
			return errConcurrentUpdate
		}
	}
	catalog, err := edited(e.catalog, t.edits...)
	if err != nil {
		return err
	} else if err := t.checkStorage(catalog); err != nil {
		return err
	}
	updates := map[metadata.ID]*zset.Update{}
	claims := map[metadata.ID]map[string]bool{}
	watermarks := map[metadata.ID]flow.Time{}
	for id, changes := range sealed {
		o := catalog.Get(id)
		switch {
		case o == nil:
			return Errorf("42P01", "a table that the transaction has changed was dropped")
		case len(o.Columns) != t.writes[id].columns && slices.ContainsFunc(o.Columns[t.writes[id].columns:], hasValue):
			return errConcurrentUpdate
		}
		if watermarks[id], err = e.watermarkAfter(o, times[id]); err != nil {
			return err
		}
		l := layoutOf(o, &o.Version)
		if claims[id], err = e.claim(id, l, changes); err != nil {
			return err
		}
		if updates[id], err = e.base.check(o.Storage, l, changes); err != nil {
			return t.describeConflict(err, e.base, o)
		}
	}
	e.catalog = catalog
	for id, last := range t.sequences {
		if catalog.Get(id) != nil {
			e.d.setSequence(id, last)
			e.updateStats(id, func(s *stats) { s.Sequence = last })
		}
	}
	for id, u := range updates {
		if earlier := e.claimed[id]; earlier != nil {
			maps.Copy(earlier, claims[id])
		} else {
			e.claimed[id] = claims[id]
		}
		e.store(catalog.Get(id).Storage, u)
		e.publish(id, u.Changes, watermarks[id])
		if slices.ContainsFunc(catalog.Get(id).Columns, isIdentity) {
			e.updateStats(id, func(s *stats) { s.Sequence = e.d.nextValues(id, 0) - 1 })
		}
	}
	for id, watermark := range t.watermarks {
		if catalog.Get(id) != nil {
			e.updateStats(id, func(s *stats) { s.Watermark = watermark })
		}
	}
	for _, id := range t.rewritten {
		if catalog.Get(id) != nil && e.base.catalog.Get(id) != nil {
			e.restartLog(id)
		}
	}
	return nil
}

// hasValue reports whether a column that is added to a table may not be NULL in the rows that are being inserted.
func hasValue(c metadata.Column) bool { return c.NotNull || c.Default != "" || c.Identity }

// claim returns the keys of a table that a transaction changes, or nil if they are many. The transactions of one epoch must have none in
// common, because each is checked against the previous epoch.
func (e *epoch) claim(table metadata.ID, l *zset.Layout, changes *zset.Changes) (map[string]bool, error) {
	earlier, shared := e.claimed[table]
	large := changes.Entries > smallChanges
	if shared && (earlier == nil || large) {
		return nil, errNextEpoch
	} else if large {
		return nil, nil
	}
	keys := map[string]bool{}
	return keys, changes.Each(func(entry zset.Entry) error {
		key := string(l.AppendStoredKey(nil, entry))
		keys[key] = true
		if earlier[key] {
			return errNextEpoch
		}
		return nil
	})
}
