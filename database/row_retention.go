package database

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/parse"
)

// An append-only table with a row retention deletes its old rows as a source does: without retractions, so views keep their totals.
// Its change log is kept for as long as the rows, and tells which rows are old without a scan.

// rowRetentionOption sets [metadata.Object.RowRetention].
const rowRetentionOption = "row-retention"

// allowReusedKeys prepares a table for rows that expire. An identity column repeats no value.
func allowReusedKeys(at parse.Place, c *metadata.Catalog, o *metadata.Object) error {
	if o.ReusesKeys || o.Unique && slices.ContainsFunc(o.Key, func(column int) bool { return o.Columns[column].Identity }) {
		return nil
	}
	o.ReusesKeys = true
	for _, reader := range c.AllDependents(o.ID) {
		if o.Unique && (reader.Kind == metadata.MaterializedView || reader.Kind == metadata.Sink) {
			return errorAt(at, "2BP01", "%s relies on the primary key of %s, which could repeat once its rows expire", c.Describe(reader), c.Describe(o)).
				Instead("drop the %s, set the option, and create the %[1]s again in the same transaction", reader.Kind)
		}
	}
	return nil
}

// expireRows deletes the rows of tables that are older than their row retention.
func (d *database) expireRows(now time.Time) (err error) {
	s := d.acquire()
	defer s.release()
	for _, o := range s.catalog.Objects() {
		if o.RowRetention > 0 && s.stats.of(o.Storage).Rows > 0 && !isBeingBackfilled(s.catalog, o) {
			err = errors.Join(err, d.expireTable(s, o, now.Add(-o.RowRetention)))
		}
	}
	return err
}

// isBeingBackfilled reports whether a backfill reads a table.
func isBeingBackfilled(c *metadata.Catalog, o *metadata.Object) bool {
	return slices.ContainsFunc(c.Objects(), func(reader *metadata.Object) bool {
		return slices.ContainsFunc(reader.Versions(), func(v *metadata.Version) bool {
			return !v.Ready && !v.Stopped() && slices.Contains(v.Inputs, o.ID)
		})
	})
}

func (d *database) expireTable(s *snapshot, o *metadata.Object, cutoff time.Time) error {
	old, floor, err := d.oldRows(s, o, cutoff)
	if err != nil || old.Empty() {
		return err
	}
	defer old.Close()
	targets := slices.DeleteFunc(append(s.catalog.Indexes(o.ID), o), (*metadata.Object).Stopped)
	deletions := make([]*zset.Changes, len(targets))
	for i, target := range targets {
		if deletions[i], err = d.deletionsFrom(target, old); err != nil {
			return err
		}
		defer deletions[i].Close()
	}
	return d.submit(d.ctx, &request{alone: true, apply: func(e *epoch) (err error) {
		if e.catalog != s.catalog || e.base.stats.of(o.ID).RowFloor != s.stats.of(o.ID).RowFloor {
			return nil // The next round sees the new catalog.
		}
		updates := make([]*zset.Update, len(targets))
		for i, target := range targets {
			if updates[i], err = e.base.check(target.Storage, layoutOf(target, &target.Version), deletions[i]); err != nil {
				return err
			}
		}
		for i, target := range targets {
			e.store(target.Storage, updates[i])
		}
		e.updateStats(o.ID, func(s *stats) {
			s.RowFloor = floor
			s.Expired = e.number
		})
		return nil
	}}, false)
}

// oldRows returns the rows that a table has received before a time, with positive weights, and the last epoch that has some.
func (d *database) oldRows(s *snapshot, o *metadata.Object, cutoff time.Time) (*zset.Changes, uint64, error) {
	log := s.stats.of(o.ID)
	x, err := s.expired(o.ID, max(log.Floor, log.RowFloor), cutoff, math.MaxUint64)
	if err != nil || cmp.Or(log.Oldest, log.ChangedAt) >= cutoff.UnixMicro() {
		return nil, 0, err
	}
	buffer := zset.NewBuffer(&zset.Layout{Types: layoutOf(o, &o.Version).Types, Key: o.Key}, d.dir)
	defer buffer.Close()
	signed := func(sign int64) blockFunc {
		return func(_ metadata.ID, block string, _ flow.Time) error { return buffer.AddBlock(d.ctx, block, sign) }
	}
	if log.RowFloor > 0 && log.RowFloor >= log.Floor {
		err = x.blocks(d.ctx, s, log.RowFloor, signed(1))
	} else { // The table may have rows that are older than its log.
		x.floor = max(x.floor, log.Floor)
		err = errors.Join(s.rows(d.ctx, o, &o.Version, signed(1)), s.replay(d.ctx, []metadata.ID{o.ID}, x.floor, signed(-1), nil))
	}
	if err != nil {
		return nil, 0, err
	}
	old, err := buffer.Seal(d.ctx)
	return old, x.floor, err
}

// deletionsFrom returns the changes that delete the rows with positive weights from a table or an index.
func (d *database) deletionsFrom(target *metadata.Object, rows *zset.Changes) (*zset.Changes, error) {
	l := layoutOf(target, &target.Version)
	buffer := zset.NewBuffer(l, d.dir)
	defer buffer.Close()
	keys := zset.NewKeyer(l)
	err := rows.Blocks(func(block string) error {
		return keys.Each(block, func(e zset.Entry) error {
			e.Weight = min(-e.Weight, 0)
			return buffer.Add(d.ctx, e)
		})
	})
	if err != nil {
		return nil, err
	}
	return buffer.Seal(d.ctx)
}
