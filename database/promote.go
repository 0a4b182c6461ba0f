package database

import (
	"errors"
	"math"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// promote makes a version that follows the loop the current one of its object. If it replaces another, the change log of the object
// receives the difference of their rows. That is computed outside the loop, which adds only the changes since.
func (f *follower) promote() (err error) {
	s := f.d.acquire()
	defer s.release()
	o := s.catalog.Get(f.object.ID)
	if !hasVersion(s.catalog, f.object.ID, f.version.Storage) {
		return nil // The worker is being stopped.
	}
	continues := o.Ready && o.Kind == metadata.MaterializedView && f.version.Extends(o.Columns)
	buffer := zset.NewBuffer(f.layout.Consolidated(), f.d.dir)
	defer buffer.Close()
	signed := func(sign int64) blockFunc {
		return func(_ metadata.ID, block string, _ flow.Time) error { return buffer.AddBlock(f.ctx, block, sign) }
	}
	var difference *zset.Changes
	defer func() { difference.Close() }()
	if continues {
		if err := errors.Join(s.rows(f.ctx, o, o.VersionIn(f.version.Storage), signed(1)), s.rows(f.ctx, o, &o.Version, signed(-1))); err != nil {
			return err
		}
		if difference, err = buffer.Seal(f.ctx); err != nil {
			return err
		}
	}
	return f.submit(true, func(e *epoch) (err error) {
		if !f.joined.Load() {
			return errLeftLoop
		}
		if continues && e.base.changedSince([]metadata.ID{f.version.Storage, o.ID}, s.epoch) {
			err = errors.Join(buffer.AddChanges(f.ctx, difference), e.base.replay(f.ctx, []metadata.ID{f.version.Storage}, s.epoch, signed(1), nil),
				e.base.replay(f.ctx, []metadata.ID{o.ID}, s.epoch, signed(-1), nil))
			difference.Close()
			if err == nil {
				difference, err = buffer.Seal(f.ctx)
			}
		}
		if err == nil {
			err = e.edit(f.promotion(e.number, !difference.Empty() && difference.Retractions > 0))
		}
		if err != nil {
			return err
		}
		if !continues {
			e.clear(o.ID)
			e.updateStats(o.ID, func(s *stats) { s.Floor, s.Changed, s.ChangedAt = e.number, e.number, e.now.UnixMicro() })
		} else if o.InBlocks { // The expired records have been kept as the rows of the old version.
			e.deleted = append(e.deleted, [2][]byte{keyOf(logKeys, o.ID), logKey(o.ID, e.base.stats.of(o.ID).Floor+1)})
		}
		e.publish(o.ID, difference, flow.MinTime)
		f.ready.Store(true)
		if f.job == nil {
			f.held.Store(math.MaxUint64)
		}
		return nil
	})
}

// promotion returns the edit that makes the version current at an epoch.
func (f *follower) promotion(epoch uint64, retracts bool) edit {
	return func(c *metadata.Catalog) error {
		o := c.Get(f.object.ID)
		if o.Storage != f.version.Storage {
			if err := checkReplacement(c, o, f.version, retracts); err != nil {
				return err
			}
		}
		c.Update(o.ID, func(o *metadata.Object) {
			if o.Storage != f.version.Storage {
				o.Version = withComments(*o.Next, o.Columns)
				o.Next = nil
			}
			o.Ready = true
			o.Since = epoch
		})
		return nil
	}
}

// withComments returns a version whose columns have the comments of those with the same names.
func withComments(v metadata.Version, from []metadata.Column) metadata.Version {
	v.Columns = slices.Clone(v.Columns)
	for _, c := range from {
		if i := v.Column(c.Name); i >= 0 {
			v.Columns[i].Comment = c.Comment
		}
	}
	return v
}

// checkReplacement returns an error if the dependents of a view cannot follow it to another version. retracts indicates that the
// switch retracts rows.
func checkReplacement(c *metadata.Catalog, o *metadata.Object, next *metadata.Version, retracts bool) error {
	for _, dependent := range c.AllDependents(o.ID) {
		switch {
		case slices.Contains(next.Depends, dependent.ID) || dependent.ID == o.ID:
			return Errorf("42P17", "%s cannot read %s, which depends on it", c.Describe(o), c.Describe(dependent))
		case !next.Extends(o.Columns):
			return Errorf("42P16", "the columns of %s cannot change, because %s depends on it", c.Describe(o), c.Describe(dependent)).
				WithHint("keep the names, types and order of its columns, and add new ones at the end")
		case dependent.Kind == metadata.Sink && dependent.AppendOnly && slices.Contains(dependent.Inputs, o.ID) && (retracts || !next.AppendOnly):
			return Errorf("0A000", "the new definition of %s retracts rows, but %s only appends", c.Describe(o), c.Describe(dependent)).
				WithHint("drop the sink first")
		case dependent.Kind == metadata.Sink && dependent.Unique && slices.Contains(dependent.Inputs, o.ID) &&
			(!next.Unique || slices.ContainsFunc(next.Key, func(column int) bool { return !slices.Contains(dependent.Key, column) })):
			return Errorf("0A000", "the key by which %s writes is not unique in the new definition of %s", c.Describe(dependent), c.Describe(o)).
				WithHint("drop the sink first, and create it again with the option '%s'", keyOption)
		}
	}
	if slices.Contains(next.Depends, o.ID) {
		return Errorf("42P17", "%s cannot read itself", c.Describe(o))
	}
	return nil
}
