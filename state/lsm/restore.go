package lsm

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

// fetchers is how many files are fetched at once.
const fetchers = 8

// Restore makes ready what snapshots hold of the store's key groups. One snapshot in
// FormLSM of exactly these is opened as it is; of several, or of others, the tables that
// hold some of them are put together to one database. Nothing of them is read that is not
// needed. What cannot be put together is copied. Changelogs are merged, so a restored store has none.
func (s *Store) Restore(ctx context.Context, from []state.Saved) error {
	if err := s.Err(); err != nil {
		return err
	}
	if s.db != nil || len(s.states) > 0 {
		return errors.New("state/lsm: Restore must be the first call, and can be called only once")
	}
	if err := s.restore(ctx, from); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: a file is missing: %w", state.ErrCorrupt, err)
		}
		return s.fail(s.wrap("restore", err))
	}
	return s.Err() // what Pebble has not passed on
}

// source is one of the snapshots that a store is restored from.
type source struct {
	at   int // its place among them
	from *state.Saved
	meta *meta // nil in FormPortable

	// Of those that are linked:
	list *list
	keep map[uint64]uint64 // number of a file here by its number there
}

// taken is what of the key groups of a snapshot is the store's.
func (s *Store) taken(src *source) flow.KeyGroupRange {
	own, g := s.opts.KeyGroups, src.meta.KeyGroups
	first := min(max(g.First, own.First), own.End)
	return flow.KeyGroupRange{First: first, End: max(min(g.End, own.End), first)}
}

// whole reports that all states of a snapshot are taken.
func (src *source) whole() bool {
	return !slices.ContainsFunc(src.meta.States, func(st savedState) bool { return !src.from.Takes(st.Descriptor.Operator) })
}

func (s *Store) restore(ctx context.Context, from []state.Saved) error {
	var all []*source
	for i := range from {
		src := &source{at: i, from: &from[i]}
		switch src.from.Form {
		case state.FormPortable:
		case state.FormLSM:
			var err error
			if src.meta, err = s.readMeta(ctx, src.from); err != nil {
				return err
			}
		default:
			return fmt.Errorf("the snapshot has the format %s", src.from.Form)
		}
		all = append(all, src)
	}
	if err := s.restoreEntries(ctx, all); err != nil {
		return err
	}
	return s.restoreRows(ctx, all)
}

func (s *Store) restoreEntries(ctx context.Context, all []*source) error {
	if len(all) == 1 && all[0].meta != nil && all[0].meta.KeyGroups == s.opts.KeyGroups && all[0].whole() {
		return s.openInPlace(ctx, all[0])
	}
	linked, err := s.link(ctx, all)
	if err == nil {
		err = s.open()
	}
	if err != nil {
		return err
	}
	for _, src := range all {
		switch {
		case slices.Contains(linked, src):
		case src.meta != nil:
			err = s.copyLSM(ctx, src.at+1, src.from, src.meta)
		default:
			err = s.copyPortable(ctx, src.at+1, src.from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readMeta reads what a snapshot says of itself.
func (s *Store) readMeta(ctx context.Context, from *state.Saved) (*meta, error) {
	r, err := from.Files.Open(ctx, metaFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", metaFile, err)
	}
	b, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", metaFile, err)
	}
	m, err := decodeMeta(b)
	if err != nil {
		return nil, err
	}
	h := portable.Header{MaxParallelism: m.MaxParallelism}
	return m, h.Check(s.opts.MaxParallelism)
}

// wanted is a file of a snapshot, and where it shall be.
type wanted struct {
	from *state.Saved
	file savedFile
	path string
	// verified indicates a file that can be linked like a table, because its reader verifies it.
	verified bool
}

// whole is all of Pebble's files of a snapshot, in dir.
func (s *Store) whole(from *state.Saved, m *meta, dir string) []wanted {
	var all []wanted
	for _, f := range m.pebbleFiles() {
		all = append(all, wanted{from: from, file: f, path: s.fs.PathJoin(dir, f.Name)})
	}
	return all
}

// fetch brings files of snapshots to where they shall be.
func (s *Store) fetch(ctx context.Context, all []wanted) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(fetchers)
	for _, f := range all {
		name := f.file.Name
		if name != filepath.Base(name) || !filepath.IsLocal(name) {
			return errors.Join(fmt.Errorf("%w: a file with the name %q", state.ErrCorrupt, name), g.Wait())
		}
		g.Go(func() error {
			if err := s.fetchOne(ctx, f); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// fetchOne links tables, which do not change, where it can, and copies other files.
func (s *Store) fetchOne(ctx context.Context, want wanted) error {
	f := want.file
	if s.linked && (isTable(f.Name) || want.verified) {
		return want.from.Files.Fetch(ctx, f.Name, want.path)
	}
	r, err := want.from.Files.Open(ctx, f.Name)
	if err != nil {
		return err
	}
	w, err := s.fs.Create(want.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return errors.Join(err, r.Close())
	}
	sum := crc32.New(castagnoli)
	// Only Read: a file may spoil what is written to it, as Pebble's do in tests, and a
	// reader that can WriteTo gives its own memory away.
	n, err := io.Copy(io.MultiWriter(sum, w), struct{ io.Reader }{r})
	if err == nil && !isTable(f.Name) && (n != f.Size || sum.Sum32() != f.CRC32C) {
		err = fmt.Errorf("%w: it has %d bytes instead of %d, or its contents have changed", state.ErrCorrupt, n, f.Size)
	}
	return errors.Join(err, r.Close(), w.Close())
}

// openInPlace takes a snapshot over as it is.
func (s *Store) openInPlace(ctx context.Context, src *source) error {
	if err := s.fetch(ctx, s.whole(src.from, src.meta, s.dirDB)); err != nil {
		return err
	}
	if err := s.openFetched(); err != nil {
		return err
	}
	s.nextID = src.meta.NextID
	for _, st := range src.meta.States {
		s.states = append(s.states, &held{id: st.ID, stored: st.Stored, count: st.Entries, counts: st.Counts})
	}
	for _, f := range src.meta.Files {
		if isTable(f.Name) {
			s.goesOn = append(s.goesOn, state.Linked{From: src.at, Name: f.Name, As: f.Name})
		}
	}
	return s.replay(ctx, s.db, src.from, src.meta)
}

// openFetched opens the database that has been put into the store's directory.
func (s *Store) openFetched() error {
	s.dbOpts.ErrorIfNotExists = true
	err := s.open()
	s.dbOpts.ErrorIfNotExists = false
	if err != nil {
		return damaged(err)
	}
	return nil
}

// Linked tells which files of the snapshots the store goes on with.
func (s *Store) Linked() []state.Linked { return s.goesOn }

var _ state.Linker = (*Store)(nil)

// damaged says that files cannot be opened, or read, for what they are: a table that
// the list names is missing or has another size, say. Other errors are the operating
// system's.
func damaged(err error) error {
	var sys syscall.Errno
	if errors.As(err, &sys) && !errors.Is(err, fs.ErrNotExist) || errors.Is(err, context.Canceled) || errors.Is(err, errAbandoned) {
		return err
	}
	return fmt.Errorf("%w: %w", state.ErrCorrupt, err)
}
