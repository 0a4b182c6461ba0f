package lsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// latest is a part that retains only the last entry of each key.
type latest struct {
	part
	seed maphash.Seed
	// slots is a hash table with linear probing. A slot has 32 bits of the hash above an index of refs plus one, or is 0.
	slots []uint64
}

// put adds an entry whose key includes the prefix.
func (l *latest) put(prefixed, value []byte) {
	if 2*len(l.refs) >= len(l.slots) {
		l.grow()
	}
	g := groupOf(prefixed)
	id := binary.BigEndian.Uint16(prefixed[2:])
	key := prefixed[prefixSize:]
	hash := maphash.Bytes(l.seed, prefixed) >> 32
	mask := uint64(len(l.slots) - 1)
	i := hash & mask
	for ; l.slots[i] != 0; i = (i + 1) & mask {
		if l.slots[i]>>32 != hash {
			continue
		}
		n := uint32(l.slots[i]) - 1
		r := l.refs[n]
		oldKey, old := l.entry(r)
		if r.group != uint16(g) || r.id != id || !bytes.Equal(oldKey, key) {
			continue
		}
		if len(old) == len(value) && (old == nil) == (value == nil) {
			copy(old, value)
			return
		}
		last := len(l.refs)
		l.add(g, id, key, value)
		l.refs[n] = l.refs[last]
		l.refs = l.refs[:last]
		l.size -= refSize
		return
	}
	l.add(g, id, key, value)
	l.slots[i] = hash<<32 | uint64(len(l.refs))
}

func (l *latest) grow() {
	old := l.slots
	l.slots = make([]uint64, max(2*len(old), 64))
	mask := uint64(len(l.slots) - 1)
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		i := slot >> 32 & mask
		for l.slots[i] != 0 {
			i = (i + 1) & mask
		}
		l.slots[i] = slot
	}
}

// merger writes the last entry of each key in a changelog to a database.
type merger struct {
	s       *Store
	buckets buckets
	latest  latest
	limit   int64 // of latest.size
	out     tables
	batch   []byte
}

// mergeFiles writes what the files have of the store's key groups to db. The files are those of a store with the given
// key groups, oldest first. Merging a file again does no harm, provided that all later files follow it.
func (s *Store) mergeFiles(ctx context.Context, db *pebble.DB, files []*logFile, groups flow.KeyGroupRange) (err error) {
	first := max(groups.First, s.opts.KeyGroups.First)
	end := min(groups.End, s.opts.KeyGroups.End)
	if first >= end {
		return nil
	}
	var readers []vfs.File
	m := &merger{s: s, buckets: bucketsOf(groups), limit: s.env.mergeSize(), out: tables{s: s, db: db}}
	m.latest.seed = maphash.MakeSeed()
	defer func() {
		m.out.discard()
		for _, r := range readers {
			err = errors.Join(err, r.Close())
		}
	}()
	for _, f := range files {
		r, err := s.fs.Open(f.path)
		if err != nil {
			return f.wrap(err)
		}
		readers = append(readers, r)
	}
	for bucket := m.buckets.of(first); bucket <= m.buckets.of(end-1); bucket++ {
		m.latest.first = groups.First + flow.KeyGroup(bucket<<m.buckets.shift)
		for i, f := range files {
			for _, block := range f.blocks[bucket] {
				if err := m.makeRoom(ctx); err != nil {
					return err
				}
				if err := m.read(readers[i], block, bucket); err != nil {
					return f.wrap(err)
				}
			}
		}
		if err := m.write(); err != nil {
			return err
		}
	}
	return m.ingest(ctx)
}

// makeRoom writes the entries so far if the bucket exceeds the memory. They are ingested before the remaining entries of
// the bucket, which therefore supersede them.
func (m *merger) makeRoom(ctx context.Context) error {
	if err := errors.Join(context.Cause(ctx), m.s.Err()); err != nil || m.latest.size < m.limit {
		return err
	}
	if err := m.write(); err != nil {
		return err
	}
	return m.ingest(ctx)
}

// read adds the entries of a block.
func (m *merger) read(from vfs.File, block logBlock, bucket int) (err error) {
	m.batch, err = block.read(from, m.batch)
	if err != nil {
		return err
	}
	for rest := m.batch[batchrepr.HeaderLen:]; len(rest) > 0; {
		var key, value []byte
		key, value, rest = nextLogEntry(rest)
		if key == nil {
			return errLogEntry
		}
		g := groupOf(key)
		if !m.buckets.groups.Contains(g) || m.buckets.of(g) != bucket {
			return errLogEntry
		}
		if m.s.opts.KeyGroups.Contains(g) {
			m.latest.put(key, value)
		}
	}
	return nil
}

// write moves the entries from memory to SSTs.
func (m *merger) write() error {
	p := &m.latest.part
	if len(p.refs) == 0 {
		return nil
	}
	p.sort(1 << m.buckets.shift)
	err := m.out.addSorted(p, true)
	p.reset()
	clear(m.latest.slots)
	return err
}

func (m *merger) ingest(ctx context.Context) error {
	if m.out.db == m.s.db { // Any other database is read once, and never compacted.
		if err := m.s.admit(); err != nil {
			return err
		}
	}
	return m.out.finish(ctx)
}

// replay merges the changelog of a snapshot into db, which has the snapshot's SSTs.
func (s *Store) replay(ctx context.Context, db *pebble.DB, from *state.Saved, m *meta) error {
	if len(m.Changelog) == 0 {
		return nil
	}
	var files []*logFile
	var all []wanted
	for _, name := range m.Changelog {
		i := slices.IndexFunc(m.Files, func(f savedFile) bool { return f.Name == name })
		if i < 0 {
			return fmt.Errorf("%w: %s has no checksum for the changelog file %s", state.ErrCorrupt, metaFile, name)
		}
		f := &logFile{savedFile: m.Files[i], path: s.fs.PathJoin(s.dirFrom, name)}
		f.refs.Store(1)
		files = append(files, f)
		all = append(all, wanted{from: from, file: f.savedFile, path: f.path, verified: true})
	}
	if err := s.fetch(ctx, all); err != nil {
		return err
	}
	defer release(s.fs, files)
	return s.guarded(func() error {
		for _, f := range files {
			r, err := s.fs.Open(f.path, vfs.SequentialReadsOption)
			if err == nil {
				err = errors.Join(f.index(ctx, r, bucketsOf(m.KeyGroups)), r.Close())
			}
			if err != nil {
				return f.wrap(err)
			}
		}
		return s.mergeFiles(ctx, db, files, m.KeyGroups)
	})
}
