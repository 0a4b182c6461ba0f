package streamlog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog/journal"
)

const restoreRemedy = "restore the streams from a backup or, with local storage, move the directory away to start without them"

func (l *Log) lockAndRecover() (err error) {
	if l.Redundant() {
		return l.recoverFiles()
	}
	if l.lock, err = l.dir.Lock(); err == nil {
		err = l.recoverFiles()
	}
	if err != nil {
		return fmt.Errorf("opening the streams in %s: %w", l.o.Dir, err)
	}
	return nil
}

// recoverFiles loads the state. No other goroutine uses the log yet.
func (l *Log) recoverFiles() error {
	names, err := l.store.List()
	if err != nil {
		return err
	}
	active, segments := "", false
	for _, name := range names {
		if number, suffix, ok := parseFileName(name); ok {
			l.lastFile.Store(max(l.lastFile.Load(), number))
			segments = segments || suffix == segmentSuffix || suffix == indexSuffix || suffix == packSuffix
			if suffix == extentSuffix {
				active = max(active, name)
			}
		}
	}
	switch {
	case slices.Contains(names, importFile):
		err = errors.New("an import is incomplete; start the server whose data directory has the streams, or restore a backup on another server")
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
		l.mu.state.shard = l.o.Shard
		l.mu.state.changeValues(putNumber(properties, offsetsExpiryKey, defaultOffsetsExpiry.Milliseconds()))
		err = l.newExtent(number, l.mu.state.snapshot())()
	}
	if err != nil {
		return err
	}
	l.mu.state.active.Size = l.extent.Size()
	l.loadShards()
	l.markEnd()
	l.recordDurable()
	return l.loadSpans(names)
}

// replay applies the active extent, which begins with a snapshot.
func (l *Log) replay(name string) error {
	s := newState(name)
	w, err := l.store.Resume(name, func(position int64, metadata []byte) error {
		l.extent.entries++
		if position == 0 {
			l.extent.snapshotSize = int64(journal.HeaderSize + len(metadata))
		}
		return s.apply(position, metadata, func(*partition) {})
	})
	l.extent.Appender = w
	switch {
	case errors.Is(err, ErrCorrupt):
		return fmt.Errorf("%s: %w; %s", name, err, restoreRemedy)
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case s.id == [16]byte{}:
		return fmt.Errorf("%s: %w: it does not begin with a snapshot; %s", name, ErrCorrupt, restoreRemedy)
	}
	l.mu.state = s
	return l.checkDurable(durablePosition{name, w.Size()})
}

// loadSpans reads the list of spans of each sealed file that is not in a pack. A corrupt or missing file
// affects only its own records.
func (l *Log) loadSpans(stored []string) error {
	slices.Sort(stored)
	s, r := l.mu.state, l.newBackgroundReader()
	defer r.Close()
	for _, name := range slices.Sorted(maps.Keys(s.sealed)) {
		f := s.sealed[name]
		if f.bucketSize() > 0 && l.o.Bucket == nil {
			return fmt.Errorf("some files have been offloaded to a bucket, such as %s; set streams.bucket to their location", cmp.Or(f.Object, "those in "+name))
		}
		number, _, _ := parseFileName(name)
		l.lastFile.Store(max(l.lastFile.Load(), number)) // the name of a missing file must not be reused
		if !f.isResident() {
			if _, found := slices.BinarySearch(stored, name); !found && f.Object == "" {
				f.corrupt = true
				l.o.Log.Error("a stream file is missing", "file", l.path(name))
			}
			continue
		}
		spans, err := r.readSeal(f)
		if errors.Is(err, journal.ErrUnreachable) {
			return fmt.Errorf("%w; start those agents or, if their disks are lost, set streams.unclean_recovery to continue without the file", err)
		}
		if f.unlisted = errors.Is(err, ErrCorrupt); err != nil && !f.unlisted {
			return err
		}
		s.attach(f, spans)
	}
	return nil
}
