package database

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/expired"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
)

// epoch collects the changes of one commit. It belongs to the loop.
type epoch struct {
	d       *database
	base    *snapshot
	number  uint64
	now     time.Time
	alone   bool
	catalog *metadata.Catalog
	// committed, in microseconds since 1970, and timeline are set by [epoch.writeTimeline].
	committed int64
	timeline  *timelineEnd
	// stats has the entries that differ from those of base.
	stats map[metadata.ID]stats
	// updates are by storage id, and logs by the id of the change log.
	updates map[metadata.ID][]*zset.Update
	logs    map[metadata.ID]*logged
	// corrected has the rows of each [correction], by storage id.
	corrected map[metadata.ID]*zset.Changes
	// replaced overwrite records of earlier epochs.
	replaced []keyedRecord
	// deleted has ranges of keys, which are deleted before anything is written.
	deleted [][2][]byte
	// claimed has the keys that transactions have changed in each table. Its map is nil if they are too many to list.
	claimed map[metadata.ID]map[string]bool
	// owned are closed with the epoch.
	owned []*zset.Changes
	// summaries are those of the sources whose rows expire.
	summaries map[metadata.ID]*expired.Summary

	// Once abortable is set, any goroutine may call abort, which ends aborted. See [request.abortEpoch].
	abortable atomic.Bool
	abort     context.CancelFunc
	aborted   context.Context
}

// logged is what an epoch appends to a change log. The changes have no row in common.
type logged struct {
	changes []*zset.Changes
	// parts follow the changes. Only an append-only source has them.
	parts     []zset.Part
	watermark flow.Time
}

func (d *database) begin() *epoch {
	base := d.acquire()
	d.committing.Store(time.Now().UnixMicro())
	aborted, abort := context.WithCancel(context.Background())
	return &epoch{d: d, base: base, number: base.epoch + 1, now: time.Now(), catalog: base.catalog, stats: map[metadata.ID]stats{},
		updates: map[metadata.ID][]*zset.Update{}, logs: map[metadata.ID]*logged{}, claimed: map[metadata.ID]map[string]bool{},
		abort: abort, aborted: aborted}
}

// edit changes a catalog. It is applied again whenever the catalog below it has changed, so it checks what it relies on.
type edit func(*metadata.Catalog) error

// edited returns a catalog after some edits.
func edited(c *metadata.Catalog, edits ...edit) (*metadata.Catalog, error) {
	if len(edits) == 0 {
		return c, nil
	}
	before := c
	c = c.Clone()
	for _, f := range edits {
		if err := f(c); err != nil {
			return nil, err
		}
	}
	c.RemoveUnused(before)
	return c, nil
}

func (e *epoch) edit(f edit) error {
	c, err := edited(e.catalog, f)
	if err == nil {
		e.catalog = c
	}
	return err
}

// updateVersion changes the version with a storage id, and reports whether there is one.
func updateVersion(c *metadata.Catalog, storage metadata.ID, f func(*metadata.Version)) bool {
	o, _ := c.Stored(storage)
	if o != nil {
		c.Update(o.ID, func(o *metadata.Object) { f(o.VersionIn(storage)) })
	}
	return o != nil
}

func (e *epoch) updateStats(id metadata.ID, f func(*stats)) {
	s, ok := e.stats[id]
	if !ok {
		s = e.base.stats.of(id)
	}
	f(&s)
	e.stats[id] = s
}

// store applies an update to the rows of a storage id, and takes over its changes.
func (e *epoch) store(storage metadata.ID, u *zset.Update) {
	if u.Empty() {
		return
	}
	e.updates[storage], e.owned = append(e.updates[storage], u), append(e.owned, u.Changes)
	e.updateStats(storage, func(s *stats) { s.Rows, s.Bytes = s.Rows+u.Rows, s.Bytes+u.Size })
}

// publish appends to a change log.
func (e *epoch) publish(id metadata.ID, c *zset.Changes, watermark flow.Time) {
	if c.Empty() && watermark == flow.MinTime {
		return
	}
	l := e.logOf(id)
	l.changes = append(l.changes, c)
	l.watermark = watermark
	if watermark != flow.MinTime {
		e.updateStats(id, func(s *stats) { s.Watermark = watermark })
	}
}

