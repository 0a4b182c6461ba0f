package database

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// defaultRetention is how long a subscriber can resume.
	defaultRetention = time.Hour
	// maintenanceInterval is how often expired changes are deleted, and an idle server finds out that it has been replaced.
	maintenanceInterval = 5 * time.Second
)

// maintain runs until the database ends.
func (d *database) maintain() {
	for retry.Sleep(d.ctx, maintenanceInterval) == nil {
		if err := errors.Join(d.checkClaim(), d.expire(time.Now())); err != nil && d.ctx.Err() == nil {
			d.log.Warn("maintaining the database", "err", err)
		}
	}
}

// checkClaim ends the server if another one has taken over.
func (d *database) checkClaim() error {
	err := d.store.CheckClaim(d.ctx)
	if errors.Is(err, storage.ErrFenced) {
		d.server.fail(&Error{Severity: "FATAL", Code: "57P01", Message: err.Error(), Hint: "connect again"})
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
}

// expire deletes the changes that are older than their retention, and that no job needs.
func (d *database) expire(now time.Time) error {
	s := d.acquire()
	defer s.release()
	var all []expiry
	for id, stats := range s.stats {
		o, cutoff := s.catalog.Get(id), now // The log of a version is only for its job.
		appendOnly := o != nil && o.HasConnector() && o.AppendOnly
		if o != nil {
			cutoff = now.Add(-cmp.Or(o.Retention, defaultRetention))
		}
		if stats.Oldest == 0 || stats.Oldest >= cutoff.UnixMicro() || appendOnly && o.Retention == 0 {
			continue
		}
		x, err := s.expired(id, cutoff, d.held(id), appendOnly)
		if err != nil {
			return err
		} else if x.floor > 0 {
			if appendOnly {
				x.storage = o.Storage
			}
			all = append(all, x)
		}
	}
	if all == nil {
		return nil
	}
	return d.submit(d.ctx, &request{alone: true, apply: func(e *epoch) error {
		for _, x := range all {
			// The log may have been cleared, or have got a new reader.
			if now := e.base.stats[x.id]; now.Floor == s.stats[x.id].Floor && now.Oldest == s.stats[x.id].Oldest && d.held(x.id) >= x.floor {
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

// expired finds the epochs of a log that are older than a time, up to a position.
func (s *snapshot) expired(id metadata.ID, cutoff time.Time, position uint64, count bool) (x expiry, err error) {
	c, err := s.openLog(id, s.stats[id].Floor)
	if err != nil {
		return x, err
	}
	for x.id = id; c.Valid(); {
		epoch, r := c.epoch(), c.take()
		if epoch > position || r.committed >= cutoff.UnixMicro() {
			x.oldest = r.committed
			break
		}
		for x.floor = epoch; count && r.block != ""; {
			var e zset.Entry
			e, r.block = zset.Cut(r.block)
			x.rows, x.bytes = x.rows+e.Weight, x.bytes+e.Weight*int64(len(e.Row))
		}
	}
	return x, c.Close()
}

func (x *expiry) apply(e *epoch) {
	e.deleted = append(e.deleted, [2][]byte{logKey(x.id, e.base.stats[x.id].Floor+1), logKey(x.id, x.floor+1)})
	e.updateStats(x.id, func(s *stats) {
		s.Floor = x.floor
		s.Oldest = x.oldest
		if x.oldest == 0 && s.Changed > x.floor {
			s.Oldest = s.ChangedAt
		}
	})
	if x.storage != 0 {
		e.updateStats(x.storage, func(s *stats) { s.Rows, s.Bytes = s.Rows-x.rows, s.Bytes-x.bytes })
	}
}
