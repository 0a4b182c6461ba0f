package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/expired"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// defaultRetention is how long a subscriber can resume, unless the time travel window is longer.
	defaultRetention = time.Hour
	// maintenanceInterval is how often expired changes are deleted, and an idle server finds out that it has been replaced.
	maintenanceInterval = 5 * time.Second
)

// maintain runs until the database ends.
func (d *database) maintain() {
	_ = errors.Join(d.purgeExpired(time.Now()), d.collectFiles()) // An embedded database may end before the first round, which reports an error.
	for retry.Sleep(d.ctx, maintenanceInterval) == nil {
		err := errors.Join(d.checkClaim(), d.upgradeFormat(), d.purgeExpired(time.Now()), d.expireRows(time.Now()), d.expire(time.Now()), d.collectFiles())
		err = errors.Join(err, d.store.CloseRetired())
		if err != nil && d.ctx.Err() == nil {
			d.log.Warn("maintaining the database", "err", err)
		}
	}
}

// checkClaim ends the term if another server has taken over.
func (d *database) checkClaim() error {
	err := d.store.CheckClaim(d.ctx)
	if errors.Is(err, storage.ErrFenced) {
		d.term.end(errDeposed)
	}
	return err
}

// checkFenced keeps a server that has been replaced from restarting a job, which would fence that of its successor.
func (d *database) checkFenced(cause error) {
	if errors.Is(cause, store.ErrFenced) {
		_ = d.checkClaim() // If the storage cannot be read, the restart fails too.
	}
}

// expiry is the removal of the oldest epochs of a change log.
type expiry struct {
	id, storage metadata.ID
	floor       uint64
	// oldest is the time of the first epoch that remains, or 0.
	oldest int64
	// rows and bytes are those of an append-only source.
	rows, bytes int64
	summary     *expired.Summary
}

// expire deletes the changes that are older than their retention, and that no job needs.
func (d *database) expire(now time.Time) error {
	s := d.acquire()
	defer s.release()
	var all []expiry
	parked := parkedPositionsOf(s.catalog)
	for id, stats := range s.stats.All() {
		o, cutoff := s.catalog.Get(id), now // The log of a version is only for its job.
		appendOnly := o != nil && o.HasConnector() && o.AppendOnly
		if o != nil {
			cutoff = now.Add(-cmp.Or(o.Retention, max(defaultRetention, windowOf(s.catalog))))
		}
		if parked.of(id) == 0 || stats.Oldest == 0 || stats.Oldest >= cutoff.UnixMicro() || appendOnly && o.Retention == 0 {
			continue
		}
		if _, v := s.catalog.Stored(id); v != nil && v.InBlocks { // This log has the first rows of a view.
			continue
		}
		held := min(d.held(id), parked.of(id))
		if o != nil && o.RowRetention > 0 { // The log tells the age of the rows.
			held = min(held, stats.RowFloor)
		}
		x, err := s.expired(id, stats.Floor, cutoff, held)
		if err == nil && x.floor > 0 && appendOnly {
			err = x.summarize(d.ctx, s, o)
		}
		if err != nil {
			return err
		} else if x.floor > 0 {
			all = append(all, x)
		}
	}
	if all == nil {
		return nil
	}
	return d.submit(d.ctx, &request{alone: true, apply: func(e *epoch) error {
		e.summaries = map[metadata.ID]*expired.Summary{}
		parked := parkedPositionsOf(e.catalog)
		for _, x := range all {
			held := min(d.held(x.id), parked.of(x.id))
			// The log may have been cleared, or have got a new reader.
			if now := e.base.stats.of(x.id); now.Floor == s.stats.of(x.id).Floor && now.Oldest == s.stats.of(x.id).Oldest && held >= x.floor {
				x.apply(e)
			}
		}
		return nil
	}}, false)
}

// held returns the least position of the workers that read a change log.
func (d *database) held(id metadata.ID) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	position := uint64(math.MaxUint64)
	for _, w := range d.mu.workers {
		if slices.Contains(w.logs, id) {
			position = min(position, w.held.Load())
		}
	}
	return position
}

// expired finds the epochs of a log that are older than a time, after one position and up to another.
func (s *snapshot) expired(id metadata.ID, after uint64, cutoff time.Time, position uint64) (x expiry, err error) {
	c, err := s.openLog(id, after)
	if err != nil {
		return x, err
	}
	x.id = id
	for ; c.Valid(); c.Next() {
		r, err := c.record()
		if err != nil {
			break // Close returns it.
		}
		epoch := c.epoch()
		if epoch > position || r.committed >= cutoff.UnixMicro() {
			x.oldest = r.committed
			break
		}
		x.floor = epoch
	}
	return x, c.Close()
}

// blocks passes the blocks after a position that expire to f.
func (x *expiry) blocks(ctx context.Context, s *snapshot, after uint64, f blockFunc) error {
	c, err := s.openLog(x.id, after)
	if err != nil {
		return err
	}
	c.stream.lost = func(p zset.Part, _ error) { // Only a source has such parts, and it has a summary.
		x.rows += p.Rows
		x.bytes += p.Size
		x.summary.Partial = true
	}
	for err == nil && c.epoch() <= x.floor {
		err = c.pass(ctx, f)
	}
	return errors.Join(err, c.Close())
}

// summarize records the rows that an append-only source deletes.
func (x *expiry) summarize(ctx context.Context, s *snapshot, o *metadata.Object) (err error) {
	if x.summary, err = s.summaryOf(o); err != nil {
		return err
	}
	x.storage = o.Storage
	x.summary.Floor = x.floor
	types := layoutOf(o, withPositions(o)).Types
	rows := zset.NewDecoder(types, zset.All(len(types)))
	return x.blocks(ctx, s, s.stats.of(o.ID).Floor, func(_ metadata.ID, block string, watermark flow.Time) error {
		for block != "" {
			var e zset.Entry
			e, block = zset.Cut(block)
			x.rows += e.Weight
			x.bytes += e.Weight * int64(len(e.Row))
			rows.Add(e.Row, false)
		}
		x.summary.Add(types, rows.Take())
		x.summary.Watermark = max(x.summary.Watermark, watermark)
		return nil
	})
}

func (x *expiry) apply(e *epoch) {
	last := x.floor
	if o := e.catalog.Get(x.id); o != nil && o.InBlocks { // The later records are its rows.
		last = min(last, o.Since)
	}
	if first := e.base.stats.of(x.id).Floor + 1; first <= last {
		e.deleted = append(e.deleted, [2][]byte{logKey(x.id, first), logKey(x.id, last+1)})
	}
	e.updateStats(x.id, func(s *stats) {
		s.Floor = x.floor
		s.Oldest = x.oldest
		if x.rows > 0 {
			s.Expired = e.number
		}
		if x.oldest == 0 && s.Changed > x.floor {
			s.Oldest = s.ChangedAt
		}
	})
	if x.storage != 0 {
		e.summaries[x.id] = x.summary
		e.updateStats(x.storage, func(s *stats) { s.Rows, s.Bytes = s.Rows-x.rows, s.Bytes-x.bytes })
	}
}
