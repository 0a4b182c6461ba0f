package database

import (
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// An append-only source, and an append-only view without a unique key, have no key for each row: their change logs are their rows. A
// view has those from before its promotion in the log of its storage id, and the others in the log of the object. Retention moves the
// floor of that log without deleting them.
//
// Such a view still retracts rows in one case: a job that is not deterministic emits other rows after a recovery than it did before.
// Only the epochs since the job's checkpoint can have the retracted rows. The correction therefore stores the sum of those epochs as
// records under [rowKeys], and marks them as superseded, so that no scan has to cancel rows.

// blockRanges returns the keys of the records that have the rows of a version.
func blockRanges(o *metadata.Object, v *metadata.Version) (ranges []keyRange) {
	addLog := func(id metadata.ID, after uint64) {
		for _, gap := range v.Superseded {
			if gap.After > after {
				ranges = append(ranges, keyRange{logKey(id, after+1), logKey(id, gap.After+1)})
			}
			after = max(after, gap.Last)
		}
		ranges = append(ranges, keyRange{logKey(id, after+1), keyOf(logKeys, id+1)})
	}
	if !v.InBlocks {
		addLog(o.ID, 0)
		return ranges
	}
	addLog(v.Storage, 0)
	if v.Ready {
		addLog(o.ID, v.Since)
	}
	if v.Superseded != nil {
		ranges = append(ranges, keyRange{keyOf(rowKeys, v.Storage), keyOf(rowKeys, v.Storage+1)})
	}
	return ranges
}

// blockRows passes the rows of a version that is stored as blocks to f. Unless columns is nil, the others may be NULL.
func (s *snapshot) blockRows(ctx context.Context, o *metadata.Object, v *metadata.Version, columns []int, f blockFunc) error {
	ofObject := func(_ metadata.ID, block string, watermark flow.Time) error { return f(o.ID, block, watermark) }
	for _, keys := range blockRanges(o, v) {
		c, err := s.openRecords(keys)
		if err != nil {
			return err
		}
		c.stream.columns = columns
		for err == nil && c.Valid() {
			err = c.pass(ctx, ofObject)
		}
		if err := errors.Join(err, c.Close()); err != nil {
			return err
		}
	}
	return nil
}

// measuredRecords bounds the records that are read to divide a scan. The sizes of Pebble's files divide the rest.
const measuredRecords = 1 << 16

// divideBlocks returns segments that together are some ranges of records.
func (t *storedTable) divideBlocks(ranges []keyRange) (segments []*segment) {
	left := measuredRecords
	if t.snapshot.stats.of(t.object.Storage).Bytes < splitBytes {
		left = 0
	}
	for _, rest := range ranges {
		if c, err := t.snapshot.openRecords(rest); err == nil { // The scan reports an error of the store.
			for size := int64(0); c.Valid() && left > 0; c.Next() {
				if size >= splitBytes {
					key := slices.Clone(c.Key())
					segments = append(segments, newSegment(keyRange{rest.from, key}, uncached))
					rest.from = key
					size = 0
				}
				size += c.size()
				left--
			}
			_ = c.Close() // As above.
		}
		segments = append(segments, t.divide(rest, uncached)...)
	}
	return segments
}

// size estimates the bytes of the current record's rows, without reading a large value.
func (c *logCursor) size() int64 {
	const large = 4 << 10
	if value := c.LazyValue(); value.Len() >= large {
		return int64(value.Len())
	}
	r, _ := c.record() // Close returns the error.
	return max(r.part.Size, int64(len(r.part.Data)))
}

// correction replaces the rows that a view has received after an epoch.
type correction struct {
	after uint64
	rows  *zset.Changes
}

// correct returns the correction that the first changes after a recovery need, or nil.
func (f *follower) correct(s *snapshot, changes *zset.Changes) (*correction, error) {
	if !f.layout.Append || changes.Empty() || changes.Retractions == 0 {
		return nil, nil
	}
	sum := zset.NewBuffer(f.layout.Consolidated(), f.d.dir)
	defer sum.Close()
	after, _ := f.job.Durable()
	_, v := s.catalog.Stored(f.version.Storage)
	for _, gap := range v.Superseded {
		if gap.Last > after { // An earlier correction is replaced as a whole.
			after = min(after, gap.After)
		}
	}
	if err := errors.Join(sum.AddChanges(f.ctx, changes), f.addLogged(sum, s, after, 1)); err != nil {
		return nil, err
	}
	rows, err := sum.Seal(f.ctx)
	if err == nil && rows.Retractions > 0 {
		rows.Close()
		return nil, errors.New("its append-only query has retracted a row")
	}
	return &correction{after, rows}, err
}

// supersede adds a correction of a storage id to the epoch.
func (e *epoch) supersede(storage metadata.ID, c *correction) error {
	if e.corrected == nil {
		e.corrected = map[metadata.ID]*zset.Changes{}
	}
	e.corrected[storage] = c.rows
	e.owned = append(e.owned, c.rows)
	// The job may have recovered from the same checkpoint before.
	e.deleted = append(e.deleted, [2][]byte{epochKey(rowKeys, storage, c.after+1), keyOf(rowKeys, storage+1)})
	return e.edit(func(catalog *metadata.Catalog) error {
		updateVersion(catalog, storage, func(v *metadata.Version) {
			earlier := slices.DeleteFunc(slices.Clone(v.Superseded), func(gap metadata.Checkpoints) bool { return gap.After >= c.after })
			v.Superseded = append(earlier, metadata.Checkpoints{After: c.after, Last: e.number})
		})
		return nil
	})
}
