package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// base is the manifest of a base snapshot.
type base struct {
	Version int `json:"version"`
	// Sequence is the last log entry whose effects the files certainly contain.
	Sequence uint64 `json:"sequence"`
	// Writer has written that entry. It is missing if an earlier release has taken the snapshot.
	Writer []byte `json:"writer,omitempty"`
	// Files maps the names in Pebble's directory to keys below the store's prefix.
	Files map[string]string `json:"files"`
	// Claims are the entries that must not be deleted.
	Claims []uint64 `json:"claims"`
	// Moved is set in the mark of a move, which is no snapshot.
	Moved *store.MovedError `json:"moved,omitempty"`
}

func (b *base) position() Position {
	p := Position{Sequence: b.Sequence}
	copy(p.Writer[:], b.Writer)
	return p
}

const (
	baseVersion = 1
	// keptClaims is the number of earlier writers that remain fenced.
	keptClaims = 1000
)

// latestBase returns the zero value if there is no base snapshot.
func (s *Store) latestBase(ctx context.Context) (b base, _ error) {
	all, err := s.sequences(ctx, "base")
	if err != nil || len(all) == 0 {
		return b, err
	}
	key := s.key("base", all[len(all)-1])
	data, err := s.get(ctx, key)
	if err == nil {
		err = json.Unmarshal(data, &b)
	}
	if err == nil && b.Moved != nil {
		return base{}, b.Moved
	}
	if err == nil && b.Version != baseVersion {
		err = fmt.Errorf("it has version %d, which this release cannot read; upgrade this server", b.Version)
	}
	if err != nil {
		return b, fmt.Errorf("the base snapshot %s: %w", key, err)
	}
	return b, nil
}

func (s *Store) takeBases(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-again:
		case <-s.due:
			if err := s.takeBase(ctx); err != nil && ctx.Err() == nil {
				s.o.Log.Warn("taking a base snapshot; the log keeps growing until one succeeds", "err", err)
			}
		}
		pending, err := s.release(ctx)
		if err != nil && ctx.Err() == nil {
			s.o.Log.Warn("deleting the log that standbys no longer need", "err", err)
		}
		again = nil
		if pending {
			again = time.After(releaseInterval)
		}
	}
}

// uploadedFiles returns the keys of the local files that the latest base snapshot has. If another copy has taken that, it has other files
// under the same names.
func (s *Store) uploadedFiles(ctx context.Context) (map[string]string, error) {
	uploaded := maps.Clone(s.base.Files)
	maps.DeleteFunc(uploaded, func(name, key string) bool {
		kind := filepath.Ext(key) // Only tables and blob files never change.
		return kind != ".sst" && kind != ".blob" || s.marker.Files[name] != key
	})
	if s.filesChecked || len(uploaded) == 0 {
		return uploaded, nil
	}
	stored := map[string]bool{} // A start from the local copy would not have noticed a missing file.
	for info, err := range s.o.Storage.List(ctx, s.o.Prefix+"files/") {
		if err != nil {
			return nil, err
		}
		stored[info.Key] = true
	}
	maps.DeleteFunc(uploaded, func(_, key string) bool { return !stored[s.o.Prefix+key] })
	return uploaded, nil
}

// takeBase publishes a base snapshot, and deletes what it supersedes.
func (s *Store) takeBase(ctx context.Context) (err error) {
	s.flushing.Lock()
	defer s.flushing.Unlock()
	next := base{Version: baseVersion, Sequence: s.applied.Load(), Writer: slices.Clone(s.writer[:]), Files: map[string]string{},
		Claims: s.base.Claims[max(len(s.base.Claims)-keptClaims, 0):]}
	if next.Sequence == s.base.Sequence {
		return nil
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	dir := filepath.Join(s.o.Dir, "base")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := s.db.Checkpoint(dir); err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	uploaded, err := s.uploadedFiles(ctx)
	if err != nil {
		return err
	}
	for _, f := range files {
		key := uploaded[f.Name()]
		if key == "" {
			key = fmt.Sprintf("files/%020d-%s", next.Sequence, f.Name())
			if err := s.o.Storage.PutFile(ctx, s.o.Prefix+key, filepath.Join(dir, f.Name())); err != nil {
				return err
			}
		}
		next.Files[f.Name()] = key
	}
	manifest, err := json.Marshal(&next)
	if err != nil {
		return err
	}
	if err := s.o.Storage.PutIfAbsent(ctx, s.key("base", next.Sequence), manifest); err != nil {
		return err
	}
	s.base = next
	s.filesChecked = true
	s.marker.Files = next.Files
	s.flushed.Store(next.Sequence)
	s.retention.add(baseMark{next.Sequence, s.committedBytes.Load()}, s.db.Metrics().DiskSpaceUsage())
	return errors.Join(s.writeMarker(), s.collect(ctx))
}

func (s *Store) flush(ctx context.Context) error {
	s.flushingEarly.Store(s.db.Metrics().MemTable.Count == 1)
	defer s.flushingEarly.Store(false)
	flushed, err := s.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
