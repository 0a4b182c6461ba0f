package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// disk is one state's access to the store.
type disk struct {
	s   *Store
	id  uint16
	key []byte
	end []byte
	got io.Closer // of what the last Get has lent
	// absent is the key that the last unsuccessful Get looked for, until a cut settles. A Put of a new key often follows a Get.
	absent []byte
	// credit is the number of entries that the state may preload, or negative if it must look up more of them first.
	credit int
	// inLog indicates that the changelog may have settled entries of the state.
	inLog bool
}

const (
	// preloadPerLookup is the number of entries that a scan reads in the time of one lookup. Preloading therefore at most
	// doubles the time that a restored job spends on lookups, and a job that reads little never scans.
	preloadPerLookup = 24
	// preloadFrom is the number of lookups before the first scan.
	preloadFrom = 1000
	// preloadMost bounds one Step.
	preloadMost = 16 << 10
)

// Get loads the value of an entry.
func (d *disk) Get(g flow.KeyGroup, key []byte) ([]byte, bool) {
	d.release()
	if d.s.db == nil || !d.prepareRead() {
		return nil, false
	}
	d.key = append(appendPrefix(d.key[:0], g, d.id), key...)
	if bytes.Equal(d.key, d.absent) {
		return nil, false
	}
	d.s.lookedUp(1)
	d.credit += preloadPerLookup
	value, result := d.s.points.get(d.key)
	if result == unknown {
		value, result = d.getFromPebble()
	}
	if result != found {
		d.absent = append(d.absent[:0], d.key...)
	}
	return value, result == found
}

func (d *disk) getFromPebble() ([]byte, lookupResult) {
	value, closer, err := d.s.db.Get(d.key)
	if err != nil {
		if !errors.Is(err, pebble.ErrNotFound) {
			d.s.fail(d.s.wrap("loading an entry", err))
		}
		return nil, absent
	}
	d.got = closer
	return value, found
}

func (d *disk) release() {
	if d.got != nil {
		_ = d.got.Close() // it lets go of a block; there is nothing to fail
		d.got = nil
	}
}

// Scan calls f for the entries of a key group.
func (d *disk) Scan(g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) {
	if d.s.db == nil || d.s.failed() {
		return
	}
	// The TTL cleanup scans only for candidates, which it then looks up, and it finds the logged entries in memory.
	candidates := d.s.sweeping && len(prefix) == 0
	if !candidates && !d.prepareRead() {
		return
	}
	if len(prefix) > 0 { // It is the lookup of a map.
		d.credit += preloadPerLookup
	}
	d.s.lookedUp(scanLookups)
	d.key = append(appendPrefix(d.key[:0], g, d.id), prefix...)
	if err := scan(d.s.db, d.key, &d.end, from, f); err != nil {
		d.s.fail(d.s.wrap("reading entries", err))
	}
}

// reader is a database, or a snapshot of one.
type reader interface {
	NewIter(o *pebble.IterOptions) (*pebble.Iterator, error)
}

// scan calls f for the entries with a prefix, of which key group and id are cut off,
// from the one with the key from on.
func scan(r reader, prefix []byte, end *[]byte, from []byte, f func(key, value []byte) bool) error {
	*end = appendEnd(*end, prefix)
	lower := prefix
	if from != nil {
		if at := append(append([]byte(nil), prefix[:prefixSize]...), from...); string(at) > string(prefix) {
			lower = at
		}
	}
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: *end})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		if !f(it.Key()[prefixSize:], v) {
			break
		}
	}
	return it.Close()
}

// Room reports whether the tables may take n bytes more.
func (d *disk) Room(n int64) bool {
	s := d.s
	mine, all := s.count()
	budget := s.env.tableBudget()
	if all+n <= budget || mine+n <= s.env.share(budget) {
		return true
	}
	s.needPebble()
	return false
}

// Fail makes err the store's.
func (d *disk) Fail(err error) { d.s.fail(err) }

// wrap says where an error of Pebble came from, and tells damage from other errors.
func (s *Store) wrap(what string, err error) error {
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w: state/lsm: %s: %s: %w", state.ErrCorrupt, s.opts.Dir, what, err)
	}
	return fmt.Errorf("state/lsm: %s: %s: %w", s.opts.Dir, what, err)
}
