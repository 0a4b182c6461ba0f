package database

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// snapshot is a database at one epoch. It is immutable. Only its rows need a reference.
type snapshot struct {
	d         *database
	epoch     uint64
	committed time.Time
	catalog   *metadata.Catalog
	stats     statsByID
	// stale indicates that [isStale] holds for some source.
	stale bool
	// superseded is closed when there is a later snapshot.
	superseded chan struct{}
	// taken is when this process has made the snapshot. timeline is nil unless it has also committed the epoch.
	taken    time.Time
	timeline *timelineEnd

	data       *pebble.Snapshot
	references atomic.Int64
}

// statsByID has the statistics that are not zero.
type statsByID struct{ metadata.IDMap[stats] }

func (m *statsByID) clone() statsByID { return statsByID{m.Clone()} }

func (m *statsByID) of(id metadata.ID) stats {
	if s := m.Get(id); s != nil {
		return *s
	}
	return stats{}
}

func (m *statsByID) put(id metadata.ID, s stats) {
	if s == (stats{}) {
		m.Set(id, nil)
	} else {
		m.Set(id, &s)
	}
}

// idOfKey is the inverse of [keyOf].
func idOfKey(key []byte) metadata.ID { return metadata.ID(binary.BigEndian.Uint32(key[1:])) }

// newSnapshot returns the state after the last commit. The caller sets its fields, and then calls [localCopy.publish].
func (d *database) newSnapshot() *snapshot {
	return (&snapshot{d: d.reader, taken: time.Now(), data: d.store.Snapshot(), superseded: make(chan struct{})}).retain()
}

func (s *snapshot) retain() *snapshot {
	s.references.Add(1)
	return s
}

// release does nothing if s is nil.
func (s *snapshot) release() {
	if s != nil && s.references.Add(-1) == 0 {
		_ = s.data.Close() // It only unlinks the snapshot.
		s.d.files.released(s)
	}
}

// load sets the fields from the store.
func (s *snapshot) load() (h header, _ error) {
	s.catalog = metadata.New()
	s.stats = statsByID{}
	err := s.each([]byte{headerKey}, func(_, value []byte) error { return json.Unmarshal(value, &h) })
	if err != nil {
		return h, err
	} else if h.Version > LatestFormat {
		return h, fmt.Errorf("it has format version %d, which this release cannot read; upgrade this server", h.Version)
	}
	s.setHeader(h)
	return h, errors.Join(
		s.each([]byte{objectKeys}, func(_, value []byte) error {
			o := &metadata.Object{}
			err := json.Unmarshal(value, o)
			s.catalog.Put(o)
			s.stale = s.stale || isStale(o)
			return err
		}),
		s.each([]byte{statsKeys}, func(key, value []byte) error {
			var one stats
			err := json.Unmarshal(value, &one)
			s.stats.put(idOfKey(key), one)
			return err
		}))
}

func (s *snapshot) setHeader(h header) {
	s.epoch = h.Epoch
	s.committed = time.UnixMicro(h.Committed)
}

// each calls f for the keys with a prefix. Its arguments are valid during the call.
func (s *snapshot) each(prefix []byte, f func(key, value []byte) error) error {
	return s.eachIn(keyRange{prefix, successor(prefix)}, f)
}

func (s *snapshot) eachIn(r keyRange, f func(key, value []byte) error) error {
	it, err := s.data.NewIter(&pebble.IterOptions{LowerBound: r.from, UpperBound: r.to})
	if err != nil {
		return err
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			err = f(it.Key(), value)
		}
	}
	return errors.Join(err, it.Close())
}

// reader returns a function that reads single keys.
func (s *snapshot) reader() zset.Reader {
	var value []byte
	return func(key []byte) ([]byte, bool, error) {
		stored, closer, err := s.data.Get(key)
		if errors.Is(err, pebble.ErrNotFound) {
			return nil, false, nil
		} else if err != nil {
			return nil, false, err
		}
		value = append(value[:0], stored...)
		return value, true, closer.Close()
	}
}

// check compares changes with the rows of a storage id.
func (s *snapshot) check(storage metadata.ID, l *zset.Layout, c *zset.Changes) (*zset.Update, error) {
	var it *pebble.Iterator // The keys ascend, so one iterator is cheaper than a lookup for each.
	var get zset.Reader
	if s.stats.of(storage).Rows > 0 {
		get = func(key []byte) (value []byte, found bool, err error) {
			if it == nil {
				if it, err = s.data.NewIter(&pebble.IterOptions{UpperBound: keyOf(rowKeys, storage+1)}); err != nil {
					return nil, false, err
				}
			}
			if !it.SeekPrefixGE(key) {
				return nil, false, it.Error()
			}
			value, err = it.ValueAndErr()
			return value, true, err
		}
	}
	u, err := l.Check(c, keyOf(rowKeys, storage), get)
	if it != nil {
		_ = it.Close() // get has reported its error.
	}
	return u, err
}

// changedSince reports whether any of some change logs has an epoch after a position.
func (s *snapshot) changedSince(logs []metadata.ID, position uint64) bool {
	for _, id := range logs {
		if s.stats.of(id).Changed > position {
			return true
		}
	}
	return false
}

// blockFunc receives a block of a relation, which it may retain, and the watermark after it.
type blockFunc func(relation metadata.ID, block string, watermark flow.Time) error

// rows passes all rows of a version to f.
func (s *snapshot) rows(ctx context.Context, o *metadata.Object, v *metadata.Version, f blockFunc) error {
	l := layoutOf(o, v)
	if l.Append {
		return s.blockRows(ctx, o, v, nil, f)
	}
	var block []byte
	emit := func(watermark flow.Time) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		full := string(block)
		block = block[:0]
		return f(o.ID, full, watermark)
	}
	err := s.each(keyOf(rowKeys, v.Storage), func(key, value []byte) error {
		row, count := l.Stored(key, value)
		if block = (zset.Entry{Weight: count, Row: row}).Append(block); len(block) >= zset.BlockSize {
			return emit(flow.MinTime)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return emit(s.watermarkOf(o))
}

// errExpired is returned for a position below the floor of a change log.
var errExpired = errors.New("the changes after its position are no longer retained")

// replay passes the changes after a position to f, one epoch after another. It calls end, unless that is nil, after each epoch.
func (s *snapshot) replay(ctx context.Context, logs []metadata.ID, after uint64, f blockFunc, end func() error) error {
	return s.replayFor(ctx, nil, logs, after, f, end)
}

// replayFor is like replay. Unless job is nil, the columns that it does not read may be NULL.
func (s *snapshot) replayFor(ctx context.Context, job *dataflow.Job, logs []metadata.ID, after uint64, f blockFunc, end func() error) (err error) {
	var cursors []*logCursor
	closeLater := func(c io.Closer) { err = errors.Join(err, c.Close()) } // Close reports the errors of reading.
	for _, id := range logs {
		if s.stats.of(id).Changed <= after && s.stats.of(id).Floor <= after {
			continue
		}
		c, err := s.openLog(id, after)
		if err != nil {
			return err
		}
		defer closeLater(c)
		c.stream.columns = job.Columns(uint32(id))
		cursors = append(cursors, c)
	}
	for {
		epoch := uint64(math.MaxUint64)
		for _, c := range cursors {
			epoch = min(epoch, c.epoch())
		}
		if epoch == math.MaxUint64 || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, c := range cursors {
			for c.epoch() == epoch {
				if err := c.pass(ctx, f); err != nil {
					return err
				}
			}
		}
		if end != nil {
			if err := end(); err != nil {
				return err
			}
		}
	}
}
