package lsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// A table of package rows is a state with the pages of its index, which the store treats like any other, and a log of row
// files. This file has what the store does for the logs.

// rowCaches accounts for the cached blocks of the row files of all stores.
type rowCaches struct {
	bytes, count atomic.Int64
	mu           struct {
		sync.Mutex
		stores []*Store // those with row files; the slice is never modified
	}
}

// rowBudget is the memory for blocks of rows: mostly what the tables and their modified entries leave. A row that is not
// cached costs one read, and much less than an entry that is not.
func (e *Env) rowBudget() int64 {
	return e.opts.Memory/32 + max(e.tableBudget()-e.tables.Load(), 0)/4*3
}

// rowShare is the part of n for one of the stores that have row files.
func (e *Env) rowShare(n int64) int64 { return n / max(e.rows.count.Load(), 1) }

func (e *Env) rowReaders() int { return int(e.rowShare(int64(e.opts.OpenFiles))) }

// newRowLog returns an empty log.
func (s *Store) newRowLog() *rows.Log {
	if s.rowFiles == nil {
		fail := func(err error) { s.fail(fmt.Errorf("state/lsm: %s: %w", s.dirRows, err)) }
		s.rowFiles = rows.NewDirectory(s.fs.Unwrap(), s.dirRows, fail)
		caches := &s.env.rows
		caches.count.Add(1)
		caches.mu.Lock()
		caches.mu.stores = append(slices.Clip(caches.mu.stores), s)
		caches.mu.Unlock()
		s.limitRowCache()
	}
	return s.rowFiles.NewLog(s.opts.KeyGroups, min(max(s.env.opts.Memory/256, 1<<10), 256<<10))
}

func (s *Store) closeRows() {
	if s.rowFiles == nil {
		return
	}
	for _, h := range s.states {
		if h.rows != nil {
			h.rows.Close()
		}
	}
	s.rowFiles.Close()
	caches := &s.env.rows
	caches.count.Add(-1)
	caches.bytes.Add(-s.rowCache.Swap(0))
	caches.mu.Lock()
	defer caches.mu.Unlock()
	caches.mu.stores = slices.DeleteFunc(slices.Clone(caches.mu.stores), func(other *Store) bool { return other == s })
}

// maintainRows does a step of the tables' deferred work, and keeps their blocks within the budget.
func (s *Store) maintainRows() (more bool) {
	if s.env.rows.count.Load() == 0 {
		return false
	}
	for _, h := range s.states {
		if h.table != nil && h.table.Maintain() {
			more = true
		}
	}
	s.limitRowCache()
	return more
}

// limitRowCache gives the store what the others leave of the budget, and at least an equal share. It wakes the stores that
// have to give memory back, because they may be idle.
func (s *Store) limitRowCache() {
	caches := &s.env.rows
	budget := s.env.rowBudget()
	share := s.env.rowShare(budget)
	if s.rowFiles != nil {
		others := caches.bytes.Load() - s.rowCache.Load()
		mine := s.rowFiles.Limit(max(budget-others, share), s.env.rowReaders())
		caches.bytes.Add(mine - s.rowCache.Swap(mine))
	}
	if caches.bytes.Load() <= budget+s.env.opts.Memory/64 {
		return
	}
	caches.mu.Lock()
	stores := caches.mu.stores
	caches.mu.Unlock()
	for _, other := range stores {
		if other.rowCache.Load() > share {
			other.wake()
		}
	}
}

// registerTable declares a table. restored is the state of its name, or nil.
func (s *Store) registerTable(table rows.Resident, restored *held) error {
	if restored != nil && restored.rows != nil {
		restored.table = &table
		restored.stored.Descriptor.Name = table.Descriptor().Name
		s.mount(restored, table.Attach(restored.rows))
		return nil
	}
	log := s.newRowLog()
	h, err := s.holdMounted(table.Attach(log))
	if err != nil {
		return err
	}
	h.rows = log
	h.table = &table
	if restored == nil {
		return nil
	}
	return s.rewrite(restored, h.paged)
}

// restoreRows fetches the row files of the states that have been restored. It reads none of them.
func (s *Store) restoreRows(ctx context.Context, all []*source) error {
	var files []wanted
	for _, src := range all {
		if src.meta == nil {
			continue
		}
		fetch := func(f rows.File, as string) {
			files = append(files, wanted{from: src.from, file: savedFile(f), path: s.rowFiles.Path(as), verified: true})
			s.goesOn = append(s.goesOn, state.Linked{From: src.at, Name: f.Name, As: as})
		}
		for _, st := range src.meta.States {
			if !st.Rows || !src.from.Takes(st.Descriptor.Operator) {
				continue
			}
			h := s.unclaimed(st.Descriptor)
			if h.rows == nil {
				h.rows = s.newRowLog()
			}
			for _, segment := range st.Segments {
				if err := h.rows.Restore(segment, fetch); err != nil {
					return fmt.Errorf("%s: %w", st.Descriptor, err)
				}
			}
		}
	}
	return s.fetch(ctx, files)
}

// freezeRows adds the row files of a state to the snapshot. The snapshot and its view each release them.
func (z *snapshot) freezeRows(log *rows.Log, st *savedState) {
	frozen := log.Snapshot()
	frozen.Retain()
	if z.rows == nil {
		z.rows = map[uint16]*rows.Snapshot{}
	}
	z.rows[st.ID] = frozen
	st.Rows = true
	st.Segments = frozen.Segments()
}

func (z *snapshot) releaseRows() {
	for _, frozen := range z.rows {
		frozen.Release()
	}
}

func (z *snapshot) handOverRows(to state.Files) error {
	for _, st := range z.meta.States {
		for _, segment := range st.Segments {
			for _, f := range segment.Files {
				if err := z.linkOrCopy(f.Name, z.s.rowFiles.Path(f.Name), to); err != nil {
					return fmt.Errorf("row file %s: %w", f.Name, err)
				}
			}
		}
	}
	return nil
}

// rowReader returns a reader for a table whose index is in a snapshot of Pebble.
func (z *snapshot) rowReader(at *pebble.Snapshot, id uint16) *rows.Reader {
	return z.rows[id].NewReader(z.meta.MaxParallelism, z.s.env.rowReaders(), func(g flow.KeyGroup, key []byte) ([]byte, error) {
		value, closer, err := at.Get(append(appendPrefix(nil, g, id), key...))
		if errors.Is(err, pebble.ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return bytes.Clone(value), closer.Close()
	})
}

// visible describes a state as it appears outside the store.
func (st *savedState) visible() state.Stored {
	if st.Rows {
		return rows.AsMap(st.Descriptor)
	}
	return st.Stored
}
