package lsm

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
	"github.com/weirflow/weir/state/rows"
)

// portableFile is the one file of a snapshot in the portable form.
const portableFile = "state"

// snapshot is what a store held at a cut.
type snapshot struct {
	s      *Store
	form   state.Form
	meta   meta
	export *export // nil unless tables of rows are converted
	job    *job
	dir    string        // of links, in FormLSM
	over   chan struct{} // closed when Write has returned, or at Close if no Write is running

	queries view        // what View returns
	viewed  atomic.Bool // View was called, and its caller closes queries

	rows map[uint16]*rows.Snapshot // by state id
	log  []*logFile                // in FormLSM
	view *pebble.Snapshot          // in FormPortable
	mu   struct {
		sync.Mutex
		taken   bool // dir or view is there
		writing context.CancelFunc
		closed  bool // or written
		ended   bool
	}
}

func (s *Store) newSnapshot(form state.Form) *snapshot {
	s.snapshots++
	z := &snapshot{s: s, form: form, over: make(chan struct{}), dir: s.fs.PathJoin(s.dirOut, fmt.Sprintf("%06d", s.snapshots))}
	z.queries.of = z
	z.meta = meta{MaxParallelism: s.opts.MaxParallelism, KeyGroups: s.opts.KeyGroups, NextID: s.nextID}
	for _, h := range s.states {
		if _, expires := h.paged.(state.Sweeper); expires {
			h.stored.Schema = h.paged.Schema() // which says until when values have expired
		}
		st := savedState{ID: h.id, Stored: h.stored, Entries: h.entries(), Counts: h.byGroup()}
		if h.rows != nil {
			z.freezeRows(h.rows, &st)
		}
		z.meta.States = append(z.meta.States, st)
	}
	return z
}

// Form is that of the files.
func (z *snapshot) Form() state.Form { return z.form }

// States lists the states in it.
func (z *snapshot) States() []state.Stored {
	var all []state.Stored
	for _, st := range z.visibleStates() {
		all = append(all, st.Stored)
	}
	return all
}

// pending reports that the snapshot is neither written nor closed.
func (z *snapshot) pending() bool {
	z.mu.Lock()
	defer z.mu.Unlock()
	return !z.mu.closed
}

// take keeps what Pebble has, on the store's goroutine, right after the cut has been
// written.
func (z *snapshot) take() error {
	if !z.pending() {
		return nil
	}
	if z.form == state.FormLSM {
		// A merge may be running. In this order, each entry is in the files or in the checkpoint, or in both.
		z.log = z.s.log.retain()
		if err := z.s.db.Checkpoint(z.dir); err != nil {
			return fmt.Errorf("taking a checkpoint: %w", err)
		}
	} else {
		z.view = z.s.db.NewSnapshot()
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	z.mu.taken = true
	if z.mu.closed {
		z.releaseLocked()
	}
	return nil
}

// releaseLocked lets go of what take kept, once.
func (z *snapshot) releaseLocked() {
	if !z.mu.taken || z.mu.writing != nil {
		return
	}
	z.mu.taken = false
	if z.view != nil {
		if err := z.view.Close(); err != nil {
			z.s.fail(z.s.wrap("closing a snapshot", err))
		}
	} else {
		_ = z.s.fs.RemoveAll(z.dir) // what is left is removed with the store
		release(z.s.fs, z.log)
		z.log = nil
	}
}

// endLocked tells whoever waits that the snapshot is over.
func (z *snapshot) endLocked() {
	z.mu.closed = true
	if !z.viewed.Load() {
		z.queries.Close()
	}
	z.releaseLocked()
	if z.mu.writing == nil && !z.mu.ended {
		z.mu.ended = true
		z.releaseRows()
		close(z.over)
	}
}

// Close lets go of the snapshot.
func (z *snapshot) Close() {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.mu.writing != nil {
		z.mu.writing()
	}
	z.endLocked()
}

// Write hands all files over.
func (z *snapshot) Write(ctx context.Context, to state.Files) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	z.mu.Lock()
	if z.mu.closed || z.mu.writing != nil {
		z.mu.Unlock()
		return fmt.Errorf("state/lsm: %s: writing a snapshot that is closed or already written: %w", z.s.opts.Dir, ErrClosed)
	}
	z.mu.writing = cancel
	z.mu.Unlock()
	err := z.write(ctx, to)
	z.mu.Lock()
	defer z.mu.Unlock()
	z.mu.writing = nil
	z.endLocked()
	if err != nil {
		return z.s.wrap("writing a snapshot", err)
	}
	return nil
}