// appendParts adds rows to an append-only source.
func (e *epoch) appendParts(source *metadata.Object, parts []zset.Part) {
	for _, p := range parts {
		l := e.logOf(source.ID)
		l.parts = append(l.parts, p)
		e.updateStats(source.Storage, func(s *stats) {
			s.Rows += p.Rows
			s.Bytes += p.Size
		})
	}
}

// logOf returns what the epoch appends to a change log, and records that it has changed.
func (e *epoch) logOf(id metadata.ID) *logged {
	if e.logs[id] == nil {
		e.logs[id] = &logged{watermark: flow.MinTime}
	}
	e.updateStats(id, func(s *stats) {
		s.Changed, s.ChangedAt = e.number, e.now.UnixMicro()
		if s.Oldest == 0 {
			s.Oldest = s.ChangedAt
		}
	})
	return e.logs[id]
}

// clear deletes the rows, the change log and the statistics of an id.
func (e *epoch) clear(id metadata.ID) {
	if e.base.stats.Get(id) != nil {
		e.deleted = append(e.deleted, [2][]byte{keyOf(rowKeys, id), keyOf(rowKeys, id+1)}, [2][]byte{keyOf(logKeys, id), keyOf(logKeys, id+1)})
		e.deleted = append(e.deleted, [2][]byte{keyOf(expiredKeys, id), keyOf(expiredKeys, id+1)})
		e.stats[id] = stats{}
	}
	delete(e.updates, id)
	delete(e.logs, id)
	delete(e.corrected, id)
}

// clearDropped deletes what belongs to the objects and versions that the catalog no longer has.
func (e *epoch) clearDropped() {
	for _, id := range e.catalog.ChangedSince(e.base.catalog) {
		was := e.base.catalog.Retained(id)
		if was == nil {
			continue
		}
		now := e.catalog.Retained(id)
		if now == nil || was.Storage != 0 && (now.Storage == 0 || was.HasConnector() && now.Storage != was.Storage) {
			e.clear(was.ID)
		} else if e.catalog.IsParked(id) && isCDC(was) && e.base.stats.of(was.Storage).Marker+e.stats[was.Storage].Marker != 0 { // It will have another job.
			e.updateStats(was.Storage, func(s *stats) { s.Marker = 0 })
		}
		if staging := was.Load.Staging; staging != 0 && (now == nil || now.Load.Staging != staging) {
			e.clear(staging)
		}
		for _, v := range was.Versions() {
			if v.Storage != 0 && (now == nil || now.VersionIn(v.Storage) == nil) {
				e.clear(v.Storage)
			}
		}
	}
}

// commit passes the changes through the views, makes them durable, and publishes the next snapshot.
func (e *epoch) commit() error {
	d := e.d
	defer func() {
		for _, c := range e.owned {
			c.Close()
		}
		e.base.release()
		d.committing.Store(0)
	}()
	if err := e.propagate(); errors.Is(err, errEpochAborted) {
		e.owned = nil // The requests are applied again.
		return err
	} else if err != nil {
		return err
	}
	if e.catalog != e.base.catalog {
		e.clearDropped()
		e.recordRecoveries()
	} else if len(e.stats) == 0 {
		return nil
	}
	batch := d.store.Begin(d.ctx)
	obsolete, err := e.unregisterFiles(batch)
	if err != nil {
		return err
	}
	if err := e.write(batch); err != nil {
		return err
	}
	if err := d.commitBatch(batch); err != nil {
		return err
	}
	next := d.newSnapshot()
	next.epoch, next.committed, next.catalog, next.stats = e.number, time.UnixMicro(e.committed), e.catalog, e.base.stats.clone()
	next.stale = e.base.stale
	next.timeline = e.timeline
	if e.catalog != e.base.catalog {
		next.stale = slices.ContainsFunc(e.catalog.Objects(), isStale)
	}
	for id, s := range e.stats {
		next.stats.put(id, s)
	}
	d.files.retire(e.number, obsolete...)
	d.publish(next)
	d.announce()
	for _, f := range d.followers {
		f.position = e.number
	}
	if e.catalog != e.base.catalog {
		d.reconcile(e.base.catalog, e.catalog)
	}
	return nil
}

