package streamlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog/journal"
)

const restoreRemedy = "restore the directory from a backup, or move it away to start without streams"

const lockFile = "LOCK"

func (l *Log) lockDir() (err error) {
	fs := l.o.FS
	if err := fs.MkdirAll(l.o.Dir, 0o700); err != nil {
		return err
	}
	if l.lock, err = fs.Lock(l.path(lockFile)); err != nil {
		return fmt.Errorf("locking the directory, which another process may be using: %w", err)
	}
	return nil
}

// recoverFiles loads the state. No other goroutine uses the log yet.
func (l *Log) recoverFiles() error {
	fs := l.o.FS
	// A process that was killed may have created the directory, or renamed an extent, without syncing that.
	if err := errors.Join(l.syncDir(fs.PathDir(l.o.Dir)), l.syncDir(l.o.Dir)); err != nil {
		return err
	}
	names, err := fs.List(l.o.Dir)
	if err != nil {
		return err
	}
	active, segments := "", false
	for _, name := range names {
		if number, suffix, ok := parseFileName(name); ok {
			l.lastFile.Store(max(l.lastFile.Load(), number))
			segments = segments || suffix == segmentSuffix || suffix == indexSuffix
			if suffix == extentSuffix {
				active = max(active, name)
			}
		}
	}
	switch {
	case active != "":
		err = l.replay(active)
	case segments:
		err = fmt.Errorf("%w: there are segments but no extent; %s", ErrCorrupt, restoreRemedy)
	default:
		if err := l.checkDurable(durablePosition{}); err != nil {
			return err
		}
		number := l.lastFile.Add(1)
		l.mu.state = newState(fileName(number, extentSuffix))
		l.mu.state.id = uuid.New()
		err = l.startExtent(number, l.mu.state.snapshot())
	}
	if err != nil {
		return err
	}
	l.mu.state.active.Size = l.extent.Size()
	l.markEnd()
	l.recordDurable()
	return l.loadSpans()
}

// replay applies the active extent, which begins with a snapshot.
func (l *Log) replay(name string) error {
	handle, err := l.o.FS.OpenReadWrite(l.path(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	l.extent.handle = handle
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	s := newState(name)
	w, torn, err := journal.Replay(handle, info.Size(), func(position int64, metadata []byte) error {
		if position == 0 {
			l.extent.snapshotSize = int64(journal.HeaderSize + len(metadata))
		}
		return s.apply(position, metadata, func(*partition) {})
	})
	switch {
	case errors.Is(err, ErrCorrupt):
		return fmt.Errorf("%s: %w; %s", name, err, restoreRemedy)
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case s.id == [16]byte{}:
		return fmt.Errorf("%s: %w: it does not begin with a snapshot; %s", name, ErrCorrupt, restoreRemedy)
	}
	if err := l.checkDurable(durablePosition{name, w.Size()}); err != nil {
		return err
	}
	if torn {
		l.o.Log.Warn("discarding an incomplete write at the end of the stream journal", "file", l.path(name), "position", w.Size())
	}
	l.mu.state, l.extent.Writer = s, w
	return nil
}

// loadSpans reads the list of spans of each sealed file. A corrupt or missing file affects only its own records.
func (l *Log) loadSpans() error {
	s, r := l.mu.state, l.newBackgroundReader()
	defer r.Close()
	for _, name := range slices.Sorted(maps.Keys(s.sealed)) {
		f := s.sealed[name]
		if f.Object != "" && l.o.Bucket == nil {
			return fmt.Errorf("some files have been offloaded to a bucket, such as %s; set streams.bucket to their location", f.Object)
		}
		number, _, _ := parseFileName(name)
		l.lastFile.Store(max(l.lastFile.Load(), number)) // the name of a missing file must not be reused
		spans, err := r.readSeal(f)
		if f.unlisted = errors.Is(err, ErrCorrupt); err != nil && !f.unlisted {
			return err
		}
		s.attach(f, spans)
	}
	return nil
}

func (l *Log) syncDir(dir string) error {
	d, err := l.o.FS.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