func (z *snapshot) write(ctx context.Context, to state.Files) error {
	select {
	case <-z.job.done:
		if z.job.err != nil {
			return z.job.err
		}
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if z.viewed.Load() {
		if err := z.openView(ctx); err != nil {
			return err
		}
	}
	if z.form == state.FormPortable {
		return z.writePortable(ctx, to)
	}
	if err := z.handOverLog(to); err != nil {
		return err
	}
	if err := z.handOverRows(to); err != nil {
		return err
	}
	names, err := z.s.fs.List(z.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := z.handOver(name, to); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return create(to, metaFile, func(w io.Writer) error {
		_, err := w.Write(appendMeta(nil, &z.meta))
		return err
	})
}

// handOverLog adds the changelog to the snapshot, before any other file.
func (z *snapshot) handOverLog(to state.Files) error {
	if len(z.log) == 0 {
		return nil
	}
	if err := create(to, guardFile, func(io.Writer) error { return nil }); err != nil {
		return fmt.Errorf("%s: %w", guardFile, err)
	}
	z.meta.Files = append(z.meta.Files, savedFile{Name: guardFile})
	for _, f := range z.log {
		if err := z.linkOrCopy(f.Name, f.path, to); err != nil {
			return f.wrap(err)
		}
		z.meta.Files = append(z.meta.Files, f.savedFile)
		z.meta.Changelog = append(z.meta.Changelog, f.Name)
	}
	return nil
}

// linkOrCopy adds an immutable file whose checksum is known.
func (z *snapshot) linkOrCopy(name, path string, to state.Files) error {
	if z.s.linked {
		return to.Link(name, path)
	}
	_, err := z.copyFile(name, path, to)
	return err
}

// handOver gives one file of the checkpoint away.
func (z *snapshot) handOver(name string, to state.Files) error {
	path := z.s.fs.PathJoin(z.dir, name)
	file := savedFile{Name: name}
	if isTable(name) && z.s.linked {
		z.meta.Files = append(z.meta.Files, file)
		return to.Link(name, path)
	}
	copied, err := z.copyFile(name, path, to)
	if !isTable(name) {
		file = copied
	}
	z.meta.Files = append(z.meta.Files, file)
	return err
}

func (z *snapshot) copyFile(name, path string, to state.Files) (savedFile, error) {
	file := savedFile{Name: name}
	f, err := z.s.fs.Open(path)
	if err != nil {
		return file, err
	}
	sum := crc32.New(castagnoli)
	err = create(to, name, func(w io.Writer) (err error) {
		file.Size, err = io.Copy(io.MultiWriter(sum, w), f)
		return err
	})
	file.CRC32C = sum.Sum32()
	return file, errors.Join(err, f.Close())
}

func isTable(name string) bool { return strings.HasSuffix(name, ".sst") }

// create writes one file.
func create(to state.Files, name string, f func(io.Writer) error) error {
	w, err := to.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(f(w), w.Close())
}

// writePortable writes all entries as one stream. They are in its order already.
func (z *snapshot) writePortable(ctx context.Context, to state.Files) error {
	return create(to, portableFile, func(out io.Writer) error {
		head := &portable.Header{MaxParallelism: z.meta.MaxParallelism, KeyGroups: z.meta.KeyGroups, States: z.visibleStates()}
		w, err := portable.NewWriter(out, head)
		if err != nil {
			return err
		}
		for g := z.meta.KeyGroups.First; g < z.meta.KeyGroups.End; g++ {
			for _, st := range z.meta.States {
				if st.Entries == 0 || z.export.replaces(&st) {
					continue
				}
				if err := z.writeRange(ctx, w, g, st.ID); err != nil {
					return err
				}
			}
			if err := errors.Join(z.writeExport(w, g), context.Cause(ctx)); err != nil {
				return err
			}
		}
		return w.Close()
	})
}

func (z *snapshot) writeRange(ctx context.Context, w *portable.Writer, g flow.KeyGroup, id uint16) error {
	var failed error
	err := z.each(z.view, g, id, nil, nil, func(key, value []byte) bool {
		failed = w.Add(g, id, key, value)
		return failed == nil && ctx.Err() == nil
	})
	if err == nil && failed == nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(err, failed)
}

// each reads the entries of a state in a key group, as [state.View] does.
func (z *snapshot) each(at *pebble.Snapshot, g flow.KeyGroup, id uint16, prefix, from []byte, f func(key, value []byte) bool) error {
	if z.rows[id] != nil {
		r := z.rowReader(at, id)
		defer r.Close()
		return r.Each(g, prefix, from, f)
	}
	var end []byte
	return scan(at, append(appendPrefix(nil, g, id), prefix...), &end, from, f)
}
