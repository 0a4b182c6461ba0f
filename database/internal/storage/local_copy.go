package storage

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/internal/base/atomicfile"
)

// markerFile says that the local directory has a complete Pebble database.
const markerFile = "copy.json"

// marker is the content of markerFile.
type marker struct {
	// Directory is the name of Pebble's.
	Directory string `json:"directory"`
	// Files has the keys from which files of that directory were fetched, or to which they were uploaded. Each copy numbers its
	// files on its own, so a name alone does not identify the file of a base snapshot.
	Files map[string]string `json:"files"`
}

// retiredCopy is a Pebble database that has been replaced, and that snapshots may still read.
type retiredCopy struct {
	db  *pebble.DB
	dir string
}

// prepare makes sure that there is a local copy whose history is that of the log.
func (s *Store) prepare(ctx context.Context) error {
	if s.db == nil && !s.unusable {
		if err := s.reopen(); err != nil {
			return err
		}
	}
	if s.db == nil || s.unusable {
		return s.restoreBase(ctx)
	}
	return s.verify(ctx, s.reached)
}

// reopen opens the copy that an earlier process has left, if there is one, and removes all other files.
func (s *Store) reopen() error {
	var m marker
	data, err := os.ReadFile(filepath.Join(s.o.Dir, markerFile))
	if err != nil || json.Unmarshal(data, &m) != nil {
		return os.RemoveAll(s.o.Dir)
	}
	if err := s.openPebble(m, true); err != nil {
		s.o.Log.Warn("the local copy of the database is damaged, and is restored from the storage", "err", err)
		return os.RemoveAll(s.o.Dir)
	}
	s.unusable = s.reached.Writer == [16]byte{}
	s.flushed.Store(s.position.Sequence)
	s.o.Log.Info("the database has a local copy", "sequence", s.position.Sequence)
	entries, err := os.ReadDir(s.o.Dir)
	for _, e := range entries {
		if !slices.Contains([]string{markerFile, m.Directory, blockDirectory}, e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.o.Dir, e.Name())))
		}
	}
	// In a restored storage, other writers may have the numbers of later claims.
	if err := errors.Join(err, s.dropBlockFilesFrom(s.position.Sequence+1)); err != nil {
		s.unusable = true
		return err
	}
	return nil
}

// openPebble makes a directory the local copy.
func (s *Store) openPebble(m marker, exists bool) error {
	o := s.pebbleOptions()
	o.ErrorIfNotExists = exists
	db, err := pebble.Open(filepath.Join(s.o.Dir, m.Directory), o)
	if err != nil {
		return err
	}
	s.replacing.Lock()
	if s.db != nil {
		s.retired = append(s.retired, retiredCopy{s.db, filepath.Join(s.o.Dir, s.marker.Directory)})
	}
	s.db = db
	s.replacing.Unlock()
	s.marker = m
	err = s.loadPosition()
	s.unusable = err != nil
	return err
}

// restoreBase replaces the local copy by the latest base snapshot.
func (s *Store) restoreBase(ctx context.Context) (err error) {
	s.Resign()
	s.flushed.Store(0)
	if s.base, err = s.latestBase(ctx); err != nil {
		return err
	}
	m := marker{Directory: "db-" + rand.Text()[:10], Files: s.base.Files}
	dir := filepath.Join(s.o.Dir, m.Directory)
	if err := errors.Join(s.removeMarker(), s.dropUnreadCopy(), s.dropBlockFilesFrom(0), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	if err = s.fetchBase(ctx, dir); err == nil {
		err = s.openPebble(m, false)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	s.position = s.base.position()
	if s.reached.before(s.position) { // An earlier release has taken the snapshot.
		s.reached = s.position
	}
	s.unmarked = len(m.Files) > 0
	s.records = 0
	s.logLength = 0
	return nil
}

func (s *Store) fetchBase(ctx context.Context, dir string) error {
	for name, key := range s.base.Files {
		path := filepath.Join(dir, filepath.Base(name))
		if err := s.o.Storage.Fetch(ctx, s.o.Prefix+key, path); err != nil {
			return fmt.Errorf("reading the base snapshot: %w", err)
		}
		if err := syncFile(path); err != nil {
			return err
		}
	}
	return nil
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// dropUnreadCopy frees the space of an unusable copy before its replacement is fetched, unless a snapshot reads it.
func (s *Store) dropUnreadCopy() error {
	s.replacing.Lock()
	if s.db != nil && s.db.Metrics().Snapshots.Count == 0 {
		s.retired = append(s.retired, retiredCopy{s.db, filepath.Join(s.o.Dir, s.marker.Directory)})
		s.db = nil
	}
	s.replacing.Unlock()
	return s.CloseRetired()
}

// CloseRetired removes the replaced copies that no snapshot reads any more. Any goroutine may call it.
func (s *Store) CloseRetired() (err error) {
	var unread []retiredCopy
	s.replacing.Lock()
	s.retired = slices.DeleteFunc(s.retired, func(c retiredCopy) bool {
		if c.db.Metrics().Snapshots.Count > 0 {
			return false
		}
		unread = append(unread, c)
		return true
	})
	s.replacing.Unlock()
	for _, c := range unread {
		err = errors.Join(err, c.db.Close(), os.RemoveAll(c.dir))
	}
	return err
}

func (s *Store) removeMarker() error { return os.RemoveAll(filepath.Join(s.o.Dir, markerFile)) }

func (s *Store) writeMarker() error {
	data, err := json.Marshal(&s.marker)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(s.o.Dir, markerFile), data, 0o600)
}

// persist lets the next process continue at the current position or later. It works in the background, and reports whether it has begun.
func (s *Store) persist() bool {
	if !s.flushing.TryLock() {
		return false
	}
	s.unmarked = false
	sequence := s.position.Sequence
	s.running.Go(func() {
		defer s.flushing.Unlock()
		err := s.flush(s.background)
		if err == nil {
			err = s.writeMarker()
		}
		if err == nil {
			s.flushed.Store(sequence)
		} else if s.background.Err() == nil {
			s.o.Log.Warn("saving the local copy of the database", "err", err)
		}
	})
	return true
}

// Flushed returns the first entry of the log that a restart would need, or 0 if that is unknown. Any goroutine may call it.
func (s *Store) Flushed() uint64 { return s.flushed.Load() }