func (e *epoch) write(b *storage.Batch) (err error) {
	set := func(key []byte, value any) {
		encoded, failed := json.Marshal(value)
		b.Set(key, encoded)
		if failed != nil {
			err = failed
		}
	}
	for _, keys := range e.deleted {
		b.DeleteRange(keys[0], keys[1])
	}
	if err := e.writeTimeline(b); err != nil {
		return err
	}
	set([]byte{headerKey}, header{int(e.d.format.Load()), e.d.unique, e.number, e.committed, e.d.nextID.Load()})
	for id, s := range e.stats {
		if s.Changed == e.number { // A query as of this time must see the change.
			s.ChangedAt = e.committed
			e.stats[id] = s
		}
		if s == (stats{}) {
			b.Delete(keyOf(statsKeys, id))
		} else {
			set(keyOf(statsKeys, id), s)
		}
	}
	for _, r := range e.replaced {
		putRecord(b, r.key, r.logRecord)
	}
	for id, summary := range e.summaries {
		set(keyOf(expiredKeys, id), summary)
	}
	stored := e.base.catalog
	if e.base.epoch == 0 {
		stored = metadata.New()
	}
	for _, id := range e.catalog.ChangedSince(stored) {
		if o := e.catalog.Entry(id); o != nil {
			set(keyOf(objectKeys, id), o)
		} else {
			b.Delete(keyOf(objectKeys, id))
		}
	}
	for _, updates := range e.updates {
		for i := 0; i < len(updates) && err == nil; i++ {
			err = updates[i].Write(b)
		}
	}
	for id, l := range e.logs {
		if err == nil {
			err = e.writeRecords(b, logKey(id, e.number), l)
		}
	}
	for id, rows := range e.corrected {
		if err == nil {
			err = e.writeRecords(b, epochKey(rowKeys, id, e.number), &logged{changes: []*zset.Changes{rows}, watermark: flow.MinTime})
		}
	}
	return err
}

// writeRecords stores changes without their sort keys, as numbered records under a prefix.
func (e *epoch) writeRecords(b *storage.Batch, prefix []byte, l *logged) error {
	number := uint32(0)
	put := func(p zset.Part, watermark flow.Time) {
		putRecord(b, binary.BigEndian.AppendUint32(prefix, number), logRecord{committed: e.now.UnixMicro(), watermark: watermark, part: p})
		number++
	}
	parts := e.writeBlockFile(l.changes)
	if parts == nil {
		var block []byte
		for _, c := range l.changes {
			err := c.Each(func(entry zset.Entry) error {
				entry.Key = ""
				block = entry.Append(block)
				if endsBlock(len(block), zset.BlockSize, entry) {
					put(zset.Part{Data: rowenc.Lent(block)}, flow.MinTime)
					block = block[:0]
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		if len(block) > 0 || l.parts == nil {
			parts = []zset.Part{{Data: rowenc.Lent(block)}}
		}
	}
	parts = append(parts, l.parts...)
	for _, p := range parts[:len(parts)-1] {
		put(p, flow.MinTime)
	}
	put(parts[len(parts)-1], l.watermark)
	return nil
}

// writeBlockFile returns the parts of large changes, or nil if they must be inline. That is also the answer to an error, because the
// store's log outlasts a failure of the storage, and tells the clients of it.
func (e *epoch) writeBlockFile(changes []*zset.Changes) (parts []zset.Part) {
	var size int64
	for _, c := range changes {
		if !c.Empty() {
			size += c.Bytes
		}
	}
	if size < int64(e.d.fileBytes()) || !e.d.storesParts() {
		return nil
	}
	w := e.d.newBlockWriter(loopOwner)
	defer w.close()
	var err error
	for i := 0; i < len(changes) && err == nil; i++ {
		err = changes[i].Blocks(w.addBlock)
	}
	if err == nil {
		parts, err = w.seal(e.d.ctx)
	}
	if err != nil && e.d.ctx.Err() == nil {
		e.d.log.Warn("writing a block file; its changes go to the log instead", "err", err)
	}
	return parts
}
