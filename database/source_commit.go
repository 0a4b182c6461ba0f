package database

import (
	"cmp"
	"errors"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// sourceCommit is what a checkpoint of its job changes in a source.
type sourceCommit struct {
	source *metadata.Object
	load   metadata.Load
	// update applies to the staging storage if there is one. It is nil if the delivery is discarded.
	update *zset.Update
	// loaded indicates that a snapshot is complete.
	loaded bool
}

// commitSources commits one checkpoint of the job, unless the database has it already.
func (w *worker) commitSources(members []*metadata.Object, checkpoint uint64, all []dataflow.Delivery) error {
	if checkpoint <= w.d.markerOf(w.name) {
		return nil
	}
	commits := make([]sourceCommit, len(members))
	edits := false
	for i, member := range members {
		m := w.d.catalog().Retained(member.ID)
		if m == nil || m.Storage != member.Storage {
			return errors.New("the source was dropped")
		}
		if m.AppendOnly {
			all[i].Events = w.withoutReload(m, all[i].Events)
		}
		c, err := w.prepareCommit(m, &all[i])
		if _, violated := errors.AsType[*zset.Violation](err); violated && reloadsItself(m) {
			// The changes have missed something, which a snapshot repairs. If a snapshot itself is invalid, another would be too.
			e := all[i].Events
			e.Void = true
			e.Reload = !e.Begun && m.Load.Phase == metadata.Following
			e.Cause = jobError(describeViolation(err, m, &m.Version)).
				WithHint("correct the upstream table, and run REFRESH SOURCE %s", w.d.catalog().QualifiedName(m)).stored()
			c = sourceCommit{source: m, load: e.Apply(m.Load)}
		} else if err != nil {
			return describeViolation(err, m, &m.Version)
		}
		if cause := c.load.Cause; cause != nil && cause != m.Load.Cause {
			w.d.log.Warn("the source is blocked", "object", m.Name, "err", storedError("", cause))
		}
		commits[i] = c
		edits = edits || c.edits()
	}
	err := w.submit(edits, func(e *epoch) error {
		for i, c := range commits {
			if c.update == nil {
				continue
			}
			e.store(cmp.Or(c.load.Staging, c.source.Storage), c.update)
			if c.load.Staging == 0 && (c.source.Ready || c.source.AppendOnly) {
				e.publish(c.source.ID, c.update.Changes, all[i].Watermark)
				e.appendParts(c.source, all[i].Parts)
			}
		}
		e.setMarker(w.name, checkpoint)
		if !edits {
			return nil
		}
		return e.edit(func(catalog *metadata.Catalog) error {
			for _, c := range commits {
				if c.edits() {
					catalog.Update(c.source.ID, func(o *metadata.Object) { w.recordLoad(e, o, c) })
				}
			}
			return nil
		})
	})
	if err == nil {
		w.hold.committed(all[0].Parts)
	}
	return err
}

// edits reports whether the commit changes the catalog.
func (c *sourceCommit) edits() bool {
	return c.load != c.source.Load || c.loaded && (!c.source.Ready || c.source.Resnapshot)
}

func (w *worker) recordLoad(e *epoch, o *metadata.Object, c sourceCommit) {
	recordGap(o, c.load, e.now)
	if c.loaded {
		if !o.Ready && !o.AppendOnly {
			e.updateStats(o.ID, func(s *stats) { s.Floor, s.Changed, s.ChangedAt = e.number, e.number, e.now.UnixMicro() })
		}
		w.keepMissingColumns(o)
		o.Ready = true
		o.Since = cmp.Or(o.Since, e.number)
	}
	o.SetLoad(c.load)
}

// setMarker includes the sources that the job has left out, because they may outlive the others.
func (e *epoch) setMarker(job string, checkpoint uint64) {
	for _, m := range markedBy(e.catalog, job) {
		e.updateStats(m.Storage, func(s *stats) { s.Marker = checkpoint })
	}
}

// prepareCommit checks a delivery against the stored rows.
func (w *worker) prepareCommit(m *metadata.Object, d *dataflow.Delivery) (c sourceCommit, err error) {
	c = sourceCommit{source: m, load: d.Apply(m.Load)}
	c.loaded = c.load.Phase == metadata.Following && (d.Begun || m.Load.Phase == metadata.Loading)
	s := w.d.acquire()
	defer s.release()
	l := layoutOf(m, &m.Version)
	changes := d.Changes
	switch {
	case c.load.Phase == metadata.Waiting:
		changes.Close()
		return c, nil
	case l.Append:
		if err := checkReferences(m, d.Parts); err != nil {
			return c, err
		}
		for _, p := range d.Parts {
			w.rowsOut.Add(p.Rows)
		}
	case !m.Ready && d.Begun:
		return c, w.storeSnapshot(s, m, d)
	case m.Ready && c.loaded:
		if changes, err = w.difference(s, m, d); err != nil {
			return c, err
		}
	case m.Ready && d.Begun:
		c.load.Staging = w.d.newID()
	}
	if !changes.Empty() {
		w.rowsOut.Add(changes.Entries)
	}
	if c.update, err = s.check(cmp.Or(c.load.Staging, m.Storage), l, changes); err != nil {
		changes.Close()
	}
	return c, err
}

// storeSnapshot replaces the rows of a source that nobody reads yet, in slices. It may be repeated.
func (w *worker) storeSnapshot(s *snapshot, m *metadata.Object, d *dataflow.Delivery) error {
	changes, err := w.difference(s, m, d)
	if err != nil {
		return err
	}
	defer changes.Close()
	if stored := s.stats.of(m.Storage); stored.Rows > 0 {
		err = w.submit(false, func(e *epoch) error {
			e.clear(m.Storage)
			e.stats[m.Storage] = stats{Marker: stored.Marker}
			return nil
		})
	}
	if err != nil {
		return err
	}
	return w.load(m.Storage, layoutOf(m, &m.Version), changes)
}

// difference returns the snapshot of which a delivery is the latest part, minus the rows that can be read.
func (w *worker) difference(s *snapshot, m *metadata.Object, d *dataflow.Delivery) (*zset.Changes, error) {
	defer d.Changes.Close()
	buffer := zset.NewBuffer(layoutOf(m, &m.Version), w.d.dir)
	defer buffer.Close()
	add := func(storage metadata.ID, sign int64) error {
		v := m.Version
		v.Storage = storage
		return s.rows(w.ctx, m, &v, func(_ metadata.ID, block string, _ flow.Time) error { return buffer.AddBlock(w.ctx, block, sign) })
	}
	err := buffer.AddChanges(w.ctx, d.Changes)
	if err == nil && !d.Begun {
		err = add(m.Load.Staging, 1)
	}
	if err == nil && m.Ready {
		err = add(m.Storage, -1)
	}
	if err != nil {
		return nil, err
	}
	return buffer.Seal(w.ctx)
}
