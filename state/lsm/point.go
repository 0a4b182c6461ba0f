package lsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// pointReader looks up single keys in the store's SSTs, without Pebble's Get.
//
// Without cgo, Pebble allocates every block that it reads, and Get opens an iterator on each overlapping SST just to
// test its filter. A pointReader keeps the filters in memory and reuses its buffers; BenchmarkLookup compares the two.
// Data blocks bypass the block cache, because the states cache the decoded entries. An SST retains the last block that each state has
// read, so lookups in ascending order read a block only once.
//
// The list of SSTs is correct as long as it includes every ingestion: compactions do not change the contents, and an open
// file stays readable after Pebble has deleted it. Whatever the reader cannot answer is left to Pebble, which also
// reports any corruption.
//
// A pointReader belongs to the task's goroutine, except for stale.
type pointReader struct {
	s *Store
	// stale is set after the set of SSTs has changed.
	stale   atomic.Bool
	tables  []*pointTable   // in lookup order: L0 from newest to oldest, then level by level
	byGroup [][]*pointTable // the tables that overlap each key group, computed on demand
	size    uint64          // of all SSTs
	limit   uint64          // the size from which the filters do not fit in memory; 0 if none is known
	listed  bool
	bytes   int64 // the memory of the open tables
}

// lookupResult is the outcome of a lookup in one SST, or in all.
type lookupResult uint8

const (
	absent lookupResult = iota
	found
	deleted
	unknown // Pebble must be asked.
)

// get returns the value of a key, which is valid until the next call on r.
func (r *pointReader) get(key []byte) ([]byte, lookupResult) {
	if r.stale.Load() || r.byGroup == nil {
		r.refresh()
	}
	if !r.listed {
		return nil, unknown
	}
	for _, t := range r.overlapping(key) {
		if !t.contains(key) {
			continue
		}
		if t.reader == nil && !r.open(t) {
			return nil, unknown
		}
		if value, result := t.get(key); result != absent {
			return value, result
		}
	}
	return nil, absent
}

// overlapping returns the tables that overlap the key group of a key.
func (r *pointReader) overlapping(key []byte) []*pointTable {
	group := key[:2]
	tables := &r.byGroup[int(binary.BigEndian.Uint16(group))-int(r.s.opts.KeyGroups.First)]
	if *tables == nil {
		*tables = []*pointTable{}
		for _, t := range r.tables {
			smallest := t.info.Smallest.UserKey
			if bytes.Compare(smallest[:min(len(smallest), 2)], group) <= 0 && bytes.Compare(group, t.info.Largest.UserKey) <= 0 {
				*tables = append(*tables, t)
			}
		}
	}
	return *tables
}

// refresh lists the SSTs again, and closes those that have been compacted away.
func (r *pointReader) refresh() {
	r.stale.Store(false)
	levels, err := r.s.db.SSTables() // It fails if a compaction deletes a listed file; that sets stale again.
	previous := make(map[pebble.TableNum]*pointTable, len(r.tables))
	for _, t := range r.tables {
		previous[t.info.FileNum] = t
	}
	r.tables = nil
	r.size = 0
	for level, infos := range levels {
		if level == 0 {
			slices.Reverse(infos)
		}
		for _, info := range infos {
			t := previous[info.FileNum]
			delete(previous, info.FileNum)
			if t == nil {
				t = &pointTable{info: info}
			}
			r.tables = append(r.tables, t)
			r.size += info.Size
		}
	}
	for _, t := range previous {
		r.release(t)
	}
	r.byGroup = make([][]*pointTable, r.s.opts.KeyGroups.Len())
	r.listed = err == nil && (r.limit == 0 || r.size < r.limit)
}

// releaseObsolete frees the disk space of deleted SSTs, even if no further lookup follows.
func (r *pointReader) releaseObsolete() {
	if r.bytes > 0 && r.stale.Load() {
		r.refresh()
	}
}

// open opens a table, and reports whether it can be read.
func (r *pointReader) open(t *pointTable) bool {
	if t.unusable {
		return false
	}
	if t.unusable = t.open(r.s) != nil; t.unusable {
		t.close()
		return false
	}
	env := r.s.env
	r.bytes += t.bytes
	memory, files := env.filters.Add(t.bytes), env.pointFiles.Add(1)
	if memory > env.filterBudget() || files > int64(env.opts.OpenFiles) {
		// A part of the filters is of no use, because a lookup may need each of them.
		r.close()
		r.limit = max(r.size/4*3, 1)
		r.listed = false
	}
	return r.listed
}

func (r *pointReader) release(t *pointTable) {
	if t.reader != nil {
		r.bytes -= t.bytes
		r.s.env.filters.Add(-t.bytes)
		r.s.env.pointFiles.Add(-1)
		t.close()
	}
}

// close closes all tables.
func (r *pointReader) close() {
	for _, t := range r.tables {
		r.release(t)
	}
}
